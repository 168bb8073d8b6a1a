# An example: what Prometheus needs for the three servers of cluster.conf, with http-base 127.0.0.1:8000.
global:
  scrape_interval: 15s
rule_files:
  - mailraft.rules.yml
  - mailraft-backup.rules.yml
scrape_configs:
  - job_name: mailraft
    static_configs:
      - targets: ["127.0.0.1:8001", "127.0.0.1:8002", "127.0.0.1:8003"]
