import { fillBy, benchClient } from '../systems/atomicraft-client.ts';
import {
  atomicraft,
  buildPeers,
  etcd,
  type AtomicraftTarget,
  type TargetOptions,
} from '../systems/targets.ts';
import {
  HANG_GUARD_MS,
  QUICK_FILL_IN_FLIGHT,
  type SlotLength,
  type Target,
} from '../systems/target.ts';

/** Options common to all measurement modes. */
export type ModeOptions = TargetOptions & {
  /** System to compare with. It is measured alternately with our servers. */
  readonly peer?: 'etcd';
  readonly print: (line: string) => void;
  /** Warm-up and measured duration of one slot. */
  readonly length: SlotLength;
  /** Number of slots of each kind. */
  readonly rounds: number;
};

/** Result of a measurement. */
export type Outcome<Data = Readonly<Record<string, unknown>>> = {
  /** Human-readable result in Markdown. */
  readonly table: string;
  /** Machine-readable result. */
  readonly data: Data;
  /** The number of failed calls, wrong results and regressions. Any of them fails the run. */
  readonly failures: number;
};

/** Server flags that disable automatic snapshots. */
export const NO_SNAPSHOTS = ['--snapshot_interval=0', '--snapshot_log_bytes=0'] as const;

/** Server flag that puts each client batch in its own log entry. */
const ENTRY_PER_BATCH = '--entry_operations_max=1';

/**
 * Starts our group and writes `entries` log entries of one write each, cycling through the
 * counters.
 */
export async function startWithLog(
  running: AsyncDisposableStack,
  options: ModeOptions,
  { entries, counters }: { readonly entries: number; readonly counters: number },
): Promise<AtomicraftTarget> {
  const { stop, print } = options;
  const own = await atomicraft(running, { ...options, flags: [...NO_SNAPSHOTS, ENTRY_PER_BATCH] });
  print(`${own.system}: writing ${String(entries)} log entries`);
  // Each write waits for the thousands of batches before it.
  const settings = { operationsPerBatchMax: 1, timeoutMs: HANG_GUARD_MS };
  await using client = benchClient(own.servers.cluster.conf, settings);
  await fillBy(client, { counters, writes: entries, inFlight: QUICK_FILL_IN_FLIGHT, stop });
  return own;
}

/** Starts the comparison system, if one was requested. */
export async function startPeers(
  running: AsyncDisposableStack,
  options: ModeOptions,
): Promise<readonly Target[]> {
  if (options.peer === undefined) return [];
  return [await etcd(running, await buildPeers(options.print), options)];
}
