import { connect, type AtomicClient, type ConnectOptions } from '../../../client/index.ts';
import { runLoad, type LoadTarget } from '../../../server/cli/load/load.ts';
import { FILL_IN_FLIGHT, HANG_GUARD_MS, type LoadOutcome, type LoadPlan } from './target.ts';

export const CLIENT_TIMEOUT_MS = 10_000;

/** Connects a client with the benchmark's long timeout. */
export function benchClient(servers: string, options: Partial<ConnectOptions> = {}): AtomicClient {
  return connect({ servers, timeoutMs: CLIENT_TIMEOUT_MS, ...options });
}

export async function loadBy(
  client: LoadTarget,
  { operation, inFlight, durationMs }: LoadPlan,
  stop: AbortSignal,
): Promise<LoadOutcome> {
  const hung = AbortSignal.timeout(durationMs + HANG_GUARD_MS);
  const { report } = await runLoad(client, {
    inFlight,
    keys: inFlight,
    firstId: 0n,
    warmUpMs: 0,
    paceMs: 0,
    record: false,
    stop: AbortSignal.any([stop, hung]),
    durationMs,
    mix: { get: 0, exchange: 0, cas: 0, [operation]: 1 },
  });
  // runLoad has no timeout of its own for reading the initial counter values.
  if (hung.aborted) throw new Error(`the group does not respond: ${await failureOf(client)}`);
  const { operations, seconds, failures, longestGapMs, latency } = report;
  return {
    operations,
    seconds,
    failures,
    longestGapMs,
    processCpuUs: report.clientCpuUsPerOperation * operations,
    p50Us: latency.p50Us,
    p99Us: latency.p99Us,
  };
}

type Fill = {
  readonly counters: number;
  /** Number of writes. Default: one per counter. */
  readonly writes?: number;
  readonly inFlight?: number;
  readonly stop: AbortSignal;
};

/** Writes the counters in order from 0, wrapping around. */
export async function fillBy(client: LoadTarget, fill: Fill): Promise<void> {
  const { counters, writes = counters, inFlight = FILL_IN_FLIGHT, stop } = fill;
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < writes && !stop.aborted) await client.exchange(BigInt(next++ % counters), 1n);
  };
  await Promise.all(Array.from({ length: inFlight }, caller));
}

async function failureOf(client: LoadTarget): Promise<string> {
  try {
    await client.get(0n);
    return 'some counters cannot be read';
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/**
 * Resolves after one read. One client is enough because, unlike etcd's, it reconnects quickly to a
 * server that was down.
 */
export async function firstReadOf(servers: string, stop: AbortSignal): Promise<void> {
  await using client = connect({ servers, timeoutMs: HANG_GUARD_MS });
  await client.get(0n, { signal: stop });
}
