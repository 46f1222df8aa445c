import { SimulationRandom } from './random.ts';
import { DEFAULT_KEYSPACE } from '../../common/model/keyspace.ts';

/** Fault kinds for a group with fixed membership. Each seed draws a subset (swarm testing). */
const STEADY_KINDS = [
  'kill',
  'powerLoss',
  'pause',
  'partition',
  'oneWayCut',
  'reset',
  'loss',
  'duplicates',
  'reordering',
  'latency',
  'slowDisk',
  'syncError',
  'diskFull',
  'transfer',
  'snapshot',
  'readonly',
] as const;

/** Further fault kinds, drawn from a separate stream so that they do not change existing seeds. */
const OTHER_KINDS = ['membership', 'diskLoss', 'corruption', 'slowReads'] as const;

/** Faults that leave a member responsive, so that it appears healthy unless they are detected. */
const SILENT_KINDS = [
  'stalledSync',
  'staleCopy',
  'diskFilled',
  'bitRot',
  'memoryFlip',
  'emptyReset',
] as const;

export const FAULT_KINDS = [
  ...STEADY_KINDS,
  ...OTHER_KINDS,
  ...SILENT_KINDS,
  'shutdown',
  'split',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** The configuration, workload and faults of one simulated group. */
export type Settings = {
  readonly seed: number;
  /** The initial number of voters. */
  readonly servers: number;
  /** The number of running servers that are waiting to be added. */
  readonly spares: number;
  readonly clients: number;
  /** Mean time between two operations of one client. */
  readonly thinkMs: number;
  readonly registers: number;
  readonly faultKinds: ReadonlySet<FaultKind>;
  /** Mean time between two faults. */
  readonly faultIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly clockDriftMaxMs: number;
  readonly leaderLease: boolean;
  /** Whether clients send some reads to a random member. */
  readonly memberReads: boolean;
  /** Maximum relative error of each clock's rate. */
  readonly clockRateError: number;
  readonly segmentBytesMax: number;
  readonly snapshotLogBytes: number;
  readonly snapshotIntervalMs: number;
  readonly appendBytesMax: number;
  readonly inFlightEntriesMax: number;
  readonly latencyMs: number;
  readonly syncMs: number;
  /** Requests that arrive within this time are proposed as one batch. */
  readonly turnMs: number;
  /** Whether the group loses its majority and the survivors are reset. */
  readonly recovery: boolean;
  /** Whether the run ends with stale copies of disks that form a majority. */
  readonly staleMajority: boolean;
  /** Whether clients write values that need all 64 bits. */
  readonly hugeValues: boolean;
  /** Maximum number of exactly-once sessions. The least recently used session is evicted first. */
  readonly sessionsMax: number;
  /** Whether a server's election timeout changes on each restart. */
  readonly otherTimeouts: boolean;
  /** The share of calls that use names, adds, expiry, transactions or list. */
  readonly namedShare: number;
  /** The share of the named calls on counters that are events, draws or saturating adds. */
  readonly eventShare: number;
  /** The chance that a client sends procedures instead of a call. */
  readonly procedureShare: number;
  /** The number of callers that wait for locks, besides the clients. */
  readonly lockCallers: number;
  /** The share of the clients' calls and procedures that use the same locks without waiting, or their keys. */
  readonly lockShare: number;
  /** The number of callers that give up on a request for a lock, and unlock its token. */
  readonly lockQuitters: number;
  /** With such callers, the chance that a request for a lock is delayed between two members. */
  readonly lockDelayChance: number;
  /** The size of each generation of a member's records of unlocks. One record has about 130 bytes. */
  readonly unlockBytesMax: number;
  /** The share of the run after which servers begin to be upgraded. */
  readonly upgradeAfter: number | undefined;
  /** The share of the calls in `namedShare` that use the rows that only members may send. */
  readonly modifierShare: number;
  /** The share of the calls in `namedShare` that use texts. Above 0, clients also use databases. */
  readonly textShare: number;
  /** The share of the other calls in `namedShare` that use reservations or rates. */
  readonly budgetShare: number;
  /** The share of those that use keys or IDs that other operations also change. */
  readonly overlapShare: number;
  /** Whether servers give some writes a short timeout, and commit a barrier after an unknown outcome. */
  readonly barriers: boolean;
  readonly memoryBudgetBytes: number;
  readonly requestWindowMs: number;
  readonly requestBytesMax: number;
  /** Maximum number of sessions of members that forward writes. */
  readonly forwardersMax: number;
  /** Maximum number of operations whose results the group stores for one such member. */
  readonly forwardWindowMax: number;
  /** The keyspaces of the clients, which use the same keys and request IDs in each. */
  readonly keyspaces: readonly string[];
  /** Some servers desire these limits, some half of them and some none, so leaders change them. */
  readonly keyspaceLimits: ReadonlyMap<string, number>;
  /** The chance that a client outside the default keyspace deletes its keyspace instead of a call. */
  readonly deleteChance: number;
};

const SERVER_COUNTS = [1, 3, 3, 3, 3, 3, 5, 5] as const;
const SERVER_COUNTS_TO_LOSE = [3, 3, 3, 3, 4, 5, 5, 7] as const;
const SEGMENT_BYTES = [1_024, 4_096, 16_384, 262_144] as const;
const SNAPSHOT_LOG_BYTES = [400, 2_000, 20_000] as const;
const APPEND_BYTES = [64, 1_024, 65_536] as const;

const TURNS_MS = [0, 10, 50] as const;

export const KEYSPACES = [DEFAULT_KEYSPACE, 'api', 'shop'] as const;

const AMPLE_BYTES = 1 << 24;
/** A request window that is longer than any client retries or any message is delayed. */
export const LONG_WINDOW_MS = 120_000;

/** Draws the settings for a seed. Each fault kind is enabled in about half of the seeds. */
export function drawSettings(seed: number): Settings {
  const steady = drawSteadySettings(seed);
  const random = new SimulationRandom(seed, 'members');
  const kinds = OTHER_KINDS.filter(() => random.chance(0.5));
  const faultKinds = new Set<FaultKind>([...steady.faultKinds, ...kinds]);
  const spares = kinds.includes('membership') ? random.integer(1, 3) : 0;
  const hugeValues = random.chance(0.5);
  if (random.chance(0.5)) faultKinds.add('shutdown');
  const silent = new SimulationRandom(seed, 'silent faults');
  for (const kind of SILENT_KINDS) if (silent.chance(0.5)) faultKinds.add(kind);
  if (new SimulationRandom(seed, 'has splits').chance(0.75)) faultKinds.add('split');
  const sessionsMax = random.chance(0.2) ? 2 : steady.sessionsMax;
  const otherTimeouts = random.chance(0.2);
  const memberReads = new SimulationRandom(seed, 'member reads').chance(0.5);
  return {
    ...steady,
    faultKinds,
    spares,
    hugeValues,
    sessionsMax,
    otherTimeouts,
    memberReads,
    staleMajority: new SimulationRandom(seed, 'ending').chance(0.2),
  };
}

/** Draws the settings for a group that loses its majority. */
export function drawRecoverySettings(seed: number): Settings {
  const steady = drawSteadySettings(seed);
  const random = new SimulationRandom(seed, 'lost majority');
  const clients = random.integer(3, 6);
  return {
    ...steady,
    clients,
    recovery: true,
    // Every client must write after a recovery, and a full keyspace rejects new request IDs.
    keyspaceLimits: new Map(),
    servers: random.pick(SERVER_COUNTS_TO_LOSE) ?? 3,
    thinkMs: (clients * 1000) / random.integer(8, 16),
    faultIntervalMs: random.between(2_500, 8_000),
  };
}

/** Draws the settings for a group with fixed membership. */
export function drawSteadySettings(seed: number): Settings {
  const random = new SimulationRandom(seed, 'settings');
  const clients = random.integer(3, 10);
  const leaderLease = random.chance(0.5);
  const electionTimeoutMs = 1000;
  const counters = drawCounterSettings(new SimulationRandom(seed, 'counters'));
  return {
    seed,
    servers: random.pick(SERVER_COUNTS) ?? 3,
    spares: 0,
    hugeValues: false,
    recovery: false,
    staleMajority: false,
    sessionsMax: 4_096,
    otherTimeouts: false,
    clients,
    thinkMs: (clients * 1000) / random.integer(20, 40),
    registers: random.integer(1, 5),
    faultKinds: drawKinds(random),
    faultIntervalMs: random.between(1_500, 5_000),
    electionTimeoutMs,
    clockDriftMaxMs: leaderLease ? 200 : 0,
    leaderLease,
    memberReads: false,
    clockRateError: random.chance(0.5) ? 0.05 : 0,
    segmentBytesMax: random.pick(SEGMENT_BYTES) ?? 262_144,
    snapshotLogBytes: random.chance(0.5) ? (random.pick(SNAPSHOT_LOG_BYTES) ?? 2_000) : 0,
    snapshotIntervalMs: random.chance(0.3) ? random.integer(500, 10_000) : 0,
    appendBytesMax: random.chance(0.5) ? (random.pick(APPEND_BYTES) ?? 1_024) : 524_288,
    inFlightEntriesMax: random.chance(0.5) ? random.integer(1, 16) : 4_096,
    latencyMs: random.between(0.2, 5),
    syncMs: random.between(0.1, 3),
    turnMs: new SimulationRandom(seed, 'turns').pick(TURNS_MS) ?? 0,
    ...counters,
    ...drawKeyspaceSettings(new SimulationRandom(seed, 'keyspaces'), counters.memoryBudgetBytes),
    ...drawRedisSettings(new SimulationRandom(seed, 'redis')),
    ...drawBudgetSettings(new SimulationRandom(seed, 'budgets')),
    ...drawEventSettings(new SimulationRandom(seed, 'events')),
    ...drawTextSettings(new SimulationRandom(seed, 'texts')),
    ...drawProcedureSettings(new SimulationRandom(seed, 'procedures')),
    ...drawLockSettings(new SimulationRandom(seed, 'locks')),
    ...drawUnlockSettings(new SimulationRandom(seed, 'unlocks')),
  };
}

/** The limits within a small budget can add up to more than it. */
function drawKeyspaceSettings(random: SimulationRandom, budgetBytes: number) {
  const keyspaces = KEYSPACES.slice(0, random.pick([1, 2, 3, 3]));
  const drawLimit = (): number =>
    budgetBytes === AMPLE_BYTES
      ? random.integer(1_500, 6_000)
      : Math.ceil((budgetBytes * random.integer(1, 3)) / 4);
  const limited = keyspaces.slice(1).filter(() => random.chance(0.5));
  return {
    keyspaces,
    keyspaceLimits: new Map(limited.map((name) => [name, drawLimit()])),
    deleteChance: random.pick([0, 0.005, 0.03]) ?? 0,
  };
}

function drawBudgetSettings(random: SimulationRandom) {
  return {
    budgetShare: random.pick([0, 0.3, 0.6, 0.6]) ?? 0,
    overlapShare: random.pick([0.2, 0.5]) ?? 0,
  };
}

function drawEventSettings(random: SimulationRandom) {
  return { eventShare: random.pick([0, 0.15, 0.3]) ?? 0 };
}

function drawTextSettings(random: SimulationRandom) {
  return { textShare: random.pick([0, 0, 0.2, 0.4]) ?? 0 };
}

function drawProcedureSettings(random: SimulationRandom) {
  return { procedureShare: random.pick([0, 0.05, 0.05, 0.1, 0.1, 0.1, 0.2, 0.4]) ?? 0 };
}

function drawLockSettings(random: SimulationRandom) {
  if (random.chance(0.15)) return { lockCallers: 0, lockShare: 0 };
  return { lockCallers: random.integer(3, 6), lockShare: random.pick([0.05, 0.15]) ?? 0 };
}

function drawUnlockSettings(random: SimulationRandom) {
  return {
    lockQuitters: random.pick([0, 1, 2, 3]) ?? 0,
    lockDelayChance: random.pick([0.05, 0.2]) ?? 0,
    unlockBytesMax: random.pick([100, 1_000, AMPLE_BYTES]) ?? AMPLE_BYTES,
  };
}

function drawRedisSettings(random: SimulationRandom) {
  return {
    modifierShare: random.pick([0, 0.3, 0.6]) ?? 0,
    barriers: random.chance(0.5),
  };
}

function drawCounterSettings(random: SimulationRandom) {
  const requestWindowMs = random.pick([500, 4_000, LONG_WINDOW_MS]) ?? LONG_WINDOW_MS;
  // A small table with a long window would reject writes for the rest of the run.
  const isTableSmall = requestWindowMs < LONG_WINDOW_MS && random.chance(0.5);
  return {
    namedShare: random.pick([0.2, 0.5, 0.9]) ?? 0.5,
    upgradeAfter: random.chance(0.3) ? random.between(0.05, 0.5) : undefined,
    memoryBudgetBytes: random.chance(0.3) ? random.integer(400, 1_400) : AMPLE_BYTES,
    requestWindowMs,
    requestBytesMax: isTableSmall ? random.integer(500, 5_000) : AMPLE_BYTES,
    forwardersMax: random.chance(0.15) ? 2 : 1_024,
    forwardWindowMax: random.chance(0.2) ? 4 : 4_096,
  };
}

/** Fault kinds that can cause a leader change. */
const DEPOSING: readonly FaultKind[] = ['kill', 'powerLoss', 'pause', 'partition', 'transfer'];

function drawKinds(random: SimulationRandom): ReadonlySet<FaultKind> {
  const kinds = new Set<FaultKind>(STEADY_KINDS.filter(() => random.chance(0.5)));
  if (!DEPOSING.some((kind) => kinds.has(kind))) kinds.add(random.pick(DEPOSING) ?? 'kill');
  return kinds;
}
