// The kinds of `status.problems`. The conditions, the events, the gauge, some alerts, the reference
// and the output of `kubectl atomic status` all take what a kind means from this table.
import type { SEVERITIES } from '../cluster/cluster-status.ts';
import { INGRESS_REMEDY } from '../cluster/network-policy.ts';
import type { ReasonOf } from './condition-reasons.ts';
import { atOnce, overdue, type StallReason, type StallRule } from './stall-rules.ts';

/** When a problem sets Stalled. Helm fails a release at once, so work that may end it comes first. */
export const STALL_TIMES = {
  atOnce: 'at once',
  whenBlocking: 'when the operator waits for it',
  outsideRecovery: 'unless a recovery runs',
  withoutAction: 'unless the operator can act',
  withoutOperation: 'unless an operation is under way',
  whenIdle: 'when nothing else is left to do',
} as const;

export type ProblemRule = {
  readonly meaning: string;
  readonly severity: (typeof SEVERITIES)[number];
  /** Applies unless the check has a more specific one. NAME and NAMESPACE stand for the cluster's. */
  readonly remedy: string;
  /** The reason of Ready=False, whose deadline then runs. A problem that stalls also blocks Ready. */
  readonly blocksReady?: ReasonOf<'Ready'>;
  readonly stalls?: { readonly reason: StallReason; readonly when: keyof typeof STALL_TIMES };
  /** Stalls only a cluster that is otherwise Ready. The problems of one setting share a deadline. */
  readonly setting?: { readonly name: string; readonly rule: StallRule };
  /** The reasons of Stalled that may be mere symptoms of this problem, and so give way to it. */
  readonly explains?: readonly StallReason[];
  /** True if it stays listed while the cluster cannot be observed, so that its alert keeps firing. */
  readonly lasts?: true;
  /** The generated alert that reports it. Other alerts also use the members' metrics. */
  readonly alert?: ProblemAlert;
};

export type ProblemAlert =
  | 'AtomicClusterQuorumLost'
  | 'AtomicRecoveryNeedsAction'
  | 'AtomicClusterSpreadDegraded'
  | 'AtomicMemberOutOfResources'
  | 'AtomicClaimTerminating'
  | 'AtomicStorageNotReady'
  | 'AtomicTLSNotReady'
  | 'AtomicClusterNotMonitored'
  | 'AtomicBackupFailing';

const stalls = (reason: StallReason, when: keyof typeof STALL_TIMES = 'atOnce') =>
  ({ stalls: { reason, when } }) as const;

/** The names are hashed into `status.progress`, so a changed one restarts running deadlines. */
const setting = (name: string) => (rule: StallRule) => ({ setting: { name, rule } });
const tls = setting('TLSReady');
const users = setting('UsersReady');
const monitor = setting('Monitored');
const backups = setting('BackedUp');
const sequences = setting('SequencesReady');

const LOST_ACCESS = ['PodFailing', 'QuorumLost', 'MembersUnreachable'] as const;
const WAIT = 'wait for the operator';
const NOT_LOADED = "check the members' logs, and that their nodes are Ready";
const RANGE_JOB = 'check the range Job, spec.backup.destination and its Secret';
const FIX_SECRET = 'correct the Secret with the certificate, and restart no pod until then';
const PLAN = 'kubectl atomic recover plan NAME -n NAMESPACE';
const REJECTED =
  'correct the spec, or the quota, admission policy or RBAC rule that rejects the request';

