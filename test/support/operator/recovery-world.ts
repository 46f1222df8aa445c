import { assert } from '../../../server/raft/core/assert.ts';
import {
  recoverySpecSchema,
  type RecoveryPlan,
  type RecoverySpec,
  type RecoveryState,
} from '../../../operator/api/atomic-cluster-recovery.ts';
import type { DiskReport } from '../../../operator/recovery/inventory/inventory.ts';
import type {
  Assessment,
  GroupSeen,
  LastCall,
  RecoveryLook,
  ResetCall,
} from '../../../operator/recovery/recovery-observation.ts';
import {
  clusterSeen,
  diskReport,
  groupOf,
  HASH,
  inReset,
  inventoryOf,
  LINEAGE,
  nameOf,
  NEW_LINEAGE,
  NOW,
  ordinals,
  OTHER_HASH,
  planned,
  planOf,
  reopened,
  replica,
  spec,
} from './recovery-looks.ts';

/** What a survivor's disk is; `prepared` has no whole safety copy yet, `copied` has. */
export type DiskPhase =
  | 'untouched'
  | 'prepared'
  | 'copied'
  | 'committed'
  | 'closed'
  | 'reopened'
  | 'superseded'
  /** Lost, with its volume. */
  | 'gone';

/** In the key of a world. */
const PHASE_DIGITS: Readonly<Record<DiskPhase, number>> = {
  untouched: 0,
  prepared: 1,
  copied: 2,
  committed: 3,
  closed: 4,
  reopened: 5,
  superseded: 6,
  gone: 7,
};
const CALL_DIGITS = { prepare: 0, commit: 1, reopen: 2, close: 3, undo: 4 } as const;

export type Disk = { readonly phase: DiskPhase; readonly up: boolean };

/** What the operator has noted. */
export type Noted = {
  readonly state: RecoveryState | undefined;
  readonly plan: RecoveryPlan | undefined;
  readonly message: string;
  /** Tells apart what may come to something else: messages do only where one is kept. */
  readonly key: string;
};

/**
 * Everything that one recovery hangs on: the survivors' disks, one member that was left behind, the
 * status, what the operator remembers, a call that is still on its way, and the people.
 */
export type World = {
  readonly disks: readonly Disk[];
  readonly leftBehind: 'away' | 'superseded';
  readonly noted: Noted;
  /** Of ORDER, the latest state that was ever noted. */
  readonly furthest: number;
  readonly resolution: RecoverySpec['resolution'];
  readonly approved: boolean;
  /** Other facts than those of the plan: somebody who was away may run. */
  readonly changed: boolean;
  /** The members that were lost have come back, and lead without the survivors. */
  readonly oldLeader: boolean;
  /** The last survivor's server will hear of no plan. */
  readonly stubborn: boolean;
  readonly answered: 'all' | 'refused' | undefined;
  readonly late: ResetCall | undefined;
  readonly rejoined: boolean;
  /** Some survivor has taken writes: a fact that outlives its disk. */
  readonly everReopened: boolean;
};

const FLAGS = [
  ...(['approved', 'changed', 'oldLeader', 'stubborn', 'rejoined', 'everReopened'] as const),
];

export const RESOLUTIONS = recoverySpecSchema.shape.resolution.unwrap().options;

/** The states of a recovery that goes well. */
export const ORDER: readonly RecoveryState[] = [
  ...(['Detected', 'Planned', 'Approved', 'Fencing', 'SafetyCopy', 'Resetting'] as const),
  ...(['Verifying', 'ReadOnly', 'Reopened', 'Rejoining'] as const),
];

export function noted(
  state: RecoveryState | undefined,
  plan: RecoveryPlan | undefined,
  message = '',
): Noted {
  const kept = state === 'Stale' ? message : '';
  const planKey =
    plan === undefined ? '' : `${plan.hash},${plan.loss.slice(0, 3)},${plan.survivors.join()}`;
  return { state, plan, message, key: `${state ?? ''}|${planKey}|${kept}` };
}

const NOTED_MAX = 1_024;
const numbers = new Map<string, number>();

/** The same for the same key, and below NOTED_MAX. */
function numberOf({ key }: Noted): number {
  const number = numbers.get(key) ?? numbers.size;
  assert(number < NOTED_MAX, 'more was noted than a key of a world has room for');
  numbers.set(key, number);
  return number;
}

