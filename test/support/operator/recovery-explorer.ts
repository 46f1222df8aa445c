import type { RecoveryState } from '../../../operator/api/atomic-cluster-recovery.ts';
import { recoveryStep } from '../../../operator/recovery/phases/recovery-step.ts';
import type { RecoveryStep, ResetCall } from '../../../operator/recovery/recovery-observation.ts';
import { HASH, planOf } from './recovery-looks.ts';
import { broken, impossible } from './recovery-rules.ts';
import {
  describe,
  keyOf,
  lookAt,
  newWorld,
  hasGoneOver,
  noted,
  NOTHING,
  ORDER,
  RESOLUTIONS,
  serve,
  situationOf,
  withDisk,
  type Noted,
  type World,
} from './recovery-world.ts';

/**
 * Optional faults. Server crashes, failed calls, operator kills and spec changes are always
 * explored.
 */
export type Misfortune =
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
  readonly worlds: number;
  /** Every recovery state that was recorded. */
  readonly states: ReadonlySet<RecoveryState>;
  /** The first safety or liveness violation, with its trace. */
  readonly violation: string | undefined;
};

type Step = typeof recoveryStep;
type Next = { readonly label: string; readonly world: World };
type Origin = { readonly label: string; readonly before: World | undefined };

/** Explores every reachable model state, and checks that each terminates once the faults stop. */
export function explore(
  survivors: number,
  misfortunes: readonly Misfortune[],
  step: Step = recoveryStep,
): Exploration {
  return new Explorer(new Set(misfortunes), step).run(newWorld(survivors));
}

class Violation extends Error {}

/** A recovery that needs more reconciliations than this counts as not terminating. */
const PASSES_MAX = 60;

class Explorer {
  readonly #misfortunes: ReadonlySet<Misfortune>;
  readonly #step: Step;
  readonly #cameFrom = new Map<number, Origin>();
  readonly #ends = new Set<number>();
  readonly #states = new Set<RecoveryState>();
  readonly #decisions = new Map<number, Decision>();

  constructor(misfortunes: ReadonlySet<Misfortune>, step: Step) {
    this.#misfortunes = misfortunes;
    this.#step = step;
  }

  run(start: World): Exploration {
    const queue = [start];
    this.#cameFrom.set(keyOf(start), { before: undefined, label: 'start' });
    let violation: string | undefined;
    for (const world of queue) {
      violation = this.#visit(world, queue);
      if (violation !== undefined) break;
    }
    return { worlds: this.#cameFrom.size, states: this.#states, violation };
  }

  #visit(world: World, queue: World[]): string | undefined {
    try {
      this.#calm(world);
      for (const next of this.#nexts(world)) {
        const nextKey = keyOf(next.world);
        if (this.#cameFrom.has(nextKey)) continue;
        this.#cameFrom.set(nextKey, { before: world, label: next.label });
        const wrong = impossible(next.world);
        if (wrong !== undefined) return `${wrong}:\n${this.#trail(next.world)}`;
        queue.push(next.world);
      }
      return undefined;
    } catch (error) {
      if (error instanceof Violation) return `${error.message}:\n${this.#trail(world)}`;
      throw error;
    }
  }

  #trail(world: World): string {
    const lines: string[] = [];
    for (let at: World | undefined = world; at !== undefined;) {
      const from = this.#cameFrom.get(keyOf(at));
      lines.unshift(`${from?.label ?? ''} => ${describe(at)}`);
      at = from?.before;
    }
    return lines.join('\n');
  }

  #nexts(world: World): readonly Next[] {
    const looks = [world.noted, ...(this.#misfortunes.has('stale') ? formerOf(world) : [])];
    return [
      ...looks.flatMap((seen) => this.#passes(world, seen)),
      ...crashes(world),
      ...people(world),
      ...this.#strokes(world),
    ];
  }

  /** Computes the next step and checks it against the safety rules. */
  #decide(world: World, seen: Noted): Decision {
    const key = situationOf(world, seen);
    const decision = this.#decisions.get(key) ?? decisionOf(this.#step(lookAt(world, seen)));
    this.#decisions.set(key, decision);
    const { step } = decision;
    this.#states.add(step.state);
    // A final state is checked only when it is entered.
    const wrong = step.finished && seen.state === step.state ? undefined : broken(world, step);
    if (wrong === undefined) return decision;
    throw new Violation(`${wrong} (${step.message}), seeing ${seen.state ?? 'no status'}`);
  }

  /**
   * Successors of one reconciliation: the operator may be killed, and each call may or may not
   * arrive.
   */
  #passes(world: World, seen: Noted): readonly Next[] {
    const decision = this.#decide(world, seen);
    const after = note(world, decision);
    const label = `reconcile sees ${seen.state ?? 'nothing'}`;
    const { call } = decision.step;
    if (call === undefined) return [{ label, world: after }];
    const called = this.#deliveries(after, call);
    return [{ label: `${label}, killed`, world: after }, ...called].map((next) => ({
      ...next,
      label: `${label}, ${next.label}`,
    }));
  }

