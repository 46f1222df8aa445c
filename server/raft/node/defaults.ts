import type { Incarnation, PeerId } from '../../../common/model/ids.ts';
import { CORE_DEFAULTS, type CoreOptions } from '../core/options.ts';
import type { NodeOptions } from './node-options.ts';

const MIB = 1_048_576;

/** The limits that the node enforces outside the core, with defaults applied. */
export type Limits = {
  readonly snapshotIntervalMs: number;
  readonly snapshotLogBytes: number;
  readonly scrubIntervalMs: number;
  readonly pendingTasksMax: number;
  readonly pendingBytesMax: number;
};

export function resolveLimits<Context>(options: NodeOptions<Context>): Limits {
  return {
    snapshotIntervalMs: options.snapshotIntervalMs ?? 3_600_000,
    snapshotLogBytes: options.snapshotLogBytes ?? 64 * MIB,
    scrubIntervalMs: options.scrubIntervalMs ?? 60_000,
    pendingTasksMax: options.pendingTasksMax ?? 100_000,
    pendingBytesMax: options.pendingBytesMax ?? 64 * MIB,
  };
}

/** Returns the newest format version that the node's state machine can read. */
export function formatVersionMaxOf(options: { readonly formatVersionMax?: number }): number {
  return options.formatVersionMax ?? CORE_DEFAULTS.formatVersionMax;
}

/** Returns the core's options, with defaults applied (braft NodeOptions and flags). */
export function coreOptionsOf<Context>(
  options: Pick<NodeOptions<Context>, 'seed'> & Partial<NodeOptions<Context>>,
  self: { readonly peer: PeerId; readonly incarnation: Incarnation },
): CoreOptions {
  const defaults = CORE_DEFAULTS;
  return {
    ...defaults,
    id: self.peer,
    incarnation: self.incarnation,
    seed: options.seed,
    electionTimeoutMs: options.electionTimeoutMs ?? defaults.electionTimeoutMs,
    clockDriftMaxMs: options.clockDriftMaxMs ?? defaults.clockDriftMaxMs,
    leaderLease: options.leaderLease ?? defaults.leaderLease,
    catchUpTimeoutMs: options.catchUpTimeoutMs ?? defaults.catchUpTimeoutMs,
    catchUpTotalTimeoutMs: options.catchUpTotalTimeoutMs ?? defaults.catchUpTotalTimeoutMs,
    catchUpMarginEntries: options.catchUpMarginEntries ?? defaults.catchUpMarginEntries,
    appendBytesMax: options.appendBytesMax ?? defaults.appendBytesMax,
    inFlightEntriesMax: options.inFlightEntriesMax ?? defaults.inFlightEntriesMax,
    inFlightBytesMax: options.inFlightBytesMax ?? defaults.inFlightBytesMax,
    formatVersionMin: Math.min(options.formatVersionMin ?? 1, formatVersionMaxOf(options)),
    oldestRelease: options.oldestRelease,
    formatVersionMax: formatVersionMaxOf(options),
    formatVersionKept: options.formatVersionKept,
    recentBytesMax: options.recentBytesMax ?? defaults.recentBytesMax,
  };
}
