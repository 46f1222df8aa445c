import type { Chart } from '../report/chart.ts';
import { fillBy, patientClient } from '../systems/atomicraft-client.ts';
import {
  atomicraft,
  buildPeers,
  etcd,
  type AtomicraftTarget,
  type TargetOptions,
} from '../systems/targets.ts';
import type { SlotLength } from '../systems/slot.ts';
import { QUICK_FILL_IN_FLIGHT, type FillableTarget } from '../systems/target.ts';

/** What every kind of measurement is told. */
export type ModeOptions = TargetOptions & {
  /** What is measured beside our servers, in turn with them. */
  readonly peer?: 'etcd';
  readonly print: (line: string) => void;
  /** Of one slot of load. */
  readonly length: SlotLength;
  /** Slots of each kind. */
  readonly rounds: number;
};

/** What a measurement gives. */
export type Outcome<Data = Readonly<Record<string, unknown>>> = {
  /** In Markdown, for people. */
  readonly table: string;
  /** For programs. */
  readonly data: Data;
  readonly chart?: Chart;
  /** Operations that failed though no server was killed. */
  readonly failures: number;
};

/** For our servers: none takes a snapshot by itself. */
export const NO_SNAPSHOTS = ['--snapshot_interval=0', '--snapshot_log_bytes=0'] as const;

/** For our servers: each batch of a client is a log entry. */
export const ENTRY_PER_BATCH = '--entry_operations_max=1';

/** Starts our group with a log of so many entries: one write each, to the counters from 0 up in turn. */
export async function startWithLog(
  running: AsyncDisposableStack,
  options: ModeOptions,
  { entries, counters }: { readonly entries: number; readonly counters: number },
): Promise<AtomicraftTarget> {
  const { stop, print } = options;
  const own = await atomicraft(running, { ...options, flags: [...NO_SNAPSHOTS, ENTRY_PER_BATCH] });
  print(`${own.system}: writing ${String(entries)} log entries`);
  await using client = patientClient(own.servers.cluster.conf, { operationsPerBatchMax: 1 });
  await fillBy(client, { counters, writes: entries, inFlight: QUICK_FILL_IN_FLIGHT, stop });
  return own;
}

/** Starts the group of the peer, if one is asked for. */
export async function startPeers(
  running: AsyncDisposableStack,
  options: ModeOptions,
): Promise<readonly FillableTarget[]> {
  if (options.peer === undefined) return [];
  return [await etcd(running, await buildPeers(options.print), options)];
}

/** Starts our group, with `flags`, and that of the peer, if one is asked for. */
export async function startTargets(
  running: AsyncDisposableStack,
  options: ModeOptions,
  flags: readonly string[] = [],
): Promise<readonly [AtomicraftTarget, ...FillableTarget[]]> {
  const own = await atomicraft(running, { ...options, flags });
  return [own, ...(await startPeers(running, options))];
}
