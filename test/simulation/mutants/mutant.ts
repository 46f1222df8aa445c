import type { Bug } from './bug.ts';
import type { Settings } from '../settings.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';

/** A variant of the product with one injected bug. */
export type Mutant = {
  /** Describes the bug as a sentence without its subject. */
  readonly name: string;
  readonly bug: Bug;
  /** Simulation settings that override `MUTANT_SETTINGS`. */
  readonly settings?: Partial<Settings>;
};

/** Default settings: frequent faults that depose a leader unnoticed, one register and no leases. */
export const MUTANT_SETTINGS: Partial<Settings> = {
  servers: 5,
  spares: 0,
  clients: 10,
  thinkMs: 100,
  registers: 1,
  namedShare: 0.2,
  modifierShare: 0,
  textShare: 0,
  eventShare: 0,
  procedureShare: 0,
  budgetShare: 0,
  lockCallers: 0,
  lockShare: 0,
  lockQuitters: 0,
  keyspaces: [DEFAULT_KEYSPACE],
  keyspaceLimits: new Map(),
  deleteChance: 0,
  barriers: false,
  upgradeAfter: undefined,
  staleMajority: false,
  leaderLease: false,
  clockDriftMaxMs: 0,
  clockRateError: 0.05,
  faultKinds: new Set(['kill', 'pause', 'partition', 'oneWayCut', 'loss', 'latency']),
  faultIntervalMs: 1_000,
};

/** Frequent power losses. */
export const POWER_CUTS: Partial<Settings> = {
  servers: 3,
  faultKinds: new Set(['powerLoss', 'partition', 'slowDisk']),
  faultIntervalMs: 700,
};

/** Frequent membership and leader changes. */
export const MEMBERS_CHANGE: Partial<Settings> = {
  servers: 3,
  spares: 3,
  thinkMs: 300,
  faultKinds: new Set(['membership', 'kill', 'partition', 'transfer', 'latency']),
  faultIntervalMs: 500,
};

/** Lagging followers catch up one entry at a time. */
export const SMALL_APPENDS: Partial<Settings> = { appendBytesMax: 64, faultIntervalMs: 600 };
