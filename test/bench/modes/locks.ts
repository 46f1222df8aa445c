// Sixteen callers each hold one lock for 1 ms, and ask again at once. A hand-over is a grant to
// another caller than the last holder. SET NX runs on our servers, and the idle system is not
// stopped. Overlapping holders fail the run.
import { estimateOf, ratioOf, withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { EtcdServers } from '../systems/etcd-servers.ts';
import { GoClient, type ContentionOutcome, type ContentionPlan } from '../systems/go-client.ts';
import { buildPeers } from '../systems/targets.ts';
import { orderIn } from './alternation.ts';
import { measureSharing } from './lock-sharing.ts';
import type { ModeOptions, Outcome } from './mode.ts';

export const LOCK_PARTS = ['peers', 'sharing'] as const;
export type LockPart = (typeof LOCK_PARTS)[number];

const CONTENTION = { inFlight: 16, holdMs: 1 };
/** One lock makes few calls a second, so the servers take several slots to optimize their code. */
const WARM_UP_SLOTS = 3;

const TITLES = { queued: '`ATOMIC.LOCK`', polled: '`SET NX` every 100 ms', etcd: "etcd's `Mutex`" };

type Slot = {
  readonly handOversPerSecond: number;
  readonly grantsPerSecond: number;
  readonly p99WaitMs: number;
};

type Load = Pick<ContentionPlan, 'mutex'> & {
  readonly at: 'the leader' | 'all members';
  readonly slots: Slot[];
};

const FIGURES: readonly (readonly [title: string, figure: (slot: Slot) => number])[] = [
  ['Hand-overs a second', (slot) => slot.handOversPerSecond],
  ['Grants a second', (slot) => slot.grantsPerSecond],
  ['p99 wait in ms', (slot) => slot.p99WaitMs],
];

/** Runs one part, or both for `true`. */
export async function measureLocks(options: ModeOptions, part: LockPart | true): Promise<Outcome> {
  if (part === 'peers') return measurePeers(options);
  if (part === 'sharing') return measureSharing(options);
  const peers = await measurePeers(options);
  const sharing = await measureSharing(options);
  return {
    table: `${peers.table}\n\n${sharing.table}`,
    data: { ...peers.data, ...sharing.data },
    failures: peers.failures + sharing.failures,
  };
}

/** Measures how often a contended lock changes hands, and how long its callers wait. */
async function measurePeers(options: ModeOptions): Promise<Outcome> {
  const { servers: size, rounds, length, stop, print } = options;
  const program = await buildPeers(print);
  await using own = await AtomicraftServers.start({ size, resp: true });
  await using etcd = new EtcdServers(program, size);
  await using client = new GoClient(program, 'lock-load');
  await etcd.healthy();

  const addressesOf = async ({ mutex, at }: Load): Promise<string> => {
    if (mutex === 'etcd') return at === 'the leader' ? etcd.leaderAddress() : etcd.addresses;
    const members = at === 'the leader' ? [await own.cluster.leader()] : own.cluster.servers;
    return members.map(({ respPort }) => `127.0.0.1:${respPort}`).join();
  };
  const run = async (load: Load, durationMs: number): Promise<Slot> => {
    stop.throwIfAborted();
    const plan = { ...CONTENTION, ...length, durationMs, mutex: load.mutex };
    return slotOf(await client.contend(await addressesOf(load), plan), durationMs);
  };
  const loads: readonly Load[] = [
    { mutex: 'polled', at: 'the leader', slots: [] },
    { mutex: 'queued', at: 'the leader', slots: [] },
    { mutex: 'etcd', at: 'the leader', slots: [] },
    { mutex: 'queued', at: 'all members', slots: [] },
    { mutex: 'etcd', at: 'all members', slots: [] },
  ];
  print('warming up');
  for (const load of loads)
    await run(load, length.durationMs * (load.mutex === 'etcd' ? 1 : WARM_UP_SLOTS));
  for (let round = 1; round <= rounds; round++) {
    print(`round ${round} of ${rounds}`);
    for (const load of orderIn(round, loads)) load.slots.push(await run(load, length.durationMs));
  }
  return { table: tableOf(loads), data: { loads }, failures: 0 };
}

function slotOf({ grants, handOvers, waitsUs }: ContentionOutcome, durationMs: number): Slot {
  const p99Us = waitsUs.toSorted((a, b) => a - b)[Math.ceil(0.99 * waitsUs.length) - 1] ?? NaN;
  const seconds = durationMs / 1_000;
  return {
    handOversPerSecond: handOvers / seconds,
    grantsPerSecond: grants / seconds,
    p99WaitMs: p99Us / 1_000,
  };
}

function tableOf(loads: readonly Load[]): string {
  const measured = loads.map(({ mutex, at, slots }) => [
    TITLES[mutex],
    at,
    ...FIGURES.map(([, figure]) => withError(estimateOf(slots.map(figure)))),
  ]);
  const ratios = loads
    .filter(({ mutex }) => mutex !== 'queued')
    .map(({ mutex, at, slots }) => {
      const own = loads.find((load) => load.mutex === 'queued' && load.at === at)?.slots ?? [];
      const cells = FIGURES.map(([, figure]) => withError(ratioOf(own, slots, figure), '×'));
      return [`${TITLES.queued} / ${TITLES[mutex]}`, at, ...cells];
    });
  return table([
    ['Lock', 'Callers at', ...FIGURES.map(([title]) => title)],
    ...measured,
    ...ratios,
  ]);
}