const DATA_FAULT = {
  severity: 'critical',
  remedy: 'wait for the repair, and delete no volume (docs/runbooks/alerts.md#atomicdatacorrupt)',
  blocksReady: 'MembersMissing',
  lasts: true,
} as const;
const CUT_OFF = {
  severity: 'warning',
  remedy: 'check the network and the NetworkPolicies between the pods',
  blocksReady: 'MembersMissing',
} as const;
const REJECTS_CALLS = {
  severity: 'critical',
  remedy: 'see docs/runbooks/alerts.md#atomiccallsrejected',
} as const;
const SLOW = {
  severity: 'warning',
  remedy: 'see docs/runbooks/alerts.md#atomiccallsslow',
} as const;
const TERMINATED = {
  severity: 'warning',
  remedy: "raise the pods' resources or priority",
  alert: 'AtomicMemberOutOfResources',
} as const;
const DECISION = { severity: 'critical', lasts: true, alert: 'AtomicRecoveryNeedsAction' } as const;
const STORAGE = { alert: 'AtomicStorageNotReady' } as const;
const SPREAD = { severity: 'warning', alert: 'AtomicClusterSpreadDegraded' } as const;
const CERTIFICATE = { alert: 'AtomicTLSNotReady' } as const;
const MONITOR = { severity: 'warning', alert: 'AtomicClusterNotMonitored' } as const;
const BACKUP = {
  severity: 'warning',
  remedy: 'correct spec.backup',
  alert: 'AtomicBackupFailing',
} as const;

