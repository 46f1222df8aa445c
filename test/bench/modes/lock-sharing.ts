import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { estimateOf, ratioOf, withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import type { SlotLength } from '../systems/target.ts';
import { orderIn } from './alternation.ts';
import type { ModeOptions, Outcome } from './mode.ts';

const CALLERS = 16;
const HOLDS_MS = [50, 1] as const;
const LAYOUTS = ['separate', 'shared'] as const;

type Layout = (typeof LAYOUTS)[number];

/** The hand-overs a second of each round. */
type Comparison = Readonly<Record<Layout, number[]>> & { readonly holdMs: number };

/** Compares the hand-overs of a lock whose callers share one connection, and have one each. */
export async function measureSharing(options: ModeOptions): Promise<Outcome> {
  const { servers: size, rounds, length, stop, print } = options;
  await using own = await AtomicraftServers.start({ size, resp: true });
  const run = async (layout: Layout, holdMs: number): Promise<number> => {
    stop.throwIfAborted();
    const { respPort } = await own.cluster.leader();
    const connect = () => new Redis(`redis://127.0.0.1:${respPort}`);
    const shared = layout === 'shared' ? connect() : undefined;
    const callers = Array.from({ length: CALLERS }, () => shared ?? connect());
    try {
      return await contend(callers, holdMs, length);
    } finally {
      for (const redis of new Set(callers)) redis.disconnect();
    }
  };
  const sharing = HOLDS_MS.map((holdMs): Comparison => ({ holdMs, separate: [], shared: [] }));
  print('warming up');
  for (const layout of LAYOUTS) await run(layout, 1);
  for (let round = 1; round <= rounds; round++) {
    print(`round ${round} of ${rounds}`);
    for (const comparison of sharing) {
      for (const layout of orderIn(round, LAYOUTS)) {
        comparison[layout].push(await run(layout, comparison.holdMs));
      }
    }
  }
  return { table: tableOf(sharing), data: { sharing }, failures: 0 };
}

/** Repeats waits as the guide advises, and returns the hand-overs a second. Rejects if holders overlap. */
async function contend(
  callers: readonly Redis[],
  holdMs: number,
  length: SlotLength,
): Promise<number> {
  const name = `lock:${randomUUID()}`;
  const startsAt = performance.now() + length.warmUpMs;
  const endsAt = startsAt + length.durationMs;
  let isHeld = false;
  let lastHolder: number | undefined;
  let handOvers = 0;
  const work = async (caller: number): Promise<void> => {
    if (isHeld) throw new Error('two callers hold the lock');
    const now = performance.now();
    if (now >= endsAt) return;
    if (now >= startsAt && caller !== lastHolder) handOvers++;
    lastHolder = caller;
    isHeld = true;
    await sleep(holdMs);
    isHeld = false;
  };
  const takeTurns = async (redis: Redis, caller: number): Promise<void> => {
    while (performance.now() < endsAt) {
      const token = randomUUID();
      let fence: unknown = null;
      while (fence === null)
        fence = await redis.call('ATOMIC.LOCK', name, token, 30_000, 'WAIT', 2_000);
      await work(caller);
      await redis.call('ATOMIC.UNLOCK', token);
    }
  };
  await Promise.all(callers.map(takeTurns));
  return handOvers / (length.durationMs / 1_000);
}

function tableOf(comparisons: readonly Comparison[]): string {
  return table([
    ['Work', 'Hand-overs with a connection each', 'With one shared connection', 'Ratio'],
    ...comparisons.map(({ holdMs, separate, shared }) => [
      `${holdMs} ms`,
      withError(estimateOf(separate), '/s'),
      withError(estimateOf(shared), '/s'),
      withError(
        ratioOf(shared, separate, (rate) => rate),
        '×',
      ),
    ]),
  ]);
}
