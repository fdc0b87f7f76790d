id: django
instances: 2
dependencies: [mariadb]
cmd: exec python3 -m gunicorn --bind "$MESARCH_HOST_ADDRESS:$PORT_HTTP" --preload --threads 4 --no-control-socket app
fetch: ["@ARCHIVE@"]
cpus: 0.1
mem: 256
constraints: [[hostname, UNIQUE]]
portDefinitions:
  - name: http
routes:
  - host: django.localhost
secrets:
  password: { source: mariadb/password }
env:
  PYTHONPATH: lib
  DATABASE_PASSWORD: { secret: password }
# The database keeps its port with its volume.
templates:
  - { env: DATABASE_HOST, text: "mariadb.services.mesarch" }
  - { env: DATABASE_PORT, text: "{{port mariadb 0 sql}}" }
# The check does not use the database, so an outage of the database restarts no instance.
healthChecks:
  - { path: /health, delaySeconds: 1, intervalSeconds: 1, maxConsecutiveFailures: 30 }
taskKillGracePeriodSeconds: 30
