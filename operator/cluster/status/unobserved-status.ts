import type { z } from 'zod';
import { invalidSpecText } from '../../api/fields/invalid-spec.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import { CONDITIONS } from '../../api/conditions/condition-reasons.ts';
import type { ConditionState } from '../../api/conditions/condition-state.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import {
  hasCreatedMonitor,
  recordedProblems,
  ruleOf,
} from '../../api/conditions/recorded-problems.ts';
import { DEADLINE_MINUTES, STALL_RULES } from '../../api/conditions/stall-rules.ts';
import type { ClusterName } from '../../api/names.ts';
import type { NewCondition } from '../../controller/status-writer.ts';
import { explained, finding, type Finding } from '../diagnose/finding.ts';
import { problemList } from './problem-list.ts';
import { exceededDeadline, type Stall } from './stall.ts';

/** A cluster as the operator last wrote it. `now` is RFC 3339. */
type Unobserved = ClusterName & {
  readonly status: AtomicClusterStatus;
  readonly generation: number;
  readonly now: string;
};

export type UnobservedStatus = Omit<AtomicClusterStatus, 'conditions'> & {
  readonly conditions: readonly NewCondition[];
};

/** A shorter failure does not restart the deadline of the step that it interrupts. */
const BRIEF_FAILURE_MS = 30_000;

/**
 * Returns the status of a cluster that could not be observed. It withdraws the claims about the
 * cluster's health, and keeps what later reconciliations need, such as the members.
 */
function unobservedStatus(cluster: Unobserved, cause: Finding, message: string): UnobservedStatus {
  const { status: before } = cluster;
  const present = (before.conditions ?? [])
    .map(({ type }) => type)
    .filter((type) => type in CONDITIONS);
  const types = new Set([...present, 'Ready', 'Available', 'Reconciling', 'Stalled']);
  const lasting = recordedProblems(before).filter(
    ({ kind, resolved }) => ruleOf(kind)?.lasts && resolved !== true,
  );
  return {
    ...before,
    leader: undefined,
    readyReplicas: undefined,
    faultTolerance: undefined,
    hasServiceMonitor: hasCreatedMonitor(before) || undefined,
    problems: [...lasting, ...problemList(cluster, [cause])],
    conditions: [...types].map((type) => ({ type, status: 'Unknown', reason: 'Unknown', message })),
  };
}

/** Returns the status of a cluster whose spec was stored under another version of the CRD. */
export function invalidSpecStatus(cluster: Unobserved, error: z.ZodError): UnobservedStatus {
  const message = invalidSpecText(error);
  const why = 'the cluster is not observed while its spec is invalid';
  const status = unobservedStatus(cluster, explained('SpecInvalid', message), why);
  return withStall(status, cluster.generation, { reason: 'SpecInvalid', message });
}

/** Returns the status after a failed reconciliation: unobserved, and Stalled if that lasts. */
export function failedStatus(cluster: Unobserved, message: string): UnobservedStatus {
  const { status: before, generation, now } = cluster;
  const status = unobservedStatus(cluster, finding('Unobserved', message), message);
  const available = conditionOf(before, 'Available');
  if (available?.status !== 'Unknown') return status;
  if (Date.parse(now) - Date.parse(available.lastTransitionTime) < BRIEF_FAILURE_MS) return status;
  const step = `unobserved-${generation}`;
  const since = before.progress?.step === step ? before.progress.since : now;
  const timed = { ...status, progress: { ...before.progress, step, since } };
  const waitedMs = Date.parse(now) - Date.parse(since);
  const stall = exceededDeadline(STALL_RULES.Unknown, message, waitedMs, DEADLINE_MINUTES.step);
  return stall === undefined ? timed : withStall(timed, generation, stall);
}

function withStall(
  status: UnobservedStatus,
  generation: number,
  { reason, message }: Stall,
): UnobservedStatus {
  const known: readonly ConditionState[] = [
    { type: 'Ready', status: 'False', reason: 'Stalled', message },
    { type: 'Reconciling', status: 'False', reason: 'Stalled', message },
    { type: 'Stalled', status: 'True', reason, message },
  ];
  const conditions = status.conditions.map(
    (condition) => known.find(({ type }) => type === condition.type) ?? condition,
  );
  return { ...status, observedGeneration: generation, operation: undefined, conditions };
}
