# Alerts about clusters and their operator; docs/operations.md says what each one means. The chart makes
# a PrometheusRule of this file (monitoring.prometheusRule). Without the Prometheus operator, name it in
# rule_files, and give the samples of each member the labels namespace, atomicraft_dev_cluster and pod.
groups:
  - name: atomicraft-clusters
    rules:
      # The members' own word; where nobody scrapes them or none is left, the operator's.
      - alert: AtomicClusterWithoutLeader
        expr: |
          (
            max by (namespace, atomicraft_dev_cluster, group) (raft_is_leader)
            or on (namespace, atomicraft_dev_cluster)
            0 * max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="Available", reason="NoLeader"})
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} leads, so it answers neither reads nor writes.
          runbook_url: docs/operations.md#atomicclusterwithoutleader
      - alert: AtomicClusterQuorumLost
        expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_condition{type="QuorumLost", status="True"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has lost the majority of its members, and nothing brings them back by itself.'
          runbook_url: docs/operations.md#atomicclusterquorumlost
      - alert: AtomicRecoveryWaits
        expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="RecoveryRequired", status="True", reason=~"Incomplete|PlanReady|ReadOnly"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The recovery of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} waits for a person ({{ $labels.reason }}).
          runbook_url: docs/operations.md#atomicrecoverywaits
      - alert: AtomicClusterToleranceZero
        expr: |
          max by (namespace, atomicraft_dev_cluster, group) (raft_fault_tolerance) == 0
          and
          max by (namespace, atomicraft_dev_cluster, group) (raft_voters) >= 3
        # Longer than a restart, and than the operator waits before it replaces a member.
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The next member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} that fails stops it.
          runbook_url: docs/operations.md#atomicclustertolerancezero
      - alert: AtomicStateDiffers
        expr: sum by (namespace, atomicraft_dev_cluster, group) (increase(atomic_state_checks_total{result="differs"}[1h])) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: Members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} held different counters at the same place of the log.
          runbook_url: docs/operations.md#atomicstatediffers
      - alert: AtomicDiskFills
        expr: min by (namespace, atomicraft_dev_cluster, pod) (atomic_disk_free_bytes / atomic_disk_size_bytes) < 0.05
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the disk of {{ $labels.namespace }}/{{ $labels.pod }} is free.
          runbook_url: docs/operations.md#atomicdiskfills
      - alert: AtomicDiskFills
        expr: min by (namespace, atomicraft_dev_cluster, pod) (atomic_disk_free_bytes / atomic_disk_size_bytes) < 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the disk of {{ $labels.namespace }}/{{ $labels.pod }} is free.
          runbook_url: docs/operations.md#atomicdiskfills
      # Where no other member may fail, AtomicClusterToleranceZero tells.
      - alert: AtomicMemberSilent
        expr: |
          min by (namespace, atomicraft_dev_cluster, group, peer) (raft_peer_responsive) == 0
          and on (namespace, atomicraft_dev_cluster, group)
          max by (namespace, atomicraft_dev_cluster, group) (raft_fault_tolerance) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.peer }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} does not answer its leader.'
          runbook_url: docs/operations.md#atomicmembersilent
      - alert: AtomicMemberLags
        expr: |
          max by (namespace, atomicraft_dev_cluster, group, peer) (raft_peer_lag_entries) > 100000
          and
          max by (namespace, atomicraft_dev_cluster, group, peer) (raft_peer_responsive) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.peer }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is {{ $value | humanize }} entries behind its leader.'
          runbook_url: docs/operations.md#atomicmemberlags
      - alert: AtomicClusterElectsOften
        expr: max by (namespace, atomicraft_dev_cluster, group) (changes(raft_term[15m])) > 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has elected a leader {{ $value }} times in 15 minutes.'
          runbook_url: docs/operations.md#atomicclusterelectsoften
      # A change of leader is over much sooner.
      - alert: AtomicOtherHistory
        expr: sum by (namespace, atomicraft_dev_cluster, group) (raft_is_leader) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} lead, each in a history of its own.'
          runbook_url: docs/operations.md#atomicotherhistory
      - alert: AtomicOtherHistory
        expr: |
          max by (namespace, atomicraft_dev_cluster, pod) (raft_superseded) == 1
          or
          sum by (namespace, atomicraft_dev_cluster, pod) (increase(raft_rejected_messages_total{reason=~"lineageMismatch|clusterMismatch"}[10m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} meets a member of another history of its group.'
          runbook_url: docs/operations.md#atomicotherhistory
      - alert: AtomicDiskSyncsSlowly
        expr: histogram_quantile(0.99, sum by (namespace, atomicraft_dev_cluster, pod, le) (rate(raft_log_sync_seconds_bucket[5m]))) > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.pod }} takes {{ $value | humanizeDuration }} to make writes durable.
          runbook_url: docs/operations.md#atomicdisksyncsslowly
      - alert: AtomicEventLoopLags
        expr: |
          max by (namespace, atomicraft_dev_cluster, pod) (nodejs_eventloop_lag_p99_seconds)
          > 0.3 *
          max by (namespace, atomicraft_dev_cluster, pod) (raft_election_timeout_seconds)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} is held up for {{ $value | humanizeDuration }} at a time, near its election timeout.'
          runbook_url: docs/operations.md#atomiceventlooplags
  - name: atomicraft-operator
    rules:
      - alert: AtomicOperatorGone
        expr: absent(leader_election_master_status{name="atomic-operator"} == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No operator of AtomicClusters works, so nobody scales, rolls or heals them.
          runbook_url: docs/operations.md#atomicoperatorgone
      - alert: AtomicOperatorFails
        expr: sum by (namespace) (increase(controller_runtime_reconcile_errors_total{controller="atomiccluster"}[10m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator of AtomicClusters has failed {{ $value | humanize }} times in 10 minutes.
          runbook_url: docs/operations.md#atomicoperatorfails
      # A lost quorum stalls it too, and has an alert of its own.
      - alert: AtomicClusterStalled
        expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="Stalled", status="True", reason!="QuorumLost"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The operator cannot go on with {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} by itself ({{ $labels.reason }}).
          runbook_url: docs/operations.md#atomicclusterstalled
      # Of a group that writes nothing the watermark stays as it is.
      - alert: AtomicWatermarkStale
        expr: |
          time() - max by (namespace, atomicraft_dev_cluster) (atomic_cluster_watermark_timestamp_seconds) > 600
          and
          max by (namespace, atomicraft_dev_cluster) (raft_committed_index)
          > max by (namespace, atomicraft_dev_cluster) (atomic_cluster_watermark_index)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The operator has not noted for {{ $value | humanizeDuration }} how far {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has written.
          runbook_url: docs/operations.md#atomicwatermarkstale
      - alert: AtomicApprovalsUnguarded
        expr: max by (namespace) (atomic_recovery_approvals_guarded) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Nothing makes sure that only those approve recoveries who may, so the operator would carry none out.
          runbook_url: docs/operations.md#atomicapprovalsunguarded
