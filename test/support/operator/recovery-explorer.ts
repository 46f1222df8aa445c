import type { RecoveryState } from '../../../operator/api/atomic-cluster-recovery.ts';
import { recoveryStep } from '../../../operator/recovery/phases/recovery-step.ts';
import type { RecoveryStep, ResetCall } from '../../../operator/recovery/recovery-observation.ts';
import { HASH, planOf } from './recovery-observations.ts';
import { stepViolation, invariantViolation } from './recovery-rules.ts';
import {
  describe,
  keyOf,
  observeModel,
  initialState,
  servesNewLineage,
  recorded,
  NOTHING,
  ORDER,
  RESOLUTIONS,
  serve,
  situationOf,
  withDisk,
  type RecordedStatus,
  type ModelState,
} from './recovery-model.ts';

/**
 * Optional faults. Server crashes, failed calls, operator kills and spec changes are always
 * explored.
 */
export type Fault =
  /** The status is lost. */
  | 'wiped'
  /** The operator acts on an old status and overwrites the current one. */
  | 'stale'
  /** A call arrives late or twice, after the operator has stopped waiting for it. */
  | 'late'
  /** The observed state changes, a server rejects the plan, or the old majority returns. */
  | 'facts'
  /** A survivor's disk is lost. */
  | 'lost'
  /** A member that the new lineage superseded returns. */
  | 'leftBehind';

export type Exploration = {
  readonly stateCount: number;
  /** Every recovery state that was recorded. */
  readonly states: ReadonlySet<RecoveryState>;
  /** The first safety or liveness violation, with its trace. */
  readonly violation: string | undefined;
};

type Step = typeof recoveryStep;
type Next = { readonly label: string; readonly model: ModelState };
type Origin = { readonly label: string; readonly before: ModelState | undefined };

/** Explores every reachable model state, and checks that each terminates once the faults stop. */
export function explore(
  survivors: number,
  faults: readonly Fault[],
  step: Step = recoveryStep,
): Exploration {
  return new Explorer(new Set(faults), step).run(initialState(survivors));
}

class Violation extends Error {}

/** A recovery that needs more reconciliations than this counts as not terminating. */
const RECONCILIATIONS_MAX = 60;

class Explorer {
  readonly #faults: ReadonlySet<Fault>;
  readonly #step: Step;
  readonly #cameFrom = new Map<number, Origin>();
  readonly #ends = new Set<number>();
  readonly #states = new Set<RecoveryState>();
  readonly #decisions = new Map<number, Decision>();

  constructor(faults: ReadonlySet<Fault>, step: Step) {
    this.#faults = faults;
    this.#step = step;
  }

  run(start: ModelState): Exploration {
    const queue = [start];
    this.#cameFrom.set(keyOf(start), { before: undefined, label: 'start' });
    let violation: string | undefined;
    for (const model of queue) {
      violation = this.#visit(model, queue);
      if (violation !== undefined) break;
    }
    return { stateCount: this.#cameFrom.size, states: this.#states, violation };
  }

  #visit(model: ModelState, queue: ModelState[]): string | undefined {
    try {
      this.#checkTermination(model);
      for (const next of this.#successors(model)) {
        const nextKey = keyOf(next.model);
        if (this.#cameFrom.has(nextKey)) continue;
        this.#cameFrom.set(nextKey, { before: model, label: next.label });
        const wrong = invariantViolation(next.model);
        if (wrong !== undefined) return `${wrong}:\n${this.#trace(next.model)}`;
        queue.push(next.model);
      }
      return undefined;
    } catch (error) {
      if (error instanceof Violation) return `${error.message}:\n${this.#trace(model)}`;
      throw error;
    }
  }

  #trace(model: ModelState): string {
    const lines: string[] = [];
    for (let at: ModelState | undefined = model; at !== undefined;) {
      const from = this.#cameFrom.get(keyOf(at));
      lines.unshift(`${from?.label ?? ''} => ${describe(at)}`);
      at = from?.before;
    }
    return lines.join('\n');
  }

  #successors(model: ModelState): readonly Next[] {
    const statuses = [model.recorded, ...(this.#faults.has('stale') ? earlierStatuses(model) : [])];
    return [
      ...statuses.flatMap((seen) => this.#reconciliations(model, seen)),
      ...crashes(model),
      ...administratorSteps(model),
      ...this.#environmentSteps(model),
    ];
  }

  /** Computes the next step and checks it against the safety rules. */
  #decide(model: ModelState, seen: RecordedStatus): Decision {
    const key = situationOf(model, seen);
    const decision = this.#decisions.get(key) ?? decisionOf(this.#step(observeModel(model, seen)));
    this.#decisions.set(key, decision);
    const { step } = decision;
    this.#states.add(step.state);
    // A final state is checked only when it is entered.
    const wrong =
      step.finished && seen.state === step.state ? undefined : stepViolation(model, step);
    if (wrong === undefined) return decision;
    throw new Violation(`${wrong} (${step.message}), seeing ${seen.state ?? 'no status'}`);
  }

  /**
   * Successors of one reconciliation: the operator may be killed, and each call may or may not
   * arrive.
   */
  #reconciliations(model: ModelState, seen: RecordedStatus): readonly Next[] {
    const decision = this.#decide(model, seen);
    const after = record(model, decision);
    const label = `reconcile sees ${seen.state ?? 'nothing'}`;
    const { call } = decision.step;
    if (call === undefined) return [{ label, model: after }];
    const called = this.#deliveries(after, call);
    return [{ label: `${label}, killed`, model: after }, ...called].map((next) => ({
      ...next,
      label: `${label}, ${next.label}`,
    }));
  }

