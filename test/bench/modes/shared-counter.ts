import { baselineBuild } from '../../support/baseline-build.ts';
import { median } from '../report/median.ts';
import { ratioOf } from '../report/results.ts';
import { table } from '../report/table.ts';
import { verdictTable, type Goal } from '../report/verdict.ts';
import { benchClient, CLIENT_TIMEOUT_MS } from '../systems/atomicraft-client.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { runClosedLoop, type CountingOutcome } from '../systems/closed-loop.ts';
import { GoClient, type IncrPlan } from '../systems/go-client.ts';
import { failuresOf } from '../systems/slot.ts';
import { buildPeers } from '../systems/targets.ts';
import { findValkey, ValkeyServers } from '../systems/valkey-servers.ts';
import type { ModeOptions, Outcome } from './mode.ts';
import { orderIn } from './turns.ts';

const CALLERS = 64;
const KEY = 'page-views';
/** Offsets of the other systems' ports from those of our servers. */
const BASELINE_PORTS = 20;
const VALKEY_PORTS = 200;
/** Length of the initial warm-up of our servers, as a multiple of a slot's warm-up. */
const COLD_WARM_UPS = 6;

const WORKLOADS = {
  leader: 'add to one counter, at the leader',
  follower: 'add to one counter, through a follower',
  baseline: 'baseline build, compare-exchange on 64 counters',
  pipelined: 'Valkey, INCR and WAITAOF pipelined',
  apart: 'Valkey, INCR and WAITAOF apart',
  asynchronous: 'Valkey, INCR without waiting for a replica',
};

type Workload = keyof typeof WORKLOADS;
type Load = (durationMs: number) => Promise<CountingOutcome>;
type Slot = CountingOutcome & { readonly workload: Workload };

/**
 * Measures 64 callers of one client that add to one named counter exactly once, alternating with
 * the baseline build and with Valkey.
 */
export async function measureSharedCounter(options: ModeOptions): Promise<Outcome> {
  await using running = new AsyncDisposableStack();
  const valkey = await startValkey(running, options);
  const own = await startOwn(running, options);
  const loads = new Map<Workload, Load>([
    ['leader', own('leader')],
    ['follower', own('follower')],
    ['baseline', await startBaseline(running, options)],
    ['pipelined', valkey('pipelined')],
    ['apart', valkey('apart')],
    ['asynchronous', valkey('none')],
  ]);
  const slots = await runSlots(loads, options);
  const results = [...loads.keys()].map((workload) => resultOf(workload, slots));
  const goals = goalsOf(slots);
  const inexact = slots.filter(({ discrepancy }) => discrepancy !== 0).length;
  return {
    table: `${resultTable(results)}\n\n${verdictTable(goals)}`,
    data: { results, goals, slots },
    failures: failuresOf(slots) + inexact,
  };
}

async function startOwn(
  running: AsyncDisposableStack,
  { servers: size, firstPort }: ModeOptions,
): Promise<(role: 'leader' | 'follower') => Load> {
  const { cluster } = running.use(await AtomicraftServers.start({ size, firstPort }));
  const clients = cluster.servers.map(({ port }) =>
    running.use(benchClient(`127.0.0.1:${port}`, { direct: false, exactlyOnce: true })),
  );
  return (role) => async (durationMs) => {
    const leader = (await cluster.leader()).number;
    const client = clients[role === 'leader' ? leader : (leader + 1) % size];
    if (client === undefined) throw new Error(`there is no client for the ${role}`);
    const load = { increment: () => client.add(KEY, 1n), total: () => client.get(KEY) };
    return runClosedLoop(load, { inFlight: CALLERS, durationMs });
  };
}

/** The baseline has no `add`. Its fastest way to count is a counter for each caller. */
async function startBaseline(
  running: AsyncDisposableStack,
  { servers: size, firstPort }: ModeOptions,
): Promise<Load> {
  const { server: program, connect } = await baselineBuild();
  const { cluster } = running.use(
    await AtomicraftServers.start({ size, firstPort: firstPort + BASELINE_PORTS, program }),
  );
  const client = running.use(connect({ servers: cluster.conf, timeoutMs: CLIENT_TIMEOUT_MS }));
  const ids = Array.from({ length: CALLERS }, (_, caller) => BigInt(caller));
  const values = ids.map(() => 0n);
  const increment = (caller: number): Promise<unknown> => {
    const expectedValue = values[caller] ?? 0n;
    const newValue = expectedValue + 1n;
    values[caller] = newValue;
    return client.compareExchange(ids[caller] ?? 0n, { expectedValue, newValue });
  };
  const total = async (): Promise<bigint> =>
    (await Promise.all(ids.map((id) => client.get(id)))).reduce((sum, value) => sum + value);
  return (durationMs) => runClosedLoop({ increment, total }, { inFlight: CALLERS, durationMs });
}

