# Unit tests of the alert rules, for `promtool test rules`. Each test has a time at which its alert is silent, a time at
# which it fires, and mostly a series that must not make it fire.
rule_files: [../../../conf/prometheus/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'quorate_pool_down{job="quorate",instance="a:9180",pool="p"}', values: 0 1x9}
      - {series: 'quorate_pool_down{job="quorate",instance="b:9180",pool="p"}', values: 0 1x9}
      - {series: 'quorate_pool_down{job="quorate",instance="a:9180",pool="q"}', values: 0x10}
    alert_rule_test:
      - {alertname: QuoratePoolDown, eval_time: 1m, exp_alerts: []}
      - alertname: QuoratePoolDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p refuses some or all commands (proxies that see it: 2)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuoratePoolDown.md

  - interval: 1m
    input_series:
      - {series: 'quorate_commands_total{job="quorate",instance="a:9180",pool="p"}', values: 0+1000x10}
      - {series: 'quorate_commands_failed_total{job="quorate",instance="a:9180",pool="p",kind="timeout"}', values: 0+20x10}
      - {series: 'quorate_commands_total{job="quorate",instance="a:9180",pool="q"}', values: 0+1000x10}
      - {series: 'quorate_commands_failed_total{job="quorate",instance="a:9180",pool="q",kind="timeout"}', values: 0+5x10}
      - {series: 'quorate_commands_failed_total{job="quorate",instance="a:9180",pool="q",kind="client_wrongtype"}', values: 0+500x10}
    alert_rule_test:
      - {alertname: QuorateCommandsFail, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateCommandsFail
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p"}
            exp_annotations:
              summary: '2% of the commands of pool p fail'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateCommandsFail.md

  - interval: 1m
    input_series:
      - {series: 'quorate_cluster_incidents{job="quorate",instance="a:9180",kind="no_leader"}', values: 0 1x9}
      - {series: 'quorate_cluster_incidents{job="quorate",instance="b:9180",kind="no_leader"}', values: 0x10}
      - {series: 'quorate_cluster_incidents{job="quorate",instance="b:9180",kind="member_down"}', values: 1x10}
    alert_rule_test:
      - {alertname: QuorateNoLeader, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateNoLeader
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate"}
            exp_annotations:
              summary: 'No leader answers, so nothing fails over (proxies that see it: 1)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateNoLeader.md

  - interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a:9180"}', values: 1 0x9}
      - {series: 'up{job="quorate",instance="b:9180"}', values: 1x10}
      - {series: 'up{job="node",instance="a:9100"}', values: 0x10}
    alert_rule_test:
      - {alertname: QuorateProxyDown, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateProxyDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", instance: "a:9180"}
            exp_annotations:
              summary: 'Proxy a:9180 does not answer Prometheus'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateProxyDown.md

  - interval: 1m
    input_series:
      - {series: 'quorate_backend_damaged{job="quorate",instance="a:9180",pool="p",backend="r1:6379"}', values: 0 1x9}
      - {series: 'quorate_backend_damaged{job="quorate",instance="a:9180",pool="p",backend="r2:6379"}', values: 0x10}
    alert_rule_test:
      - {alertname: QuorateDataDamaged, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateDataDamaged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p", backend: "r1:6379"}
            exp_annotations:
              summary: 'Backend r1:6379 of pool p has damaged data'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDataDamaged.md

  - interval: 1m
    input_series:
      - {series: 'quorate_backend_damaged{job="quorate",instance="a:9180",pool="p",backend="r1:6379"}', values: 0 1x9}
      - {series: 'quorate_backend_faulty{job="quorate",instance="a:9180",pool="p",backend="r1:6379",evidence="a wrong MAC"}', values: _ 1x9}
      - {series: 'quorate_backend_faulty{job="quorate",instance="a:9180",pool="p",backend="r2:6379",evidence=""}', values: 0x10}
    alert_rule_test:
      - {alertname: QuorateServerFaulty, eval_time: 0m, exp_alerts: []}
      - {alertname: QuorateDataDamaged, eval_time: 3m, exp_alerts: []}
      - alertname: QuorateServerFaulty
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p", backend: "r1:6379", evidence: "a wrong MAC"}
            exp_annotations:
              summary: 'Backend r1:6379 of pool p is faulty: a wrong MAC'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateServerFaulty.md

  - interval: 1m
    input_series:
      - {series: 'quorate_lost_writes_total{job="quorate",instance="a:9180",pool="p"}', values: 5x40}
      - {series: 'quorate_lost_writes_estimated{job="quorate",instance="a:9180",pool="p"}', values: 0x19 7x20}
      - {series: 'quorate_lost_writes_total{job="quorate",instance="a:9180",pool="q"}', values: 9x40}
      - {series: 'quorate_lost_writes_estimated{job="quorate",instance="a:9180",pool="q"}', values: 0x40}
    alert_rule_test:
      - {alertname: QuorateWritesLost, eval_time: 38m, exp_alerts: []}
      - alertname: QuorateWritesLost
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p has lost writes, or may have'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateWritesLost.md

  # An incident alerts until it is acknowledged, also without an earlier sample and without a size.
  - interval: 1m
    input_series:
      - {series: 'quorate_unacknowledged_losses{job="quorate",instance="a:9180",pool="p"}', values: 1x59 0x10}
    alert_rule_test:
      - {alertname: QuorateWritesLost, eval_time: 61m, exp_alerts: []}
      - alertname: QuorateWritesLost
        eval_time: 59m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p has lost writes, or may have'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateWritesLost.md

  - interval: 1m
    input_series:
      - {series: 'quorate_backend_up{job="quorate",instance="a:9180",pool="p",backend="r1:6379"}', values: 1 0x9}
      - {series: 'quorate_backend_draining{job="quorate",instance="a:9180",pool="p",backend="r1:6379"}', values: 0x10}
      - {series: 'quorate_backend_up{job="quorate",instance="a:9180",pool="p",backend="r2:6379"}', values: 0x10}
      - {series: 'quorate_backend_draining{job="quorate",instance="a:9180",pool="p",backend="r2:6379"}', values: 1x10}
      - {series: 'quorate_backend_up{job="quorate",instance="a:9180",pool="p",backend="r3:6379"}', values: 1x10}
    alert_rule_test:
      - {alertname: QuorateBackendDown, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateBackendDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p", backend: "r1:6379"}
            exp_annotations:
              summary: 'Backend r1:6379 of pool p is out (proxies that see it: 1)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackendDown.md

  - interval: 1m
    input_series:
      - {series: 'quorate_backend_requests_total{job="quorate",instance="a:9180",pool="p",backend="r1:6379"}', values: 0+1000x10}
      - {series: 'quorate_backend_error_replies_total{job="quorate",instance="a:9180",pool="p",backend="r1:6379",code="OOM"}', values: 0+300x10}
      - {series: 'quorate_backend_error_replies_total{job="quorate",instance="a:9180",pool="p",backend="r1:6379",code="MISCONF"}', values: 0+5x10}
      - {series: 'quorate_backend_error_replies_total{job="quorate",instance="a:9180",pool="p",backend="r1:6379",code="WRONGTYPE"}', values: 0+300x10}
    alert_rule_test:
      - {alertname: QuorateBackendErrorReplies, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateBackendErrorReplies
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p", backend: "r1:6379", code: "OOM"}
            exp_annotations:
              summary: 'Backend r1:6379 of pool p answers 30% of its requests with OOM'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackendErrorReplies.md

  - interval: 1m
    input_series:
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="p",backend="r1:6379",le="0.001"}', values: 0+0x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="p",backend="r1:6379",le="0.1"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="p",backend="r1:6379",le="+Inf"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="p",backend="r2:6379",le="0.001"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="p",backend="r2:6379",le="0.1"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="p",backend="r2:6379",le="+Inf"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="q",backend="r3:6379",le="0.001"}', values: 0+0x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="q",backend="r3:6379",le="0.1"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="q",backend="r3:6379",le="+Inf"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="q",backend="r4:6379",le="0.001"}', values: 0+0x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="q",backend="r4:6379",le="0.1"}', values: 0+600x15}
      - {series: 'quorate_backend_latency_seconds_bucket{job="quorate",instance="a:9180",pool="q",backend="r4:6379",le="+Inf"}', values: 0+600x15}
    alert_rule_test:
      - {alertname: QuorateBackendSlow, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateBackendSlow
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p", backend: "r1:6379"}
            exp_annotations:
              summary: 'Backend r1:6379 of pool p has a p99 of 99.01ms, ten times that of a neighbour'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackendSlow.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="slow"}', values: 0 1 1 0 1 1 0 1 1 0}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="slow"}', values: 0x6 1 0 0}
    alert_rule_test:
      - {alertname: QuoratePoolSlow, eval_time: 4m, exp_alerts: []}
      - alertname: QuoratePoolSlow
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p has a p99 of a second or more (proxies: 1)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuoratePoolSlow.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="fewer_copies"}', values: 0 1x15}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="one_copy"}', values: 1x5 0x10}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="silent"}', values: 1x15}
    alert_rule_test:
      - {alertname: QuorateCopiesMissing, eval_time: 9m, exp_alerts: []}
      - alertname: QuorateCopiesMissing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p has lacked copies for 10 minutes'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateCopiesMissing.md

  - interval: 1m
    input_series:
      - {series: 'quorate_replication_gc_lag_seconds{job="quorate",instance="a:9180",pool="p"}', values: 0 120x9}
      - {series: 'quorate_replication_gc_lag_seconds{job="quorate",instance="a:9180",pool="q"}', values: 0 90 0x8}
    alert_rule_test:
      - {alertname: QuorateGarbageCollectionLags, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateGarbageCollectionLags
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p frees expired and deleted keys 2m 0s late'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateGarbageCollectionLags.md

  - interval: 1m
    input_series:
      - {series: 'quorate_replica_lag_seconds{job="quorate",instance="a:9180",pool="p",backend="r1:6379"}', values: 0 8x9}
      - {series: 'quorate_replica_lag_seconds{job="quorate",instance="a:9180",pool="p",backend="r2:6379"}', values: 2x10}
    alert_rule_test:
      - {alertname: QuorateReplicaLags, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateReplicaLags
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p", backend: "r1:6379"}
            exp_annotations:
              summary: 'Replica r1:6379 of pool p is 8s behind its primary'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateReplicaLags.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="migration"}', values: 0 1x9}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="migration"}', values: 0x10}
    alert_rule_test:
      - {alertname: QuorateMigrationStuck, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateMigrationStuck
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'The migration of pool p does not advance'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMigrationStuck.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="rollout"}', values: 0 1x9}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="rollout"}', values: 0x10}
    alert_rule_test:
      - {alertname: QuorateRolloutStuck, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateRolloutStuck
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'A change of the key policies of pool p does not finish'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateRolloutStuck.md

  - interval: 1m
    input_series:
      - {series: 'quorate_value_decode_errors_total{job="quorate",instance="a:9180",pool="p",reason="not_authentic"}', values: 0x5 1x10}
      - {series: 'quorate_value_decode_errors_total{job="quorate",instance="a:9180",pool="p",reason="malformed"}', values: 0x16}
    alert_rule_test:
      - {alertname: QuorateDecodeErrors, eval_time: 5m, exp_alerts: []}
      - {alertname: QuorateDecodeErrors, eval_time: 15m, exp_alerts: []}
      - alertname: QuorateDecodeErrors
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p", reason: "not_authentic"}
            exp_annotations:
              summary: 'Pool p cannot decode some stored values: not_authentic'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDecodeErrors.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="refusals"}', values: 0 0 1 0x20}
    alert_rule_test:
      - {alertname: QuorateRefusals, eval_time: 1m, exp_alerts: []}
      - {alertname: QuorateRefusals, eval_time: 19m, exp_alerts: []}
      - alertname: QuorateRefusals
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p refuses commands that one plain server would run'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateRefusals.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="orphans"}', values: 0 1x64}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="orphans"}', values: 0x65}
    alert_rule_test:
      - {alertname: QuorateOrphanedKeys, eval_time: 60m, exp_alerts: []}
      - alertname: QuorateOrphanedKeys
        eval_time: 62m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p has orphaned keys, whose old values can come back'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateOrphanedKeys.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="discovery"}', values: 0 1x9}
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="q",kind="discovery"}', values: 0x10}
    alert_rule_test:
      - {alertname: QuorateDiscoveryFails, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateDiscoveryFails
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Pool p cannot learn its servers from Sentinel, Redis Cluster or DNS'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDiscoveryFails.md

  - interval: 1m
    input_series:
      - {series: 'quorate_cluster_incidents{job="quorate",instance="a:9180",kind="member_down"}', values: 0 1x9}
      - {series: 'quorate_cluster_incidents{job="quorate",instance="b:9180",kind="member_down"}', values: 0 1x9}
    alert_rule_test:
      - {alertname: QuorateMemberDown, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateMemberDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate"}
            exp_annotations:
              summary: 'The leader does not hear all members (missing: 1)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMemberDown.md

  - interval: 1m
    input_series:
      - {series: 'quorate_cluster_incidents{job="quorate",instance="a:9180",kind="stopped"}', values: 0 1x9}
      - {series: 'quorate_cluster_incidents{job="quorate",instance="a:9180",kind="removed"}', values: 0x10}
      - {series: 'quorate_cluster_incidents{job="quorate",instance="b:9180",kind="member_down"}', values: 1x10}
    alert_rule_test:
      - {alertname: QuorateMemberUnfit, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateMemberUnfit
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", instance: "a:9180", kind: "stopped"}
            exp_annotations:
              summary: 'Proxy a:9180 no longer follows its cluster: stopped'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMemberUnfit.md

  - interval: 1m
    input_series:
      - {series: 'quorate_raft_term{job="quorate",instance="a:9180"}', values: 3x19 4 5 6 7 8 9 10x5}
      - {series: 'quorate_raft_term{job="quorate",instance="b:9180"}', values: 3x31}
    alert_rule_test:
      - {alertname: QuorateLeaderUnstable, eval_time: 22m, exp_alerts: []}
      - alertname: QuorateLeaderUnstable
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate"}
            exp_annotations:
              summary: 'The cluster has had 7 elections in 15 minutes'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateLeaderUnstable.md

  - interval: 1m
    input_series:
      - {series: 'quorate_cluster_incidents{job="quorate",instance="a:9180",kind="overloaded"}', values: 0 1x10}
    alert_rule_test:
      - {alertname: QuorateHostOverloaded, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateHostOverloaded
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", instance: "a:9180", kind: "overloaded"}
            exp_annotations:
              summary: 'The host of proxy a:9180 is overloaded'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateHostOverloaded.md

  - interval: 1m
    input_series:
      - {series: 'quorate_pool_incident{job="quorate",instance="a:9180",pool="p",kind="connection_limit"}', values: 0 1x10}
      - {series: 'quorate_pool_incident{job="quorate",instance="o:9180",pool="p",kind="connection_limit"}', values: 0x11}
    alert_rule_test:
      - {alertname: QuorateServerConnectionsHigh, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateServerConnectionsHigh
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'A server of pool p is near its limit of connections, or would be after a failover'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateServerConnectionsHigh.md

  - interval: 1m
    input_series:
      - {series: 'quorate_cluster_incidents{job="quorate",instance="a:9180",kind="drift"}', values: 0 1x40}
      - {series: 'quorate_cluster_incidents{job="quorate",instance="b:9180",kind="drift"}', values: 0x41}
    alert_rule_test:
      - {alertname: QuorateDrift, eval_time: 25m, exp_alerts: []}
      - alertname: QuorateDrift
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate"}
            exp_annotations:
              summary: 'Configuration files differ from the running pools (proxies: 1)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDrift.md

  - interval: 1m
    input_series:
      - {series: 'quorate_clients_refused_total{job="quorate",instance="a:9180",pool="p"}', values: 0x5 3x5}
      - {series: 'quorate_client_limits_reached_total{job="quorate",instance="a:9180",pool="p",limit="max_memory"}', values: 4x11}
    alert_rule_test:
      - {alertname: QuorateClientsRefused, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateClientsRefused
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", pool: "p"}
            exp_annotations:
              summary: 'Clients of pool p are refused or closed at a limit'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateClientsRefused.md

  - interval: 1m
    input_series:
      - {series: 'process_resident_memory_bytes{job="quorate",instance="a:9180"}', values: 100 900x15}
      - {series: 'quorate_memory_limit_bytes{job="quorate",instance="a:9180"}', values: 1000x16}
      - {series: 'process_resident_memory_bytes{job="quorate",instance="b:9180"}', values: 600x16}
      - {series: 'quorate_memory_limit_bytes{job="quorate",instance="b:9180"}', values: 1000x16}
    alert_rule_test:
      - {alertname: QuorateMemoryHigh, eval_time: 9m, exp_alerts: []}
      - alertname: QuorateMemoryHigh
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", instance: "a:9180"}
            exp_annotations:
              summary: 'Proxy a:9180 uses 90% of max_memory'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateMemoryHigh.md

  - interval: 1m
    input_series:
      - {series: 'process_open_fds{job="quorate",instance="a:9180"}', values: 10 900x9}
      - {series: 'process_max_fds{job="quorate",instance="a:9180"}', values: 1000x10}
      - {series: 'quorate_build_info{job="quorate",instance="a:9180"}', values: 1x10}
      - {series: 'process_open_fds{job="node",instance="a:9100"}', values: 900x10}
      - {series: 'process_max_fds{job="node",instance="a:9100"}', values: 1000x10}
    alert_rule_test:
      - {alertname: QuorateDescriptorsLow, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateDescriptorsLow
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", instance: "a:9180"}
            exp_annotations:
              summary: 'Proxy a:9180 uses 90% of its file descriptors'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDescriptorsLow.md

  - interval: 1m
    input_series:
      - {series: 'quorate_drill_active{job="quorate",instance="a:9180"}', values: 0 0 1x3}
      - {series: 'quorate_drill_active{job="quorate",instance="b:9180"}', values: 0 0 1x3}
    alert_rule_test:
      - {alertname: QuorateDrillRuns, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateDrillRuns
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: "info", job: "quorate"}
            exp_annotations:
              summary: 'A drill runs, so other alerts may come from injected failures'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateDrillRuns.md

  - interval: 1m
    input_series:
      - {series: 'quorate_tls_certificate_expiry_seconds{job="quorate",instance="a:9180",profile="site",file="certificate"}', values: 1209660-60x5}
      - {series: 'quorate_tls_certificate_expiry_seconds{job="quorate",instance="a:9180",profile="site",file="ca"}', values: 90000000-60x5}
    alert_rule_test:
      - {alertname: QuorateCertificateExpires, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateCertificateExpires
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", instance: "a:9180", profile: "site", file: "certificate"}
            exp_annotations:
              summary: 'The certificate of [tls.site] at a:9180 has 13d 23h 59m 0s left'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateCertificateExpires.md

  - interval: 1m
    input_series:
      - {series: 'quorate_tls_handshake_failures_total{job="quorate",instance="a:9180",party="backend",reason="untrusted"}', values: 0+30x20}
      - {series: 'quorate_tls_handshakes_total{job="quorate",instance="a:9180",party="backend",kind="full"}', values: 4x20}
      - {series: 'quorate_tls_handshake_failures_total{job="quorate",instance="a:9180",party="client",reason="closed"}', values: 0+600x20}
      - {series: 'quorate_tls_handshake_failures_total{job="quorate",instance="a:9180",party="client",reason="not_tls"}', values: 0+30x20}
      - {series: 'quorate_tls_handshakes_total{job="quorate",instance="a:9180",party="client",kind="full"}', values: 0+600x20}
    alert_rule_test:
      - {alertname: QuorateHandshakesFail, eval_time: 9m, exp_alerts: []}
      - alertname: QuorateHandshakesFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "quorate", instance: "a:9180", party: "backend"}
            exp_annotations:
              summary: 'TLS handshakes of proxy a:9180 keep failing (party: backend)'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateHandshakesFail.md

  # Time begins at 0. A CronJob from -93000 is 26 hours old after ten minutes.
  - interval: 1m
    input_series:
      - {series: 'cronjob:quorate_backup_max_age:seconds{namespace="stale",cronjob="cache-backup"}', values: 600x30}
      - {series: 'kube_cronjob_created{namespace="stale",cronjob="cache-backup"}', values: -99000x30}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="stale",cronjob="cache-backup"}', values: 0x30}
      - {series: 'cronjob:quorate_backup_max_age:seconds{namespace="weekly",cronjob="quorate-backup"}', values: 700000x30}
      - {series: 'kube_cronjob_created{namespace="weekly",cronjob="quorate-backup"}', values: -93000x30}
      - {series: 'kube_cronjob_created{namespace="never",cronjob="quorate-backup"}', values: -93000x30}
      - {series: 'kube_cronjob_created{namespace="foreign",cronjob="postgres-backup"}', values: -93000x30}
      - {series: 'kube_cronjob_created{namespace="fresh",cronjob="quorate-backup"}', values: -99000x30}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="fresh",cronjob="quorate-backup"}', values: 0x30}
      - {series: 'cronjob:quorate_backup_max_age:seconds{namespace="unreported",cronjob="cache-backup"}', values: 600x30}
    alert_rule_test:
      - {alertname: QuorateBackupOld, eval_time: 24m, exp_alerts: []}
      - alertname: QuorateBackupOld
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: "warning", namespace: "stale", cronjob: "cache-backup"}
            exp_annotations:
              summary: 'CronJob stale/cache-backup has no recent backup that has succeeded'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackupOld.md
          - exp_labels: {severity: "warning", namespace: "never", cronjob: "quorate-backup"}
            exp_annotations:
              summary: 'CronJob never/quorate-backup has no recent backup that has succeeded'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackupOld.md
          - exp_labels: {severity: "warning", namespace: "unreported", cronjob: "cache-backup"}
            exp_annotations:
              summary: 'CronJob unreported/cache-backup has no recent backup that has succeeded'
              runbook_url: file:///usr/share/doc/quorate/docs/operating/runbook/QuorateBackupOld.md
