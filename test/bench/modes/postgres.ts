// Compares a bounded add with a prepared UPDATE of a row of PostgreSQL, in its own transaction. The
// primary has two standbys, and a commit waits until it and either of them have synced. With pg and
// ioredis each caller has its own connection, and the callers of our client share it. The idle
// system is not stopped. The timed calls never reach the bound, so a check beforehand lets 64
// callers compete for a small one.
import { Redis } from 'ioredis';
import type { Client } from 'pg';
import type { AtomicClient } from '../../../client/index.ts';
import { estimateOf, ratioOf, withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import { benchClient } from '../systems/atomicraft-client.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { runClosedLoop, type CountingOutcome } from '../systems/closed-loop.ts';
import { PostgresServers } from '../systems/postgres-servers.ts';
import { orderIn } from './alternation.ts';
import type { ModeOptions, Outcome } from './mode.ts';

const CALLERS = 64;
const KEYS = 10_000;
/** No timed load reaches this bound. */
const HIGH_BOUND = 1_000_000_000;
/** Our servers and the clients take several slots to optimize their code. */
const WARM_UP_SLOTS = 3;

/** PostgreSQL slows down when many callers wait for one row, so a hot row also gets few callers. */
const SHAPES = [
  { callers: 1, keys: 1 },
  { callers: 8, keys: 1 },
  { callers: CALLERS, keys: 1 },
  { callers: CALLERS, keys: KEYS },
] as const;
const WAYS = ['postgres', 'increx', 'client'] as const;

type Shape = (typeof SHAPES)[number];
type Way = (typeof WAYS)[number];
type Load = Shape & { readonly slots: Readonly<Record<Way, CountingOutcome[]>> };

/** The counters 0 to `KEYS` - 1 of one system. */
type Counters = {
  /** Adds 1 unless the result would exceed `max`, and resolves with whether it did. */
  readonly add: (caller: number, key: number, max: number) => Promise<boolean>;
  /** Reads the sum of the first `keys` counters. */
  readonly total: (keys: number) => Promise<bigint>;
};

/** Measures each load in PostgreSQL, over our Redis port and with our client, in alternating slots. */
export async function measurePostgres(options: ModeOptions): Promise<Outcome> {
  const { servers: size, rounds, length, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const postgres = running.use(await PostgresServers.start());
  const own = running.use(await AtomicraftServers.start({ size, resp: true }));
  const client = running.use(benchClient(own.cluster.conf));
  const counters: Record<Way, Counters> = {
    postgres: await rowsOf(postgres, running),
    increx: overRedisPort((await own.cluster.leader()).respPort, client, running),
    client: overClient(client),
  };
  const run = (way: Way, { callers, keys }: Shape, durationMs: number) => {
    stop.throwIfAborted();
    const { add, total } = counters[way];
    const increment = async (caller: number): Promise<void> => {
      const isApplied = await add(caller, Math.floor(Math.random() * keys), HIGH_BOUND);
      if (!isApplied) throw new Error('an add below the bound was denied');
    };
    const plan = { ...length, durationMs, inFlight: callers };
    return runClosedLoop({ increment, total: () => total(keys) }, plan);
  };

  print('warming up');
  const warmUps: CountingOutcome[] = [];
  for (const way of WAYS) {
    await requireBound(way, counters[way]);
    warmUps.push(
      await run(way, { callers: CALLERS, keys: KEYS }, WARM_UP_SLOTS * length.durationMs),
    );
  }
  const loads = SHAPES.map((shape): Load => ({
    ...shape,
    slots: { postgres: [], increx: [], client: [] },
  }));
  for (let round = 1; round <= rounds; round++) {
    print(`round ${round} of ${rounds}`);
    for (const load of loads) {
      for (const way of orderIn(round, WAYS)) {
        load.slots[way].push(await run(way, load, length.durationMs));
      }
    }
  }
  const all = [...warmUps, ...loads.flatMap(({ slots }) => Object.values(slots).flat())];
  const failures = all.reduce((sum, slot) => sum + slot.failures + Math.abs(slot.discrepancy), 0);
  return { table: tableOf(loads), data: { loads }, failures };
}

async function rowsOf(servers: PostgresServers, running: AsyncDisposableStack): Promise<Counters> {
  const connect = async () => running.adopt(await servers.connect(), (one) => one.end());
  const admin = await connect();
  // Free space in each page lets an update leave the index unchanged.
  await admin.query(`
    CREATE TABLE counters (key integer PRIMARY KEY, value bigint NOT NULL) WITH (fillfactor = 50);
    INSERT INTO counters SELECT generate_series(0, ${KEYS - 1}), 0;
    ANALYZE counters`);
  const connections: Client[] = [];
  while (connections.length < CALLERS) connections.push(await connect());
  const text =
    'UPDATE counters SET value = value + 1 WHERE key = $1 AND value + 1 <= $2 RETURNING value';
  return {
    add: async (caller, key, max) => {
      // With a name, each connection prepares the statement once.
      const result = await connections[caller]?.query({ name: 'add', text, values: [key, max] });
      return result?.rowCount === 1;
    },
    total: async (keys) => {
      const sum = 'SELECT sum(value) FROM counters WHERE key < $1';
      const { rows } = await admin.query<{ sum: string }>(sum, [keys]);
      return BigInt(rows[0]?.sum ?? 0);
    },
  };
}

const keyName = (key: number): string => `counter:${key}`;

function overClient(client: AtomicClient): Counters {
  return {
    add: async (_caller, key, max) =>
      (await client.add(keyName(key), 1n, { max: BigInt(max) })).applied,
    total: async (keys) => {
      const reads = Array.from({ length: keys }, (_, key) => client.get(keyName(key)));
      return (await Promise.all(reads)).reduce((sum, value) => sum + value, 0n);
    },
  };
}

function overRedisPort(
  port: number,
  reader: AtomicClient,
  running: AsyncDisposableStack,
): Counters {
  const connections = Array.from({ length: CALLERS }, () =>
    running.adopt(new Redis(`redis://127.0.0.1:${port}`), (redis) => {
      redis.disconnect();
    }),
  );
  return {
    add: async (caller, key, max) => {
      const reply = await connections[caller]?.call('INCREX', keyName(key), 'UBOUND', max);
      // The reply has the new value and the amount that was added.
      return Array.isArray(reply) && reply[1] === 1;
    },
    total: overClient(reader).total,
  };
}

/** @throws Error unless exactly half of the callers succeed, when the bound has room for half. */
async function requireBound(way: Way, { add, total }: Counters): Promise<void> {
  const room = CALLERS / 2;
  const before = Number(await total(1));
  const calls = Array.from({ length: CALLERS }, (_, caller) => add(caller, 0, before + room));
  const applied = (await Promise.all(calls)).filter(Boolean).length;
  const growth = Number(await total(1)) - before;
  if (applied === room && growth === room) return;
  throw new Error(
    `wrong result of ${way}: the bound had room for ${room} adds, but ${applied} succeeded and the counter grew by ${growth}`,
  );
}

const rateOf = ({ operations, seconds }: CountingOutcome): number => operations / seconds;

function tableOf(loads: readonly Load[]): string {
  const rows = loads.map(({ callers, keys, slots }) => [
    callers,
    keys,
    ...WAYS.map((way) => withError(estimateOf(slots[way].map(rateOf)), '/s')),
    withError(ratioOf(slots.increx, slots.postgres, rateOf)),
  ]);
  return table([
    ['Callers', 'Keys', 'PostgreSQL', '`INCREX`', 'Our client', '`INCREX` / PostgreSQL'],
    ...rows,
  ]);
}