  #deliveries(model: ModelState, call: ResetCall): readonly Next[] {
    let all: readonly Delivery[] = [{ label: call.type, model, response: 'all' }];
    for (const ordinal of call.members) {
      all = all.flatMap((one) => deliver(one, { type: call.type, ordinal }));
    }
    const isPrepare = call.type === 'prepare';
    const nexts = all.flatMap(({ label, model, response }) => [
      { label, model: { ...model, response: isPrepare ? response : undefined } },
      { label: `${label}, killed`, model },
    ]);
    // Late prepares are not explored: one would close a disk after the end, for a later recovery to
    // revert.
    if (!this.#faults.has('late') || isPrepare || model.late !== undefined) return nexts;
    const lates = call.members.flatMap((ordinal) =>
      nexts.map(({ label, model }) => ({
        label: `${label}, late ${String(ordinal)}`,
        model: { ...model, late: { ...call, members: [ordinal] } },
      })),
    );
    return [...nexts, ...lates];
  }

  /** Returns the successors caused by the environment. */
  #environmentSteps(model: ModelState): readonly Next[] {
    const has = (one: Fault): boolean => this.#faults.has(one);
    const { late } = model;
    return [
      ...supersede(model, has('leftBehind')),
      ...(has('wiped') ? [{ label: 'wiped', model: { ...model, recorded: NOTHING } }] : []),
      ...(has('lost') ? losses(model) : []),
      ...(has('facts') ? changesOfFacts(model) : []),
      ...(late === undefined ? [] : [{ label: 'late call', model: arrive(model, late) }]),
      ...rejoin(model),
    ];
  }

  /** Checks that the recovery terminates when all members are up and every call gets a response. */
  #checkTermination(start: ModelState): void {
    const visited = new Set<number>();
    let model = start;
    while (visited.size < RECONCILIATIONS_MAX) {
      model = withoutFaults(model);
      const key = keyOf(model);
      if (this.#ends.has(key)) break;
      if (visited.has(key)) {
        model = this.#intervene(model);
        continue;
      }
      visited.add(key);
      const decision = this.#decide(model, model.recorded);
      const { step } = decision;
      if (step.finished) break;
      model = record(model, decision);
      if (step.call !== undefined) model = deliverAll(model, step.call);
    }
    if (visited.size >= RECONCILIATIONS_MAX)
      throw new Violation(`does not terminate: ${model.recorded.message}`);
    for (const key of visited) this.#ends.add(key);
  }

  /** Simulates an administrator who acts on a stuck recovery, with RollBack as the last resort. */
  #intervene(model: ModelState): ModelState {
    const { approved, resolution, recorded } = model;
    const next = !approved ? 'Abort' : resolution === 'None' ? 'Reopen' : 'RollBack';
    if (next === resolution) throw new Violation(`does not terminate: ${recorded.message}`);
    return { ...model, resolution: next };
  }
}

type Decision = { readonly step: RecoveryStep; readonly recorded: RecordedStatus };

function decisionOf(step: RecoveryStep): Decision {
  return { step, recorded: recorded(step.state, step.plan, step.message) };
}

function record(model: ModelState, { recorded }: Decision): ModelState {
  const furthest =
    recorded.state === undefined ? 0 : Math.max(model.furthest, ORDER.indexOf(recorded.state));
  return { ...model, recorded, furthest, response: undefined };
}

/** Returns every status that may have been recorded earlier. */
function earlierStatuses({ furthest, disks }: ModelState): readonly RecordedStatus[] {
  return ORDER.slice(0, furthest + 1).map((state) =>
    recorded(state, state === 'Detected' ? undefined : planOf(disks.length)),
  );
}

type Delivery = Next & { readonly response: ModelState['response'] };