/** If several problems stall a cluster, the first one gives the reason of Stalled. */
const TABLE = {
  // The group and its data.
  HistoryConflict: {
    meaning: 'The group lacks entries that were committed. Any disk may be the only intact one.',
    severity: 'critical',
    remedy:
      'stop the writers and delete no volume; back up both histories, then choose one as docs/runbooks/history-conflict.md describes',
    blocksReady: 'HistoryConflict',
    ...stalls('HistoryConflict', 'whenBlocking'),
    lasts: true,
  },
  LineageInconsistent: {
    meaning: 'Members belong to different clusters or lineages.',
    severity: 'critical',
    remedy:
      'compare the lineages with atomic admin get_replica, and back up each of them before you remove a disk: the one that differs may hold the only copy of its data',
    ...stalls('LineageInconsistent', 'whenBlocking'),
    lasts: true,
  },
  QuorumLost: {
    meaning: 'A majority has been unavailable for longer than the grace period.',
    severity: 'critical',
    remedy: `restore the members' nodes and original volumes, never older copies. If you cannot, recover the cluster (docs/runbooks/recovery.md): ${PLAN}`,
    blocksReady: 'NoLeader',
    ...stalls('QuorumLost', 'whenBlocking'),
    lasts: true,
    alert: 'AtomicClusterQuorumLost',
  },
  RecoveryIncomplete: {
    meaning: 'A recovery has no plan, because a disk or the backup could not be read.',
    remedy: `see why there is no recovery plan, and review the options: ${PLAN}`,
    ...DECISION,
  },
  RecoveryPlanReady: {
    meaning: 'The plan of a recovery waits for approval.',
    remedy: `review the lossless alternatives and the plan: ${PLAN}`,
    ...DECISION,
  },
  RecoveryReadOnly: {
    meaning: 'A recovered group is read-only until an administrator decides.',
    remedy: 'reopen for writes, or roll back: kubectl atomic recover status NAME -n NAMESPACE',
    ...DECISION,
  },
  RecoveryRunning: {
    meaning: 'A recovery is inspecting the disks or a backup, or executes an approved plan.',
    severity: 'info',
    remedy: 'follow it with kubectl atomic recover status NAME -n NAMESPACE',
    lasts: true,
  },
  ReadOnly: {
    meaning: 'The leader is in read-only mode.',
    severity: 'warning',
    remedy: 'to enable writes, run atomic admin readonly with --mode off',
    blocksReady: 'ReadOnly',
  },
  MembersUnreachable: {
    meaning:
      'A majority is ready, but the operator gets no status from it. It stalls after the grace period.',
    severity: 'warning',
    remedy:
      "restore the operator's access to the pods; recover and restore nothing, because the members are ready",
    blocksReady: 'MembersUnreachable',
    ...stalls('MembersUnreachable', 'whenBlocking'),
  },
  MembersSilent: {
    meaning: 'The pods run, but none has responded for 15 seconds.',
    severity: 'warning',
    remedy: INGRESS_REMEDY,
  },
  Waking: {
    meaning: 'The members are starting after hibernation, for up to two minutes.',
    severity: 'info',
    remedy: 'wait for the members to elect a leader',
  },
  OperatorConflict: {
    meaning:
      'Two installations of the operator manage this cluster, so neither changes its members.',
    severity: 'warning',
    remedy:
      'let only one installation manage a namespace: kubectl get deploy -A -l app.kubernetes.io/name=atomic-operator',
    ...stalls('OperatorConflict', 'whenBlocking'),
  },
  Unobserved: {
    meaning: 'The operator could not observe the cluster, so other problems may be missing.',
    severity: 'info',
    remedy: "check the operator's log and its RBAC permissions",
  },

  // The first start.
  ForeignDisks: {
    meaning: "Volumes with this cluster's names hold data of another cluster.",
    severity: 'warning',
    remedy:
      'adopt the volumes with the annotation, or give the AtomicCluster another name to start empty',
    ...stalls('ForeignDisks'),
  },
  CopiedVolumes: {
    meaning: 'The volumes were copied or filled by hand, so no server can start from them.',
    severity: 'warning',
    remedy: 'keep the claims, and create the AtomicCluster again with spec.bootstrap.restoreFrom',
    ...stalls('CopiedVolumes'),
  },
  TLSModeUnknown: {
    meaning: 'Neither the adopted claims nor a CA shows whether the cluster used TLS.',
    severity: 'warning',
    remedy: 'set spec.tls.mode to Require, or to Disable if the applications use plaintext',
    ...stalls('ActionRequired', 'whenBlocking'),
  },
  DestinationCheckFailed: {
    meaning: 'The cluster is new, and spec.backup.destination holds backups or cannot be read.',
    severity: 'warning',
    remedy:
      'make the destination readable, or take one of the choices in the message; a cluster that starts empty repeats the numbers of an earlier one',
    ...stalls('DestinationCheckFailed'),
  },
  DestinationOwned: {
    meaning: 'The cluster is new, and spec.backup.destination belongs to another one.',
    severity: 'warning',
    remedy:
      'change spec.backup.destination; take the destination over only if its owner is abandoned',
    ...stalls('DestinationOwned'),
  },
  RestoreFailed: {
    meaning: 'The restore cannot continue; status.restore.state names the cause.',
    severity: 'warning',
    remedy: 'fix the cause; for another source, delete the AtomicCluster and create it again',
    ...stalls('RestoreFailed'),
  },

  // Volumes.
  LastCopyDeleted: {
    meaning: 'Claims are being deleted, and no quorum has the data on claims that stay.',
    severity: 'critical',
    remedy: 'delete no pod and drain no node, except as the message says',
    ...stalls('ClaimDeleted', 'outsideRecovery'),
    alert: 'AtomicClaimTerminating',
  },
  ClaimDeleted: {
    meaning: "A voter's claim is being deleted, and its volume is destroyed when the pod stops.",
    severity: 'critical',
    remedy: 'delete a pod only while all members participate, and never two together',
    ...stalls('ClaimDeleted', 'withoutOperation'),
    alert: 'AtomicClaimTerminating',
  },
  DiskFull: {
    meaning: 'The disk of a member is full.',
    severity: 'critical',
    remedy: 'increase spec.storage.size',
    blocksReady: 'DiskFull',
    ...STORAGE,
  },
  DiskLost: {
    meaning: 'A member has lost its disk, and spec.storage.onMemberDiskLoss is Manual.',
    severity: 'warning',
    remedy: 'reattach the original disk, never an older copy, or set that field to Replace',
    ...stalls('ActionRequired'),
  },
  VolumeLost: {
    meaning: 'A volume, or the node that it is bound to, is gone.',
    severity: 'warning',
    remedy: 'bring the original back, never an older copy, or wait until the member is replaced',
    ...STORAGE,
  },
  VolumePending: {
    meaning: 'Some claims are not bound yet.',
    severity: 'info',
    remedy: 'see the events in kubectl describe pvc -n NAMESPACE',
    ...STORAGE,
  },
  ExpansionRejected: {
    meaning: 'Kubernetes rejected the expansion of a volume.',
    severity: 'warning',
    remedy: 'the storage class must allow expansion, and the quota must suffice',
    ...stalls('Rejected', 'whenBlocking'),
    ...STORAGE,
  },
  ClassChangeBlocked: {
    meaning: 'The change of the storage class cannot continue.',
    severity: 'warning',
    remedy: 'fix the cause, or restore spec.storage.storageClassName',
    ...stalls('Rejected'),
  },
  VolumeOutdated: {
    meaning: 'Some volumes do not have the size or class of the spec yet.',
    severity: 'info',
    remedy: 'wait for the operator, which changes one volume at a time',
    ...STORAGE,
  },
  VolumeOversized: {
    meaning: 'Some volumes are larger than the spec asks for, and cannot shrink.',
    severity: 'info',
    remedy: 'for smaller volumes, move the data to a new cluster (docs/guides/moving.md)',
  },

  // Pods and their template.
  TemplateRejected: {
    meaning: 'Kubernetes would reject the new pod template, so it was not applied.',
    severity: 'warning',
    remedy: 'correct the spec',
    ...stalls('Rejected'),
  },
  RolloutFailed: {
    meaning: 'The new pod template failed and was rolled back.',
    severity: 'warning',
    remedy:
      'correct the spec: check the last change of spec.version, spec.image, spec.pod or spec.podTemplate. To try the same template again, change spec.updateStrategy, for example its canaryDeadline; the update then starts once all voters participate',
    ...stalls('RolloutFailed'),
  },
  IncompatibleRelease: {
    meaning: 'A pod runs a release that cannot work with the others, as after a tag has moved.',
    severity: 'warning',
    remedy: 'correct spec.version or spec.image',
    blocksReady: 'Repairing',
    ...stalls('PodFailing', 'withoutOperation'),
  },
  PodRejected: {
    meaning: 'The StatefulSet cannot create a pod or its claim.',
    severity: 'warning',
    remedy: 'correct the spec',
    blocksReady: 'MembersMissing',
    ...stalls('Rejected', 'withoutAction'),
  },
  VolumeInaccessible: {
    meaning: 'A volume is read-only or denies access to its server. It is not replaced.',
    severity: 'warning',
    remedy: 'repair the volume; keep its claim, because the data may be intact',
    blocksReady: 'MembersMissing',
    ...stalls('VolumeInaccessible', 'withoutAction'),
    ...STORAGE,
  },
  PodFailing: {
    meaning:
      'A pod has not become ready within the canary deadline, or has found no node in ten minutes.',
    severity: 'warning',
    remedy: 'correct the spec, or fix the cause that kubectl describe pod shows',
    blocksReady: 'MembersMissing',
    ...stalls('PodFailing', 'withoutAction'),
  },
  PodNotRunning: {
    meaning: 'Kubernetes reports why a pod does not run yet.',
    severity: 'info',
    remedy: 'see the cause in kubectl describe pod',
    blocksReady: 'MembersMissing',
  },
  MemberUnhealthy: {
    meaning: 'A member has no pod, is not ready or does not participate.',
    severity: 'info',
    remedy: "if this lasts, check the server's log",
    blocksReady: 'MembersMissing',
  },
  UnsupportedRelease: {
    meaning: 'The members run a release that this operator does not support.',
    severity: 'warning',
    remedy: 'upgrade the members',
    ...stalls('ActionRequired', 'whenIdle'),
  },
  StatefulSetEdited: {
    meaning:
      "Someone has edited the StatefulSet's template. With an edited image, no pod is updated.",
    severity: 'warning',
    remedy: 'make the change in the AtomicCluster instead, or undo it',
    ...stalls('StatefulSetEdited'),
    explains: ['PodFailing', 'Rejected'],
  },
  FormatNotKept: {
    meaning: 'The data has a newer format than spec.keepFormat, so older versions cannot read it.',
    severity: 'warning',
    remedy: 'remove spec.keepFormat',
  },
  MemoryLimitLowered: {
    meaning: "A pod's memory limit was lowered in place, but its server keeps the old budget.",
    severity: 'warning',
    remedy: 'restart these pods, one at a time, and make such changes in the AtomicCluster',
  },

  // Certificates.
  CertificateExpired: {
    meaning: "The members' certificate or its CA has expired, and the Secret has no usable one.",
    severity: 'critical',
    remedy: 'put a renewed certificate into the Secret, and restart no pod',
    blocksReady: 'TLSNotReady',
    ...stalls('CertificateExpired', 'whenBlocking'),
    ...CERTIFICATE,
  },
  CertificateInvalid: {
    meaning: 'The certificate in the Secret cannot be used. Running members keep their own.',
    severity: 'warning',
    remedy: FIX_SECRET,
    blocksReady: 'TLSNotReady',
    ...stalls('TLSNotReady'),
    explains: LOST_ACCESS,
    ...CERTIFICATE,
  },
  CertificateMissing: {
    meaning: 'The Secret with the certificate does not exist. A new cluster waits for it.',
    severity: 'warning',
    remedy: FIX_SECRET,
    blocksReady: 'TLSNotReady',
    ...stalls('TLSNotReady'),
    explains: LOST_ACCESS,
    ...CERTIFICATE,
  },
  AwaitingTrust: {
    meaning: 'Members do not accept the new certificate yet, as after a change of the CA.',
    severity: 'info',
    remedy: 'wait up to five minutes, and restart no pod',
    blocksReady: 'TLSNotReady',
    ...CERTIFICATE,
  },
  PublicCertificateInvalid: {
    meaning:
      'The Secret in publicSecretName is missing or unusable. Members keep the one that they have loaded, and rolling updates pause.',
    severity: 'warning',
    remedy: 'check the Secret in spec.tls.publicSecretName, and whatever issues it',
    ...tls(overdue()),
    ...CERTIFICATE,
  },
  CertificateNotLoaded: {
    meaning: 'Some members do not use TLS yet, or still present an earlier certificate.',
    severity: 'info',
    remedy: NOT_LOADED,
    ...tls(overdue()),
    ...CERTIFICATE,
  },
  CertificateExpiring: {
    meaning: 'The certificate or its CA has less than 21 days and a quarter of its lifetime left.',
    severity: 'warning',
    remedy: 'renew the certificate',
  },
  ClientsMayReject: {
    meaning:
      "The certificate lacks the client Service's name, or something that strict clients need.",
    severity: 'warning',
    remedy: 'issue a certificate that has it',
  },
  AuthorityChanging: {
    meaning: 'The operator is replacing the CA that it has issued.',
    severity: 'info',
    remedy: 'restart the applications before the new CA signs, so that they trust it',
  },

  // The spec, and the objects that it asks for.
  InvalidReport: {
    meaning: "A member's report is outside the limits, or names a voter that is none of the pods.",
    severity: 'warning',
    remedy:
      'the operator ignores such reports: correct spec.image or spec.version, or undo the manual change of the group',
    blocksReady: 'Repairing',
    ...stalls('InvalidReport'),
    explains: LOST_ACCESS,
  },
  SpecInvalid: {
    meaning: 'The operator rejects a field. The pods keep their template.',
    severity: 'warning',
    remedy: 'correct the fields that the message names',
    ...stalls('SpecInvalid'),
  },
  ForeignObject: {
    meaning: 'An object with a name that the cluster needs has another owner.',
    severity: 'warning',
    remedy: 'delete or rename the object, or give the AtomicCluster another name',
    ...stalls('ForeignObject'),
  },
  ObjectRejected: {
    meaning: 'Kubernetes rejected an object that the spec requires.',
    severity: 'warning',
    remedy: REJECTED,
    ...stalls('Rejected'),
  },
  ActionRejected: {
    meaning: "Kubernetes rejected the operator's next step.",
    severity: 'warning',
    remedy: REJECTED,
    ...stalls('Rejected'),
  },
  SecretLost: {
    meaning: 'A Secret with credentials of the running members was deleted and cannot be restored.',
    severity: 'critical',
    remedy: 'restore the Secret or request new credentials; restart no pod until then',
    ...stalls('SecretLost'),
    // The disruption budget blocks evictions only while this is listed.
    lasts: true,
  },
  AuthSecretMissing: {
    meaning:
      "The members' shared Secret was deleted, and spec.paused keeps it from being restored.",
    severity: 'warning',
    remedy: 'restart no pod, and run kubectl atomic resume NAME -n NAMESPACE',
  },
  Retrying: {
    meaning: 'A step or a write has failed for a cause that may pass.',
    severity: 'info',
    remedy: WAIT,
    blocksReady: 'Repairing',
  },
  SecretUnusable: {
    meaning: 'A Secret of a user is missing, invalid or foreign. That user keeps its passwords.',
    severity: 'warning',
    remedy: 'create or correct the Secret, or change spec.users',
    // Another controller may be about to create the Secret.
    ...users(overdue(undefined, 'retry')),
  },
  LimitsRejected: {
    meaning: "The memory limits of the keyspaces exceed a member's memory budget.",
    severity: 'warning',
    remedy: 'lower the limits, or raise the budget',
    // The same edit may give the pods more memory.
    ...users(overdue(undefined, 'retry')),
  },
  UsersPropagating: {
    meaning: 'Some members have not loaded the users of the spec yet.',
    severity: 'info',
    remedy: NOT_LOADED,
    ...users(overdue()),
  },
  ServiceMonitorCRDMissing: {
    meaning: 'The spec enables a ServiceMonitor, but the Prometheus operator is not installed.',
    remedy: 'install the Prometheus operator, or disable the ServiceMonitor',
    // The Prometheus operator may be part of the same installation.
    ...monitor(overdue()),
    ...MONITOR,
  },
  ServiceMonitorForeignObject: {
    meaning: "A ServiceMonitor with the cluster's name has another owner.",
    remedy: 'delete or rename that ServiceMonitor',
    ...monitor(atOnce('ForeignObject')),
    ...MONITOR,
  },
  ServiceMonitorRejected: {
    meaning: 'Kubernetes rejected the ServiceMonitor.',
    remedy: 'correct spec.monitoring, or the policy or RBAC rule that rejects the ServiceMonitor',
    ...monitor(overdue(undefined, 'retry')),
    ...MONITOR,
  },
  ServiceMonitorPending: {
    meaning: 'The ServiceMonitor has not been written yet.',
    severity: 'info',
    remedy: 'check the finalizers of the previous ServiceMonitor',
    ...monitor(overdue()),
  },

  // Backups and sequences.
  BackupSettingsInvalid: {
    meaning: 'The schedule, its time zone or the destination cannot be used.',
    ...BACKUP,
    ...backups(atOnce('SettingNotApplied')),
  },
  BackupDestinationOwned: {
    meaning: 'spec.backup.destination belongs to a cluster with another namespace or name.',
    ...BACKUP,
  },
  BackupDestinationShared: {
    meaning: 'The destination holds backups of another cluster with this namespace and name.',
    ...BACKUP,
  },
  BackupFailed: {
    meaning: 'The last backup to spec.backup.destination failed.',
    ...BACKUP,
    remedy:
      'fix the cause of the failed backup, then take one: kubectl atomic backup NAME -n NAMESPACE',
  },
  BackupOverdue: {
    meaning: 'No backup has completed within an hour of a scheduled time.',
    ...BACKUP,
    remedy: 'see what delays the backup: kubectl get atomicbackups -n NAMESPACE -o wide',
  },
  BackupWarning: {
    meaning: 'The newest backup is complete, but has a warning.',
    severity: 'warning',
    remedy: 'remove the cause of the warning',
  },
  BackupSuspended: {
    meaning: 'spec.backup.suspend or spec.hibernate suspends the schedule.',
    severity: 'info',
    remedy: 'remove that field to resume the backups',
  },
  NoBackup: {
    meaning: 'No backup is complete yet, and none is overdue.',
    severity: 'info',
    remedy: 'wait for the first backup, or take one',
  },
  SequenceClosed: {
    meaning: 'A sequence waits for its first range after a start or a loss.',
    severity: 'info',
    remedy: RANGE_JOB,
    blocksReady: 'SequencesClosed',
  },
  SequenceUnprotected: {
    meaning: 'A rule of the spec has no range in the destination yet, so its numbers could repeat.',
    severity: 'info',
    remedy: RANGE_JOB,
    ...sequences(overdue()),
  },
  SequenceAtRisk: {
    meaning: 'A sequence is running out of numbers or has stopped, or its range Job fails.',
    severity: 'warning',
    remedy: RANGE_JOB,
  },

  // Placement.
  SpreadUnsatisfied: {
    meaning: 'spread.hosts: Required is not applied, because voters share a node.',
    remedy: 'reduce spec.replicas, move a member to a free node, or set spread.hosts to Preferred',
    blocksReady: 'SpreadUnsatisfied',
    ...SPREAD,
  },
  SpreadUnschedulable: {
    meaning: 'A pod stays Pending because no node satisfies the required spread.',
    remedy: 'add a node, or relax spec.disruption.spread',
    ...SPREAD,
  },
  OneNode: {
    meaning: 'One node runs so many voters that its failure would break the quorum.',
    remedy: 'move a member to another node',
    ...SPREAD,
  },
  OneZone: {
    meaning: 'One of several zones runs so many voters that its failure would break the quorum.',
    remedy:
      'move members so that they run in three zones, or set spec.disruption.spread.zones to Ignored',
    ...SPREAD,
  },

  // Terminations of the last hour, until the pod template changes.
  OOMKilled: { meaning: 'A container ran out of memory.', ...TERMINATED },
  Evicted: { meaning: 'The kubelet evicted a pod.', ...TERMINATED },
  Preempted: { meaning: 'A pod with a higher priority displaced a pod.', ...TERMINATED },

  // What the servers detect (common/model/problem.ts).
  HistoryDiverged: {
    meaning:
      'A member has committed entries that the chosen history lacks, and awaits replacement.',
    ...DATA_FAULT,
    remedy: WAIT,
  },
  StateCorrupt: {
    meaning: "The counters in a member's memory do not match their hash.",
    ...DATA_FAULT,
  },
  StorageCorrupt: {
    meaning: 'A snapshot, log or metadata file of a member is corrupt.',
    ...DATA_FAULT,
  },
  LogRegressed: {
    meaning: "A member's log lacks entries that it had acknowledged.",
    ...DATA_FAULT,
  },
  ClientAhead: {
    meaning: 'A client claims to have seen a commit that the group lacks. That is not verified.',
    severity: 'warning',
    remedy: 'see docs/runbooks/alerts.md#atomicclientahead',
  },
  SyncStalled: {
    meaning: 'A disk sync of a member has been in progress for too long.',
    severity: 'critical',
    remedy: "check the member's volume and node",
    blocksReady: 'MembersMissing',
    ...STORAGE,
  },
  LeaderUnreachable: { meaning: 'A member cannot forward calls to the leader.', ...CUT_OFF },
  LinkBroken: { meaning: 'Followers cannot connect to each other.', ...CUT_OFF },
  ConnectionLimit: {
    meaning: 'Client connections were rejected to keep file descriptors for storage and peers.',
    severity: 'warning',
    remedy: 'see docs/runbooks/alerts.md#atomicconnectionlimit',
  },
  LogLinesDropped: {
    meaning: 'Log lines could not be written.',
    severity: 'warning',
    remedy: "check the node's log collector and disk",
  },
  MemoryFull: { meaning: 'The memory budget or a keyspace is full.', ...REJECTS_CALLS },
  SequenceStopped: { meaning: 'A sequence has no numbers left.', ...REJECTS_CALLS },
  Overloaded: { meaning: 'Too many calls are in flight.', ...REJECTS_CALLS },
  SlowScripts: { meaning: 'The scripts of a keyspace delay other calls.', ...SLOW },
  SlowProcessor: { meaning: 'A member is busy, or gets too little CPU time.', ...SLOW },
  SlowDisk: { meaning: 'A member syncs its log slowly.', ...SLOW },
  SlowLeader: { meaning: 'The leader responds more slowly than the followers.', ...SLOW },
  SlowPeers: { meaning: 'Calls wait long for other members or for the network.', ...SLOW },
} as const satisfies Readonly<Record<string, ProblemRule>>;

export type ClusterProblemKind = keyof typeof TABLE;

export const PROBLEMS: Readonly<Record<ClusterProblemKind, ProblemRule>> = TABLE;
