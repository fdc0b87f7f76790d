# Patroni reads this only when it creates the database. Afterwards, the settings below `dcs` are in etcd.
bootstrap:
  dcs:
    # The shortest time after which Patroni replaces a silent primary.
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    # A commit is acknowledged only when a standby has it too.
    synchronous_mode: quorum
    synchronous_mode_strict: true
    # The primary continues without etcd as long as it reaches all standbys.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
  initdb: [data-checksums, { encoding: UTF8 }]
  post_bootstrap: /app/create-database