/** Returns the outcomes of a call to one member: the request or the response may be lost. */
function deliver(
  { label, model, response }: Delivery,
  to: { readonly type: ResetCall['type']; readonly ordinal: number },
): readonly Delivery[] {
  const disk = model.disks[to.ordinal];
  const none = { label: `${label} -`, model, response: undefined };
  if (disk?.up === false) return [none];
  const served = serve(model, to);
  const arrived = { label: `${label} ${String(to.ordinal)}`, model: served.model };
  const half = withDisk(model, to.ordinal, { phase: 'prepared' });
  const isHalf = to.type === 'prepare' && disk?.phase === 'untouched' && !served.rejected;
  return [
    none,
    { ...arrived, response: served.rejected ? 'rejected' : response },
    { ...arrived, label: `${arrived.label}?`, response: undefined },
    ...(isHalf ? [{ label: `${label} half`, model: half, response: undefined }] : []),
  ];
}

function arrive({ late: _, ...model }: ModelState, { type, members }: ResetCall): ModelState {
  const [ordinal = 0] = members;
  const done = { ...model, late: undefined };
  return done.disks[ordinal]?.up === false ? done : serve(done, { type, ordinal }).model;
}

function crashes(model: ModelState): readonly Next[] {
  return model.disks.map(({ up }, ordinal) => ({
    label: `${up ? 'crash' : 'start'} ${String(ordinal)}`,
    model: withDisk(model, ordinal, { up: !up }),
  }));
}

/** At most one disk is lost, because a second loss adds no new behaviour. */
function losses(model: ModelState): readonly Next[] {
  if (model.disks.some(({ phase }) => phase === 'gone')) return [];
  return model.disks.map((_, ordinal) => ({
    label: `lost ${String(ordinal)}`,
    model: withDisk(model, ordinal, { phase: 'gone', up: true }),
  }));
}

function administratorSteps(model: ModelState): readonly Next[] {
  const { recorded, approved, resolution } = model;
  const mayApprove = !approved && recorded.state === 'Planned' && recorded.plan?.hash === HASH;
  return [
    ...(mayApprove ? [{ label: 'approve', model: { ...model, approved: true } }] : []),
    ...RESOLUTIONS.filter((other) => other !== resolution).map((other) => ({
      label: other,
      model: { ...model, resolution: other },
    })),
  ];
}

function changesOfFacts(model: ModelState): readonly Next[] {
  const { disks } = model;
  const last = disks.at(-1);
  return [
    { label: 'facts change', model: { ...model, changed: !model.changed } },
    { label: 'old leader', model: { ...model, oldLeader: !model.oldLeader } },
    ...(last?.phase === 'untouched'
      ? [{ label: 'rejectsPlan', model: { ...model, rejectsPlan: true } }]
      : []),
  ];
}

/** Members of the new lineage supersede those of the old one on first contact. */
function supersede(model: ModelState, leftBehind: boolean): readonly Next[] {
  const { disks } = model;
  if (!disks.some(servesNewLineage)) return [];
  const away = disks.flatMap(({ phase, up }, ordinal) =>
    up && phase === 'untouched'
      ? [{ label: 'superseded', model: withDisk(model, ordinal, { phase: 'superseded' }) }]
      : [],
  );
  const other = { label: 'left behind', model: { ...model, leftBehind: 'superseded' as const } };
  return leftBehind && !model.rejoined ? [...away, other] : away;
}

function rejoin(model: ModelState): readonly Next[] {
  const { recorded, disks } = model;
  const leads = disks.filter(servesNewLineage).length * 2 > disks.length;
  if (recorded.state !== 'Rejoining' || !leads) return [];
  // A lost member is replaced by a new one that never had the old lineage.
  const joined = disks.map((disk) => ({
    ...disk,
    phase: disk.phase === 'gone' ? ('reopened' as const) : disk.phase,
  }));
  const whole = { ...model, disks: joined, rejoined: true, leftBehind: 'away' as const };
  return [{ label: 'rejoin', model: whole }];
}

function withoutFaults(model: ModelState): ModelState {
  const { late, disks, recorded, approved } = model;
  const arrived = late === undefined ? model : arrive(model, late);
  const up = { ...arrived, disks: arrived.disks.map((disk) => ({ ...disk, up: true })) };
  const met = supersede(up, false).at(0)?.model ?? up;
  const isOver = disks.some(({ phase }) => ['committed', 'closed', 'reopened'].includes(phase));
  const joined = rejoin(met).at(0)?.model ?? met;
  const mayApprove = recorded.state === 'Planned' && recorded.plan?.hash === HASH;
  return {
    ...joined,
    oldLeader: joined.oldLeader && !isOver,
    approved: approved || mayApprove,
  };
}

function deliverAll(model: ModelState, { type, members }: ResetCall): ModelState {
  let served = { model, rejected: false };
  for (const ordinal of members) {
    const next = serve(served.model, { type, ordinal });
    served = { model: next.model, rejected: served.rejected || next.rejected };
  }
  const response = served.rejected ? 'rejected' : 'all';
  return { ...served.model, response: type === 'prepare' ? response : undefined };
}
