import { BASELINE_COMMIT } from '../comparison/figures.ts';
import { COMPARISON_SLOT, measureComparison } from '../comparison/rounds.ts';
import { WORKLOAD_NAMES } from '../comparison/workloads.ts';
import { median } from '../report/median.ts';
import { isSame, ratioOf, resultOf, slotsOf } from '../report/results.ts';
import type { Spread } from '../report/spread.ts';
import { holds, verdictTable, type Goal } from '../report/verdict.ts';
import { failuresOf, type SlotKind } from '../systems/slot.ts';
import type { System } from '../systems/target.ts';
import { atomicraft, buildPeers } from '../systems/targets.ts';
import { measureFailover } from './failover.ts';
import { measureLoad } from './load.ts';
import { measureLoopDelay } from './loop-delay.ts';
import { fillAndMeasureMemory } from './memory.ts';
import { startPeers, type ModeOptions, type Outcome } from './mode.ts';
import { measureOverload } from './overload.ts';
import { restartBeside } from './restart.ts';
import { measureScale } from './scale.ts';

const MILLION = 1_000_000;

/** Measurements and the goals that they are checked against. */
type Part = { readonly outcomes: readonly Outcome[]; readonly goals: readonly Goal[] };

/** Measures all release goals. Each missed goal counts as a failure. */
export async function measureGoals(options: ModeOptions): Promise<Outcome> {
  // Build first, so that a missing Go toolchain is reported immediately.
  await buildPeers(options.print);
  const outcomes: Outcome[] = [];
  const goals: Goal[] = [];
  const parts = [comparison, memoryAndRestart, speed, loopDelay, growth, overload, failover];
  for (const measure of parts) {
    const part = await attempt(measure, { ...options, peer: 'etcd' });
    outcomes.push(...part.outcomes);
    goals.push(...part.goals);
    options.print(`\n${verdictTable(part.goals)}\n`);
  }
  goals.push({ what: 'operations that failed', atMost: 0, measured: failuresOf(outcomes) });
  const chart = outcomes.find((outcome) => outcome.chart !== undefined)?.chart;
  return {
    table: [...outcomes.map(({ table }) => table), verdictTable(goals)].join('\n\n'),
    data: { goals, measurements: outcomes.map(({ data }) => data) },
    failures: goals.filter((goal) => !holds(goal)).length,
    ...(chart && { chart }),
  };
}

/**
 * Runs one part. If it fails or is aborted, it counts as a missed goal and the other results are
 * kept.
 */
async function attempt(
  measure: (options: ModeOptions) => Promise<Part>,
  options: ModeOptions,
): Promise<Part> {
  try {
    options.stop.throwIfAborted();
    const part = await measure(options);
    options.stop.throwIfAborted();
    return part;
  } catch (error) {
    options.print(`${measure.name}: ${error instanceof Error ? error.message : String(error)}`);
    return {
      outcomes: [],
      goals: [{ what: `${measure.name} was measured`, atLeast: 1, measured: 0 }],
    };
  }
}

async function comparison(options: ModeOptions): Promise<Part> {
  const outcome = await measureComparison({
    ...options,
    workloads: WORKLOAD_NAMES,
    baselineCommit: BASELINE_COMMIT,
    length: COMPARISON_SLOT,
  });
  // The outcome's failures are its missed goals, which must not be counted twice.
  return { outcomes: [{ ...outcome, failures: 0 }], goals: outcome.data.goals };
}

async function speed(options: ModeOptions): Promise<Part> {
  const cas = (inFlight: number): SlotKind => ({
    system: 'atomicraft',
    operation: 'cas',
    inFlight,
  });
  const atEtcd = (kind: SlotKind): SlotKind => ({ ...kind, system: 'etcd' });
  const get: SlotKind = { ...cas(64), operation: 'get' };
  const compared = [cas(256), get];
  const selected = [...compared, ...compared.map(atEtcd), cas(64), cas(512)];
  const outcome = await measureLoad({
    ...options,
    inFlight: [64, 256, 512],
    operations: ['cas', 'get'],
    isSelected: (kind) => selected.some((one) => isSame(one, kind)),
  });
  const { slots } = outcome.data;
  const ratio = (kind: SlotKind): number =>
    ratioOf(slotsOf(kind, slots), slotsOf(atEtcd(kind), slots), (slot) => slot.opsPerSecond);
  const thousands = resultOf(cas(512), slots).opsPerSecond / 1_000;
  const cpuUs = resultOf(cas(64), slots).cpuUsPerOp.all;
  const goals = [
    { what: 'cas n=256, ops/s / etcd', atLeast: 8, aim: 15, measured: ratio(cas(256)) },
    { what: 'cas n=512, thousand ops/s', atLeast: 150, aim: 300, measured: thousands },
    { what: 'cas n=64, CPU us/op', atMost: 30, aim: 15, measured: cpuUs },
    { what: 'get n=64, ops/s / etcd', atLeast: 3, aim: 8, measured: ratio(get) },
    {
      what: 'slots with an election',
      atMost: 0,
      measured: slots.filter(({ system, elected }) => elected && system !== 'etcd').length,
    },
  ];
  return { outcomes: [outcome], goals };
}