async function startValkey(
  running: AsyncDisposableStack,
  { firstPort, print }: ModeOptions,
): Promise<(wait: IncrPlan['wait']) => Load> {
  const client = running.use(new GoClient(await buildPeers(print), 'resp-load'));
  const servers = running.use(new ValkeyServers(await findValkey(print), firstPort + VALKEY_PORTS));
  await servers.healthy();
  return (wait) => (durationMs) =>
    client.increment(servers.primaryAddress, { inFlight: CALLERS, durationMs, wait });
}

async function runSlots(
  loads: ReadonlyMap<Workload, Load>,
  { rounds, length: { warmUpMs, durationMs }, stop, print }: ModeOptions,
): Promise<readonly Slot[]> {
  if (warmUpMs > 0) {
    print('warming up');
    for (const workload of ['leader', 'follower', 'baseline'] as const) {
      await loads.get(workload)?.(COLD_WARM_UPS * warmUpMs);
    }
  }
  const slots: Slot[] = [];
  for (let round = 1; round <= rounds; round++) {
    for (const [workload, load] of orderIn(round, [...loads])) {
      if (stop.aborted) return slots;
      if (warmUpMs > 0) await load(warmUpMs);
      const slot = { workload, ...(await load(durationMs)) };
      slots.push(slot);
      print(`round ${round} of ${rounds}: ${WORKLOADS[workload]}: ${rateOf(slot)}/s`);
    }
  }
  return slots;
}

const rateOf = ({ operations, seconds }: Slot): number => Math.round(operations / seconds);

const slotsOf = (workload: Workload, all: readonly Slot[]): readonly Slot[] =>
  all.filter((slot) => slot.workload === workload);

function resultOf(workload: Workload, all: readonly Slot[]) {
  const slots = slotsOf(workload, all);
  const middle = (of: (slot: Slot) => number): number => Math.round(median(slots.map(of)));
  return {
    workload,
    opsPerSecond: middle(rateOf),
    opsPerSecondLowest: Math.min(...slots.map(rateOf)),
    opsPerSecondHighest: Math.max(...slots.map(rateOf)),
    p50Us: middle(({ p50Us }) => p50Us),
    p99Us: middle(({ p99Us }) => p99Us),
    callsLeast: middle(({ callsLeast }) => callsLeast),
    callsMost: middle(({ callsMost }) => callsMost),
    failures: failuresOf(slots),
    isExact: slots.every(({ discrepancy }) => discrepancy === 0),
  };
}

function resultTable(results: readonly ReturnType<typeof resultOf>[]): string {
  const rates = ['ops/s', 'lowest', 'highest', 'p50 us', 'p99 us'];
  const head = ['workload', ...rates, 'calls per caller: least', 'most', 'failures', 'total'];
  const rows = results.map((result) => [
    WORKLOADS[result.workload],
    result.opsPerSecond,
    result.opsPerSecondLowest,
    result.opsPerSecondHighest,
    result.p50Us,
    result.p99Us,
    result.callsLeast,
    result.callsMost,
    result.failures,
    result.isExact ? 'exact' : 'WRONG',
  ]);
  return table([head, ...rows]);
}

function goalsOf(slots: readonly Slot[]): readonly Goal[] {
  const ratio = (these: Workload, those: Workload): number =>
    ratioOf(slotsOf(these, slots), slotsOf(those, slots), rateOf);
  const own = [...slotsOf('leader', slots), ...slotsOf('follower', slots)];
  return [
    { what: 'one counter / baseline build', measured: ratio('leader', 'baseline'), atLeast: 0.7 },
    {
      what: 'one counter / synced Valkey, in its faster form',
      measured: Math.min(ratio('leader', 'pipelined'), ratio('leader', 'apart')),
      atLeast: 2,
    },
    {
      what: 'through a follower / at the leader',
      measured: ratio('follower', 'leader'),
      atLeast: 0.5,
    },
    {
      what: 'calls of the slowest / the fastest caller, in the worst slot',
      measured: Math.min(...own.map(({ callsLeast, callsMost }) => callsLeast / callsMost)),
      atLeast: 0.5,
    },
  ];
}
