import type { z } from 'zod';
import { invalidSpecText } from '../../api/fields/invalid-spec.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import { conditionOf, recordedQuorumLoss } from '../../api/conditions/condition.ts';
import type { NewCondition } from '../../controller/status-writer.ts';
import type { ConditionState } from './condition-state.ts';
import { DEADLINE_MINUTES, STALL_RULES } from '../../api/conditions/stall-rules.ts';
import type { Stall } from '../plan/action.ts';
import { exceededDeadline } from './stall.ts';

export type UnobservedStatus = Omit<AtomicClusterStatus, 'conditions'> & {
  readonly conditions: readonly NewCondition[];
};

/** A shorter failure does not restart the deadline of the step that it interrupts. */
const BRIEF_FAILURE_MS = 30_000;

/** These conditions keep this status until they are observed again, so that their alerts keep firing. */
const KEPT_STATUS: Readonly<Record<string, NewCondition['status']>> = {
  RecoveryRequired: 'True',
  DataIntact: 'False',
};

/**
 * Returns the status of a cluster that could not be observed. It withdraws the claims about the
 * cluster's health, and keeps what later reconciliations need, such as the members.
 */
export function unobservedStatus(before: AtomicClusterStatus, message: string): UnobservedStatus {
  const quorumLoss = recordedQuorumLoss(before);
  const present = before.conditions?.map(({ type }) => type) ?? [];
  const types = new Set([...present, 'Ready', 'Available', 'Reconciling', 'Stalled']);
  const conditions = [...types].map((type): NewCondition => {
    if (type === quorumLoss?.type) return quorumLoss;
    const old = before.conditions?.find((one) => one.type === type);
    const isKept = old !== undefined && old.status === KEPT_STATUS[type];
    return isKept ? old : { type, status: 'Unknown', reason: 'Unknown', message };
  });
  return {
    ...before,
    leader: undefined,
    readyReplicas: undefined,
    faultTolerance: undefined,
    conditions,
  };
}

/** Returns the status of a cluster whose spec was stored under another version of the CRD. */
export function invalidSpecStatus(
  before: AtomicClusterStatus,
  generation: number,
  error: z.ZodError,
): UnobservedStatus {
  const status = unobservedStatus(before, 'the cluster is not observed while its spec is invalid');
  return withStall(status, generation, { reason: 'SpecInvalid', message: invalidSpecText(error) });
}

/** Returns the status after a failed reconciliation: unobserved, and Stalled if that lasts. `now` is RFC 3339. */
export function failedStatus(
  before: AtomicClusterStatus,
  {
    generation,
    message,
    now,
  }: { readonly generation: number; readonly message: string; readonly now: string },
): UnobservedStatus {
  const status = unobservedStatus(before, message);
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
