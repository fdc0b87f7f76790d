# A database, a migration and three web servers. README.md has the commands.
name: shop

x-app: &app
  image: ${IMAGE:?name the image that you built from ./app}
  environment:
    PGHOST: db
    PGUSER: shop
    PGCONNECT_TIMEOUT: 10
  secrets: [shop-password]

services:
  db:
    image: ${DB_IMAGE:-postgres:17}
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD_FILE: /run/secrets/shop-password
    secrets: [shop-password]
    volumes: [data:/var/lib/postgresql/data]
    x-mesarch: { durability: { copies: 1, everySeconds: 10 } }
    healthcheck:
      # Over TCP, because the image first runs a temporary server on a Unix socket.
      test: pg_isready -q -h 127.0.0.1 -U shop
      interval: 5s
      start_period: 2m

  migrate:
    <<: *app
    command: /app/migrate
    depends_on:
      db: { condition: service_healthy }

  web:
    <<: *app
    ports: ["80:8080"]
    depends_on:
      migrate: { condition: service_completed_successfully }
    healthcheck:
      test: curl -fsS -o /dev/null http://127.0.0.1:8080/health
      interval: 5s
      start_period: 1m
    deploy:
      replicas: 3
      update_config: { order: start-first, failure_action: rollback }

volumes:
  data:

secrets:
  shop-password:
    external: true
