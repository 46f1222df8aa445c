// Work that accumulates while a member is away, and that it finds all at once when it returns.
import type { RowOperation } from '../../../common/counters/operation.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { ServerProcess } from '../../support/processes/cluster-process.ts';
import { HELD_KEYS, HOUR_MS, idOf, longKey, shortKey, times } from './data.ts';
import { UNLIMITED } from './group-settings.ts';
import type { Measurement, ProbedGroup, Roles } from './group.ts';
import { sendCalls, sessionCalls } from './grpc-sender.ts';
import { extend, reserve, settle, throttle } from './session-cases.ts';
import { batchOf, type Rows } from './session-shapes.ts';

/** `count` repetitions of some rows. */
type Writes = readonly [count: number, rows: Rows];

type Backlog = {
  /** Written while all members run. */
  readonly before?: Writes;
  /** Written while the member is away. */
  readonly during?: Writes;
  /** Gives an item of `before` a short TTL. The member is away while all of them expire. */
  readonly expiry?: (n: number, ttlMs: number) => RowOperation;
};

/** It needs a new group that takes no snapshots, which would replace the backlog. */
export type BacklogCase = {
  readonly name: string;
  /** Yields what has happened to the follower, and the measurement, whose response should be `OK`. */
  readonly run: (group: ProbedGroup, signal: AbortSignal) => AsyncGenerator<[string, Measurement]>;
};

const endReservation: Backlog['expiry'] = (n, ttlMs) => ({ type: 'extend', key: idOf(n), ttlMs });

const expiringKeys = (count: number, keyOf: (n: number) => string): Backlog => ({
  before: [count, (n) => [{ type: 'exchange', key: keyOf(n), value: 1n, ttlMs: HOUR_MS }]],
  expiry: (n, ttlMs) => ({ type: 'expire', key: keyOf(n), ttlMs }),
});

const largestReservations: Rows = (n) => reserve(idOf(n), HELD_KEYS);

const BACKLOGS: Readonly<Record<string, Backlog>> = {
  '480,000 reservations expire': {
    before: [480_000, (n) => reserve(idOf(n), [shortKey(n)])],
    expiry: endReservation,
  },
  '10,000 of the largest reservations expire': {
    before: [10_000, largestReservations],
    expiry: endReservation,
  },
  '1,000,000 keys expire': expiringKeys(1_000_000, shortKey),
  '100,000 long keys expire': expiringKeys(100_000, longKey),
  '200,000 extend rows': { before: [1, largestReservations], during: [200_000, extend] },
  '10,000 settle rows': {
    before: [10_000, largestReservations],
    during: [10_000, (n) => settle(idOf(n))],
  },
  '500,000 throttle rows': { during: [500_000, throttle] },
};

/** Small enough for any limit on the cost of a batch, and for short turns of the other members. */
const BATCH_ROWS = 512;
const MESSAGE_BATCHES = 12;

async function write(server: ServerProcess, [count, rows]: Writes, signal: AbortSignal) {
  const each = Math.floor(BATCH_ROWS / rows(0).length);
  for (let next = 0; next < count;) {
    const batches = times(Math.min(MESSAGE_BATCHES, Math.ceil((count - next) / each)), () => {
      const operations = times(Math.min(each, count - next), () => rows(next++)).flat();
      return batchOf({ operations: encodeRows(operations).bytes });
    });
    const calls = sessionCalls(batches);
    const response = await sendCalls({ server, user: UNLIMITED }, calls, signal);
    if (response !== 'OK status 1') throw new Error(`cannot write the backlog: ${response}`);
    signal.throwIfAborted();
  }
}

async function* run(
  { before = [0, extend], during = [0, extend], expiry }: Backlog,
  group: ProbedGroup,
  signal: AbortSignal,
): ReturnType<BacklogCase['run']> {
  const { leader } = await group.roles();
  const [count] = before;
  const startedAt = performance.now();
  await write(leader, before, signal);
  // The second pass is much faster than the first, so little expires before it has ended.
  const ttlMs = Math.ceil((performance.now() - startedAt) / 2) + 1_000;
  if (expiry !== undefined) await write(leader, [count, (n) => [expiry(n, ttlMs)]], signal);
  const items = async (): Promise<number> => {
    const usage = await group.usageOf(leader, UNLIMITED);
    return Math.max(usage?.keys ?? 0, usage?.reservations ?? 0);
  };
  const freeze = async ({ follower }: Roles): Promise<string> => {
    follower.child.kill('SIGSTOP');
    const left = await items();
    await write(leader, during, signal);
    if (expiry !== undefined) {
      await group.cluster.until('all have expired', async () => signal.aborted || !(await items()));
    }
    follower.child.kill('SIGCONT');
    return left >= count / 2 ? 'OK' : `only ${left} of ${count} items were left to expire`;
  };
  // Without a snapshot, it applies the whole log again.
  const restart = async ({ follower }: Roles): Promise<string> => {
    await group.cluster.kill(follower);
    group.cluster.restart(follower);
    return 'OK';
  };
  yield ['frozen follower', await group.measure(freeze)];
  yield ['restarted follower', await group.measure(restart)];
}

export const BACKLOG_CASES: readonly BacklogCase[] = Object.entries(BACKLOGS).map(
  ([title, backlog]) => ({
    name: `backlog ${title}`,
    run: (group, signal) => run(backlog, group, signal),
  }),
);
