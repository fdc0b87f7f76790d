# PostgreSQL on three hosts, which loses no commit with one of them, and an application that uses it. README.md has the commands.
name: orders

x-member: &member
  image: ${IMAGE:?name the image that you built from ./image}
  deploy:
    replicas: 3
    placement: { max_replicas_per_node: 1 }

services:
  # Patroni elects its primary here. This is not the cluster's own etcd.
  etcd:
    <<: *member
    command: /app/start-etcd
    environment:
      DOMAIN: ${COMPOSE_PROJECT_NAME}.services.mesarch
    volumes: [etcd:/data]
    x-mesarch:
      refillsVolumes: true
      durability: { copies: 0 }
      # A member fails this check while there is no quorum, which a restart would not repair.
      healthChecks: [{ path: /health, port: 2379, intervalSeconds: 3, maxConsecutiveFailures: 0 }]

  db:
    <<: *member
    command: /app/start-patroni
    environment:
      DOMAIN: ${COMPOSE_PROJECT_NAME}.services.mesarch
      PATRONI_LOG_LEVEL: ${LOG_LEVEL:-INFO}
    secrets: [orders-admin-password, orders-replication-password, orders-password]
    volumes: [db:/data]
    stop_grace_period: 1m
    depends_on:
      etcd: { condition: service_healthy }
    x-mesarch:
      # The standbys are the copies, and a new instance fills its volume from them.
      refillsVolumes: true
      durability: { copies: 0 }
      # A standby passes this check when it has caught up.
      healthChecks: [{ path: /readiness, port: 8008, intervalSeconds: 2, maxConsecutiveFailures: 0 }]
      primaryCheck: { path: /primary, port: 8008, intervalSeconds: 1 }

  web:
    image: ${IMAGE}
    command: python3 /app/web.py
    environment:
      PGHOST: db
      PGUSER: orders
    secrets: [orders-password]
    ports: ["80:8080"]
    depends_on:
      db: { condition: service_healthy }
    deploy:
      replicas: 2
    x-mesarch:
      healthChecks: [{ path: /health, port: 8080, intervalSeconds: 5 }]

volumes:
  etcd:
    x-mesarch: { perInstance: true, size: 512m }
  db:
    x-mesarch: { perInstance: true, size: 2g }

secrets:
  orders-admin-password: { external: true }
  orders-replication-password: { external: true }
  orders-password: { external: true }
