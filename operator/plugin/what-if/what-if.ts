import type { Action, OperationType, Plan } from '../../cluster/plan/action.ts';
import { eventMessageOf } from '../../cluster/execute/action-event.ts';
import { observedFacts } from '../../observation/evidence.ts';
import type { Fact, Observed } from '../../observation/observed.ts';
import { faultTolerance, voterOf } from '../../observation/group/membership.ts';
import { isRestart } from '../../cluster/plan/new-pods.ts';
import { plan } from '../../cluster/plan/plan.ts';
import { apply } from './apply.ts';

/** Far more steps than any change to a nine-member cluster takes. */
const STEPS_MAX = 200;
const JUST_SEEN: Fact = { heldMs: 0, observations: 1 };
const HELD_LONG: Fact = { heldMs: Number.MAX_SAFE_INTEGER, observations: 1_000 };

/** One action that the operator would take, or one wait. */
export type WhatIfStep = {
  /** A wait ends by itself once the observed facts have held for long enough. */
  readonly type: 'act' | 'wait';
  readonly operation: OperationType | undefined;
  readonly action: Action['type'] | undefined;
  readonly message: string;
  /** The leader after the step; undefined if there is none. */
  readonly leader: string | undefined;
  readonly voters: number | undefined;
  /** How many more members may fail after the step, and during it. */
  readonly tolerance: number | undefined;
  readonly toleranceDuringStep: number | undefined;
};

/** The steps to the desired state, or up to the point where the operator is blocked. */
export type WhatIf = {
  readonly steps: readonly WhatIfStep[];
  /** What the operator would wait for indefinitely; undefined if it reaches the desired state. */
  readonly blockedBy: string | undefined;
  /** The simulated state after the last step. */
  readonly end: Observed;
};

/**
 * Runs the operator's planner from `start`, assuming that every step succeeds and nothing else
 * changes. Facts count as first observed now, and as continuing to hold.
 */
export function whatIf(start: Observed): WhatIf {
  const steps: WhatIfStep[] = [];
  let state = start;
  if (state.group?.stable === false) {
    const message = 'a membership change is in progress';
    steps.push({ ...stepOf(state, { requeueAfterMs: 0 }), type: 'wait', message });
    state = { ...state, group: { ...state.group, stable: true } };
  }
  while (steps.length < STEPS_MAX) {
    const now = plan({ ...state, facts: factsOf(state, JUST_SEEN) });
    const later = now.action === undefined ? planAfterGracePeriods(state) : now;
    const isDone = [now, later].every((one) => reasonOf(one) === undefined);
    if (later.action === undefined && isDone) return { steps, blockedBy: undefined, end: state };
    if (now.action === undefined) steps.push(waitOf(state, now));
    if (later.action === undefined) return { steps, blockedBy: reasonOf(later), end: state };
    const before = state;
    state = apply(later.action, state);
    steps.push(stepOf(state, later, before));
  }
  return {
    steps,
    blockedBy: `the simulation did not finish within ${STEPS_MAX} steps`,
    end: state,
  };
}

/** Returns the plan once all observed facts have held for longer than any grace period. */
function planAfterGracePeriods(state: Observed): Plan {
  return plan({ ...state, facts: factsOf(state, HELD_LONG) });
}

/** Gives every fact the duration `fact`, except that participation always counts as long-held. */
function factsOf(state: Observed, fact: Fact): Observed['facts'] {
  const lasting = (name: string): Fact => (name.startsWith('participates:') ? HELD_LONG : fact);
  return new Map([...observedFacts(state)].map((name) => [name, lasting(name)]));
}

function reasonOf({ action, stalled, operation }: Plan): string | undefined {
  return action?.type ?? stalled?.message ?? operation?.message;
}

function waitOf(state: Observed, now: Plan): WhatIfStep {
  const message = now.stalled?.message ?? now.operation?.message ?? 'waiting';
  return { ...stepOf(state, now), type: 'wait', message };
}

function stepOf(state: Observed, { action, operation }: Plan, before = state): WhatIfStep {
  const { group, name } = state;
  const leader = group?.leader === undefined ? undefined : `${name}-${group.leader}`;
  return {
    type: 'act',
    operation: operation?.type,
    action: action?.type,
    leader,
    message: action === undefined ? '' : eventMessageOf(name, action, operation),
    voters: group?.voters.length,
    tolerance: group && faultTolerance(group),
    toleranceDuringStep: toleranceDuring(action, before, state),
  };
}

/**
 * Returns the lowest fault tolerance during an action. A restarting member is briefly absent, and
 * in a membership change the weaker configuration counts.
 */
function toleranceDuring(
  action: Action | undefined,
  before: Observed,
  after: Observed,
): number | undefined {
  if (before.group === undefined || after.group === undefined) return undefined;
  const [was, is] = [faultTolerance(before.group), faultTolerance(after.group)];
  if (!isRestart(action)) return Math.min(was, is);
  return voterOf(before, action.ordinal)?.participating === true ? was - 1 : was;
}
