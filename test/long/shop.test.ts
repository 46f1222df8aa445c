// The failures in examples/shop/README.md, with replicas of the shop on a real PostgreSQL.
import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { randomInt, randomUUID } from 'node:crypto';
import { connect } from '../../client/index.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { shell } from '../support/documents/readme-commands.ts';
import { openTerminal, type Terminal } from '../support/documents/tutorial.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { installPostgres, postgresCommand } from '../support/processes/postgres.ts';

const cluster = new ClusterProcess({ size: 3 });
const client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
const resources = new AsyncDisposableStack();
const DATABASE = `postgres://postgres@127.0.0.1:${cluster.ports.at(9)}/postgres`;
const SHOP = `${process.execPath} scripts/example.ts shop`;
/** Holds an insert before it has checked the round, or through a trigger after that check. */
const PAUSES = { early: 'LOCK orders IN SHARE MODE', late: 'SELECT pg_advisory_xact_lock(7)' };
let bin: string;

const envOf = (replica: number) => ({
  DATABASE,
  ATOMIC_URL: `atomicraft://${cluster.conf}`,
  PORT: String(cluster.ports.at(10 + replica)),
  ADMIN_PORT: String(cluster.ports.at(20 + replica)),
});
const sql = async (text: string) => (await run(`${bin}/psql`, [DATABASE, '-Atc', text])).trim();
const administer = (task: string) => shell(`${SHOP} ${task}`, envOf(0));
const sold = async () => client.get(`sold:teapot:${await sql('SELECT round FROM recount')}`);
const untilRows = (count: number, from: string) =>
  cluster.until(from, async () => Number(await sql(`SELECT count(*) FROM ${from}`)) === count);
const untilBlocked = (count: number) => untilRows(count, 'pg_locks WHERE NOT granted');

async function startReplica(replica: number): Promise<Terminal> {
  return resources.use(await openTerminal({ command: SHOP, output: /is at/ }, envOf(replica)));
}

async function buy(fields: Record<string, string> = {}, replica = 0) {
  const form = { id: randomUUID(), customer: `c${randomInt(1e9)}`, item: 'teapot', ...fields };
  const request = { method: 'POST', body: new URLSearchParams(form) };
  const response = await fetch(`http://127.0.0.1:${envOf(replica).PORT}/`, request);
  return { status: response.status, order: /is order (\d+)/.exec(await response.text())?.[1] };
}

/** Sends twelve purchases at once to two replicas, and returns the order numbers in the replies. */
async function rush(fields: Record<string, string> = {}): Promise<string[]> {
  const replies = await Promise.all(Array.from({ length: 12 }, (_, at) => buy(fields, at % 2)));
  return replies.flatMap(({ order }) => order ?? []);
}

/** Returns the function that lets the inserts continue. */
async function pauseInserts(when: keyof typeof PAUSES) {
  await sql(`BEGIN; ${PAUSES[when]}; PREPARE TRANSACTION 'pause'`);
  return () => sql("COMMIT PREPARED 'pause'");
}

beforeAll(async () => {
  resources.defer(() => cluster.stop());
  resources.use(client);
  bin = await installPostgres();
  await Promise.all([cluster.start(), shell('npm ci --prefix examples/shop')]);
  const program = (name: string) => postgresCommand(bin, name).join(' ');
  const env = { PGDATA: `${cluster.folder}/postgres`, PGPORT: String(cluster.ports.at(9)) };
  await shell(`${program('initdb')} --username=postgres --no-sync --no-locale`, env);
  const command = `${program('postgres')} --max_prepared_transactions=1`;
  resources.use(await openTerminal({ command, output: /ready to accept/ }, env));
  await Promise.all([0, 1].map(startReplica));
  expect(await rush()).toHaveLength(3);
  await sql(`CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(7); RETURN NEW; END';
    CREATE TRIGGER pause BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION pause()`);
});

beforeEach(async () => {
  await sql('DELETE FROM orders');
  await administer('recount');
});

afterAll(() => resources.disposeAsync());

it('shows one order to every submit of one form', async () => {
  const numbers = await rush({ id: randomUUID(), customer: 'ada' });
  expect([numbers.length, new Set(numbers).size, await sold()]).toEqual([12, 1, 1n]);
});

it('limits a customer across replicas', async () => {
  expect(await rush({ customer: 'mallory', item: 'mug' })).toHaveLength(5);
});

it('rejects invalid forms', async () => {
  for (const value of ['', '<script>', 'a\n', 'a'.repeat(37), 'a'.repeat(2_000)]) {
    for (const field of ['id', 'customer', 'item']) {
      expect(await buy({ [field]: value })).toMatchObject({ status: 400 });
    }
  }
  expect(await buy({ item: 'constructor' })).toMatchObject({ status: 404 });
});

