import { setTimeout as pause } from 'node:timers/promises';
import { CALLERS } from '../comparison/contender.ts';
import { withError } from '../report/estimate.ts';
import { watchRun } from '../report/source.ts';
import { table } from '../report/table.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { createCredentials } from '../systems/credentials.ts';
import { GoClient } from '../systems/go-client.ts';
import { buildPeers } from '../systems/targets.ts';
import type { ModeOptions, Outcome } from './mode.ts';

/** Less than a third of the capacity on two cores. */
const PER_SECOND = 2_000;
/** With one key, a snapshot would cost nothing. */
const KEYS = 100_000;
/** Much shorter than the time between two snapshots of a member. */
const SCRAPE_INTERVAL_MS = 2_000;

export type Latency = {
  readonly source: string;
  readonly perSecond: number;
  readonly keys: number;
  readonly seconds: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  readonly maxUs: number;
  /** How many snapshots each member has taken during the timed calls. */
  readonly snapshots: readonly number[];
};

/** The index of each member's snapshot, read at some time between `fromMs` and `toMs`. */
type Scrape = {
  readonly fromMs: number;
  readonly toMs: number;
  readonly indexes: readonly number[];
};

/** Sends INCR to all members at a fixed rate, and times each call from when it was due. */
export async function measureLatency(options: ModeOptions): Promise<Outcome<Latency>> {
  const { length, stop, print } = options;
  const program = await buildPeers(print);
  const sourceOf = await watchRun();
  await using running = new AsyncDisposableStack();
  const credentials = await createCredentials(running);
  const { flags } = credentials;
  const servers = running.use(await AtomicraftServers.start({ resp: true, flags }));
  const client = running.use(new GoClient(program, 'resp-load', credentials));
  await servers.healthy();
  print(`latency: ${PER_SECOND} calls a second, for ${length.durationMs / 1_000} s`);
  const addresses = servers.cluster.servers.map(({ respPort }) => `127.0.0.1:${respPort}`);
  const ended = new AbortController();
  const load = client.increment(addresses.join(','), {
    ...length,
    request: 'random-incr',
    keys: KEYS,
    inFlight: CALLERS,
    perSecond: PER_SECOND,
    completesSchedule: true,
    wait: 'none',
  });
  const [outcome, scrapes] = await Promise.all([
    load.finally(() => {
      ended.abort();
    }),
    scrapeUntil(ended.signal, servers, stop),
  ]);
  const { startedAtMs } = outcome;
  const data = {
    ...outcome,
    source: sourceOf(`${outcome.operations.toLocaleString('en-US')} calls`),
    perSecond: PER_SECOND,
    keys: KEYS,
    seconds: length.durationMs / 1_000,
    snapshots: snapshotsBetween(startedAtMs, startedAtMs + length.durationMs, scrapes),
  };
  const failures = outcome.failures + Math.abs(outcome.discrepancy);
  return { table: `${data.source}\n\n${latencyTableOf(data)}`, data, failures };
}

async function scrapeUntil(
  ended: AbortSignal,
  servers: AtomicraftServers,
  stop: AbortSignal,
): Promise<readonly Scrape[]> {
  const scrapes: Scrape[] = [];
  while (!ended.aborted) {
    const fromMs = Date.now();
    // A server that stalls for seconds must show in the latency instead of ending the run.
    const indexes = await servers.metric('raft_snapshot_index').catch(() => undefined);
    if (indexes !== undefined) scrapes.push({ fromMs, toMs: Date.now(), indexes });
    await pause(SCRAPE_INTERVAL_MS, undefined, { signal: stop });
  }
  return scrapes;
}

/** Counts for each member the snapshots that it has certainly completed between two times. */
export function snapshotsBetween(
  startMs: number,
  endMs: number,
  scrapes: readonly Scrape[],
): readonly number[] {
  const within = scrapes.filter(({ fromMs, toMs }) => fromMs >= startMs && toMs <= endMs);
  return (scrapes[0]?.indexes ?? []).map((_, member) =>
    Math.max(0, new Set(within.map(({ indexes }) => indexes[member])).size - 1),
  );
}

/** Formats a latency such as `12.3 ms`. */
export const millisecondsOf = (us: number): string =>
  withError({ value: us / 1_000, factor: Infinity }, ' ms');

/** Returns a sentence about the load and its snapshots, and a table of the percentiles. */
export function latencyTableOf(latency: Latency): string {
  const { perSecond, keys, seconds, snapshots, p50Us, p99Us, p999Us, maxUs } = latency;
  const [rate, keyCount] = [perSecond, keys].map((count) => count.toLocaleString('en-US'));
  return [
    `${rate} calls a second on ${keyCount} keys for ${seconds} s. The members took ${snapshots.join(' + ')} snapshots meanwhile.`,
    table([
      ['Median', '99th percentile', '99.9th percentile', 'Slowest call'],
      [p50Us, p99Us, p999Us, maxUs].map(millisecondsOf),
    ]),
  ].join('\n\n');
}
