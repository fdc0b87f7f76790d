# Dumps the database every night, and uploads the dump with HTTP PUT.
name: shop-backup
schedule: 0 3 * * *
serviceGroup: shop
container:
  image: registry.example/shop:1 # your image, for its pg_dump and curl
  networkName: cluster
environmentVariables:
  - { name: PGPASSWORD, secret: shop-password }
  - { name: BACKUP_URL, secret: shop-backup-url }
command: |
  set -e
  dump=/tmp/shop-$(date +%F).sql
  pg_dump --host db --username shop --file "$dump"
  curl -fsS --upload-file "$dump" "${BACKUP_URL%/}/"
