id: rails
instances: 2
dependencies: [mariadb]
cmd: |
  # Debian's Ruby looks for its libraries in /usr, and here they are in the sandbox.
  export GEM_PATH="$(printf '%s:' "$PWD"/usr/share/rubygems-integration/* "$PWD"/usr/lib/*/rubygems-integration/* "$PWD"/usr/lib/ruby/gems/*)"
  export RUBYLIB="$(printf '%s:' "$PWD"/usr/lib/ruby/vendor_ruby "$PWD"/usr/lib/*/ruby/vendor_ruby/* "$PWD"/usr/lib/ruby/3.1.0 "$PWD"/usr/lib/*/ruby/3.1.0)"
  exec usr/bin/ruby3.1 usr/bin/puma --bind "tcp://$MESARCH_HOST_ADDRESS:$PORT_HTTP" --threads 1:4
fetch: ["@ARCHIVE@"]
cpus: 0.1
mem: 256
constraints: [[hostname, UNIQUE]]
portDefinitions:
  - name: http
routes:
  - host: rails.localhost
secrets:
  password: { source: mariadb/password }
env:
  LD_LIBRARY_PATH: lib
  RAILS_ENV: production
  DATABASE_PASSWORD: { secret: password }
# The database keeps its port with its volume.
templates:
  - { env: DATABASE_HOST, text: "mariadb.services.mesarch" }
  - { env: DATABASE_PORT, text: "{{port mariadb 0 sql}}" }
# The check does not use the database, so an outage of the database restarts no instance.
healthChecks:
  - { path: /health, delaySeconds: 1, intervalSeconds: 1, maxConsecutiveFailures: 30 }
taskKillGracePeriodSeconds: 30
