# Prometheus alert rules (rule_files). The "for" durations keep routine elections and restarts from alerting.
#
# A cluster is identified by its job, its namespace if any, and the cluster-id in mailraft_info. Prometheus renames
# that label to exported_cluster if the target has a cluster label of its own.
groups:
  - name: mailraft
    rules:
      - alert: MailraftServerDown
        expr: up{job="mailraft"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "membership.md#replace-a-dead-server"
          summary: "{{ $labels.instance }} is unreachable"
          description: "The cluster stays available while a majority runs. Check the others with raftctl status."

      - record: cluster:mailraft_info:vanished
        expr: |
          group by (job, namespace, cluster, exported_cluster) (last_over_time(mailraft_info[1d]))
          unless group by (job, namespace, cluster, exported_cluster) (mailraft_info)

      # The second part covers servers that were never reached, or not within a day.
      - alert: MailraftClusterDown
        expr: |
          cluster:mailraft_info:vanished
          or on (job, namespace) max by (job, namespace, cluster) (up{job="mailraft"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: "monitoring.md#diagnosis"
          summary: "No server of cluster {{ or $labels.exported_cluster $labels.cluster $labels.job }} is reachable"
          description: "Run raftctl status. If the cluster was retired or renamed, silence this alert for a day."

      - alert: MailraftNotScraped
        expr: absent(up{job="mailraft"}) unless on () mailraft_info
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook: "monitoring.md#http-endpoints-and-prometheus"
          summary: "Prometheus has no mailraft target"
          description: "No other alert can fire. Check the servers and the scrape configuration."

      - alert: MailraftNoLeader
        expr: |
          group by (job, namespace, cluster, exported_cluster) (mailraft_info)
          unless group by (job, namespace, cluster, exported_cluster) (
            mailraft_info and on (job, namespace, instance) mailraft_leader_id > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook: "monitoring.md#diagnosis"
          summary: "Cluster {{ or $labels.exported_cluster $labels.cluster }} has no leader"
          description: "Reads and writes fail. raftctl status shows which voters are missing, and why."

      - alert: MailraftNotReady
        expr: mailraft_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "monitoring.md#health-checks"
          summary: "{{ $labels.instance }} is not ready to serve clients"
          description: "Run raftctl health to see the failing check."

      - alert: MailraftDiskStalled
        expr: mailraft_check{check="disk"} == 2
        for: 5s
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#a-disk-is-corrupt-or-failing"
          summary: "The disk of {{ $labels.instance }} is stalled"
          description: "The server cannot persist or acknowledge entries until the disk responds."

      - alert: MailraftDiskFull
        expr: mailraft_disk_full == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#a-disk-is-full"
          summary: "The disk of {{ $labels.instance }} is full"
          description: "Free disk space; the server resumes automatically. Writes fail while a majority is full."

      - alert: MailraftMemoryQuota
        expr: >-
          (mailraft_state_bytes - mailraft_evictable_bytes or mailraft_state_bytes)
          / (mailraft_maxmemory_bytes > 0) >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "runbooks.md#memory-is-full"
          summary: "Data on {{ $labels.instance }} that cannot be evicted uses at least 80% of maxmemory"
          description: "Delete keys or raise maxmemory. Above the quota, writes that add data fail with -OOM."

      - alert: MailraftDiskQuota
        expr: >-
          (mailraft_state_bytes - mailraft_evictable_bytes or mailraft_state_bytes)
          / (mailraft_disk_quota_bytes > 0) >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "runbooks.md#a-disk-is-full"
          summary: "Data on {{ $labels.instance }} that cannot be evicted uses at least 80% of the disk quota"
          description: "Delete keys or add disk space. Above the quota, writes that add data fail with -NOSPACE."

      - alert: MailraftWritesRefused
        expr: mailraft_quota_exceeded == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#runbooks"
          summary: "The data on {{ $labels.instance }} exceeds a quota"
          description: "Writes that add data fail. Delete keys, or add what raftctl status names."

      - alert: MailraftFilesDeleted
        expr: mailraft_check{check="directory"} > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#files-of-a-running-server-were-deleted"
          summary: "Files are missing from the data directory of {{ $labels.instance }}"
          description: "Do not restart: memory may hold the only copy. Run raftctl status."

      - alert: MailraftTwoClusters
        expr: mailraft_check{check="clusters"} > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#two-clusters-share-a-name"
          summary: "{{ $labels.instance }} is in contact with a server of another cluster"
          description: "Both clusters may accept writes and grant the same lock. Delete nothing, and stop one of them."

      - alert: MailraftLinkDown
        expr: mailraft_check{check="links"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook: "monitoring.md#a-link-is-down"
          summary: "{{ $labels.instance }} cannot reach a peer, or cannot replicate to it"
          description: "The next failure may stop the cluster. raftctl why names the link."

      # Warnings that no other rule covers, such as a maxmemory that does not fit.
      - alert: MailraftCheckWarns
        expr: |
          mailraft_check{check=~"clients|address|promotion"} == 1
          or (mailraft_check{check="memory"} == 1
            unless ignoring (check) (mailraft_state_bytes - mailraft_evictable_bytes or mailraft_state_bytes)
              / (mailraft_maxmemory_bytes > 0) >= 0.8)
          or (mailraft_check{check="room"} == 1
            unless ignoring (check) (mailraft_state_bytes - mailraft_evictable_bytes or mailraft_state_bytes)
              / (mailraft_disk_quota_bytes > 0) >= 0.8)
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: "monitoring.md#health-checks"
          summary: "The {{ $labels.check }} check of {{ $labels.instance }} warns"
          description: "Run raftctl health for the cause and the next step."

      - alert: MailraftPeerSilent
        expr: mailraft_peer_silent_seconds > 10
        for: 30s
        labels: {severity: warning}
        annotations:
          runbook: "monitoring.md#a-link-is-down"
          summary: "The leader receives nothing from server {{ $labels.peer }}"
          description: "The server is down, stalled or partitioned from the leader, possibly in one direction only."

      - alert: MailraftManyElections
        expr: |
          avg by (job, namespace, cluster, exported_cluster) (
            mailraft_info * on (job, namespace, instance) group_left ()
            sum by (job, namespace, instance) (increase(mailraft_leader_changes_total[10m]))) > 3
        for: 0s
        labels: {severity: warning}
        annotations:
          runbook: "sizing.md#timers"
          summary: "The leader of cluster {{ or $labels.exported_cluster $labels.cluster }} changes frequently"
          description: "See the reasons in mailraft_transitions_total. Check for slow disks, CPU load and packet loss."

      - alert: MailraftClockWrong
        expr: mailraft_check{check="clock"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "monitoring.md#health-checks"
          summary: "The clock of {{ $labels.instance }} drifts from the leader's"
          description: "Keys and leases may expire at the wrong time. If all followers alert, check the leader's clock."

      - alert: MailraftCertificateExpires
        expr: mailraft_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "security.md#tls"
          summary: "The certificate of {{ $labels.instance }} expires within 30 days"
          description: "Replace the certificate file. The server reloads it without a restart."

      - alert: MailraftDiverged
        expr: mailraft_diverged == 1 or mailraft_disputed == 1
        for: 0m
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#a-replica-has-diverged"
          summary: "The state of {{ $labels.instance }} differs from that of other servers"
          description: "Run raftctl why. If a majority agrees, run raftctl repair for this server."

      - alert: MailraftMemoryCorrupt
        expr: mailraft_state_corrupt == 1 or increase(mailraft_snapshot_mismatches_total[10m]) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#memory-is-corrupt"
          summary: "A snapshot of {{ $labels.instance }} failed verification"
          description: "Check the host's memory. Before a restart, see Memory is corrupt in runbooks.md."

      - alert: MailraftNotRecognised
        expr: mailraft_may_vote == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "runbooks.md#a-data-directory-is-lost-or-stale"
          summary: "{{ $labels.instance }} cannot vote because of an identity mismatch"
          description: "Put back the server's latest data directory, or run raftctl member readmit."

      # The job mailraft-balancer scrapes HAProxy's own exporter, as raftctl deploy sets it up.
      - alert: MailraftBalancerDown
        expr: up{job="mailraft-balancer"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: "load-balancer.md#a-balancer-is-down"
          summary: "The balancer {{ $labels.instance }} is unreachable"
          description: "Clients that know no other balancer cannot connect. Check systemctl status haproxy there."

      - alert: MailraftAllBalancersDown
        expr: max by (job, namespace, cluster) (up{job="mailraft-balancer"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook: "load-balancer.md#a-balancer-is-down"
          summary: "No balancer is reachable"
          description: "Clients cannot connect, even if raftctl health passes. Check systemctl status haproxy on each."

      - alert: MailraftBalancerHasNoServer
        expr: haproxy_backend_active_servers{job="mailraft-balancer", proxy="mailraft"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: "load-balancer.md#a-balancer-is-down"
          summary: "The balancer {{ $labels.instance }} finds no ready server"
          description: "If raftctl health passes, check the balancer's DNS, and its access to the servers' HTTP port."

      # The job mailraft-gateway scrapes raftgate's --http address.
      - alert: MailraftGatewayDown
        expr: up{job="mailraft-gateway"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#a-gateway-does-not-serve"
          summary: "The gateway {{ $labels.instance }} is unreachable"
          description: "Its applications may be unable to connect. Check systemctl status mailraft-gateway there."

      - alert: MailraftGatewayNotReady
        expr: raftgate_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: "runbooks.md#a-gateway-does-not-serve"
          summary: "The gateway {{ $labels.instance }} finds no ready server"
          description: "Its clients are waiting or refused. The gateway's /readyz and its log give the reason."

      - alert: MailraftGatewayDropsClients
        expr: increase(raftgate_clients_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          runbook: "runbooks.md#a-gateway-disconnects-clients"
          summary: "The gateway {{ $labels.instance }} has disconnected clients: {{ $labels.cause }}"
          description: "The outcome of their last commands is unknown. The gateway's log names the clients."
