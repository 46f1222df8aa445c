// Each member counts the calls of its own callers. The status page shows the sum.
import type { ActivitySample, CallSummary } from '../../../proto/gen/atomic/v1/monitoring.ts';

/** Calls per second, by what their callers got. */
type CallRates = {
  reads: number;
  writes: number;
  denials: number;
  errors: number;
  /** Percentiles cannot be added, so these are the highest of any sample. Absent without calls. */
  p50Ms?: number;
  p99Ms?: number;
};

type RecentCalls = CallRates & { readonly errorKinds: string[]; readonly lockWaiters: number };

export type CallsView = {
  /** The average of about the last five seconds. */
  readonly total: RecentCalls;
  /** The same for each keyspace that had calls or lock waiters. */
  readonly keyspaces: readonly (RecentCalls & { readonly name: string })[];
  /** This server's Unix time in whole seconds. */
  readonly nowSecond: number;
  /** The rates of each member in each second for which it has a sample. `second` is its start. */
  readonly history: readonly (CallRates & { readonly peer: string; readonly second: number })[];
  /** The members whose callers are missing from the sums, because they did not respond. */
  readonly uncounted: readonly string[];
};

type Member = {
  readonly peer: string;
  readonly activity?: { readonly samples: readonly ActivitySample[] };
};

/** A member's calls in one sample, and the time over which they are averaged. */
type Part = { readonly calls: CallSummary; readonly spanMs: number };
type RecentPart = Part & { readonly isNewest: boolean };

const RECENT_SAMPLES = 5;
const HISTORY_SECONDS_MAX = 300;

export function callsView(members: readonly Member[], nowMs: number): CallsView {
  const parts = members.flatMap(({ activity }) => recentParts(activity?.samples ?? []));
  const byKeyspace = Map.groupBy(parts, ({ calls }) => calls.keyspace);
  const total = recentCalls(byKeyspace.get('') ?? []);
  byKeyspace.delete('');
  const nowSecond = Math.floor(nowMs / 1_000);
  return {
    total,
    keyspaces: Array.from(byKeyspace, ([name, own]) => ({ name, ...recentCalls(own) })),
    nowSecond,
    history: members.flatMap((member) => historyOf(member, nowSecond - HISTORY_SECONDS_MAX)),
    uncounted: members.filter(({ activity }) => activity === undefined).map(({ peer }) => peer),
  };
}

/** Returns the parts of each keyspace, and those of their sum, which has the empty name. */
function recentParts(samples: readonly ActivitySample[]): RecentPart[] {
  const recent = samples.slice(-RECENT_SAMPLES);
  const spanMs = recent.reduce((sum, { intervalMs }) => sum + intervalMs, 0);
  return recent.flatMap((sample) =>
    [sample.calls, ...sample.keyspaces]
      .filter((calls) => calls !== undefined)
      .map((calls) => ({ calls, spanMs, isNewest: sample === recent.at(-1) })),
  );
}

/** The calls of a sample that spans several seconds, as after a pause, are spread evenly. */
function historyOf({ peer, activity }: Member, firstSecond: number): CallsView['history'] {
  return (activity?.samples ?? []).flatMap(({ calls, startSecond, endSecond }) => {
    if (calls === undefined) return [];
    const rates = ratesOf([{ calls, spanMs: (endSecond - startSecond) * 1_000 }]);
    const from = Math.max(startSecond, firstSecond);
    return Array.from({ length: endSecond - from }, (_, at) => ({
      peer,
      second: from + at,
      ...rates,
    }));
  });
}

function recentCalls(parts: readonly RecentPart[]): RecentCalls {
  const kinds = new Set(parts.flatMap(({ calls }) => calls.errors.map(({ kind }) => kind)));
  const newest = parts.filter(({ isNewest }) => isNewest);
  return {
    ...ratesOf(parts),
    errorKinds: [...kinds].sort(),
    lockWaiters: newest.reduce((sum, { calls }) => sum + calls.lockWaiters, 0),
  };
}

function ratesOf(parts: readonly Part[]): CallRates {
  const rates: CallRates = { reads: 0, writes: 0, denials: 0, errors: 0 };
  for (const { calls, spanMs } of parts) {
    const seconds = Math.max(spanMs, 1) / 1_000;
    rates.reads += calls.reads / seconds;
    rates.writes += calls.writes / seconds;
    rates.denials += calls.denials / seconds;
    for (const { count } of calls.errors) rates.errors += count / seconds;
    if (calls.latency === undefined || calls.latency.count === 0) continue;
    rates.p50Ms = Math.max(rates.p50Ms ?? 0, calls.latency.p50Ms);
    rates.p99Ms = Math.max(rates.p99Ms ?? 0, calls.latency.p99Ms);
  }
  return rates;
}
