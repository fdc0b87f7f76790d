id: wildfly
instances: 2
dependencies: [mariadb]
cmd: |
  set -e
  mv mariadb.jar ROOT.war wildfly/standalone/deployments
  touch wildfly/standalone/deployments/ROOT.war.dodeploy
  exec wildfly/bin/standalone.sh --yaml="$PWD/wildfly.yaml" -b "$MESARCH_HOST_ADDRESS" -Djboss.http.port="$PORT_HTTP" -Djboss.node.name="wildfly-$PORT_HTTP"
# The archive has 260 MB, so each agent downloads it once.
fetch:
  - { uri: "@ARCHIVE@", cache: true }
cpus: 0.25
mem: 640
constraints: [[hostname, UNIQUE]]
portDefinitions:
  - name: http
routes:
  - host: wildfly.localhost
secrets:
  password: { source: mariadb/password }
env:
  DATABASE_PASSWORD: { secret: password }
  # Without it, Java 17 reads variables as ASCII.
  LANG: C.UTF-8
  # The script passes SIGTERM on to the server, which then completes its requests for up to 20 s.
  LAUNCH_JBOSS_IN_BACKGROUND: "true"
  # For a small machine. In production, raise the heap with mem and remove the options that begin with -XX.
  JAVA_OPTS: -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dorg.wildfly.sigterm.suspend.timeout=20
# The database keeps its port with its volume.
templates:
  - { env: DATABASE_HOST, text: "mariadb.services.mesarch" }
  - { env: DATABASE_PORT, text: "{{port mariadb 0 sql}}" }
# The check does not use the database, so an outage of the database restarts no instance.
healthChecks:
  - { path: /health, delaySeconds: 1, intervalSeconds: 1, gracePeriodSeconds: 600, maxConsecutiveFailures: 30 }
taskKillGracePeriodSeconds: 60
