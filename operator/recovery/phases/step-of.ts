import type { RecoveryPlan, RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import type {
  RecoveryLook,
  RecoveryStep,
  RefusalReason,
  ResetCall,
} from '../recovery-observation.ts';

/** It goes on as soon as what was just asked for is seen. */
const SOON_MS = 500;
/** A person, or the world, decides when it goes on. */
const WAIT_MS = 2_000;
/** It is at its end. */
const IDLE_MS = 60_000;

/** States in which nothing more is done. */
const FINAL_STATES: ReadonlySet<RecoveryState> = new Set([
  'Completed',
  'Aborted',
  'RolledBack',
  'Failed',
]);

/** The approval of the plan was looked at and counts. */
const APPROVED_STATES: ReadonlySet<RecoveryState> = new Set([
  ...(['Approved', 'Fencing', 'SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly'] as const),
  ...(['Reopened', 'Rejoining'] as const),
]);

export function isFinal(state: RecoveryState | undefined): boolean {
  return state !== undefined && FINAL_STATES.has(state);
}

export function isBegun(state: RecoveryState | undefined): boolean {
  return state !== undefined && APPROVED_STATES.has(state);
}

/** Writes may have been taken: it is noted before they are. */
export function wasReopened(state: RecoveryState | undefined): boolean {
  return state === 'Reopened' || state === 'Rejoining';
}

export type StepParts = {
  readonly state: RecoveryState;
  readonly message: string;
  readonly plan: RecoveryPlan | undefined;
  readonly call?: ResetCall | undefined;
  readonly refused?: RefusalReason | undefined;
  /** Nothing outside is waited for. */
  readonly soon?: boolean;
};

export function stepOf(look: RecoveryLook, parts: StepParts): RecoveryStep {
  const { state, plan, call, refused, soon = call !== undefined } = parts;
  const finished = isFinal(state);
  const waitMs = soon ? SOON_MS : WAIT_MS;
  return {
    state,
    message: withFailure(look, parts),
    plan,
    call,
    refused,
    finished,
    replicas: replicasOf(look, plan),
    requeueAfterMs: finished ? IDLE_MS : waitMs,
  };
}

/** The facts stay as they were approved: what comes after is the doing of the plan itself. */
function replicasOf({ status, assessment }: RecoveryLook, plan: RecoveryPlan | undefined) {
  const noted = status.replicas;
  const isSamePlan = plan !== undefined && status.plan?.hash === plan.hash;
  const stand = isSamePlan && (isBegun(status.state) || isFinal(status.state));
  return stand && noted !== undefined ? noted : assessment.replicas;
}

/** A call that is repeated says why. What a stale plan is given up for is kept as it is. */
function withFailure(look: RecoveryLook, { state, message, call }: StepParts): string {
  const { type, failure } = look.lastCall ?? {};
  if (failure === undefined || call?.type !== type || state === 'Stale') return message;
  return `${message}; ${failure.member}: ${failure.message}`;
}