export const NOTHING: Noted = noted(undefined, undefined);

export function newWorld(survivors: number): World {
  return {
    disks: ordinals(survivors).map(() => ({ phase: 'untouched', up: true })),
    leftBehind: 'away',
    noted: NOTHING,
    furthest: 0,
    resolution: 'None',
    approved: false,
    changed: false,
    oldLeader: false,
    stubborn: false,
    answered: undefined,
    late: undefined,
    rejoined: false,
    everReopened: false,
  };
}

/**
 * Tells worlds apart that may come to something else. A number, since there are hundreds of thousands:
 * each thing that a world hangs on is a digit, with a base of its own.
 */
export function keyOf(world: World): number {
  const { late, noted, furthest } = world;
  const call = late === undefined ? 0 : 1 + CALL_DIGITS[late.type] * 4 + (late.members[0] ?? 0);
  return (situationOf(world, noted) * 32 + call) * ORDER.length + furthest;
}

/** What a pass depends on that sees `noted`. */
export function situationOf(world: World, noted: Noted): number {
  const { answered } = world;
  let key = 1;
  for (const { phase, up } of world.disks) key = key * 16 + PHASE_DIGITS[phase] * 2 + Number(up);
  key = key * NOTED_MAX + numberOf(noted);
  key = key * RESOLUTIONS.length + RESOLUTIONS.indexOf(world.resolution);
  key = key * 3 + (answered === undefined ? 0 : answered === 'all' ? 1 : 2);
  for (const flag of FLAGS) key = key * 2 + Number(world[flag]);
  return key * 2 + Number(world.leftBehind === 'away');
}

/** A world in words, for those who look for what led to it. */
export function describe(world: World): string {
  const { disks, leftBehind, noted, furthest, resolution, answered, late } = world;
  const survivors = disks.map(({ phase, up }) => `${phase}${up ? '+' : '-'}`);
  const call = late && `late ${late.type} ${late.members.join()}`;
  const flags = FLAGS.filter((flag) => world[flag]);
  return [...survivors, leftBehind, noted.key, furthest, resolution, call, answered, ...flags]
    .filter(Boolean)
    .join(' ');
}

/** What one pass sees, with the status as it is or as it once was. */
export function lookAt(world: World, { state, plan, message }: Noted): RecoveryLook {
  const { disks, resolution, approved, answered } = world;
  const count = disks.length;
  const reports = [...disks.map((disk, ordinal) => reportOf(world, disk, ordinal)), others(world)];
  const assessment = assessmentOf(world);
  const replicas = ordinals(count).map((ordinal) => replica(ordinal, 'Read'));
  return {
    name: 'c-recovery-1',
    generation: 1,
    now: NOW,
    olderUnfinished: undefined,
    spec: spec({ resolution, approvedPlanHash: approved ? HASH : '' }),
    status: { ...(state && { state }), ...(plan && { plan, replicas }), message },
    lastCall: answered && lastCall(answered, count),
    cluster: clusterSeen({ replicas: count + 1 }),
    inventory: inventoryOf(reports),
    assessment,
    approvalRefusal: undefined,
    group: leaderOf(world),
  };
}

function lastCall(answered: 'all' | 'refused', count: number): LastCall {
  const member = nameOf(count - 1);
  const failure = { member, code: 'ESTALE', message: 'it is stale', refused: true };
  const call = { type: 'prepare', planHash: HASH, members: ordinals(count) } as const;
  return { ...call, failure: answered === 'all' ? undefined : failure };
}

function reportOf(
  { disks, rejoined }: World,
  { phase, up }: Disk,
  ordinal: number,
): DiskReport | undefined {
  if (!up) return undefined;
  const voters = ordinals(disks.length);
  switch (phase) {
    case 'gone':
      return undefined;
    case 'untouched':
      return diskReport(ordinal);
    case 'superseded':
      return diskReport(ordinal, { supersededBy: NEW_LINEAGE });
    case 'prepared':
    case 'copied':
      return inReset(ordinal, 'PREPARED');
    case 'committed':
      return inReset(ordinal, 'COMMITTED', { voters });
    case 'closed':
      return inReset(ordinal, 'CLOSED', { voters });
    case 'reopened':
      return reopened(ordinal, ordinals(disks.length + Number(rejoined)));
  }
}

