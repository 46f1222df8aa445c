# When each alert fires and what it says then: promtool test rules test/unit/helm/alerts.yaml
rule_files: [../../../helm/atomic-operator/alerts.yaml]
evaluation_interval: 1m

tests:
  - name: a healthy cluster, a hibernated one and one of two members are left alone
    interval: 1m
    input_series:
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1x60
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 0x60
      - series: 'raft_fault_tolerance{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1x60
      - series: 'raft_fault_tolerance{namespace="demo",atomicraft_dev_cluster="pair",group="Atomic",pod="pair-0"}'
        values: 0x60
      - series: 'raft_voters{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 3x60
      - series: 'raft_voters{namespace="demo",atomicraft_dev_cluster="pair",group="Atomic",pod="pair-0"}'
        values: 2x60
      - series: 'raft_peer_responsive{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",peer="b",pod="counters-0"}'
        values: 1x60
      - series: 'raft_peer_lag_entries{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",peer="b",pod="counters-0"}'
        values: 50x60
      - series: 'raft_term{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 3x30 900x30
      - series: 'raft_superseded{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 0x60
      - series: 'raft_rejected_messages_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",reason="lineageMismatch",pod="counters-0"}'
        values: 7x60
      - series: 'atomic_state_checks_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",result="differs",pod="counters-0"}'
        values: 0x60
      - series: 'atomic_state_checks_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",result="agrees",pod="counters-0"}'
        values: 0+1x60
      - series: 'atomic_disk_size_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1000x60
      - series: 'atomic_disk_free_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 500x60
      - series: 'raft_log_sync_seconds_bucket{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0",le="0.01"}'
        values: 0+100x60
      - series: 'raft_log_sync_seconds_bucket{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0",le="+Inf"}'
        values: 0+100x60
      - series: 'nodejs_eventloop_lag_p99_seconds{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0"}'
        values: 0.02x60
      - series: 'raft_election_timeout_seconds{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1x60
      # Nothing has been written since the watermark of time 0.
      - series: 'raft_committed_index{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 90x60
      - series: 'atomic_cluster_watermark_index{namespace="demo",atomicraft_dev_cluster="counters"}'
        values: 90x60
      - series: 'atomic_cluster_watermark_timestamp_seconds{namespace="demo",atomicraft_dev_cluster="counters"}'
        values: 0x60
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="asleep",type="Available",status="False",reason="Hibernated"}'
        values: 1x60
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="QuorumLost",status="False",reason="QuorumPresent"}'
        values: 1x60
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="Stalled",status="False",reason="Progressing"}'
        values: 1x60
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="RecoveryRequired",status="False",reason="NotNeeded"}'
        values: 1x60
      - series: 'atomic_recovery_approvals_guarded{namespace="system"}'
        values: 1x60
      - series: 'controller_runtime_reconcile_errors_total{namespace="system",controller="atomiccluster"}'
        values: 5x60
      # Two operators, of which one works.
      - series: 'leader_election_master_status{namespace="system",name="atomic-operator",pod="a"}'
        values: 0x60
      - series: 'leader_election_master_status{namespace="system",name="atomic-operator",pod="b"}'
        values: 1x60
    promql_expr_test:
      - { expr: ALERTS, eval_time: 60m, exp_samples: [] }

  - name: no leader, by the word of the members, or of the operator where no member tells
    interval: 1m
    input_series:
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1 1 0x10
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 0x12
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="silent",type="Available",status="False",reason="NoLeader"}'
        values: 1x12
      # The operator alone does not reach its members.
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="cut",type="Available",status="False",reason="NoLeader"}'
        values: 1x12
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="cut",group="Atomic",pod="cut-0"}'
        values: 1x12
    alert_rule_test:
      - alertname: AtomicClusterWithoutLeader
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: No member of demo/counters leads, so it answers neither reads nor writes.
              runbook_url: docs/operations.md#atomicclusterwithoutleader
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: silent }
            exp_annotations:
              summary: No member of demo/silent leads, so it answers neither reads nor writes.
              runbook_url: docs/operations.md#atomicclusterwithoutleader

  - name: a lost quorum, and the recovery that waits for a person
    interval: 1m
    input_series:
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="QuorumLost",status="True",reason="MajorityMissing"}'
        values: 1x10
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="RecoveryRequired",status="True",reason="Planning"}'
        values: 1x3 _x7
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="RecoveryRequired",status="True",reason="PlanReady"}'
        values: _x4 1x6
    alert_rule_test:
      - alertname: AtomicClusterQuorumLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: demo/counters has lost the majority of its members, and nothing brings them back by itself.
              runbook_url: docs/operations.md#atomicclusterquorumlost
      - { alertname: AtomicRecoveryWaits, eval_time: 3m, exp_alerts: [] }
      - alertname: AtomicRecoveryWaits
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              reason: PlanReady
            exp_annotations:
              summary: The recovery of demo/counters waits for a person (PlanReady).
              runbook_url: docs/operations.md#atomicrecoverywaits
      # Told already, by an alert that says more.
      - { alertname: AtomicClusterStalled, eval_time: 10m, exp_alerts: [] }

  - name: a silent member of three is one that must not be followed, of five one among others
    interval: 1m
    input_series:
      - series: 'raft_voters{namespace="demo",atomicraft_dev_cluster="three",group="Atomic",pod="three-0"}'
        values: 3x40
      - series: 'raft_fault_tolerance{namespace="demo",atomicraft_dev_cluster="three",group="Atomic",pod="three-0"}'
        values: 0x40
      - series: 'raft_peer_responsive{namespace="demo",atomicraft_dev_cluster="three",group="Atomic",peer="three-2",pod="three-0"}'
        values: 0x40
      - series: 'raft_voters{namespace="demo",atomicraft_dev_cluster="five",group="Atomic",pod="five-0"}'
        values: 5x40
      - series: 'raft_fault_tolerance{namespace="demo",atomicraft_dev_cluster="five",group="Atomic",pod="five-0"}'
        values: 1x40
      - series: 'raft_peer_responsive{namespace="demo",atomicraft_dev_cluster="five",group="Atomic",peer="five-2",pod="five-0"}'
        values: 0x40
      - series: 'raft_peer_lag_entries{namespace="demo",atomicraft_dev_cluster="five",group="Atomic",peer="five-2",pod="five-0"}'
        values: 500000x40
      - series: 'raft_peer_responsive{namespace="demo",atomicraft_dev_cluster="five",group="Atomic",peer="five-3",pod="five-0"}'
        values: 1x40
      - series: 'raft_peer_lag_entries{namespace="demo",atomicraft_dev_cluster="five",group="Atomic",peer="five-3",pod="five-0"}'
        values: 250000x40
    alert_rule_test:
      - { alertname: AtomicClusterToleranceZero, eval_time: 9m, exp_alerts: [] }
      - alertname: AtomicClusterToleranceZero
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: three
              group: Atomic
            exp_annotations:
              summary: The next member of demo/three that fails stops it.
              runbook_url: docs/operations.md#atomicclustertolerancezero
      - alertname: AtomicMemberSilent
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: five
              group: Atomic
              peer: five-2
            exp_annotations:
              summary: five-2 of demo/five does not answer its leader.
              runbook_url: docs/operations.md#atomicmembersilent
      - alertname: AtomicMemberLags
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: five
              group: Atomic
              peer: five-3
            exp_annotations:
              summary: five-3 of demo/five is 250k entries behind its leader.
              runbook_url: docs/operations.md#atomicmemberlags

  - name: counters that differ are told at once, and for an hour
    interval: 1m
    input_series:
      - series: 'atomic_state_checks_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",result="differs",pod="counters-0"}'
        values: 0x5 1x120
    alert_rule_test:
      - { alertname: AtomicStateDiffers, eval_time: 5m, exp_alerts: [] }
      - alertname: AtomicStateDiffers
        eval_time: 7m
        exp_alerts: &differs
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: Members of demo/counters held different counters at the same place of the log.
              runbook_url: docs/operations.md#atomicstatediffers
      - { alertname: AtomicStateDiffers, eval_time: 60m, exp_alerts: *differs }
      - { alertname: AtomicStateDiffers, eval_time: 90m, exp_alerts: [] }

  - name: a disk that fills is a warning first
    interval: 1m
    input_series:
      - series: 'atomic_disk_size_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 1000x60
      - series: 'atomic_disk_free_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 120x20 40x40
    alert_rule_test:
      - alertname: AtomicDiskFills
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-1
            exp_annotations:
              summary: Only 12% of the disk of demo/counters-1 is free.
              runbook_url: docs/operations.md#atomicdiskfills
      - alertname: AtomicDiskFills
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-1
            exp_annotations: &full
              summary: Only 4% of the disk of demo/counters-1 is free.
              runbook_url: docs/operations.md#atomicdiskfills
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-1
            exp_annotations: *full

  - name: leaders that change again and again
    interval: 1m
    input_series:
      - series: 'raft_term{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 3+1x40
    alert_rule_test:
      - alertname: AtomicClusterElectsOften
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: demo/counters has elected a leader 15 times in 15 minutes.
              runbook_url: docs/operations.md#atomicclusterelectsoften

  - name: a member that was left behind, and one that hears from it
    interval: 1m
    input_series:
      - series: 'raft_superseded{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-2"}'
        values: 1x40
      - series: 'raft_rejected_messages_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",reason="lineageMismatch",pod="counters-0"}'
        values: 0+30x40
      - series: 'raft_rejected_messages_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",reason="incarnationMismatch",pod="counters-1"}'
        values: 0+30x40
    alert_rule_test:
      - alertname: AtomicOtherHistory
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-2
            exp_annotations:
              summary: demo/counters-2 meets a member of another history of its group.
              runbook_url: docs/operations.md#atomicotherhistory
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-0
            exp_annotations:
              summary: demo/counters-0 meets a member of another history of its group.
              runbook_url: docs/operations.md#atomicotherhistory

  - name: members of two histories that lead at once
    interval: 1m
    input_series:
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1x10
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 1x10
    alert_rule_test:
      - alertname: AtomicOtherHistory
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: 2 members of demo/counters lead, each in a history of its own.
              runbook_url: docs/operations.md#atomicotherhistory

  - name: a slow disk and a process that is held up
    interval: 1m
    input_series:
      - series: 'raft_log_sync_seconds_bucket{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0",le="0.2"}'
        values: 0x40
      - series: 'raft_log_sync_seconds_bucket{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0",le="0.5"}'
        values: 0+100x40
      - series: 'raft_log_sync_seconds_bucket{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0",le="+Inf"}'
        values: 0+100x40
      - series: 'nodejs_eventloop_lag_p99_seconds{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0"}'
        values: 0.4x40
      - series: 'raft_election_timeout_seconds{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1x40
      # As long, where it does not matter.
      - series: 'nodejs_eventloop_lag_p99_seconds{namespace="demo",atomicraft_dev_cluster="slow",pod="slow-0"}'
        values: 0.4x40
      - series: 'raft_election_timeout_seconds{namespace="demo",atomicraft_dev_cluster="slow",group="Atomic",pod="slow-0"}'
        values: 10x40
    alert_rule_test:
      - alertname: AtomicDiskSyncsSlowly
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-0
            exp_annotations:
              summary: The disk of demo/counters-0 takes 497ms to make writes durable.
              runbook_url: docs/operations.md#atomicdisksyncsslowly
      - alertname: AtomicEventLoopLags
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-0
            exp_annotations:
              summary: demo/counters-0 is held up for 400ms at a time, near its election timeout.
              runbook_url: docs/operations.md#atomiceventlooplags

  - name: an operator that is gone
    interval: 1m
    input_series:
      # It waits for another one that never gives up its place.
      - series: 'leader_election_master_status{namespace="system",name="atomic-operator",pod="a"}'
        values: 0x40
      - series: 'leader_election_master_status{namespace="system",name="another",pod="b"}'
        values: 1x40
    alert_rule_test:
      - { alertname: AtomicOperatorGone, eval_time: 9m, exp_alerts: [] }
      - alertname: AtomicOperatorGone
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: No operator of AtomicClusters works, so nobody scales, rolls or heals them.
              runbook_url: docs/operations.md#atomicoperatorgone

  - name: an operator in trouble
    interval: 1m
    input_series:
      - series: 'controller_runtime_reconcile_errors_total{namespace="system",controller="atomiccluster"}'
        values: 0+2x40
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="Stalled",status="True",reason="ForeignObject"}'
        values: 1x40
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="lost",type="Stalled",status="True",reason="QuorumLost"}'
        values: 1x40
      - series: 'raft_committed_index{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 90+10x40
      - series: 'atomic_cluster_watermark_index{namespace="demo",atomicraft_dev_cluster="counters"}'
        values: 90x40
      - series: 'atomic_cluster_watermark_timestamp_seconds{namespace="demo",atomicraft_dev_cluster="counters"}'
        values: 0x40
      - series: 'atomic_recovery_approvals_guarded{namespace="system"}'
        values: 0x40
    alert_rule_test:
      - alertname: AtomicOperatorFails
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: system }
            exp_annotations:
              summary: The operator of AtomicClusters has failed 20 times in 10 minutes.
              runbook_url: docs/operations.md#atomicoperatorfails
      - alertname: AtomicClusterStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              reason: ForeignObject
            exp_annotations:
              summary: The operator cannot go on with demo/counters by itself (ForeignObject).
              runbook_url: docs/operations.md#atomicclusterstalled
      - alertname: AtomicWatermarkStale
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: The operator has not noted for 30m 0s how far demo/counters has written.
              runbook_url: docs/operations.md#atomicwatermarkstale
      - alertname: AtomicApprovalsUnguarded
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: system }
            exp_annotations:
              summary: Nothing makes sure that only those approve recoveries who may, so the operator would carry none out.
              runbook_url: docs/operations.md#atomicapprovalsunguarded
