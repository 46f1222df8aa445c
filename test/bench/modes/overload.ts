import { ratioOf, withError, type Estimate } from '../report/estimate.ts';
import { median } from '../report/median.ts';
import { table } from '../report/table.ts';
import { flood, type FloodOutcome, type FloodPlan } from '../systems/flood.ts';
import { memoryOf } from '../systems/process-usage.ts';
import { failuresOf } from '../systems/slot.ts';
import { atomicraft } from '../systems/targets.ts';
import type { ModeOptions, Outcome } from './mode.ts';

/** Concurrency levels at which to search for the peak. A server admits all of them. */
const IN_FLIGHT = [4_096, 16_384, 65_536];

export type OverloadOptions = ModeOptions & { readonly times: number };

/** Result of a flood, with the latency of one regular caller that ran at the same time. */
type Flooded = FloodOutcome & { readonly bystanderP99Us: number };

type Overload = {
  readonly peaks: readonly Flooded[];
  readonly overloads: readonly Flooded[];
  /** Completed writes per second under overload, divided by the peak rate. */
  readonly goodput: Estimate;
  /** Highest peak resident memory of any server, in MiB. */
  readonly memory: number;
  readonly elections: number;
};

/**
 * In each round, measures the peak throughput, then the throughput when `times` the peak is
 * offered.
 */
export async function measureOverload(options: OverloadOptions): Promise<Outcome<Overload>> {
  const { times, rounds, length, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const { servers, load } = await atomicraft(running, options);
  const { term } = await servers.progress();
  let allFailures = 0;
  const offer = async (bound: Partial<FloodPlan>): Promise<Flooded> => {
    const plan = {
      durationMs: length.durationMs,
      perSecond: Infinity,
      inFlight: Infinity,
      ...bound,
    };
    const { port } = await servers.cluster.leader();
    const [flooded, { p99Us, failures }] = await Promise.all([
      flood(port, plan, stop),
      load({ operation: 'exchange', inFlight: 1, durationMs: plan.durationMs }),
    ]);
    allFailures += flooded.failures + failures;
    return { ...flooded, bystanderP99Us: p99Us, failures: flooded.failures + failures };
  };
  if (length.warmUpMs > 0)
    await offer({ inFlight: Math.min(...IN_FLIGHT), durationMs: 3 * length.warmUpMs });
  let best = { inFlight: 0, completed: 0 };
  for (const inFlight of IN_FLIGHT) {
    const { completed } = await offer({ inFlight, durationMs: length.durationMs / 2 });
    print(`${inFlight} in flight: ${completed}/s`);
    if (completed > best.completed) best = { inFlight, completed };
  }
  const peaks: Flooded[] = [];
  const overloads: Flooded[] = [];
  for (let round = 1; round <= rounds && !stop.aborted; round++) {
    const peak = await offer({ inFlight: best.inFlight });
    const overload = await offer({ perSecond: times * peak.completed });
    peaks.push(peak);
    overloads.push(overload);
    print(`round ${round} of ${rounds}: ${peak.completed}/s, overloaded ${overload.completed}/s`);
  }
  const { leader, followers } = await servers.pids();
  const data = {
    peaks,
    overloads,
    goodput: ratioOf(overloads, peaks, ({ completed }) => completed),
    memory: Math.max(...[leader, ...followers].map((pid) => memoryOf(pid).residentPeak)),
    elections: (await servers.progress()).term - term,
  };
  return { table: tablesOf(data, times), data, failures: allFailures };
}

function tablesOf(
  { peaks, overloads, goodput, memory, elections }: Overload,
  times: number,
): string {
  const row = (all: readonly Flooded[]): readonly number[] => [
    ...(['completed', 'rejected', 'p99Us', 'bystanderP99Us'] as const).map((name) =>
      median(all.map((one) => one[name])),
    ),
    failuresOf(all),
  ];
  const rates = table([
    ['offered', 'completed/s', 'rejected/s', 'p99 us', 'p99 us of a bystander', 'failures'],
    ['the peak', ...row(peaks)],
    [`${times} times that`, ...row(overloads)],
  ]);
  const summary = table([
    ['goodput / peak', 'most resident MiB', 'elections'],
    [withError(goodput), memory, elections],
  ]);
  return `${rates}\n\n${summary}`;
}
