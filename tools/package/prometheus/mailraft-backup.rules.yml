# Alerts on the file that "raftctl backup --metrics" writes for node_exporter's textfile collector.
groups:
  - name: mailraft-backup
    rules:
      # The CronJob of kubernetes-backup.yaml writes no such file. kube-state-metrics reports its last success,
      # which counts for the cluster in the same namespace.
      - record: mailraft_backup_last_success_timestamp_seconds
        expr: >-
          group by (namespace, cluster_id) (label_replace(label_replace(mailraft_info,
            "cluster_id", "$1", "cluster", "(.+)"), "cluster_id", "$1", "exported_cluster", "(.+)"))
          * on (namespace) group_left () max by (namespace) (label_replace(
            kube_cronjob_status_last_successful_time{cronjob="mailraft-backup"},
            "namespace", "$1", "exported_namespace", "(.+)"))
        labels: {instance: cronjob/mailraft-backup}

      - record: mailraft_backup_interval_seconds
        expr: 3600 + 0 * mailraft_backup_last_success_timestamp_seconds{instance="cronjob/mailraft-backup"}

      # Without --every, as under cron, a backup is expected daily.
      - alert: MailraftBackupOld
        expr: >-
          time() - mailraft_backup_last_success_timestamp_seconds
          > (2 * mailraft_backup_interval_seconds or 0 * mailraft_backup_last_success_timestamp_seconds + 26 * 3600)
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: "backup-recovery.md#take-a-backup"
          summary: "The newest backup of {{ $labels.cluster_id }} is overdue"
          description: "Read the output of raftctl backup on {{ $labels.instance }}, and check its disk."

      - alert: MailraftArchiveBehind
        expr: time() - mailraft_archive_last_success_timestamp_seconds > 120
        for: 3m
        labels: {severity: warning}
        annotations:
          runbook: "backup-recovery.md#archive-the-log"
          summary: "Recent writes to {{ $labels.cluster_id }} are not archived"
          description: "Check the archiver on {{ $labels.instance }} and its disk. Servers keep its log for 10 minutes."

      - alert: MailraftNoBackup
        expr: >-
          count by (cluster_id) (label_replace(label_replace(mailraft_info,
            "cluster_id", "$1", "cluster", "(.+)"), "cluster_id", "$1", "exported_cluster", "(.+)"))
          unless on (cluster_id) mailraft_backup_last_success_timestamp_seconds
        for: 1h
        labels: {severity: warning}
        annotations:
          runbook: "backup-recovery.md#take-a-backup"
          summary: "No backup of {{ $labels.cluster_id }} is reported"
          description: >-
            Run raftctl backup with --metrics, and scrape that file. On Kubernetes, check the CronJob
            mailraft-backup, and scrape kube-state-metrics.
