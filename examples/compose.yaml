# Three masters, three etcd members and one agent, with TLS and authentication. docs/start/install.md explains how to build the image.
#
#   docker compose up -d
#   docker compose run --rm admin status
#   docker compose run --rm admin run -- echo hello
#
# etcd has no TLS here. It is on a network of its own, which the agent and its tasks do not join.

x-mesarch: &mesarch
  image: mesarch:0.10.0
  pull_policy: never
  networks: [cluster]
  environment:
    MESARCH_MASTERS: master1,master2,master3

x-etcd: &etcd
  <<: *mesarch
  entrypoint: [etcd]
  restart: unless-stopped
  networks: [store]
  environment:
    ETCD_DATA_DIR: /var/lib/mesarch/etcd
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
    ETCD_QUOTA_BACKEND_BYTES: "4294967296"
    ETCD_MAX_TXN_OPS: "1024"
    # A browser on this host can reach the addresses of containers.
    ETCD_ENABLE_GRPC_GATEWAY: "false"

x-master: &master
  <<: *mesarch
  restart: unless-stopped
  networks: [cluster, store]
  volumes: ["key:/key:ro"]
  depends_on:
    key: { condition: service_completed_successfully }
  environment:
    MESARCH_ETCD_ENDPOINTS: http://etcd1:2379,http://etcd2:2379,http://etcd3:2379
    MESARCH_REQUIRE_SECURITY: "true"
    MESARCH_AUTHORITY_KEY: /key/authority.key

services:
  etcd1:
    <<: *etcd
    command: ["--name=etcd1", "--advertise-client-urls=http://etcd1:2379", "--initial-advertise-peer-urls=http://etcd1:2380"]
    volumes: ["etcd1:/var/lib/mesarch"]
  etcd2:
    <<: *etcd
    command: ["--name=etcd2", "--advertise-client-urls=http://etcd2:2379", "--initial-advertise-peer-urls=http://etcd2:2380"]
    volumes: ["etcd2:/var/lib/mesarch"]
  etcd3:
    <<: *etcd
    command: ["--name=etcd3", "--advertise-client-urls=http://etcd3:2379", "--initial-advertise-peer-urls=http://etcd3:2380"]
    volumes: ["etcd3:/var/lib/mesarch"]

  # Creates the key of the cluster's certificate authority, once.
  key:
    <<: *mesarch
    user: root
    entrypoint: [sh, -ec]
    command: ["[ -s /key/authority.key ] || mesarch authority key /key/authority.key; chown mesarch /key/authority.key"]
    volumes: ["key:/key"]

  master1:
    <<: *master
    command: [master, --name=master1, --advertise-host=master1]
    ports: ["127.0.0.1:5050:5050"]
  master2:
    <<: *master
    command: [master, --name=master2, --advertise-host=master2]
  master3:
    <<: *master
    command: [master, --name=master3, --advertise-host=master3]

  # Logs the admin in, and creates the agent's token.
  login:
    <<: *mesarch
    user: root
    networks: [cluster, store]
    volumes: ["key:/key:ro", "admin:/var/lib/mesarch", "token:/token"]
    depends_on: [etcd1, etcd2, etcd3, master1, master2, master3]
    entrypoint: [sh, -ec]
    command:
      - |
        umask 077
        etcd=http://etcd1:2379,http://etcd2:2379,http://etcd3:2379
        until token=$$(mesarch token create admin admin --authority-key /key/authority.key --etcd-endpoints $$etcd); do sleep 1; done
        echo "$$token" | mesarch login --timeout 1m
        mesarch token create agent --timeout 1m > /token/agent.token

  # Its tasks are processes in this container, without limits, and end with it.
  agent:
    <<: *mesarch
    user: root
    restart: unless-stopped
    command: [agent, --hostname=agent, --advertise-host=agent, --require-security, --join-token=/token/agent.token, --cgroups=off]
    volumes: ["agent:/var/lib/mesarch", "token:/token:ro"]
    depends_on:
      login: { condition: service_completed_successfully }

  admin:
    <<: *mesarch
    user: root
    profiles: [tools]
    volumes: ["admin:/var/lib/mesarch"]

networks:
  cluster: {}
  store: { internal: true }

volumes: { etcd1: {}, etcd2: {}, etcd3: {}, key: {}, token: {}, admin: {}, agent: {} }
