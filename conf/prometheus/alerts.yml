# Alert rules for Prometheus. docs/operating/runbook/README.md says how to use them.
# The label `job` tells clusters apart, so give each cluster its own job, with "quorate" in its name.
groups:
  - name: quorate
    rules:
      # A backend with less than one request a second has no meaningful p99.
      - record: backend:quorate_backend_latency_seconds:p99_5m
        expr: |
          histogram_quantile(0.99, sum by (job, pool, backend, le) (rate(quorate_backend_latency_seconds_bucket[5m])))
            and sum by (job, pool, backend) (rate(quorate_backend_latency_seconds_bucket{le="+Inf"}[5m])) >= 1

      - alert: QuoratePoolDown
        expr: count by (job, pool) (quorate_pool_down == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Pool {{ $labels.pool }} refuses some or all commands (proxies that see it: {{ $value }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuoratePoolDown.md

      - alert: QuorateCommandsFail
        expr: |
          sum by (job, pool) (rate(quorate_commands_failed_total{kind!~"client_.*|incompatible"}[2m]))
            / sum by (job, pool) (rate(quorate_commands_total[2m])) > 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the commands of pool {{ $labels.pool }} fail'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateCommandsFail.md

      - alert: QuorateNoLeader
        expr: count by (job) (quorate_cluster_incidents{kind="no_leader"} > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'No leader answers, so nothing fails over (proxies that see it: {{ $value }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateNoLeader.md

      - alert: QuorateProxyDown
        expr: up{job=~".*quorate.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Proxy {{ $labels.instance }} does not answer Prometheus'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateProxyDown.md

      - alert: QuorateDataDamaged
        expr: |
          count by (job, pool, backend) (quorate_backend_damaged == 1)
            unless on (job, pool, backend) quorate_backend_faulty == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Backend {{ $labels.backend }} of pool {{ $labels.pool }} has damaged data'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDataDamaged.md

      - alert: QuorateServerFaulty
        expr: count by (job, pool, backend, evidence) (quorate_backend_faulty == 1)
        labels: {severity: critical}
        annotations:
          summary: 'Backend {{ $labels.backend }} of pool {{ $labels.pool }} is faulty: {{ $labels.evidence }}'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateServerFaulty.md

      - alert: QuorateWritesLost
        expr: |
          max by (job, pool) (quorate_unacknowledged_losses) > 0
            or max by (job, pool) (quorate_lost_writes_total + quorate_lost_writes_estimated)
            - max by (job, pool) (quorate_lost_writes_total offset 15m + quorate_lost_writes_estimated offset 15m) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Pool {{ $labels.pool }} has lost writes, or may have'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateWritesLost.md

      - alert: QuorateDecodeErrors
        expr: sum by (job, pool, reason) (increase(quorate_value_decode_errors_total[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Pool {{ $labels.pool }} cannot decode some stored values: {{ $labels.reason }}'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDecodeErrors.md

      - alert: QuorateRefusals
        expr: max by (job, pool) (max_over_time(quorate_pool_incident{kind="refusals"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Pool {{ $labels.pool }} refuses commands that one plain server would run'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateRefusals.md

      - alert: QuorateBackendDown
        expr: count by (job, pool, backend) (quorate_backend_up == 0 unless quorate_backend_draining == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Backend {{ $labels.backend }} of pool {{ $labels.pool }} is out (proxies that see it: {{ $value }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackendDown.md

      - alert: QuorateBackendErrorReplies
        expr: |
          sum by (job, pool, backend, code) (rate(quorate_backend_error_replies_total{code=~"OOM|READONLY|LOADING|MISCONF|BUSY|MASTERDOWN|NOREPLICAS|CLUSTERDOWN|SERVER_ERROR"}[2m]))
            / ignoring (code) group_left sum by (job, pool, backend) (rate(quorate_backend_requests_total[2m])) > 0.01
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Backend {{ $labels.backend }} of pool {{ $labels.pool }} answers {{ $value | humanizePercentage }} of its requests with {{ $labels.code }}'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackendErrorReplies.md

      - alert: QuorateBackendSlow
        expr: |
          backend:quorate_backend_latency_seconds:p99_5m > 0.05
            and backend:quorate_backend_latency_seconds:p99_5m
            > on (job, pool) group_left 10 * min by (job, pool) (backend:quorate_backend_latency_seconds:p99_5m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Backend {{ $labels.backend }} of pool {{ $labels.pool }} has a p99 of {{ $value | humanizeDuration }}, ten times that of a neighbour'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackendSlow.md

      - alert: QuoratePoolSlow
        expr: count by (job, pool) (avg_over_time(quorate_pool_incident{kind="slow"}[2m]) > 0.25)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Pool {{ $labels.pool }} has a p99 of a second or more (proxies: {{ $value }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuoratePoolSlow.md

      - alert: QuorateCopiesMissing
        expr: count by (job, pool) (quorate_pool_incident{kind=~"one_copy|fewer_copies"} > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Pool {{ $labels.pool }} has lacked copies for 10 minutes'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateCopiesMissing.md

      - alert: QuorateGarbageCollectionLags
        expr: max by (job, pool) (quorate_replication_gc_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Pool {{ $labels.pool }} frees expired and deleted keys {{ $value | humanizeDuration }} late'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateGarbageCollectionLags.md

      - alert: QuorateReplicaLags
        expr: max by (job, pool, backend) (quorate_replica_lag_seconds) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Replica {{ $labels.backend }} of pool {{ $labels.pool }} is {{ $value | humanizeDuration }} behind its primary'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateReplicaLags.md

      - alert: QuorateMigrationStuck
        expr: count by (job, pool) (quorate_pool_incident{kind="migration"} > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The migration of pool {{ $labels.pool }} does not advance'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMigrationStuck.md

      - alert: QuorateRolloutStuck
        expr: count by (job, pool) (quorate_pool_incident{kind="rollout"} > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A change of the key policies of pool {{ $labels.pool }} does not finish'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateRolloutStuck.md

      - alert: QuorateOrphanedKeys
        expr: count by (job, pool) (quorate_pool_incident{kind="orphans"} > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Pool {{ $labels.pool }} has orphaned keys, whose old values can come back'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateOrphanedKeys.md

      - alert: QuorateDiscoveryFails
        expr: count by (job, pool) (quorate_pool_incident{kind="discovery"} > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Pool {{ $labels.pool }} cannot learn its servers from Sentinel, Redis Cluster or DNS'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDiscoveryFails.md

      - alert: QuorateMemberDown
        expr: max by (job) (quorate_cluster_incidents{kind="member_down"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The leader does not hear all members (missing: {{ $value }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMemberDown.md

      - alert: QuorateMemberUnfit
        expr: quorate_cluster_incidents{kind=~"outdated|stopped|removed|disk_stalled"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Proxy {{ $labels.instance }} no longer follows its cluster: {{ $labels.kind }}'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMemberUnfit.md

      - alert: QuorateLeaderUnstable
        expr: max by (job) (quorate_raft_term) - max by (job) (quorate_raft_term offset 15m) > 5
        labels: {severity: warning}
        annotations:
          summary: 'The cluster has had {{ $value }} elections in 15 minutes'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateLeaderUnstable.md

      - alert: QuorateServerConnectionsHigh
        expr: max by (job, pool) (quorate_pool_incident{kind="connection_limit"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A server of pool {{ $labels.pool }} is near its limit of connections, or would be after a failover'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateServerConnectionsHigh.md

      - alert: QuorateHostOverloaded
        expr: quorate_cluster_incidents{kind="overloaded"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The host of proxy {{ $labels.instance }} is overloaded'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateHostOverloaded.md

      - alert: QuorateDrift
        expr: count by (job) (quorate_cluster_incidents{kind="drift"} > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Configuration files differ from the running pools (proxies: {{ $value }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDrift.md

      - alert: QuorateClientsRefused
        expr: |
          sum by (job, pool) (increase(quorate_clients_refused_total[5m]))
            + sum by (job, pool) (increase(quorate_client_limits_reached_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Clients of pool {{ $labels.pool }} are refused or closed at a limit'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateClientsRefused.md

      - alert: QuorateMemoryHigh
        expr: process_resident_memory_bytes / quorate_memory_limit_bytes > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Proxy {{ $labels.instance }} uses {{ $value | humanizePercentage }} of max_memory'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMemoryHigh.md

      - alert: QuorateDescriptorsLow
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) quorate_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Proxy {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDescriptorsLow.md

      - alert: QuorateCertificateExpires
        expr: quorate_tls_certificate_expiry_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The {{ $labels.file }} of [tls.{{ $labels.profile }}] at {{ $labels.instance }} has {{ $value | humanizeDuration }} left'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateCertificateExpires.md

      - alert: QuorateHandshakesFail
        # A health check that connects and closes is left out.
        expr: |
          sum by (job, instance, party) (rate(quorate_tls_handshake_failures_total{reason!="closed"}[5m])) > 0.02
            > sum by (job, instance, party) (rate(quorate_tls_handshakes_total[5m])) / 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'TLS handshakes of proxy {{ $labels.instance }} keep failing (party: {{ $labels.party }})'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateHandshakesFail.md

      - alert: QuorateBackupOld
        # The kube_ metrics come from kube-state-metrics. Until the first success, the age is that of the CronJob.
        # The Helm chart records the limit, so the alert also fires without these metrics. The default is 26 hours.
        expr: |
          time() - (
              max by (namespace, cronjob) (kube_cronjob_status_last_successful_time)
              or max by (namespace, cronjob) (kube_cronjob_created)
              or 0 * max by (namespace, cronjob) (cronjob:quorate_backup_max_age:seconds)
            ) > (
              max by (namespace, cronjob) (cronjob:quorate_backup_max_age:seconds)
              or 26 * 3600 * group by (namespace, cronjob) (kube_cronjob_created{cronjob=~".*quorate.*-backup"})
            )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'CronJob {{ $labels.namespace }}/{{ $labels.cronjob }} has no recent backup that has succeeded'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackupOld.md

      - alert: QuorateDrillRuns
        expr: max by (job) (quorate_drill_active) == 1
        labels: {severity: info}
        annotations:
          summary: 'A drill runs, so other alerts may come from injected failures'
          runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDrillRuns.md
