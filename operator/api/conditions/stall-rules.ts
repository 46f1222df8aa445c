// When an AtomicCluster is Stalled. Helm 4 and Flux fail a release as soon as they see that
// condition, so it must not be True for a problem that ends by itself in the normal time. The
// operator and the API reference both use these tables.
import type { AtomicClusterSpec } from '../cluster/cluster-spec.ts';
import type { ReasonOf } from './condition-reasons.ts';
import { durationMs } from '../fields/duration.ts';
import { INGRESS_REMEDY } from '../cluster/network-policy.ts';

/** The reasons of Stalled=True. */
export type StallReason = Exclude<ReasonOf<'Stalled'>, 'Progressing' | 'Unknown'>;

/** How long a cluster may go without progress, in minutes. */
export const DEADLINE_MINUTES = {
  /** Long enough for a new node, and for Kubernetes to move a pod and its volume off a failed one. */
  step: 15,
  /** For a fault that a few retries, or the compaction of the log, may still resolve. */
  retry: 2,
  /** While a Job or the leader copies the data. It exceeds the deadline of such a Job. */
  copy: 150,
  /** Added to a wait that the spec asks for. */
  margin: 10,
} as const;

/** `remedy` is undefined if the condition's message already gives one. */
export type StallRule =
  | { readonly when: 'never' }
  | { readonly when: 'atOnce'; readonly reason: StallReason }
  | {
      readonly when: 'overdue';
      readonly deadline: 'step' | 'retry';
      readonly remedy: string | undefined;
    };

const NEVER = { when: 'never' } as const;
export const atOnce = (reason: StallReason): StallRule => ({ when: 'atOnce', reason });
export const overdue = (remedy?: string, deadline: 'step' | 'retry' = 'step'): StallRule => ({
  when: 'overdue',
  deadline,
  remedy,
});

const CHECK_PODS =
  'check the events and logs of the pods, that their nodes are Ready, and that no NetworkPolicy ' +
  'separates the pods from each other or from the operator';

/** The rule for each reason of Ready, unless a problem stalls the cluster first. */
export const STALL_RULES: Readonly<Record<ReasonOf<'Ready'>, StallRule>> = {
  Running: NEVER,
  SequencesLow: NEVER,
  SequencesStopped: NEVER,
  Paused: NEVER,

  Stalled: atOnce('ActionRequired'),
  HistoryConflict: atOnce('HistoryConflict'),
  QuorumLost: atOnce('QuorumLost'),
  SpreadUnsatisfied: atOnce('SpreadUnsatisfied'),
  ReadOnly: atOnce('ActionRequired'),

  DiskFull: overdue(undefined, 'retry'),
  Creating: overdue(
    `check that the PersistentVolumeClaims are Bound; ${CHECK_PODS}; ${INGRESS_REMEDY}`,
  ),
  Scaling: overdue(CHECK_PODS),
  Rolling: overdue(`check that the PodDisruptionBudgets allow an eviction; ${CHECK_PODS}`),
  Replacing: overdue(`check the events of the PersistentVolumeClaims; ${CHECK_PODS}`),
  Growing: overdue(
    'check the events of the PersistentVolumeClaims, and that the CSI driver can expand a volume ' +
      'that is in use',
  ),
  Repairing: overdue(
    'check the events and finalizers of the object that the operator waits for, and any admission webhook for it',
  ),
  MembersMissing: overdue(CHECK_PODS),
  NoLeader: overdue(CHECK_PODS),
  MembersUnreachable: overdue(),
  TLSNotReady: overdue('check the Secret with the certificate, and whatever issues it'),
  SequencesClosed: overdue('check the range Job, spec.backup.destination and its Secret'),
  Recovering: overdue('check the status and the events of the AtomicClusterRecovery'),
  Hibernated: overdue('check the finalizers of the remaining pods, and that their nodes are Ready'),
  Unknown: overdue("check the operator's log and its RBAC permissions"),
};

/** A duration that the spec sets. */
type Setting = { readonly field: string; readonly ms: (spec: AtomicClusterSpec) => number };

const CANARY_DEADLINE: Setting = {
  field: 'updateStrategy.canaryDeadline',
  ms: (spec) => durationMs(spec.updateStrategy.canaryDeadline),
};

const GRACE_PERIOD: Setting = {
  field: 'disasterRecovery.quorumLossGracePeriod',
  ms: (spec) => durationMs(spec.disasterRecovery.quorumLossGracePeriod),
};

/**
 * How long after a change of the spec these reasons are withheld. The operator sees their causes in
 * the pods, where they may be left over from the previous spec.
 */
export const AFTER_SPEC_CHANGE: Readonly<Partial<Record<StallReason, Setting>>> = {
  PodFailing: CANARY_DEADLINE,
  VolumeInaccessible: CANARY_DEADLINE,
  InvalidReport: CANARY_DEADLINE,
  QuorumLost: GRACE_PERIOD,
  MembersUnreachable: GRACE_PERIOD,
};
