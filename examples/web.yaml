# Three web servers that list their sandboxes: mesarch service apply examples/web.yaml
id: web
cmd: exec python3 -m http.server $PORT_HTTP
instances: 3
cpus: 0.1
mem: 64
portDefinitions:
  - name: http
routes:
  - host: web.localhost
healthChecks:
  - path: /
    intervalSeconds: 2
