# The same application from an image that has python3, and app.py and its libraries in /app. Replace the image and the route's host.
id: django
instances: 2
dependencies: [mariadb]
container:
  docker: { image: registry.example/django-app:1 }
args: [python3, -m, gunicorn, --config, /etc/gunicorn.py, --no-control-socket, app]
cpus: 0.1
mem: 256
constraints: [[hostname, UNIQUE]]
portDefinitions:
  - name: http
routes:
  - host: django.shop.example
secrets:
  password: { source: mariadb/password }
env:
  PYTHONPATH: /app:/app/lib
  DATABASE_HOST: mariadb
  DATABASE_PASSWORD: { secret: password }
templates:
  - { env: DATABASE_PORT, text: "{{port mariadb 0 sql}}" }
  - path: /etc/gunicorn.py
    text: |
      bind = "{{MESARCH_HOST_ADDRESS}}:{{PORT_HTTP}}"
      preload_app = True
      threads = 4
healthChecks:
  - { path: /health, delaySeconds: 1, intervalSeconds: 1, maxConsecutiveFailures: 30 }
taskKillGracePeriodSeconds: 30
