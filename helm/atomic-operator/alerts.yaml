# Alerts for clusters and the operator; docs/runbooks/alerts.md explains each one. The chart wraps this
# file in a PrometheusRule (monitoring.prometheusRule). Without the Prometheus operator, add it to
# rule_files and label the samples of each member with namespace, atomicraft_dev_cluster and pod.
# Other programs also export raft_* and nodejs_* metrics, so those queries require the cluster label.
#
# The rules and the dashboards allow for an imperfect Prometheus that scrapes at least once a minute:
# - Two jobs may scrape the same pod, so a sum or count first takes the maximum for each pod.
# - A failed scrape restarts the `for` timer. Rules that wait 10 minutes or more bridge the gap with
#   `last_over_time(...[3m])`. In a shorter rule, that would turn a brief state into an alert.
# - A series without a stale marker lingers for 5 minutes, so a leader needs a sample of the last 90 s.
groups:
  - name: atomicraft-clusters
    rules:
      # Uses the members' metrics. Without those, it uses the operator's condition, and without that, the
      # scrape targets, which outlast stopped members. All three give the same labels, because a change
      # of labels would resolve the alert. MembersUnreachable means that a majority is ready.
      - alert: AtomicClusterWithoutLeader
        expr: |
          (
            min by (namespace, atomicraft_dev_cluster) (
              max by (namespace, atomicraft_dev_cluster, group) (raft_is_leader{atomicraft_dev_cluster!=""} and last_over_time(raft_is_leader[90s]))
              or max by (namespace, atomicraft_dev_cluster, group) (raft_is_leader{atomicraft_dev_cluster!=""})
            )
            or
            0 * max by (namespace, atomicraft_dev_cluster) (
              atomic_cluster_condition{type="Available", reason="NoLeader"}
              or up{atomicraft_dev_cluster!=""}
              unless on (namespace, atomicraft_dev_cluster) atomic_cluster_condition{type="Available", reason!="Unknown"}
              unless on (namespace, atomicraft_dev_cluster) atomic_cluster_condition{type="Ready", reason="MembersUnreachable"}
            )
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has no leader and cannot serve reads or writes.
      - alert: AtomicClusterToleranceZero
        expr: |
          max by (namespace, atomicraft_dev_cluster, group) (last_over_time(raft_fault_tolerance{atomicraft_dev_cluster!=""}[3m])) == 0
          and
          max by (namespace, atomicraft_dev_cluster, group) (last_over_time(raft_voters{atomicraft_dev_cluster!=""}[3m])) >= 3
        # Longer than a restart, and than the default grace period before a member is replaced.
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} becomes unavailable if one more member fails.
      - alert: AtomicStateDiffers
        expr: sum by (namespace, atomicraft_dev_cluster, group) (increase(atomic_state_checks_total{result="differs"}[1h])) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: Members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} had different counter values at the same log index.
      # The alerts on detected problems use the members' metrics and the operator's problems. Stopping a
      # member does not repair its disk, so its last report on the disk counts while its scrapes fail.
      - alert: AtomicHistoryConflict
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="HistoryConflict", state="active"}
            or last_over_time(atomic_problems{kind="HistoryConflict", state="active"}[1d]) and on (job, instance) up == 0
            or atomic_cluster_problems{kind=~"HistoryConflict|HistoryDiverged", state="active"}
          ) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} may have lost acknowledged writes. Do not delete any of its volumes.
      - alert: AtomicBehindBackup
        expr: max by (namespace, atomicraft_dev_cluster, backup) (atomic_cluster_missing_backup) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} lacks writes of the backup {{ $labels.backup }}.
      - alert: AtomicDataCorrupt
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind=~"StateCorrupt|StorageCorrupt", state="active"}
            or last_over_time(atomic_problems{kind=~"StateCorrupt|StorageCorrupt", state="active"}[1d]) and on (job, instance) up == 0
            or atomic_cluster_problems{kind=~"StateCorrupt|StorageCorrupt", state="active"}
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has corrupt data that has not been repaired.
      - alert: AtomicLogRegressed
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="LogRegressed", state="active"}
            or last_over_time(atomic_problems{kind="LogRegressed", state="active"}[1d]) and on (job, instance) up == 0
            or atomic_cluster_problems{kind="LogRegressed", state="active"}
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} lacks entries that it had acknowledged and has not been repaired.
      - alert: AtomicMemberRepaired
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind=~"StateCorrupt|StorageCorrupt|LogRegressed", state="resolved"}
            or atomic_cluster_problems{kind=~"StateCorrupt|StorageCorrupt|LogRegressed", state="resolved"}
          ) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} had corrupt or outdated data and was repaired.
      - alert: AtomicClientAhead
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="ClientAhead"}
            or atomic_cluster_problems{kind="ClientAhead"}
          ) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: A client of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} claims to have seen a commit that the group lacks.
      - alert: AtomicSyncStalled
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="SyncStalled", state="active"}
            or atomic_cluster_problems{kind="SyncStalled", state="active"}
          ) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A disk sync of a member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is not completing.
      - alert: AtomicDiskFull
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="DiskFull", state="active"}
            or last_over_time(atomic_problems{kind="DiskFull", state="active"}[1d]) and on (job, instance) up == 0
            or atomic_cluster_problems{kind="DiskFull", state="active"}
          ) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has no disk space for new entries.
      - alert: AtomicLeaderUnreachable
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind=~"LeaderUnreachable|LinkBroken", state="active"}
            or atomic_cluster_problems{kind=~"LeaderUnreachable|LinkBroken", state="active"}
          ) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} cannot reach the leader or another member.
      - alert: AtomicConnectionLimit
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="ConnectionLimit"}
            or atomic_cluster_problems{kind="ConnectionLimit"}
          ) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has rejected client connections to keep file descriptors in reserve.
      - alert: AtomicLogLinesDropped
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            atomic_problems{kind="LogLinesDropped"}
            or atomic_cluster_problems{kind="LogLinesDropped"}
          ) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has dropped log lines.
      - alert: AtomicCallsRejected
        expr: |
          max by (namespace, atomicraft_dev_cluster, kind) (
            atomic_problems{kind=~"MemoryFull|SequenceStopped|Overloaded", state="active"}
            or atomic_cluster_problems{kind=~"MemoryFull|SequenceStopped|Overloaded", state="active"}
          ) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} rejects calls ({{ $labels.kind }}){{ if eq $labels.kind "MemoryFull" }}. Delete keys, or raise spec.pod.resources.limits.memory or the limit that kubectl atomic status names{{ end }}.
      - alert: AtomicCallsSlow
        expr: |
          max by (namespace, atomicraft_dev_cluster, kind) (
            last_over_time(atomic_problems{kind=~"SlowScripts|SlowProcessor|SlowDisk|SlowLeader|SlowPeers", state="active"}[3m])
            or atomic_cluster_problems{kind=~"SlowScripts|SlowProcessor|SlowDisk|SlowLeader|SlowPeers", state="active"}
          ) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is slow ({{ $labels.kind }}).
      - alert: AtomicDiskFillingUp
        expr: min by (namespace, atomicraft_dev_cluster, pod) (atomic_disk_free_bytes / atomic_disk_size_bytes) < 0.05
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the disk of {{ $labels.namespace }}/{{ $labels.pod }} is free.
      - alert: AtomicDiskFillingUp
        expr: min by (namespace, atomicraft_dev_cluster, pod) (last_over_time(atomic_disk_free_bytes[3m]) / last_over_time(atomic_disk_size_bytes[3m])) < 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the disk of {{ $labels.namespace }}/{{ $labels.pod }} is free.
      - alert: AtomicMemoryBudgetFillingUp
        expr: max by (namespace, atomicraft_dev_cluster, group) (atomic_memory_used_bytes / atomic_memory_budget_bytes) > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The keys of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} use {{ $value | humanizePercentage }} of the memory budget. Delete keys, or raise spec.pod.resources.limits.memory, and spec.raft.memoryBudgetMiB if it is set.
      - alert: AtomicKeyspaceFillingUp
        expr: max by (namespace, atomicraft_dev_cluster, keyspace) (atomic_keyspace_used_bytes / atomic_keyspace_limit_bytes) > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The keyspace {{ $labels.keyspace }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} uses {{ $value | humanizePercentage }} of its memory limit.
      - alert: AtomicMemoryRemainderFillingUp
        expr: |
          max by (namespace, atomicraft_dev_cluster) (
            sum by (namespace, atomicraft_dev_cluster, pod, job, instance) (atomic_keyspace_used_bytes unless atomic_keyspace_limit_bytes)
            / (
              sum by (namespace, atomicraft_dev_cluster, pod, job, instance) (atomic_memory_budget_bytes)
              - sum by (namespace, atomicraft_dev_cluster, pod, job, instance) (atomic_keyspace_limit_bytes) > 0
            )
          ) > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The keyspaces of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} without a limit use {{ $value | humanizePercentage }} of the memory that they share.
      # Clients and exporters probe a server with the excluded commands, and expect an error. A series
      # appears with its first rejection, which `increase` misses.
      - alert: AtomicRedisCommandsUnsupported
        expr: |
          sum by (namespace, atomicraft_dev_cluster, command) (
            increase(atomic_resp_unsupported_commands_total{command!~"acl|client|cluster|command|commandlog|config|latency|memory|module|role|sentinel|slowlog"}[15m]) > 0
            or (
              atomic_resp_unsupported_commands_total{command!~"acl|client|cluster|command|commandlog|config|latency|memory|module|role|sentinel|slowlog"}
              unless on (namespace, pod, instance, command) last_over_time(atomic_resp_unsupported_commands_total[1h] offset 15m)
            )
          ) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} rejects the Redis command {{ $labels.command }} as unsupported, so a rate limiter may allow every request.'
      # If the fault tolerance is zero, AtomicClusterToleranceZero fires instead.
      - alert: AtomicMemberUnresponsive
        expr: |
          min by (namespace, atomicraft_dev_cluster, group, peer) (last_over_time(raft_peer_responsive{atomicraft_dev_cluster!=""}[3m])) == 0
          and on (namespace, atomicraft_dev_cluster, group)
          max by (namespace, atomicraft_dev_cluster, group) (last_over_time(raft_fault_tolerance{atomicraft_dev_cluster!=""}[3m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.peer }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is not responding to the leader.'
      - alert: AtomicMemberLags
        expr: |
          max by (namespace, atomicraft_dev_cluster, group, peer) (last_over_time(raft_peer_lag_entries{atomicraft_dev_cluster!=""}[3m])) > 100000
          and
          max by (namespace, atomicraft_dev_cluster, group, peer) (last_over_time(raft_peer_responsive{atomicraft_dev_cluster!=""}[3m])) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.peer }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is {{ $value | humanize }} entries behind its leader.'
      - alert: AtomicClockSkew
        expr: max by (namespace, atomicraft_dev_cluster) (abs(atomic_clock_skew_seconds)) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The clocks of the members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} differ by {{ $value | humanizeDuration }}.
      - alert: AtomicClusterFrequentElections
        expr: max by (namespace, atomicraft_dev_cluster, group) (changes(raft_term{atomicraft_dev_cluster!=""}[15m])) > 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has elected a leader {{ $value }} times in 15 minutes.'
      # During a normal leader change, two leaders overlap for much less than two minutes. Counts the
      # pods that lead, or the instances if the samples lack the label `pod`.
      - alert: AtomicLineageMismatch
        expr: |
          (
            count by (namespace, atomicraft_dev_cluster, group) (
              max by (namespace, atomicraft_dev_cluster, group, pod) (raft_is_leader{atomicraft_dev_cluster!="", pod!=""} and last_over_time(raft_is_leader[90s])) == 1
            )
            or count by (namespace, atomicraft_dev_cluster, group) (
              max by (namespace, atomicraft_dev_cluster, group, instance) (raft_is_leader{atomicraft_dev_cluster!=""} and last_over_time(raft_is_leader[90s])) == 1
            )
          ) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} are leaders, each with a different history of the data (lineage).'
      - alert: AtomicLineageMismatch
        expr: |
          max by (namespace, atomicraft_dev_cluster, pod) (last_over_time(raft_superseded{atomicraft_dev_cluster!=""}[3m])) == 1
          or
          sum by (namespace, atomicraft_dev_cluster, pod) (increase(raft_rejected_messages_total{atomicraft_dev_cluster!="", reason=~"lineageMismatch|clusterMismatch"}[10m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} has contacted a member with a different history of the data (lineage).'
      - alert: AtomicDiskSyncsSlowly
        expr: histogram_quantile(0.99, sum by (namespace, atomicraft_dev_cluster, pod, le) (rate(raft_log_sync_seconds_bucket{atomicraft_dev_cluster!=""}[5m]))) > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.pod }} takes {{ $value | humanizeDuration }} to sync writes (p99).
      - alert: AtomicEventLoopLags
        expr: |
          max by (namespace, atomicraft_dev_cluster, pod) (last_over_time(nodejs_eventloop_lag_p99_seconds{atomicraft_dev_cluster!=""}[3m]))
          > 0.3 *
          max by (namespace, atomicraft_dev_cluster, pod) (last_over_time(raft_election_timeout_seconds{atomicraft_dev_cluster!=""}[3m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The event loop of {{ $labels.namespace }}/{{ $labels.pod }} lags by {{ $value | humanizeDuration }} (p99), which risks an election timeout.
      - alert: AtomicClusterRejectsWrites
        expr: max by (namespace, atomicraft_dev_cluster, reason) (atomic_cluster_condition{type="Available", status="False", reason=~"DiskFull|ReadOnly"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} serves reads but rejects writes ({{ $labels.reason }}).
      # Covers every other cause. It omits the reason, whose changes would restart the timer.
      - alert: AtomicClusterNotReady
        expr: max by (namespace, atomicraft_dev_cluster) (last_over_time(atomic_cluster_condition{type="Ready", status!="True", reason!="Hibernated"}[3m])) == 1
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has not been ready for an hour.
      # The share of the lifetime keeps short-lived certificates that are renewed in time from firing.
      - alert: AtomicCertificateExpiring
        expr: |
          count by (namespace, atomicraft_dev_cluster) (
            atomic_tls_expiry_timestamp_seconds - time() < clamp_max(atomic_tls_lifetime_seconds / 10, 3 * 86400)
            or atomic_cluster_problems{kind="CertificateExpired"}
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The TLS certificate of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} or its CA is about to expire or has expired. No client can connect over TLS after that.
      - alert: AtomicCertificateExpiring
        expr: |
          count by (namespace, atomicraft_dev_cluster) (
            atomic_tls_expiry_timestamp_seconds - time() < clamp_max(atomic_tls_lifetime_seconds / 4, 21 * 86400)
            or atomic_cluster_problems{kind="CertificateExpiring"}
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The TLS certificate of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} or its CA expires soon and has not been renewed.
      - alert: AtomicUsersNotReady
        expr: max by (namespace, atomicraft_dev_cluster, reason) (last_over_time(atomic_cluster_condition{type="UsersReady", status="False"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The users of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} may differ from the spec ({{ $labels.reason }}).
      # A Job is due at half a step. The members' metrics show the delay even if the operator is down.
      - alert: AtomicSequenceRunningOut
        expr: min by (namespace, atomicraft_dev_cluster, keyspace, prefix) (atomic_sequence_remaining / atomic_sequence_step and ignoring (keyspace, prefix) last_over_time(raft_is_leader[90s]) == 1) < 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The sequence {{ $labels.keyspace }}/{{ $labels.prefix }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is running out of numbers, because no new range is being reserved. It has less than half a step left.
      - alert: AtomicSequenceRunningOut
        expr: min by (namespace, atomicraft_dev_cluster, keyspace, prefix) (atomic_sequence_remaining / atomic_sequence_step and ignoring (keyspace, prefix) last_over_time(raft_is_leader[90s]) == 1) < 0.1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The sequence {{ $labels.keyspace }}/{{ $labels.prefix }} of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has stopped or is about to.
      # It omits the reason, whose changes would restart the timer.
      - alert: AtomicSequencesNotReady
        expr: max by (namespace, atomicraft_dev_cluster) (last_over_time(atomic_cluster_condition{type="SequencesReady", status="False"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A sequence of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} could repeat numbers after a data loss, or the Jobs that reserve its numbers fail.
      # Generated by `npm run generate` from the table of problems. Do not edit.
      - alert: AtomicClusterQuorumLost
        expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_problems{kind=~"QuorumLost", state="active"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} has lost its quorum and cannot recover automatically.'
      - alert: AtomicRecoveryNeedsAction
        expr: max by (namespace, atomicraft_dev_cluster, kind) (atomic_cluster_problems{kind=~"RecoveryIncomplete|RecoveryPlanReady|RecoveryReadOnly", state="active"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The recovery of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} needs action from an administrator ({{ $labels.kind }}).'
      - alert: AtomicClusterSpreadDegraded
        expr: max by (namespace, atomicraft_dev_cluster, kind) (last_over_time(atomic_cluster_problems{kind=~"SpreadUnsatisfied|SpreadUnschedulable|OneNode|OneZone", state="active"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} are not spread over enough nodes ({{ $labels.kind }}).'
      - alert: AtomicMemberOutOfResources
        expr: max by (namespace, atomicraft_dev_cluster, kind) (atomic_cluster_problems{kind=~"OOMKilled|Evicted|Preempted", state="active"}) == 1
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'A member of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} was terminated for lack of resources ({{ $labels.kind }}).'
      - alert: AtomicClaimTerminating
        expr: max by (namespace, atomicraft_dev_cluster) (atomic_cluster_problems{kind=~"LastCopyDeleted|ClaimDeleted", state="active"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'A PersistentVolumeClaim of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is being deleted, and its data is lost when its pod stops. Replace the members one at a time.'
      - alert: AtomicStorageNotReady
        expr: max by (namespace, atomicraft_dev_cluster, kind) (last_over_time(atomic_cluster_problems{kind=~"DiskFull|VolumeLost|VolumePending|ExpansionRejected|VolumeOutdated|VolumeInaccessible|SyncStalled", state="active"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'A volume of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} is not ready ({{ $labels.kind }}).'
      - alert: AtomicTLSNotReady
        expr: max by (namespace, atomicraft_dev_cluster, kind) (last_over_time(atomic_cluster_problems{kind=~"CertificateExpired|CertificateInvalid|CertificateMissing|AwaitingTrust|PublicCertificateInvalid|CertificateNotLoaded", state="active"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The members of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} do not use the certificate of the spec ({{ $labels.kind }}).'
      - alert: AtomicClusterNotMonitored
        expr: max by (namespace, atomicraft_dev_cluster, kind) (last_over_time(atomic_cluster_problems{kind=~"ServiceMonitorCRDMissing|ServiceMonitorForeignObject|ServiceMonitorRejected", state="active"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The ServiceMonitor of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} could not be created ({{ $labels.kind }}).'
      - alert: AtomicBackupFailing
        expr: max by (namespace, atomicraft_dev_cluster) (last_over_time(atomic_cluster_problems{kind=~"BackupSettingsInvalid|BackupDestinationOwned|BackupDestinationShared|BackupFailed|BackupOverdue", state="active"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The backups of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} are failing or overdue.'
      # End of the generated alerts.
  - name: atomicraft-operator
    rules:
      - alert: AtomicOperatorDown
        expr: absent(leader_election_master_status{name="atomic-operator"} == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No Atomicraft operator is active, so clusters are not scaled, upgraded or repaired.
      # The clusters of a namespace that the operator cannot read have no metrics, and so no other alert.
      - alert: AtomicOperatorCannotWatch
        expr: |
          max by (namespace) (
            increase(reflector_failures_total[10m])
            and on (namespace, pod) last_over_time(atomicraft_operator_info[3m])
          ) > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The Atomicraft operator cannot watch some of its resources, so their clusters are not scaled, repaired or backed up.
      - alert: AtomicOperatorReconcileErrors
        expr: sum by (namespace) (max by (namespace, pod, controller) (increase(controller_runtime_reconcile_errors_total{controller=~"atomiccluster|atomicbackup"}[10m]))) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The Atomicraft operator had {{ $value | humanize }} reconciliation errors in 10 minutes.
      # Quorum loss also stalls the operator, but has its own alert.
      - alert: AtomicClusterStalled
        expr: max by (namespace, atomicraft_dev_cluster, reason) (last_over_time(atomic_cluster_condition{type="Stalled", status="True", reason!="QuorumLost"}[3m])) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The operator cannot make progress on {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} without intervention ({{ $labels.reason }}).
      # The watermark of an idle group does not change, so the alert requires new commits.
      - alert: AtomicWatermarkStale
        expr: |
          time() - max by (namespace, atomicraft_dev_cluster) (atomic_cluster_watermark_timestamp_seconds) > 600
          and
          max by (namespace, atomicraft_dev_cluster) (raft_committed_index{atomicraft_dev_cluster!=""})
          > max by (namespace, atomicraft_dev_cluster) (atomic_cluster_watermark_index)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The operator has not recorded the commit index of {{ $labels.namespace }}/{{ $labels.atomicraft_dev_cluster }} for {{ $value | humanizeDuration }}.
      - alert: AtomicApprovalsUnguarded
        expr: max by (namespace) (last_over_time(atomic_recovery_approvals_guarded[3m])) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Approval permissions are not enforced, so the operator will not run recoveries.