/** The one beside the survivors: lost, turned away by the new history, or a new member of it. */
function others({ leftBehind, rejoined, disks }: World): DiskReport | undefined {
  if (rejoined) return reopened(disks.length);
  if (leftBehind === 'away') return undefined;
  return diskReport(disks.length, { supersededBy: NEW_LINEAGE });
}

function assessmentOf({ disks, leftBehind, changed }: World): Assessment {
  const replicas = [
    ...disks.map((disk, ordinal) => replica(ordinal, stateOf(disk))),
    replica(disks.length, leftBehind === 'away' ? 'Lost' : 'Superseded'),
  ];
  if (disks.some((disk) => stateOf(disk) !== 'Read')) {
    const outcome = {
      type: 'incomplete',
      message: 'one is not read',
      losslessAlternatives: [],
    } as const;
    return { replicas, outcome };
  }
  const other = { hash: OTHER_HASH, needsAcceptUnfenced: [nameOf(disks.length)] };
  return planned(planOf(disks.length, changed ? other : {}), replicas);
}

function stateOf({ phase, up }: Disk): 'Read' | 'Lost' | 'Starting' {
  if (phase === 'gone') return 'Lost';
  return up && OLD.includes(phase) ? 'Read' : 'Starting';
}

const OLD: readonly DiskPhase[] = ['untouched', 'prepared', 'copied'];

/** A majority of the survivors leads the new history. */
function leaderOf({ disks, oldLeader, rejoined }: World): GroupSeen | undefined {
  const count = disks.length;
  if (oldLeader) return groupOf(LINEAGE, [count]);
  const over = ordinals(count).filter((ordinal) => hasGoneOver(disks[ordinal]));
  if (over.length * 2 <= count) return undefined;
  const voters = ordinals(count + Number(rejoined)).map((ordinal) => {
    return { ordinal, participating: ordinal === count || over.includes(ordinal) };
  });
  return groupOf(NEW_LINEAGE, over, { voters });
}

/** It serves in the new history. */
export function hasGoneOver(disk: Disk | undefined): boolean {
  return disk?.up === true && (disk.phase === 'committed' || disk.phase === 'reopened');
}

/** What the server of a survivor does when a call reaches it. */
export function serve(
  world: World,
  { type, ordinal }: { readonly type: ResetCall['type']; readonly ordinal: number },
): { readonly world: World; readonly refused: boolean } {
  const { disks } = world;
  if (ordinal === disks.length) {
    return {
      world: { ...world, leftBehind: type === 'undo' ? 'away' : world.leftBehind },
      refused: false,
    };
  }
  const phase = disks[ordinal]?.phase ?? 'untouched';
  const isStubborn = world.stubborn && ordinal === disks.length - 1 && type === 'prepare';
  const next = isStubborn && phase === 'untouched' ? undefined : AFTER[type][phase];
  if (next === undefined) return { world, refused: true };
  // The safety copy is brought back by the next start of the server.
  const restarts = type === 'undo' && (phase === 'closed' || phase === 'superseded');
  return { world: withDisk(world, ordinal, { phase: next, up: !restarts }), refused: false };
}

export function withDisk(world: World, ordinal: number, more: Partial<Disk>): World {
  const disks = world.disks.map((disk, at) => (at === ordinal ? { ...disk, ...more } : disk));
  return { ...world, disks, everReopened: world.everReopened || more.phase === 'reopened' };
}

/** What each call makes of a disk; what is missing is refused. */
const AFTER: Readonly<Record<ResetCall['type'], Readonly<Partial<Record<DiskPhase, DiskPhase>>>>> =
  {
    prepare: {
      untouched: 'copied',
      prepared: 'copied',
      copied: 'copied',
      committed: 'committed',
      closed: 'closed',
      reopened: 'reopened',
    },
    commit: {
      prepared: 'committed',
      copied: 'committed',
      committed: 'committed',
      closed: 'closed',
      reopened: 'reopened',
    },
    reopen: { committed: 'reopened', reopened: 'reopened' },
    close: { committed: 'closed', closed: 'closed' },
    undo: {
      prepared: 'untouched',
      copied: 'untouched',
      closed: 'untouched',
      superseded: 'untouched',
    },
  };