async function failover(options: ModeOptions): Promise<Part> {
  const outcome = await measureFailover({ ...options, times: 30, signal: 'SIGKILL' });
  const measured = ratioOfMedians(outcome.data.outagesMs);
  return { outcomes: [outcome], goals: [{ what: 'failover / etcd', atMost: 1, measured }] };
}

/** Measures both with one etcd cluster, because filling etcd takes minutes. */
async function memoryAndRestart(modeOptions: ModeOptions): Promise<Part> {
  const options = { ...modeOptions, counters: MILLION };
  await using running = new AsyncDisposableStack();
  const peers = await startPeers(running, options);
  await using memoryRun = new AsyncDisposableStack();
  const memory = await fillAndMeasureMemory(
    [await atomicraft(memoryRun, options), ...peers],
    options,
  );
  await memoryRun.disposeAsync();
  const restart = await restartBeside(peers, { ...options, times: options.rounds });
  const most = (system: System): number =>
    Math.max(
      ...memory.data.memory.filter((use) => use.system === system).map((use) => use.resident),
    );
  const downtime = ratioOfMedians(restart.data.downtimesSeconds);
  const goals = [
    {
      what: 'max memory, 1 M counters / etcd',
      atMost: 0.5,
      measured: most('atomicraft') / most('etcd'),
    },
    { what: 'restart, 1 M entries / etcd', atMost: 0.5, measured: downtime },
  ];
  return { outcomes: [memory, restart], goals };
}

async function loopDelay(options: ModeOptions): Promise<Part> {
  const outcome = await measureLoopDelay({ ...options, counters: 10 * MILLION });
  const goals = outcome.data.loopDelays
    .filter(({ during }) => during === 'growth' || during === 'snapshot')
    .flatMap(({ during, p999Ms, maxMs }) => [
      { what: `loop delay in ${during}, p99.9 ms`, atMost: 20, aim: 5, measured: p999Ms },
      { what: `loop delay in ${during}, longest ms`, atMost: 50, aim: 20, measured: maxMs },
    ]);
  return { outcomes: [outcome], goals };
}

async function growth(options: ModeOptions): Promise<Part> {
  const outcomes = [
    await measureScale({ ...options, of: 'counters', sizes: [1_000, 10 * MILLION] }),
    await measureScale({ ...options, of: 'entries', sizes: [10_000, 10 * MILLION] }),
  ];
  const goals = outcomes.map(({ data: { of, steps } }) => ({
    what: `ops/s with 10 M ${of} / with few`,
    atLeast: 0.7,
    measured: steps.at(-1)?.ratio ?? NaN,
  }));
  return { outcomes, goals };
}

async function overload(options: ModeOptions): Promise<Part> {
  const outcome = await measureOverload({ ...options, times: 10 });
  const { goodput, memory, elections, overloads } = outcome.data;
  const rejections = median(overloads.map(({ rejected }) => rejected));
  const goals = [
    { what: 'overload 10x, goodput / peak', atLeast: 0.7, measured: goodput },
    // Without rejections, the servers were not overloaded.
    { what: 'overload 10x, rejected/s', atLeast: 1, measured: rejections },
    { what: 'overload 10x, resident MiB', atMost: 512, measured: memory },
    { what: 'overload 10x, elections', atMost: 0, measured: elections },
  ];
  return { outcomes: [outcome], goals };
}

function ratioOfMedians([own, peer]: readonly Spread[]): number {
  return median(own?.values ?? []) / median(peer?.values ?? []);
}
