// What the conditions other than Ready mean for Stalled. A group can be healthy while a setting of
// its spec has not taken effect. The operator and the API reference both use this table.
import type { ConditionType, ReasonOf } from './condition-reasons.ts';
import { atOnce, NEVER, overdue, type StallRule } from './stall-rules.ts';

type DetailType = Exclude<ConditionType, 'Ready' | 'Reconciling' | 'Stalled'>;

/** If this keeps the cluster from its spec, Ready is not True either, and `STALL_RULES` decides. */
const SEE_READY = NEVER;
const NOT_APPLIED = atOnce('SettingNotApplied');

/** Applies only while a rule of the spec is unprotected. Later failures have their own alerts. */
const UNPROTECTED = overdue('check the range Job, spec.backup.destination and its Secret');
const NOT_LOADED = overdue("check the members' logs, and that their nodes are Ready");

/** The rule for each reason, in a running cluster that would otherwise be Ready. */
export const DETAIL_STALL_RULES: {
  readonly [T in DetailType]: Readonly<Record<ReasonOf<T>, StallRule>>;
} = {
  Available: {
    Leader: NEVER,
    DiskFull: SEE_READY,
    ReadOnly: SEE_READY,
    CertificateExpired: SEE_READY,
    NoLeader: SEE_READY,
    Creating: SEE_READY,
    Hibernated: SEE_READY,
    Unknown: SEE_READY,
  },
  Degraded: {
    AllMembersParticipate: NEVER,
    MembersMissing: SEE_READY,
    MajorityMissing: SEE_READY,
    LinkBroken: SEE_READY,
    LeaderUnreachable: SEE_READY,
    CertificateExpired: SEE_READY,
    TooFewVoters: SEE_READY,
    ToleranceZero: NEVER,
    NoLeader: SEE_READY,
    Creating: SEE_READY,
    Hibernated: SEE_READY,
    Unknown: SEE_READY,
  },
  RecoveryRequired: {
    MajorityLost: SEE_READY,
    Planning: SEE_READY,
    Incomplete: SEE_READY,
    PlanReady: SEE_READY,
    Running: SEE_READY,
    ReadOnly: SEE_READY,
    Unknown: SEE_READY,
  },
  DataIntact: {
    NoProblem: NEVER,
    Repaired: NEVER,
    HistoryConflict: SEE_READY,
    StateCorrupt: SEE_READY,
    StorageCorrupt: SEE_READY,
    LogRegressed: SEE_READY,
    MultipleLineages: SEE_READY,
    ClientAhead: NEVER,
    Unknown: SEE_READY,
  },
  StorageReady: {
    Bound: NEVER,
    Pending: SEE_READY,
    Growing: SEE_READY,
    OtherClass: SEE_READY,
    ExpansionRejected: SEE_READY,
    DiskFull: SEE_READY,
    Terminating: SEE_READY,
    Lost: SEE_READY,
    Inaccessible: SEE_READY,
    Corrupt: SEE_READY,
    SyncStalled: SEE_READY,
    Unknown: SEE_READY,
  },
  OutOfResources: {
    OOMKilled: NEVER,
    Evicted: NEVER,
    Preempted: NEVER,
    ConnectionLimit: NEVER,
    LogLinesDropped: NEVER,
    MemoryFull: NEVER,
    SequenceStopped: NEVER,
    Overloaded: NEVER,
    SlowScripts: NEVER,
    SlowProcessor: NEVER,
    SlowDisk: NEVER,
    SlowLeader: NEVER,
    SlowPeers: NEVER,
    Unknown: NEVER,
  },
  SpreadDegraded: {
    Spread: NEVER,
    SingleZone: NEVER,
    ToleranceZero: NEVER,
    OneNode: NEVER,
    OneZone: NEVER,
    SharedNode: SEE_READY,
    Unschedulable: SEE_READY,
    Unknown: SEE_READY,
  },
  TLSReady: {
    CertificateActive: NEVER,
    CertificateExpiring: NEVER,
    ClientsMayReject: NEVER,
    PublicCertificateInvalid: overdue(
      'check the Secret in spec.tls.publicSecretName, and whatever issues it',
    ),
    CertificateExpired: SEE_READY,
    SecretMissing: SEE_READY,
    CertificateInvalid: SEE_READY,
    AwaitingTrust: SEE_READY,
    Switching: NOT_LOADED,
    Renewing: NOT_LOADED,
    Unknown: SEE_READY,
  },
  UsersReady: {
    Applied: NEVER,
    Propagating: NOT_LOADED,
    // Another controller may be about to create the Secret.
    SecretUnusable: overdue('create or correct the Secret, or change spec.users', 'retry'),
    // The same edit may give the pods more memory. The message has the remedy.
    LimitsRejected: { when: 'overdue', deadline: 'retry' },
    Unknown: SEE_READY,
  },
  Monitored: {
    Created: NEVER,
    // The Prometheus operator may be part of the same installation.
    CRDMissing: { when: 'overdue', deadline: 'step' },
    ForeignObject: atOnce('ForeignObject'),
    Rejected: overdue(
      'correct spec.monitoring, or the policy or RBAC rule that rejects the ServiceMonitor',
      'retry',
    ),
    Unknown: overdue('check the finalizers of the previous ServiceMonitor'),
  },
  Restored: {
    Restored: NEVER,
    NotRequested: NEVER,
    DestinationEmpty: NEVER,
    BackupsExist: SEE_READY,
    DestinationOwned: SEE_READY,
    Restoring: SEE_READY,
    Adopted: NEVER,
    AccessDenied: SEE_READY,
    NotFound: SEE_READY,
    StorageUnavailable: SEE_READY,
    Corrupt: SEE_READY,
    TargetNotEmpty: SEE_READY,
    Ambiguous: SEE_READY,
    StaleVolumes: SEE_READY,
    MixedVolumes: SEE_READY,
    CannotStart: SEE_READY,
    Failed: SEE_READY,
    Unknown: SEE_READY,
  },
  BackedUp: {
    Complete: NEVER,
    NoBackup: NEVER,
    Suspended: NEVER,
    ScheduleInvalid: NOT_APPLIED,
    DestinationInvalid: NOT_APPLIED,
    // These describe the last backup, which may have used an earlier spec.
    DestinationOwned: NEVER,
    DestinationShared: NEVER,
    Failed: NEVER,
    Overdue: NEVER,
    Unknown: NEVER,
  },
  SequencesReady: {
    Protected: NEVER,
    Pending: UNPROTECTED,
    Closed: UNPROTECTED,
    Low: UNPROTECTED,
    Exhausted: UNPROTECTED,
    AccessDenied: UNPROTECTED,
    NotFound: UNPROTECTED,
    StorageUnavailable: UNPROTECTED,
    DestinationOwned: UNPROTECTED,
    CannotStart: UNPROTECTED,
    Failed: UNPROTECTED,
    Unknown: UNPROTECTED,
  },
};
