# Written by raftctl deploy. To use your own prometheus.yml instead, copy the rule files and the mailraft jobs to it.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]
rule_files:
  - /etc/prometheus/mailraft/mailraft.rules.yml
  - /etc/prometheus/mailraft/mailraft-backup.rules.yml
scrape_configs:
  - job_name: mailraft
    authorization:
      credentials_file: /etc/prometheus/mailraft/token
    file_sd_configs:
      - files: [/etc/prometheus/mailraft/servers.yml]
  - job_name: mailraft-balancer
    authorization:
      credentials_file: /etc/prometheus/mailraft/token
    file_sd_configs:
      - files: [/etc/prometheus/mailraft/balancers.yml]
  - job_name: mailraft-archiver
    file_sd_configs:
      - files: [/etc/prometheus/mailraft/archiver.yml]
  # You list the gateways yourself: see gateway.md.
  - job_name: mailraft-gateway
    file_sd_configs:
      - files: [/etc/prometheus/mailraft/gateways.yml]
