/**
 * All conditions of an AtomicCluster with their reasons and meanings. This is the single source for
 * the status, events, metrics and the reference documentation.
 */
export const CONDITIONS = {
  Ready: {
    meaning:
      'A leader serves reads and writes, every member is ready and participates, and the number of ' +
      'members, their pods and their volumes match the spec. Also True once spec.hibernate has ' +
      'stopped all pods; Available tells whether the cluster serves.',
    reasons: {
      Running: 'The cluster matches the spec.',
      Creating: 'The group does not exist yet.',
      Scaling: 'Members are being added or removed.',
      Rolling: 'Members are being restarted with a new version or settings.',
      Replacing: 'A member that lost its disk, or is on another storage class, is being replaced.',
      Growing: 'Volumes are being expanded.',
      Repairing: 'Every voter is healthy, but another pod or object does not match the spec yet.',
      MembersMissing: 'Some members are not ready or not participating; the message says why.',
      HistoryConflict: 'The group may have lost acknowledged writes; see the DataIntact condition.',
      DiskFull: 'The disk of a member is full: increase spec.storage.size.',
      ReadOnly: 'The leader is in read-only mode.',
      TLSNotReady: 'The certificate cannot be used; see the TLSReady condition.',
      SpreadUnsatisfied: 'spread.hosts is Required, but voters share a node.',
      SequencesClosed:
        'A sequence waits for its first range after a start or a loss. Once a sequence has had ' +
        'a range, a failing Job leads to SequencesStopped instead.',
      SequencesStopped:
        'True, because other keys are served, but a sequence rejects adds; see the SequencesReady condition.',
      SequencesLow:
        'True, but the next range of a sequence is late, and adds larger than its remainder are rejected.',
      NoLeader: 'No leader is confirmed by a quorum.',
      MembersUnreachable:
        'A majority of the pods is ready, but the operator gets no status from them; the message gives the error.',
      QuorumLost:
        'A majority of the members has been unavailable for longer than the grace period.',
      Recovering: 'An approved recovery from the loss of a majority is in progress.',
      Hibernated:
        'spec.hibernate is set; True once all pods have stopped. Disks and membership are kept.',
      Paused: 'spec.paused is set, so changes of the spec are not applied.',
      Stalled: "The operator needs an administrator's intervention; see the Stalled condition.",
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  Available: {
    meaning: 'A leader has just been confirmed by a quorum: reads and writes are served.',
    reasons: {
      Leader: 'A leader served a linearizable read.',
      DiskFull: "The leader's disk is full: reads are served, but writes are rejected.",
      ReadOnly: 'The leader is in read-only mode: reads are served, but writes are rejected.',
      CertificateExpired:
        "The members' certificate has expired, so no client can open a connection.",
      NoLeader: 'No leader is confirmed by a quorum.',
      Creating: 'The group does not exist yet.',
      Hibernated: 'spec.hibernate has stopped the pods.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  Degraded: {
    meaning:
      'A voter is missing or cannot serve, or the group tolerates fewer failures than its desired ' +
      'size allows.',
    reasons: {
      AllMembersParticipate: 'Every voter is participating.',
      MembersMissing: 'Some voters are not participating.',
      MajorityMissing:
        'A majority of the voters has been unavailable for longer than the grace period; see ' +
        'the RecoveryRequired condition.',
      LinkBroken: 'Followers cannot connect to each other, which lowers the fault tolerance.',
      LeaderUnreachable: 'Every voter is participating, but some cannot forward calls.',
      CertificateExpired:
        "The members' certificate has expired, so they cannot reconnect to each other.",
      TooFewVoters: 'Every voter is participating, but there are fewer than desired.',
      ToleranceZero:
        'A group of one or two voters tolerates no failure by design; the status is False.',
      NoLeader: 'No leader is confirmed by a quorum.',
      Creating: 'The group does not exist yet.',
      Hibernated: 'spec.hibernate has stopped the pods.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  Reconciling: {
    meaning: 'The operator is making a change or waiting for it to take effect (kstatus).',
    reasons: {
      Converged: 'The observed state matches the desired state.',
      Operation: 'An operation is in progress; see status.operation.',
      Waiting: 'The cluster does not match the spec yet; the message says what is missing.',
      Paused:
        'spec.paused is set: the operator only updates the status and takes ranges for sequences.',
      Stalled: "The operator needs an administrator's intervention.",
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  Stalled: {
    meaning:
      'This generation needs an administrator, or has passed a deadline (kstatus). The message gives ' +
      'the remedy. The operator keeps trying, and clears the condition once it makes progress.',
    reasons: {
      Progressing: 'Reconciliation is not blocked.',
      ActionRequired:
        'The next step is left to an administrator: delete a pod under OnDelete, decide about a lost ' +
        'disk under onMemberDiskLoss: Manual, resolve a read-only recovery, end read-only mode, or ' +
        'upgrade members whose release the operator does not support.',
      ProgressDeadlineExceeded:
        'The cluster does not match its spec, and has completed no step within its deadline.',
      SettingNotApplied: 'The cluster serves, but its backup schedule or destination is invalid.',
      SpecInvalid:
        'The operator rejects a field, which the message names; the pods keep their template.',
      SpreadUnsatisfied: 'spread.hosts is Required, but voters share a node and cannot be moved.',
      ForeignDisks: "Volumes with this cluster's names hold data of another cluster.",
      CopiedVolumes:
        'The volumes were copied from another namespace or filled by hand, so no server can ' +
        'start from them: use spec.bootstrap.restoreFrom.',
      DestinationCheckFailed:
        'The cluster is new, and spec.backup.destination holds backups or cannot be read; the ' +
        'message names the choices.',
      DestinationOwned:
        'The cluster is new, and spec.backup.destination belongs to a cluster with another ' +
        'namespace or name; the message names the choices.',
      RestoreFailed: 'The restore cannot continue; see the Restored condition.',
      LineageInconsistent: 'Members belong to different clusters or lineages.',
      HistoryConflict:
        'The group lacks entries that were committed; the operator keeps all disks until an ' +
        'administrator chooses a history.',
      RolloutFailed:
        'The new template failed and was rolled back; the message gives the cause. A change of ' +
        'spec.updateStrategy tries it again.',
      StatefulSetEdited:
        'Someone has edited the pod template of the StatefulSet. With an edited image, the operator updates no pod.',
      SecretLost:
        'A Secret with credentials of the running members was deleted and cannot be restored.',
      ClaimDeleted: "A voter's claim is being deleted; the message says how to keep the data.",
      MembersUnreachable:
        'The operator has got no status from a ready majority for longer than the grace period. ' +
        'The cluster probably serves, so the operator creates no recovery.',
      VolumeInaccessible:
        'A volume is read-only or denies access to its server; the message names the owner that it needs.',
      PodFailing:
        'A pod has failed to start or to become ready for longer than the canary deadline, or has ' +
        'found no node with room in ten minutes; the message quotes Kubernetes.',
      InvalidReport:
        "A member's report is outside the limits or names a voter that cannot be one of the " +
        "cluster's pods; the operator treats that member as unresponsive.",
      QuorumLost:
        'A majority has been unavailable for longer than the grace period; an administrator ' +
        'must decide how to recover.',
      CertificateExpired:
        "The members' certificate has expired, so the operator restarts and replaces no member.",
      TLSNotReady:
        'A restarted pod could not rejoin with the certificate in the Secret, so the operator ' +
        'restarts no working member.',
      OperatorConflict: 'Another operator has claimed this cluster.',
      ForeignObject: 'An object with a name that the cluster needs has another owner.',
      Rejected: 'Kubernetes rejected an object that the spec requires.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  RecoveryRequired: {
    meaning:
      'A majority has been unavailable for longer than the grace period, or a recovery is ' +
      'unfinished: restore members, or approve or abort the recovery.',
    reasons: {
      MajorityLost: 'A majority is lost and no recovery is in progress.',
      Planning:
        'An AtomicClusterRecovery is inspecting the disks or a backup; the message names it.',
      Incomplete:
        'There is no plan yet because a disk or the backup could not be read; the message gives the remedy.',
      PlanReady: 'A plan is waiting for approval; the message names it.',
      Running: 'An approved recovery is in progress; the message gives its name and state.',
      ReadOnly: 'The group is read-only until an administrator chooses Reopen or RollBack.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  DataIntact: {
    meaning:
      'No corruption and no loss of committed entries is known, and all observed disks belong ' +
      'to the same cluster and lineage.',
    reasons: {
      NoProblem: 'No responding member reports a problem with its data.',
      Repaired: 'A member was repaired in the last 15 minutes; the status is True.',
      HistoryConflict:
        'The leader lacks the entry at the watermark, the writes of a backup, or entries that a ' +
        'member knows to be committed. Any disk may be the only intact one.',
      StateCorrupt: "The counters in a member's memory do not match their hash.",
      StorageCorrupt: 'A snapshot, log or metadata file of a member is corrupt.',
      LogRegressed: "A member's log lacks entries that it had acknowledged.",
      MultipleLineages: 'Disks of different clusters or lineages were observed.',
      ClientAhead:
        'In the last 15 minutes, a client claimed to have seen a commit that the group lacks. ' +
        'The claim is not verified, so the status is Unknown.',
      Unknown: 'No member could be observed.',
    },
  },
  StorageReady: {
    meaning: 'Every member has a usable volume of the desired size and class, with free space.',
    reasons: {
      Bound: 'All volumes are bound.',
      Pending: 'Some volumes are not bound yet.',
      Growing:
        'Volumes are being expanded or are waiting for expansion; the message gives details.',
      OtherClass: 'Members on another storage class are being replaced, one at a time.',
      ExpansionRejected:
        'Kubernetes rejected a volume expansion: the storage class must allow it and the ' +
        'quota must suffice.',
      DiskFull: 'The disk of a member is full: increase spec.storage.size.',
      Terminating:
        "A voter's claim is being deleted, and its volume is destroyed as soon as the pod stops.",
      Lost: 'A volume, or the node that it is bound to, is gone.',
      Inaccessible: 'A volume is read-only or denies access to its server. It is not replaced.',
      Corrupt: 'A server cannot start from its disk.',
      SyncStalled: 'A disk sync of a member has been in progress for too long.',
      Unknown: 'No volume could be observed.',
    },
  },
  OutOfResources: {
    meaning:
      'A member was terminated for lack of resources within the last hour, and its pod template ' +
      'has not changed since; or a member rejected connections or dropped log lines within the ' +
      'last 15 minutes; or calls fail or are slow now for lack of a resource. ' +
      'The message lists all of these, with the remedies.',
    reasons: {
      OOMKilled: 'A container ran out of memory.',
      Evicted: 'The kubelet evicted a pod.',
      Preempted: 'A pod with a higher priority displaced a pod.',
      ConnectionLimit:
        'Client connections were rejected to keep file descriptors for storage and peers.',
      LogLinesDropped: 'Log lines could not be written.',
      MemoryFull: 'Writes fail because the memory budget or a keyspace is full.',
      SequenceStopped: 'A sequence has no numbers left; see SequencesReady.',
      Overloaded: 'Calls are rejected because too many are in flight.',
      SlowScripts: 'The scripts of a keyspace delay other calls.',
      SlowProcessor: 'A member is busy, or gets too little CPU time.',
      SlowDisk: 'A member syncs its log slowly.',
      SlowLeader: 'The leader responds slowly, while the followers reach each other quickly.',
      SlowPeers: 'Calls wait long for other members or for the network.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  SpreadDegraded: {
    meaning:
      'The failure of a single node or zone would break the quorum, or a required spread is ' +
      'not satisfied. The message says how many node or zone failures the cluster tolerates.',
    reasons: {
      Spread: 'No node or known zone runs so many voters that its failure would break the quorum.',
      SingleZone:
        'One zone runs most voters, but there is no other zone, or spread.zones is Ignored; the ' +
        'status is False.',
      ToleranceZero: 'A group of one or two voters tolerates no failure, wherever they run.',
      OneNode: 'One node runs so many voters that its failure would break the quorum.',
      OneZone: 'One zone runs so many voters that its failure would break the quorum.',
      SharedNode: 'spread.hosts: Required is not applied, because voters share a node.',
      Unschedulable: 'A pod stays Pending because no node satisfies the required spread.',
      Unknown: 'The voters are not known, because there is no leader.',
    },
  },
  TLSReady: {
    meaning:
      'Members use TLS with the certificate that the operator issues, or that of spec.tls.secretName.',
    reasons: {
      CertificateActive:
        'Every member presents the certificate; the message gives its expiry time.',
      CertificateExpiring:
        'The certificate or its CA has less than 21 days and a quarter of its lifetime left; the ' +
        'status is still True.',
      ClientsMayReject:
        'The members accept the certificate, but it lacks the host name of the client Service or ' +
        'something that strict clients require; the status is still True.',
      PublicCertificateInvalid:
        'The Secret in publicSecretName is missing or unusable. Members keep serving, and keep ' +
        'the public certificate that they have loaded. Once every member mounts the Secret, ' +
        'rolling updates pause, because a restarted pod would have none.',
      CertificateExpired:
        "The members' certificate or its CA has expired, and the Secret has no usable one.",
      SecretMissing: 'The Secret does not exist; members that run without TLS continue to do so.',
      CertificateInvalid:
        'The certificate cannot be used; the message gives the cause. Members keep their ' +
        'current certificate.',
      AwaitingTrust: 'Members do not accept the new certificate yet, as after a change of the CA.',
      Switching: 'Some members do not use TLS yet, so the others accept both TLS and plaintext.',
      Renewing: 'Some members still present a different certificate from the one in the Secret.',
      Unknown: 'The operator has not checked the certificates yet.',
    },
  },
  UsersReady: {
    meaning:
      "Every member has the users and passwords of the spec, and the users' Secrets are up to " +
      'date. Ready does not wait for this, but a lasting problem sets Stalled.',
    reasons: {
      Applied: 'The message gives the revision of the users file that all members report.',
      Propagating:
        'Some members do not respond or have not loaded the change; the kubelet takes up to two ' +
        "minutes to deliver it. The users' Secrets keep their passwords until then.",
      SecretUnusable:
        'A Secret of a user is missing, invalid, unreadable or has another owner; status.users ' +
        'gives the cause. That user keeps its passwords, and the others are not affected.',
      LimitsRejected:
        "The memory limits of the keyspaces exceed a member's memory budget. All other changes " +
        'of the users are applied.',
      Unknown: 'The operator is paused, or could not write the Secrets that all users share.',
    },
  },
  Monitored: {
    meaning: 'A ServiceMonitor configures Prometheus to scrape the members.',
    reasons: {
      Created: 'The ServiceMonitor exists and is up to date.',
      CRDMissing:
        'The ServiceMonitor CRD does not exist: the Prometheus operator is not installed.',
      ForeignObject: 'A ServiceMonitor with this name has another owner.',
      Rejected: 'Kubernetes rejected the ServiceMonitor.',
      Unknown: 'The operator has not checked the ServiceMonitor yet.',
    },
  },
  Restored: {
    meaning: 'The group has started with the data of a backup or of copied volumes.',
    reasons: {
      Restored: 'The message gives the source, its log index and any warnings.',
      NotRequested: 'spec.bootstrap.ignoreBackupsFor skipped the check of the destination.',
      DestinationEmpty: 'spec.backup.destination held no backups, so the cluster starts empty.',
      BackupsExist:
        'spec.backup.destination holds backups that the new cluster would not continue.',
      DestinationOwned:
        'spec.backup.destination belongs to a cluster with another namespace or name.',
      Restoring:
        'The check of the destination or the restore is in progress; the message gives the step.',
      Adopted: 'The cluster continues with existing volumes, so nothing was restored.',
      AccessDenied: 'The credentials are missing or wrong, or lack a permission.',
      NotFound: 'The bucket, the backup or the copied volumes do not exist.',
      StorageUnavailable: 'The storage cannot be reached, is full or returns errors.',
      Corrupt: 'The backup is incomplete, truncated or altered.',
      TargetNotEmpty: "The cluster's volumes hold other data, which is never overwritten.",
      Ambiguous: 'The destination holds unrelated or diverged backups, so none is the newest.',
      StaleVolumes: 'The readable copied volumes may lack acknowledged writes.',
      MixedVolumes: 'The copied volumes belong to different clusters or lineages.',
      CannotStart: 'The pod of a Job cannot start; the message quotes Kubernetes.',
      Failed: 'The restore failed for another reason, which the message gives.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  BackedUp: {
    meaning:
      'A backup is complete, no later one has failed, and the schedule is being met. A failed ' +
      'backup does not affect Ready, but invalid settings set Stalled.',
    reasons: {
      Complete: 'status.backup.lastComplete describes the newest backup.',
      NoBackup: 'No backup is complete yet, and none is overdue.',
      Suspended: 'spec.backup.suspend or spec.hibernate suspends the schedule.',
      ScheduleInvalid: 'The schedule or its time zone cannot be used; the message gives the cause.',
      DestinationInvalid: 'The destination cannot be used; the message gives the cause.',
      DestinationOwned:
        'spec.backup.destination belongs to a cluster with another namespace or name.',
      DestinationShared:
        'Another cluster with this namespace and name writes to the destination. The reason ' +
        'remains while conflicting backups of that cluster are there.',
      Failed: 'The last backup to spec.backup.destination failed; the message gives the cause.',
      Overdue: 'No backup has completed within an hour of a scheduled time.',
      Unknown: 'The operator could not observe the cluster.',
    },
  },
  SequencesReady: {
    meaning:
      'Every rule of spec.sequences is protected and has numbers left, and the last range Job ' +
      'succeeded. The reason of a failed Job takes precedence; the message names the rules.',
    reasons: {
      Protected: 'The message lists the rules, and any warnings of the last Job.',
      Pending:
        'A rule is unprotected until all members have it and a Job has recorded its range in ' +
        'the present destination.',
      Closed: 'A rule issues no numbers until a Job has taken a range.',
      Low: 'A rule has less than a quarter of a step left.',
      Exhausted: 'A rule has no numbers left.',
      AccessDenied: "The Job's credentials are missing or wrong, or lack a permission.",
      NotFound: 'The bucket does not exist, or it lacks the last range of a closed rule.',
      StorageUnavailable: 'The storage cannot be reached, is full or returns errors.',
      DestinationOwned: 'The destination belongs to a cluster with another namespace or name.',
      CannotStart: 'Kubernetes rejects the Job or cannot start its pod.',
      Failed: 'The Job failed for another reason, or did not finish in time.',
      Unknown: 'No leader has reported the rules.',
    },
  },
} as const satisfies Conditions;

/** All conditions of an AtomicClusterRecovery, in the same form as `CONDITIONS`. */
export const RECOVERY_CONDITIONS = {
  Planned: {
    meaning: 'A plan exists; status.plan holds it and lists the risks that must be accepted.',
    reasons: {
      PlanCreated: 'The plan is based on the latest observation.',
      Inspecting: 'The operator is inspecting the disks.',
      Incomplete:
        'A member that may hold newer data could not be read: restore it or accept its loss.',
      Stale: 'The cluster has changed since the plan was created; the operator creates a new plan.',
      NotNeeded: 'A majority is participating, so no recovery is needed.',
      Rejected: 'No plan can satisfy the spec; the message gives the cause.',
    },
  },
  Approved: {
    meaning:
      'An authorized administrator has approved this exact plan and accepted all of its risks.',
    reasons: {
      Approved: 'spec.approvedPlanHash is the hash of this plan.',
      Waiting: 'No plan has been approved.',
      WrongHash: 'spec.approvedPlanHash is not the hash of this plan: create another recovery.',
      Expired: 'The plan had expired when it was approved: create another recovery.',
      FactsChanged:
        'The cluster has changed since the plan was created, or its execution failed: create ' +
        'another recovery.',
      NotAccepted:
        'acceptMissing or acceptUnfenced lacks a member that the plan requires: create ' +
        'another recovery.',
      ApprovalUnguarded: 'Approval permissions are not enforced: the guard policies are missing.',
    },
  },
  Completed: {
    meaning: 'The group is serving in its new lineage and is back at its desired size.',
    reasons: {
      Completed: 'The group is back at its desired size.',
      Waiting: 'No member has been reset yet.',
      Running: 'The plan is being executed.',
      ReadOnly: 'The group is read-only until an administrator chooses Reopen or RollBack.',
      Rejoining: 'Reads and writes are served; the other members are rejoining as new members.',
      Aborted: 'The recovery was canceled before any reset, or is no longer needed.',
      RolledBack: 'The old lineage is active again.',
      Failed: 'The recovery failed; the message gives the cause and the remedy.',
      Unknown: 'The object was restored without its outcome, and does not run again.',
    },
  },
  Reconciling: {
    meaning: 'The operator is working on the recovery (kstatus).',
    reasons: {
      InProgress: 'The operator is creating or executing a plan.',
      AwaitingDecision: 'The next step is up to an administrator; see the message.',
      Finished: 'The operator takes no further action.',
    },
  },
  Stalled: {
    meaning: 'The recovery cannot do what its spec requests (kstatus).',
    reasons: {
      Progressing: 'Nothing has failed or been rejected.',
      Incomplete:
        'There has been no plan for 15 minutes, because a disk or the backup cannot be used; the message gives the remedy.',
      Blocked: 'The approval, the survivors or the raises were rejected; see the message.',
      Failed: 'The recovery failed; the message gives the cause and the remedy.',
    },
  },
} as const satisfies Conditions;

/** All conditions of an AtomicBackup, in the same form as `CONDITIONS`. */
export const BACKUP_CONDITIONS = {
  Complete: {
    meaning: 'The backup is stored, and was read back, loaded and checked against its state hash.',
    reasons: {
      Verified: 'The backup can be restored; the message gives its location and any warnings.',
      ClusterNotFound: 'Pending: the namespace has no AtomicCluster with this name.',
      ClusterNotReady:
        'Pending: the cluster has no leader, is paused or has an invalid spec. A scheduled backup ' +
        'also waits for a read-only recovery.',
      Queued: 'Pending: another backup of the cluster runs first.',
      Running: 'A Job is taking the backup.',
      Retrying: 'An attempt has failed and the Job tries again; the message gives the cause.',
      CannotStart:
        'Kubernetes rejects the Job or cannot start its pod, for example without its Secret, ' +
        'claim, image or quota. The backup fails if the pod does not start within ten minutes.',
      DestinationInvalid: 'There is no destination, or it cannot be used.',
      DestinationOwned: 'The destination belongs to a cluster with another namespace or name.',
      Restored:
        'The object was restored with its namespace, and does not run again. It is Complete if ' +
        'its annotations name a stored backup, which a recovery can still select.',
      Superseded: 'The object has no recorded outcome, and a later scheduled backup exists.',
      AccessDenied: 'The credentials are missing or wrong, or lack a permission.',
      NotFound: 'The bucket does not exist.',
      StorageUnavailable: 'The storage cannot be reached, is full or returns errors.',
      ClusterUnavailable: 'The cluster was deleted, had no leader, or the transfer broke off.',
      Corrupt: 'The data that was read back differs from the data that was written.',
      TargetNotEmpty: 'The location already holds other data.',
      JobKilled: 'The Job was deleted, or ended without a result.',
      Failed: 'The backup failed for another cause, which the message gives.',
      Expired: 'Retention has deleted the backup.',
    },
  },
  Reconciling: {
    meaning: 'Present while the backup is pending or running (kstatus).',
    reasons: { InProgress: 'See the Complete condition.' },
  },
  Stalled: {
    meaning: 'Present if the backup has failed (kstatus). It is not retried: create another one.',
    reasons: { Failed: 'See the Complete condition.' },
  },
} as const satisfies Conditions;

type Conditions = Readonly<
  Record<string, { readonly meaning: string; readonly reasons: Readonly<Record<string, string>> }>
>;

export type ConditionType = keyof typeof CONDITIONS;

/** The valid reasons of condition type `T`. */
export type ReasonOf<T extends ConditionType> = keyof (typeof CONDITIONS)[T]['reasons'] & string;
