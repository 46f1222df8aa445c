const AS_THE_PROBLEM = 'See the problem of this name.';

/** The conditions of an AtomicCluster with their reasons and meanings. They summarize its problems. */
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
      HistoryConflict: 'The group may have lost acknowledged writes.',
      DiskFull: 'The disk of a member is full: increase spec.storage.size.',
      ReadOnly: 'The leader is in read-only mode.',
      TLSNotReady: 'The certificate cannot be used.',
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
        'disk under onMemberDiskLoss: Manual, resolve a read-only recovery, end read-only mode, set the TLS mode of adopted volumes, or ' +
        'upgrade members whose release the operator does not support.',
      ProgressDeadlineExceeded:
        'The cluster does not match its spec, and has completed no step within its deadline.',
      SettingNotApplied: 'The cluster serves, but its backup schedule or destination is invalid.',
      SpreadUnsatisfied: 'spread.hosts is Required, but voters share a node and cannot be moved.',
      ClaimDeleted: "A voter's claim is being deleted; the message says how to keep the data.",
      TLSNotReady: 'A restarted pod could not rejoin with the certificate in the Secret.',
      Rejected: 'Kubernetes rejected an object that the spec requires.',
      SpecInvalid: AS_THE_PROBLEM,
      ForeignDisks: AS_THE_PROBLEM,
      CopiedVolumes: AS_THE_PROBLEM,
      DestinationCheckFailed: AS_THE_PROBLEM,
      DestinationOwned: AS_THE_PROBLEM,
      RestoreFailed: AS_THE_PROBLEM,
      LineageInconsistent: AS_THE_PROBLEM,
      HistoryConflict: AS_THE_PROBLEM,
      RolloutFailed: AS_THE_PROBLEM,
      StatefulSetEdited: AS_THE_PROBLEM,
      SecretLost: AS_THE_PROBLEM,
      MembersUnreachable: AS_THE_PROBLEM,
      VolumeInaccessible: AS_THE_PROBLEM,
      PodFailing: AS_THE_PROBLEM,
      InvalidReport: AS_THE_PROBLEM,
      QuorumLost: AS_THE_PROBLEM,
      CertificateExpired: AS_THE_PROBLEM,
      OperatorConflict: AS_THE_PROBLEM,
      ForeignObject: AS_THE_PROBLEM,
      Unknown: 'The operator could not observe the cluster.',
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
