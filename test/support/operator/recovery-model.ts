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
  ObservedRecoveryGroup,
  LastCall,
  RecoveryObservation,
  ResetCall,
} from '../../../operator/recovery/recovery-observation.ts';
import {
  observedCluster,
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
} from './recovery-observations.ts';

/** The state of a survivor's disk. `copied` has a complete safety copy; `prepared` does not yet. */
export type DiskPhase =
  | 'untouched'
  | 'prepared'
  | 'copied'
  | 'committed'
  | 'closed'
  | 'reopened'
  | 'superseded'
  /** The volume is lost. */
  | 'gone';

/** The digit of each phase in a state key. */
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
const CALL_DIGITS = { prepare: 0, commit: 1, reopen: 2, close: 3, undo: 4, raise: 5 } as const;

export type Disk = { readonly phase: DiskPhase; readonly up: boolean };

/** The status that the operator has recorded. */
export type RecordedStatus = {
  readonly state: RecoveryState | undefined;
  readonly plan: RecoveryPlan | undefined;
  readonly message: string;
  /**
   * Distinguishes statuses that can behave differently. The message matters only in state Stale.
   */
  readonly key: string;
};

/**
 * The model state of one recovery: the survivors' disks, one member that was left behind, the
 * status, the operator's memory, a call in flight, and the spec.
 */
export type ModelState = {
  readonly disks: readonly Disk[];
  readonly leftBehind: 'away' | 'superseded';
  readonly recorded: RecordedStatus;
  /** Index in ORDER of the latest state ever recorded. */
  readonly furthest: number;
  readonly resolution: RecoverySpec['resolution'];
  readonly approved: boolean;
  /** The observed state differs from the plan's: a missing member may be running. */
  readonly changed: boolean;
  /** The lost members have returned and elected a leader without the survivors. */
  readonly oldLeader: boolean;
  /** The last survivor's server rejects every plan. */
  readonly rejectsPlan: boolean;
  readonly response: 'all' | 'rejected' | undefined;
  readonly late: ResetCall | undefined;
  readonly rejoined: boolean;
  /** A survivor has accepted writes. Stays true even if its disk is lost. */
  readonly everReopened: boolean;
};

const FLAGS = [
  'approved',
  'changed',
  'oldLeader',
  'rejectsPlan',
  'rejoined',
  'everReopened',
] as const;

export const RESOLUTIONS = recoverySpecSchema.shape.resolution.unwrap().options;

/** The states of a successful recovery, in order. */
export const ORDER: readonly RecoveryState[] = [
  'Detected',
  'Planned',
  'Approved',
  'Fencing',
  'SafetyCopy',
  'Resetting',
  'Verifying',
  'ReadOnly',
  'Reopened',
  'Rejoining',
];

export function recorded(
  state: RecoveryState | undefined,
  plan: RecoveryPlan | undefined,
  message = '',
): RecordedStatus {
  const kept = state === 'Stale' ? message : '';
  const planKey =
    plan === undefined ? '' : `${plan.hash},${plan.loss.slice(0, 3)},${plan.survivors.join()}`;
  return { state, plan, message, key: `${state ?? ''}|${planKey}|${kept}` };
}

const RECORDED_MAX = 1_024;
const numbers = new Map<string, number>();

/** Returns a number below RECORDED_MAX that is unique to the status key. */
function numberOf({ key }: RecordedStatus): number {
  const number = numbers.get(key) ?? numbers.size;
  assert(number < RECORDED_MAX, 'too many distinct statuses for the state key');
  numbers.set(key, number);
  return number;
}

export const NOTHING: RecordedStatus = recorded(undefined, undefined);

export function initialState(survivors: number): ModelState {
  return {
    disks: ordinals(survivors).map(() => ({ phase: 'untouched', up: true })),
    leftBehind: 'away',
    recorded: NOTHING,
    furthest: 0,
    resolution: 'None',
    approved: false,
    changed: false,
    oldLeader: false,
    rejectsPlan: false,
    response: undefined,
    late: undefined,
    rejoined: false,
    everReopened: false,
  };
}

/**
 * Returns a key that distinguishes model states that can behave differently. It is a mixed-radix
 * number with one digit per component, because there are hundreds of thousands of states.
 */
export function keyOf(model: ModelState): number {
  const { late, recorded, furthest } = model;
  const call = late === undefined ? 0 : 1 + CALL_DIGITS[late.type] * 4 + (late.members[0] ?? 0);
  return (situationOf(model, recorded) * 32 + call) * ORDER.length + furthest;
}

/** Returns a key for the inputs of a reconciliation that reads the status `recorded`. */
export function situationOf(model: ModelState, recorded: RecordedStatus): number {
  const { response } = model;
  let key = 1;
  for (const { phase, up } of model.disks) key = key * 16 + PHASE_DIGITS[phase] * 2 + Number(up);
  key = key * RECORDED_MAX + numberOf(recorded);
  key = key * RESOLUTIONS.length + RESOLUTIONS.indexOf(model.resolution);
  key = key * 3 + (response === undefined ? 0 : response === 'all' ? 1 : 2);
  for (const flag of FLAGS) key = key * 2 + Number(model[flag]);
  return key * 2 + Number(model.leftBehind === 'away');
}

