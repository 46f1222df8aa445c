import type { RecoveryState } from '../api/atomic-cluster-recovery.ts';
import type { RECOVERY_CONDITIONS } from '../api/conditions/condition-reasons.ts';
import { DEADLINE_MINUTES } from '../api/conditions/stall-rules.ts';
import { mergeConditions, type Condition } from '../controller/status-writer.ts';
import type { RecoveryStep } from './recovery-observation.ts';
import type { RecoveryObject } from './recovery-object.ts';

type Reasons = typeof RECOVERY_CONDITIONS;
type ReasonOf<T extends keyof Reasons> = keyof Reasons[T]['reasons'] & string;

const PLANNED: Readonly<Partial<Record<RecoveryState, ReasonOf<'Planned'>>>> = {
  Detected: 'Inspecting',
  Inventory: 'NotNeeded',
  Incomplete: 'Incomplete',
  Stale: 'Stale',
};

const COMPLETED: Readonly<Record<RecoveryState, ReasonOf<'Completed'>>> = {
  Detected: 'Waiting',
  Inventory: 'Waiting',
  Incomplete: 'Waiting',
  Planned: 'Waiting',
  Stale: 'Waiting',
  Approved: 'Running',
  Fencing: 'Running',
  SafetyCopy: 'Running',
  Resetting: 'Running',
  Verifying: 'Running',
  ReadOnly: 'ReadOnly',
  Reopened: 'Running',
  Rejoining: 'Rejoining',
  Completed: 'Completed',
  Aborted: 'Aborted',
  RolledBack: 'RolledBack',
  Failed: 'Failed',
  Unknown: 'Unknown',
};

const EXECUTION_REASONS: ReadonlySet<ReasonOf<'Completed'>> = new Set([
  'Running',
  'ReadOnly',
  'Rejoining',
  'Completed',
  'RolledBack',
]);

/** States that last until an administrator or the cluster changes something. */
const AWAITING_DECISION: ReadonlySet<RecoveryState> = new Set([
  'Inventory',
  'Incomplete',
  'Planned',
  'ReadOnly',
]);

/** Returns a recovery's conditions, following the Kubernetes API conventions. */
export function recoveryConditions(
  { status, metadata: { generation = 0 } }: RecoveryObject,
  step: RecoveryStep,
  now: string,
): readonly Condition[] {
  const { message } = step;
  const progress = step.state === 'Unknown' ? [] : [planned(step), approved(step)];
  const before = status?.conditions ?? [];
  const stall = stalled(step, minutesWithoutPlan(before, now));
  const all = [...progress, completed(step), reconciling(step), stall];
  const current = all.map(({ holds, ...one }) => ({
    ...one,
    status: statusOf(holds),
    message,
    observedGeneration: generation,
  }));
  return mergeConditions(before, current, now);
}

function statusOf(holds: boolean | undefined): Condition['status'] {
  if (holds === undefined) return 'Unknown';
  return holds ? 'True' : 'False';
}

function planned({ state, plan, rejected }: RecoveryStep) {
  const other: ReasonOf<'Planned'> =
    rejected === 'Rejected' ? rejected : (PLANNED[state] ?? 'Inspecting');
  const holds = plan !== undefined && PLANNED[state] === undefined;
  const reason: ReasonOf<'Planned'> = holds ? 'PlanCreated' : other;
  return { type: 'Planned', holds, reason };
}

function approved({ state, rejected }: RecoveryStep) {
  const holds = EXECUTION_REASONS.has(COMPLETED[state]);
  const why = rejected === undefined || rejected === 'Rejected' ? 'Waiting' : rejected;
  const reason: ReasonOf<'Approved'> = holds ? 'Approved' : why;
  return { type: 'Approved', holds, reason };
}

function completed({ state }: RecoveryStep) {
  const holds = state === 'Unknown' ? undefined : state === 'Completed';
  return { type: 'Completed', holds, reason: COMPLETED[state] };
}

function reconciling({ state, finished }: RecoveryStep) {
  const unfinished = AWAITING_DECISION.has(state) ? 'AwaitingDecision' : 'InProgress';
  const reason: ReasonOf<'Reconciling'> = finished ? 'Finished' : unfinished;
  return { type: 'Reconciling', holds: reason === 'InProgress', reason };
}

function minutesWithoutPlan(conditions: readonly Condition[], now: string): number {
  const unplanned = conditions.find(({ type, status }) => type === 'Planned' && status === 'False');
  return (Date.parse(now) - Date.parse(unplanned?.lastTransitionTime ?? now)) / 60_000;
}

/** Waiting for an approval or a resolution is no stall: the spec has asked for nothing more yet. */
function stalled({ state, rejected }: RecoveryStep, unplannedMinutes: number) {
  // A member or the storage may still return by itself.
  const isOverdue = state === 'Incomplete' && unplannedMinutes >= DEADLINE_MINUTES.step;
  const waiting = isOverdue ? 'Incomplete' : 'Progressing';
  const other = rejected === undefined ? waiting : 'Blocked';
  const reason: ReasonOf<'Stalled'> = state === 'Failed' ? 'Failed' : other;
  return { type: 'Stalled', holds: reason !== 'Progressing', reason };
}
