# start-patroni adds the addresses and passwords.
scope: orders
restapi:
  listen: 0.0.0.0:8008
postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/postgres
  pgpass: /tmp/pgpass
  use_unix_socket: true
  parameters:
    unix_socket_directories: /tmp
  pg_hba:
    - local all all trust
    - host all all all scram-sha-256
    - host replication all all scram-sha-256
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
