import type { Bug } from '../bug.ts';
import type { Settings } from '../settings.ts';

/** The product with a bug in it, as the simulation runs it. */
export type Mutant = {
  /** What this product does, as a sentence without its subject. */
  readonly name: string;
  readonly bug: Bug;
  /** How its world differs from that of the others. */
  readonly settings?: Partial<Settings>;
};

/** Much that can depose a leader behind its back, one register, no leases. */
export const ROUGH_WORLD: Partial<Settings> = {
  servers: 5,
  spares: 0,
  clients: 10,
  thinkMs: 100,
  registers: 1,
  leaderLease: false,
  clockDriftMaxMs: 0,
  clockRateError: 0.05,
  faultKinds: new Set(['kill', 'pause', 'partition', 'oneWayCut', 'loss', 'latency']),
  faultIntervalMs: 1_000,
};

/** Machines lose their power all the time. */
export const POWER_CUTS: Partial<Settings> = {
  servers: 3,
  faultKinds: new Set(['powerLoss', 'partition', 'slowDisk']),
  faultIntervalMs: 700,
};

/** Members come and go, and leaders with them. */
export const MEMBERS_CHANGE: Partial<Settings> = {
  servers: 3,
  spares: 3,
  thinkMs: 300,
  faultKinds: new Set(['membership', 'kill', 'partition', 'transfer', 'latency']),
  faultIntervalMs: 500,
};

/** A follower that is behind is brought up to date entry by entry. */
export const SMALL_APPENDS: Partial<Settings> = { appendBytesMax: 64, faultIntervalMs: 600 };
