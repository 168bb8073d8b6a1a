# An example for the servers of kubernetes.yaml. Replace "default" with their namespace.
global:
  scrape_interval: 15s
rule_files:
  - mailraft.rules.yml
  - mailraft-backup.rules.yml  # needs a job that scrapes kube-state-metrics
scrape_configs:
  - job_name: mailraft
    authorization:
      credentials_file: /run/mailraft/http-token
    static_configs:
      - labels: {namespace: default}
        targets:
          - mailraft-0.mailraft-peers.default.svc:8001
          - mailraft-1.mailraft-peers.default.svc:8001
          - mailraft-2.mailraft-peers.default.svc:8001
