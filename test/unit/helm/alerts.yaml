# Tests when each alert fires and its summary: promtool test rules test/unit/helm/alerts.yaml
rule_files: [../../../helm/atomic-operator/alerts.yaml]
evaluation_interval: 1m

tests:
  - name: a clock that is ahead or behind fires one alert, also across a leader change
    interval: 1m
    input_series:
      - series: 'atomic_clock_skew_seconds{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",peer="b",pod="counters-0"}'
        values: 0.5x9 -120x2 stale
      - series: 'atomic_clock_skew_seconds{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",peer="a",pod="counters-1"}'
        values: _x13 120x6 0x10
    alert_rule_test:
      - { alertname: AtomicClockSkew, eval_time: 14m, exp_alerts: [] }
      - alertname: AtomicClockSkew
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: The clocks of the members of demo/counters differ by 2m 0s.
              runbook_url: docs/runbooks/alerts.md#atomicclockskew
      - { alertname: AtomicClockSkew, eval_time: 21m, exp_alerts: [] }

  - name: no alert fires for a healthy, a hibernated or a two-member cluster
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
      # Two operator pods, one of which is the leader.
      - series: 'leader_election_master_status{namespace="system",name="atomic-operator",pod="a"}'
        values: 0x60
      - series: 'leader_election_master_status{namespace="system",name="atomic-operator",pod="b"}'
        values: 1x60
    promql_expr_test:
      - { expr: ALERTS, eval_time: 60m, exp_samples: [] }

  - name: no leader, reported by the members or else by the operator
    interval: 1m
    input_series:
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1 1 0x10
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 0x12
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="silent",type="Available",status="False",reason="NoLeader"}'
        values: 1x12
      # Only the operator cannot reach the members.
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
              summary: Cluster demo/counters has no leader and cannot serve reads or writes.
              runbook_url: docs/runbooks/alerts.md#atomicclusterwithoutleader
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: silent }
            exp_annotations:
              summary: Cluster demo/silent has no leader and cannot serve reads or writes.
              runbook_url: docs/runbooks/alerts.md#atomicclusterwithoutleader

  - name: quorum loss, and a recovery that needs an administrator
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
              summary: demo/counters has lost its quorum and cannot recover automatically.
              runbook_url: docs/runbooks/alerts.md#atomicclusterquorumlost
      - { alertname: AtomicRecoveryNeedsAction, eval_time: 3m, exp_alerts: [] }
      - alertname: AtomicRecoveryNeedsAction
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              reason: PlanReady
            exp_annotations:
              summary: The recovery of demo/counters needs action from an administrator (PlanReady).
              runbook_url: docs/runbooks/alerts.md#atomicrecoveryneedsaction
      # A more specific alert already covers this.
      - { alertname: AtomicClusterStalled, eval_time: 10m, exp_alerts: [] }

  - name: an unresponsive member is critical in a group of three and a warning in a group of five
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
              summary: Cluster demo/three becomes unavailable if one more member fails.
              runbook_url: docs/runbooks/alerts.md#atomicclustertolerancezero
      - alertname: AtomicMemberUnresponsive
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: five
              group: Atomic
              peer: five-2
            exp_annotations:
              summary: five-2 of demo/five is not responding to the leader.
              runbook_url: docs/runbooks/alerts.md#atomicmemberunresponsive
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
              runbook_url: docs/runbooks/alerts.md#atomicmemberlags

  - name: a state mismatch fires immediately and for an hour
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
              summary: Members of demo/counters had different counter values at the same log index.
              runbook_url: docs/runbooks/alerts.md#atomicstatediffers
      - { alertname: AtomicStateDiffers, eval_time: 60m, exp_alerts: *differs }
      - { alertname: AtomicStateDiffers, eval_time: 90m, exp_alerts: [] }

  - name: a nearly full memory budget is a warning
    interval: 1m
    input_series:
      - series: 'atomic_memory_budget_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 1000x40
      - series: 'atomic_memory_used_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 800x20 900x20
    alert_rule_test:
      - { alertname: AtomicMemoryBudgetFillingUp, eval_time: 15m, exp_alerts: [] }
      - alertname: AtomicMemoryBudgetFillingUp
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: The keys of demo/counters use 90% of the memory budget.
              runbook_url: docs/runbooks/alerts.md#atomicmemorybudgetfillingup

  - name: low disk space is a warning before it is critical
    interval: 1m
    input_series:
      - series: 'atomic_disk_size_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 1000x60
      - series: 'atomic_disk_free_bytes{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 120x20 40x40
    alert_rule_test:
      - alertname: AtomicDiskFillingUp
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-1
            exp_annotations:
              summary: Only 12% of the disk of demo/counters-1 is free.
              runbook_url: docs/runbooks/alerts.md#atomicdiskfillingup
      - alertname: AtomicDiskFillingUp
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-1
            exp_annotations: &full
              summary: Only 4% of the disk of demo/counters-1 is free.
              runbook_url: docs/runbooks/alerts.md#atomicdiskfillingup
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-1
            exp_annotations: *full

  - name: frequent leader changes
    interval: 1m
    input_series:
      - series: 'raft_term{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 3+1x40
    alert_rule_test:
      - alertname: AtomicClusterFrequentElections
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: demo/counters has elected a leader 15 times in 15 minutes.
              runbook_url: docs/runbooks/alerts.md#atomicclusterfrequentelections

  - name: a superseded member, and a member that rejects its messages
    interval: 1m
    input_series:
      - series: 'raft_superseded{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-2"}'
        values: 1x40
      - series: 'raft_rejected_messages_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",reason="lineageMismatch",pod="counters-0"}'
        values: 0+30x40
      - series: 'raft_rejected_messages_total{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",reason="incarnationMismatch",pod="counters-1"}'
        values: 0+30x40
    alert_rule_test:
      - alertname: AtomicLineageMismatch
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-2
            exp_annotations:
              summary: demo/counters-2 has contacted a member of a different lineage of its group.
              runbook_url: docs/runbooks/alerts.md#atomiclineagemismatch
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-0
            exp_annotations:
              summary: demo/counters-0 has contacted a member of a different lineage of its group.
              runbook_url: docs/runbooks/alerts.md#atomiclineagemismatch

  - name: two leaders in different lineages
    interval: 1m
    input_series:
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-0"}'
        values: 1x10
      - series: 'raft_is_leader{namespace="demo",atomicraft_dev_cluster="counters",group="Atomic",pod="counters-1"}'
        values: 1x10
    alert_rule_test:
      - alertname: AtomicLineageMismatch
        eval_time: 5m
        exp_alerts:
          - exp_labels:
              severity: critical
              namespace: demo
              atomicraft_dev_cluster: counters
              group: Atomic
            exp_annotations:
              summary: 2 members of demo/counters are leaders, each in a different lineage.
              runbook_url: docs/runbooks/alerts.md#atomiclineagemismatch

  - name: a slow disk and a lagging event loop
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
      # The same delay, but far below the election timeout.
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
              summary: The disk of demo/counters-0 takes 497ms to sync writes (p99).
              runbook_url: docs/runbooks/alerts.md#atomicdisksyncsslowly
      - alertname: AtomicEventLoopLags
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              pod: counters-0
            exp_annotations:
              summary: The event loop of demo/counters-0 lags by 400ms (p99), which risks an election timeout.
              runbook_url: docs/runbooks/alerts.md#atomiceventlooplags

  - name: no active operator
    interval: 1m
    input_series:
      # A standby operator that never acquires the Lease.
      - series: 'leader_election_master_status{namespace="system",name="atomic-operator",pod="a"}'
        values: 0x40
      - series: 'leader_election_master_status{namespace="system",name="another",pod="b"}'
        values: 1x40
    alert_rule_test:
      - { alertname: AtomicOperatorDown, eval_time: 9m, exp_alerts: [] }
      - alertname: AtomicOperatorDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: No Atomicraft operator is active, so clusters are not scaled, upgraded or repaired.
              runbook_url: docs/runbooks/alerts.md#atomicoperatordown

  - name: operator errors, a stalled cluster, a stale watermark and unenforced approvals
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
      - alertname: AtomicOperatorReconcileErrors
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: system }
            exp_annotations:
              summary: The Atomicraft operator had 20 reconciliation errors in 10 minutes.
              runbook_url: docs/runbooks/alerts.md#atomicoperatorreconcileerrors
      - alertname: AtomicClusterStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: warning
              namespace: demo
              atomicraft_dev_cluster: counters
              reason: ForeignObject
            exp_annotations:
              summary: The operator cannot make progress on demo/counters without intervention (ForeignObject).
              runbook_url: docs/runbooks/alerts.md#atomicclusterstalled
      - alertname: AtomicWatermarkStale
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: The operator has not recorded the commit index of demo/counters for 30m 0s.
              runbook_url: docs/runbooks/alerts.md#atomicwatermarkstale
      - alertname: AtomicApprovalsUnguarded
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: system }
            exp_annotations:
              summary: Approval permissions are not enforced, so the operator will not run recoveries.
              runbook_url: docs/runbooks/alerts.md#atomicapprovalsunguarded

  - name: each unhealthy condition raises an alert, and its healthy or disabled state does not
    interval: 1m
    input_series:
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="Available",status="False",reason="DiskFull"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="Available",status="False",reason="Hibernated"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="Ready",status="False",reason="Rolling"}'
        values: 1x30 stale
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="Ready",status="False",reason="MembersMissing"}'
        values: _x31 1x40
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="asleep",type="Ready",status="False",reason="Hibernated"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="SpreadDegraded",status="True",reason="OneNode"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="SpreadDegraded",status="False",reason="Spread"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="OutOfResources",status="True",reason="OOMKilled"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="OutOfResources",status="False",reason="NoTermination"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="StorageReady",status="False",reason="ExpansionRejected"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="StorageReady",status="True",reason="Bound"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="TLSReady",status="False",reason="CertificateInvalid"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="TLSReady",status="False",reason="Disabled"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="Monitored",status="False",reason="Rejected"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="Monitored",status="False",reason="Disabled"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="BackedUp",status="False",reason="Failed"}'
        values: 1x10 stale
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="counters",type="BackedUp",status="False",reason="Overdue"}'
        values: _x11 1x59
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="fine",type="BackedUp",status="False",reason="Disabled"}'
        values: 1x70
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="asleep",type="BackedUp",status="False",reason="Suspended"}'
        values: 1x70
    alert_rule_test:
      - { alertname: AtomicBackupFailing, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicBackupFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: The backups of demo/counters are failing or overdue.
              runbook_url: docs/runbooks/alerts.md#atomicbackupfailing
      - alertname: AtomicClusterRejectsWrites
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {
                severity: critical,
                namespace: demo,
                atomicraft_dev_cluster: counters,
                reason: DiskFull,
              }
            exp_annotations:
              summary: Cluster demo/counters serves reads but rejects writes (DiskFull).
              runbook_url: docs/runbooks/alerts.md#atomicclusterrejectswrites
      - { alertname: AtomicClusterNotReady, eval_time: 50m, exp_alerts: [] }
      - alertname: AtomicClusterNotReady
        eval_time: 65m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: Cluster demo/counters has not been ready for an hour.
              runbook_url: docs/runbooks/alerts.md#atomicclusternotready
      - { alertname: AtomicClusterSpreadDegraded, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicClusterSpreadDegraded
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                namespace: demo,
                atomicraft_dev_cluster: counters,
                reason: OneNode,
              }
            exp_annotations:
              summary: The members of demo/counters are not spread over enough nodes (OneNode).
              runbook_url: docs/runbooks/alerts.md#atomicclusterspreaddegraded
      - alertname: AtomicMemberOutOfResources
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                namespace: demo,
                atomicraft_dev_cluster: counters,
                reason: OOMKilled,
              }
            exp_annotations:
              summary: A member of demo/counters was terminated for lack of resources (OOMKilled).
              runbook_url: docs/runbooks/alerts.md#atomicmemberoutofresources
      - { alertname: AtomicStorageNotReady, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicStorageNotReady
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                namespace: demo,
                atomicraft_dev_cluster: counters,
                reason: ExpansionRejected,
              }
            exp_annotations:
              summary: A volume of demo/counters is not ready (ExpansionRejected).
              runbook_url: docs/runbooks/alerts.md#atomicstoragenotready
      - { alertname: AtomicTLSNotReady, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicTLSNotReady
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                namespace: demo,
                atomicraft_dev_cluster: counters,
                reason: CertificateInvalid,
              }
            exp_annotations:
              summary: The members of demo/counters do not use the certificate of the spec (CertificateInvalid).
              runbook_url: docs/runbooks/alerts.md#atomictlsnotready
      - { alertname: AtomicClusterNotMonitored, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicClusterNotMonitored
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {
                severity: warning,
                namespace: demo,
                atomicraft_dev_cluster: counters,
                reason: Rejected,
              }
            exp_annotations:
              summary: The ServiceMonitor of demo/counters could not be created (Rejected).
              runbook_url: docs/runbooks/alerts.md#atomicclusternotmonitored

  - name: detected problems, reported by a member or only by the operator
    interval: 1m
    input_series:
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="HistoryConflict",state="active"}'
        values: 0x9 1x9 0x20
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="StateCorrupt",state="active"}'
        values: 0x9 1x9 0x20
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="LogRegressed",state="active"}'
        values: 0x9 1x9 0x20
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="SyncStalled",state="active"}'
        values: 0x9 1x9 0x20
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="LeaderUnreachable",state="active"}'
        values: 0x9 1x9 0x20
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="DiskFull",state="active"}'
        values: 0x9 1x9 0x20
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="StateCorrupt",state="resolved"}'
        values: 0x19 1x14 0x5
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="ClientAhead",state="resolved"}'
        values: 0x19 1x14 0x5
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="ConnectionLimit",state="resolved"}'
        values: 0x19 1x14 0x5
      - series: 'atomic_problems{namespace="demo",atomicraft_dev_cluster="counters",pod="counters-0",kind="LogLinesDropped",state="resolved"}'
        values: 0x19 1x14 0x5
      - series: 'atomic_cluster_condition{namespace="demo",atomicraft_dev_cluster="regressed",type="DataIntact",status="False",reason="HistoryConflict"}'
        values: _x20 1x20
    alert_rule_test:
      - { alertname: AtomicHistoryConflict, eval_time: 9m, exp_alerts: [] }
      - alertname: AtomicHistoryConflict
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: Cluster demo/counters may have lost acknowledged writes. Do not delete any of its volumes.
              runbook_url: docs/runbooks/alerts.md#atomichistoryconflict
      - alertname: AtomicHistoryConflict
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: regressed }
            exp_annotations:
              summary: Cluster demo/regressed may have lost acknowledged writes. Do not delete any of its volumes.
              runbook_url: docs/runbooks/alerts.md#atomichistoryconflict
      - { alertname: AtomicDataCorrupt, eval_time: 13m, exp_alerts: [] }
      - alertname: AtomicDataCorrupt
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters has corrupt data that has not been repaired.
              runbook_url: docs/runbooks/alerts.md#atomicdatacorrupt
      - { alertname: AtomicDataCorrupt, eval_time: 21m, exp_alerts: [] }
      - { alertname: AtomicLogRegressed, eval_time: 13m, exp_alerts: [] }
      - alertname: AtomicLogRegressed
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters lacks entries that it had acknowledged and has not been repaired.
              runbook_url: docs/runbooks/alerts.md#atomiclogregressed
      - { alertname: AtomicLogRegressed, eval_time: 21m, exp_alerts: [] }
      - { alertname: AtomicMemberRepaired, eval_time: 19m, exp_alerts: [] }
      - alertname: AtomicMemberRepaired
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters had corrupt or outdated data and was repaired.
              runbook_url: docs/runbooks/alerts.md#atomicmemberrepaired
      - { alertname: AtomicMemberRepaired, eval_time: 36m, exp_alerts: [] }
      - { alertname: AtomicClientAhead, eval_time: 19m, exp_alerts: [] }
      - alertname: AtomicClientAhead
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A client of demo/counters claims to have seen a commit that the group lacks.
              runbook_url: docs/runbooks/alerts.md#atomicclientahead
      - { alertname: AtomicClientAhead, eval_time: 36m, exp_alerts: [] }
      - { alertname: AtomicSyncStalled, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicSyncStalled
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A disk sync of a member of demo/counters is not completing.
              runbook_url: docs/runbooks/alerts.md#atomicsyncstalled
      - { alertname: AtomicSyncStalled, eval_time: 21m, exp_alerts: [] }
      - { alertname: AtomicLeaderUnreachable, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicLeaderUnreachable
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters cannot reach the leader and serves no clients.
              runbook_url: docs/runbooks/alerts.md#atomicleaderunreachable
      - { alertname: AtomicLeaderUnreachable, eval_time: 21m, exp_alerts: [] }
      - { alertname: AtomicDiskFull, eval_time: 10m, exp_alerts: [] }
      - alertname: AtomicDiskFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters has no disk space for new entries.
              runbook_url: docs/runbooks/alerts.md#atomicdiskfull
      - { alertname: AtomicDiskFull, eval_time: 21m, exp_alerts: [] }
      - { alertname: AtomicConnectionLimit, eval_time: 19m, exp_alerts: [] }
      - alertname: AtomicConnectionLimit
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters has rejected client connections to keep file descriptors in reserve.
              runbook_url: docs/runbooks/alerts.md#atomicconnectionlimit
      - { alertname: AtomicConnectionLimit, eval_time: 36m, exp_alerts: [] }
      - { alertname: AtomicLogLinesDropped, eval_time: 19m, exp_alerts: [] }
      - alertname: AtomicLogLinesDropped
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: demo, atomicraft_dev_cluster: counters }
            exp_annotations:
              summary: A member of demo/counters has dropped log lines.
              runbook_url: docs/runbooks/alerts.md#atomicloglinesdropped
      - { alertname: AtomicLogLinesDropped, eval_time: 36m, exp_alerts: [] }