  #deliveries(world: World, call: ResetCall): readonly Next[] {
    let all: readonly Delivery[] = [{ label: call.type, world, answered: 'all' }];
    for (const ordinal of call.members) {
      all = all.flatMap((one) => deliver(one, { type: call.type, ordinal }));
    }
    const isPrepare = call.type === 'prepare';
    const nexts = all.flatMap(({ label, world, answered }) => [
      { label, world: { ...world, answered: isPrepare ? answered : undefined } },
      { label: `${label}, killed`, world },
    ]);
    // Late prepares are not explored: one would close a disk after the end, for a later recovery to
    // revert.
    if (!this.#misfortunes.has('late') || isPrepare || world.late !== undefined) return nexts;
    const lates = call.members.flatMap((ordinal) =>
      nexts.map(({ label, world }) => ({
        label: `${label}, late ${String(ordinal)}`,
        world: { ...world, late: { ...call, members: [ordinal] } },
      })),
    );
    return [...nexts, ...lates];
  }

  /** Returns the successors caused by the environment. */
  #strokes(world: World): readonly Next[] {
    const has = (one: Misfortune): boolean => this.#misfortunes.has(one);
    const { late } = world;
    return [
      ...turnAway(world, has('leftBehind')),
      ...(has('wiped') ? [{ label: 'wiped', world: { ...world, noted: NOTHING } }] : []),
      ...(has('lost') ? losses(world) : []),
      ...(has('facts') ? changesOfFacts(world) : []),
      ...(late === undefined ? [] : [{ label: 'late call', world: arrive(world, late) }]),
      ...rejoin(world),
    ];
  }

  /** Checks that the recovery terminates when all members are up and every call gets a response. */
  #calm(start: World): void {
    const passed = new Set<number>();
    let world = start;
    while (passed.size < PASSES_MAX) {
      world = inPeace(world);
      const key = keyOf(world);
      if (this.#ends.has(key)) break;
      if (passed.has(key)) {
        world = this.#patienceLost(world);
        continue;
      }
      passed.add(key);
      const decision = this.#decide(world, world.noted);
      const { step } = decision;
      if (step.finished) break;
      world = note(world, decision);
      if (step.call !== undefined) world = answerAll(world, step.call);
    }
    if (passed.size >= PASSES_MAX)
      throw new Violation(`does not terminate: ${world.noted.message}`);
    for (const key of passed) this.#ends.add(key);
  }

  /** Simulates an administrator who acts on a stuck recovery, with RollBack as the last resort. */
  #patienceLost(world: World): World {
    const { approved, resolution, noted } = world;
    const next = !approved ? 'Abort' : resolution === 'None' ? 'Reopen' : 'RollBack';
    if (next === resolution) throw new Violation(`does not terminate: ${noted.message}`);
    return { ...world, resolution: next };
  }
}

type Decision = { readonly step: RecoveryStep; readonly noted: Noted };

function decisionOf(step: RecoveryStep): Decision {
  return { step, noted: noted(step.state, step.plan, step.message) };
}

function note(world: World, { noted }: Decision): World {
  const furthest =
    noted.state === undefined ? 0 : Math.max(world.furthest, ORDER.indexOf(noted.state));
  return { ...world, noted, furthest, answered: undefined };
}

/** Returns every status that may have been recorded earlier. */
function formerOf({ furthest, disks }: World): readonly Noted[] {
  return ORDER.slice(0, furthest + 1).map((state) =>
    noted(state, state === 'Detected' ? undefined : planOf(disks.length)),
  );
}

type Delivery = Next & { readonly answered: World['answered'] };

