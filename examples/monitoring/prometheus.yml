# Prometheus for one cluster from `mesarch setup`. An admin creates its two files beside this one:
#   mesarch authority certificate > mesarch-ca.pem
#   mesarch token create viewer prometheus --for 3650d > mesarch.token
# For an open cluster, remove scheme, tls_config and authorization. Give each further cluster a job of its own.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files:
  - rules.yml
scrape_configs:
  - job_name: mesarch
    scheme: https
    tls_config: { ca_file: mesarch-ca.pem }
    authorization: { credentials_file: mesarch.token }
    # Use the addresses that `mesarch master list` and `mesarch agent list` show, because the certificates name those.
    static_configs:
      - targets: [10.0.0.1:5050, 10.0.0.2:5050, 10.0.0.3:5050] # masters
      - targets: [10.0.0.1:5051, 10.0.0.2:5051, 10.0.0.3:5051] # agents
      - targets: [10.0.0.1:8080, 10.0.0.2:8080, 10.0.0.3:8080] # the services framework
      - targets: [10.0.0.1:4400, 10.0.0.2:4400, 10.0.0.3:4400] # cron