it('keeps a unit sold whose replica dies, after the expiry and a restart', async () => {
  const replica = await startReplica(2);
  const resume = await pauseInserts('late');
  const purchase = buy({}, 2).catch(() => undefined);
  await untilBlocked(1);
  await replica.stop('SIGKILL');
  await Promise.all([purchase, resume()]);
  await untilRows(1, 'orders');
  const key = `sold:teapot:${await sql('SELECT round FROM recount')}`;
  for await (const { id } of client.reservations({ key })) await client.extend(id, 1);
  await startReplica(2);
  expect(await rush()).toHaveLength(2);
});

it('keeps a unit sold whose insert commits after its timeout', async () => {
  const form = { id: randomUUID(), customer: 'bob' };
  const resume = await pauseInserts('late');
  expect(await buy(form)).toMatchObject({ status: 503 });
  const retry = buy(form, 1);
  await untilBlocked(2);
  await resume();
  expect(await retry).toEqual({ status: 200, order: await sql('SELECT number FROM orders') });
  // If the retry wins the race, the first attempt's unit stays sold until a recount.
  expect(await sold()).toBeGreaterThanOrEqual(1n);
  await administer('recount');
  expect(await sold()).toBe(1n);
});

it('returns the unit of a failed insert only with a recount', async () => {
  await sql("ALTER TABLE orders ADD CHECK (customer <> 'unlucky')");
  expect(await buy({ customer: 'unlucky' })).toMatchObject({ status: 503 });
  expect(await rush()).toHaveLength(2);
  await administer('recount');
  expect(await rush()).toHaveLength(1);
});

it('includes a running insert in a recount', async () => {
  const resume = await pauseInserts('late');
  const purchase = buy();
  await untilBlocked(1);
  await Promise.all([administer('recount'), untilBlocked(2).then(resume), purchase]);
  expect(await rush()).toHaveLength(2);
});

it('stores no order whose reservation is older than a recount', async () => {
  const resume = await pauseInserts('early');
  const purchase = buy();
  await untilBlocked(1);
  await administer('recount');
  await resume();
  expect(await purchase).toMatchObject({ order: undefined });
  expect(await rush()).toHaveLength(3);
  await untilRows(3, 'orders');
});

it('rejects the report of a holder with a lower fencing number', async () => {
  const fence = await client.get('fence:atomic.lock');
  await sql(`UPDATE report SET fence = ${fence + 1_000_000n}, orders = -1`);
  await cluster.until(
    'the holder gives up',
    async () => (await client.get('fence:atomic.lock')) > fence,
  );
  expect(await sql('SELECT orders FROM report')).toBe('-1');
  await client.add('fence:atomic.lock', 1_000_000);
  await untilRows(1, 'report WHERE orders = 0');
});

it('stays closed if a counter of stock is gone, as in a group that was created again', async () => {
  await rush();
  await client.delete(`sold:teapot:${await sql('SELECT round FROM recount')}`);
  expect(await buy()).toMatchObject({ status: 423 });
  await administer('recount');
  expect(await buy()).toMatchObject({ status: 409 });
});

it('fails the audit if a counter of stock goes back', async () => {
  await rush();
  await client.exchange(`sold:teapot:${await sql('SELECT round FROM recount')}`, 0);
  await buy();
  await expect(administer('audit')).rejects.toThrow(/items: 1\n.*numbers: 0\nFAILED/);
});

it('fails the audit if the order numbers go back', async () => {
  await buy();
  await client.add('orders', -1);
  await buy();
  await expect(administer('audit')).rejects.toThrow(/items: 0\n.*numbers: 1\nFAILED/);
});

it('stays closed after a recovery that loses sales, until a recount', async () => {
  const survivor = cluster.server(0);
  await cluster.kill(survivor);
  expect(await rush()).toHaveLength(3);
  await Promise.all([1, 2].map((number) => cluster.kill(cluster.server(number))));
  cluster.restart(survivor);
  const reset = ['admin', 'reset_peer', `--peer=${survivor.peer}`, `--new_peers=${survivor.peer}`];
  await cluster.until('the reset', async () => (await cluster.atomic(...reset)).code === 0);
  await startReplica(3);
  for (const replica of [0, 1, 3]) {
    await cluster.until('it is closed', async () => (await buy({}, replica)).status === 423);
  }
  expect(await sold()).toBe(0n);
  await administer('recount');
  expect(await buy()).toMatchObject({ status: 409 });
  expect(await administer('audit')).toContain('teapot: sold 3 of 3');
});