/** Returns the outcomes of a call to one member: the request or the response may be lost. */
function deliver(
  { label, world, answered }: Delivery,
  to: { readonly type: ResetCall['type']; readonly ordinal: number },
): readonly Delivery[] {
  const disk = world.disks[to.ordinal];
  const none = { label: `${label} -`, world, answered: undefined };
  if (disk?.up === false) return [none];
  const served = serve(world, to);
  const arrived = { label: `${label} ${String(to.ordinal)}`, world: served.world };
  const half = withDisk(world, to.ordinal, { phase: 'prepared' });
  const isHalf = to.type === 'prepare' && disk?.phase === 'untouched' && !served.refused;
  return [
    none,
    { ...arrived, answered: served.refused ? 'rejected' : answered },
    { ...arrived, label: `${arrived.label}?`, answered: undefined },
    ...(isHalf ? [{ label: `${label} half`, world: half, answered: undefined }] : []),
  ];
}

function arrive({ late: _, ...world }: World, { type, members }: ResetCall): World {
  const [ordinal = 0] = members;
  const done = { ...world, late: undefined };
  return done.disks[ordinal]?.up === false ? done : serve(done, { type, ordinal }).world;
}

function crashes(world: World): readonly Next[] {
  return world.disks.map(({ up }, ordinal) => ({
    label: `${up ? 'crash' : 'start'} ${String(ordinal)}`,
    world: withDisk(world, ordinal, { up: !up }),
  }));
}

/** At most one disk is lost, because a second loss adds no new behaviour. */
function losses(world: World): readonly Next[] {
  if (world.disks.some(({ phase }) => phase === 'gone')) return [];
  return world.disks.map((_, ordinal) => ({
    label: `lost ${String(ordinal)}`,
    world: withDisk(world, ordinal, { phase: 'gone', up: true }),
  }));
}

function people(world: World): readonly Next[] {
  const { noted, approved, resolution } = world;
  const mayApprove = !approved && noted.state === 'Planned' && noted.plan?.hash === HASH;
  return [
    ...(mayApprove ? [{ label: 'approve', world: { ...world, approved: true } }] : []),
    ...RESOLUTIONS.filter((other) => other !== resolution).map((other) => ({
      label: other,
      world: { ...world, resolution: other },
    })),
  ];
}

function changesOfFacts(world: World): readonly Next[] {
  const { disks } = world;
  const last = disks.at(-1);
  return [
    { label: 'facts change', world: { ...world, changed: !world.changed } },
    { label: 'old leader', world: { ...world, oldLeader: !world.oldLeader } },
    ...(last?.phase === 'untouched'
      ? [{ label: 'rejectsPlan', world: { ...world, rejectsPlan: true } }]
      : []),
  ];
}

/** Members of the new lineage supersede those of the old one on first contact. */
function turnAway(world: World, leftBehind: boolean): readonly Next[] {
  const { disks } = world;
  if (!disks.some(hasGoneOver)) return [];
  const away = disks.flatMap(({ phase, up }, ordinal) =>
    up && phase === 'untouched'
      ? [{ label: 'superseded', world: withDisk(world, ordinal, { phase: 'superseded' }) }]
      : [],
  );
  const other = { label: 'left behind', world: { ...world, leftBehind: 'superseded' as const } };
  return leftBehind && !world.rejoined ? [...away, other] : away;
}

function rejoin(world: World): readonly Next[] {
  const { noted, disks } = world;
  const leads = disks.filter(hasGoneOver).length * 2 > disks.length;
  if (noted.state !== 'Rejoining' || !leads) return [];
  // A lost member is replaced by a new one that never had the old lineage.
  const joined = disks.map((disk) => ({
    ...disk,
    phase: disk.phase === 'gone' ? ('reopened' as const) : disk.phase,
  }));
  const whole = { ...world, disks: joined, rejoined: true, leftBehind: 'away' as const };
  return [{ label: 'rejoin', world: whole }];
}

function inPeace(world: World): World {
  const { late, disks, noted, approved } = world;
  const arrived = late === undefined ? world : arrive(world, late);
  const up = { ...arrived, disks: arrived.disks.map((disk) => ({ ...disk, up: true })) };
  const met = turnAway(up, false).at(0)?.world ?? up;
  const isOver = disks.some(({ phase }) => ['committed', 'closed', 'reopened'].includes(phase));
  const joined = rejoin(met).at(0)?.world ?? met;
  const mayApprove = noted.state === 'Planned' && noted.plan?.hash === HASH;
  return {
    ...joined,
    oldLeader: joined.oldLeader && !isOver,
    approved: approved || mayApprove,
  };
}

function answerAll(world: World, { type, members }: ResetCall): World {
  let served = { world, refused: false };
  for (const ordinal of members) {
    const next = serve(served.world, { type, ordinal });
    served = { world: next.world, refused: served.refused || next.refused };
  }
  const answered = served.refused ? 'rejected' : 'all';
  return { ...served.world, answered: type === 'prepare' ? answered : undefined };
}
