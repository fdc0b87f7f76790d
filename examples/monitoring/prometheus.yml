# Prometheus for one cluster. For more, give each a job of its own: the rules look at jobs one by one.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files:
  - rules.yml
scrape_configs:
  - job_name: mesarch
    static_configs:
      - targets: [master1:5050, master2:5050, master3:5050, agent1:5051, agent2:5051]
      # Every instance of the services framework, and of cron.
      - targets: [master1:8080, master2:8080, master3:8080]
      - targets: [master1:4400, master2:4400, master3:4400]