/** Formats a model state for a violation trace. */
export function describe(model: ModelState): string {
  const { disks, leftBehind, recorded, furthest, resolution, response, late } = model;
  const survivors = disks.map(({ phase, up }) => `${phase}${up ? '+' : '-'}`);
  const call = late && `late ${late.type} ${late.members.join()}`;
  const flags = FLAGS.filter((flag) => model[flag]);
  return [...survivors, leftBehind, recorded.key, furthest, resolution, call, response, ...flags]
    .filter(Boolean)
    .join(' ');
}

/** Returns the observation of a model state, with the current or an earlier status. */
export function observeModel(
  model: ModelState,
  { state, plan, message }: RecordedStatus,
): RecoveryObservation {
  const { disks, resolution, approved, response } = model;
  const count = disks.length;
  const reports = [...disks.map((disk, ordinal) => reportOf(model, disk, ordinal)), others(model)];
  const assessment = assessmentOf(model);
  const replicas = ordinals(count).map((ordinal) => replica(ordinal, 'Read'));
  return {
    name: 'c-recovery-1',
    now: NOW,
    olderUnfinished: undefined,
    spec: spec({ resolution, approvedPlanHash: approved ? HASH : '' }),
    status: { ...(state && { state }), ...(plan && { plan, replicas }), message },
    lastCall: response && lastCall(response, count),
    cluster: observedCluster({ replicas: count + 1 }),
    inventory: inventoryOf(reports),
    assessment,
    approvalRejection: undefined,
    group: leaderOf(model),
  };
}

function lastCall(response: 'all' | 'rejected', count: number): LastCall {
  const member = nameOf(count - 1);
  const failure = { member, code: 'ESTALE', message: 'it is stale', rejected: true };
  const call = { type: 'prepare', planHash: HASH, members: ordinals(count) } as const;
  return { ...call, failure: response === 'all' ? undefined : failure };
}

function reportOf(
  { disks, rejoined }: ModelState,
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

/** Returns the report of the one non-survivor: lost, superseded, or rejoined in the new lineage. */
function others({ leftBehind, rejoined, disks }: ModelState): DiskReport | undefined {
  if (rejoined) return reopened(disks.length);
  if (leftBehind === 'away') return undefined;
  return diskReport(disks.length, { supersededBy: NEW_LINEAGE });
}

function assessmentOf({ disks, leftBehind, changed }: ModelState): Assessment {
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

/**
 * Returns the group if the old lineage has a leader or a majority of survivors serves the new one.
 */
function leaderOf({ disks, oldLeader, rejoined }: ModelState): ObservedRecoveryGroup | undefined {
  const count = disks.length;
  if (oldLeader) return groupOf(LINEAGE, [count]);
  const over = ordinals(count).filter((ordinal) => servesNewLineage(disks[ordinal]));
  if (over.length * 2 <= count) return undefined;
  const voters = ordinals(count + Number(rejoined)).map((ordinal) => {
    return { ordinal, participating: ordinal === count || over.includes(ordinal) };
  });
  return groupOf(NEW_LINEAGE, over, { voters });
}

/** Whether the disk's server is up and serves the new lineage. */
export function servesNewLineage(disk: Disk | undefined): boolean {
  return disk?.up === true && (disk.phase === 'committed' || disk.phase === 'reopened');
}

/** Applies a call to a survivor's disk, as its server would. */
export function serve(
  model: ModelState,
  { type, ordinal }: { readonly type: ResetCall['type']; readonly ordinal: number },
): { readonly model: ModelState; readonly rejected: boolean } {
  const { disks } = model;
  if (ordinal === disks.length) {
    return {
      model: { ...model, leftBehind: type === 'undo' ? 'away' : model.leftBehind },
      rejected: false,
    };
  }
  const phase = disks[ordinal]?.phase ?? 'untouched';
  const rejects = model.rejectsPlan && ordinal === disks.length - 1 && type === 'prepare';
  const next = rejects && phase === 'untouched' ? undefined : AFTER[type][phase];
  if (next === undefined) return { model, rejected: true };
  // The server restores the safety copy when it next starts.
  const restarts = type === 'undo' && (phase === 'closed' || phase === 'superseded');
  return { model: withDisk(model, ordinal, { phase: next, up: !restarts }), rejected: false };
}

export function withDisk(model: ModelState, ordinal: number, more: Partial<Disk>): ModelState {
  const disks = model.disks.map((disk, at) => (at === ordinal ? { ...disk, ...more } : disk));
  return { ...model, disks, everReopened: model.everReopened || more.phase === 'reopened' };
}

/** The disk phase after each call. A call is rejected in the phases that are not listed. */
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
    raise: { committed: 'committed' },
    reopen: { committed: 'reopened', reopened: 'reopened' },
    close: { committed: 'closed', closed: 'closed' },
    undo: {
      prepared: 'untouched',
      copied: 'untouched',
      closed: 'untouched',
      superseded: 'untouched',
    },
  };
