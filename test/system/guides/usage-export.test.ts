// The export to billing of docs/guides/counters.md.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { functionsOf } from '../../support/documents/recipes.ts';
import { atomicShell } from '../../support/processes/atomic-shell.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

const RECIPE = codeBlock('function exportUsage');
const KEY = 'quota:2027-01:acme';
/** No call is denied, and no reservation expires, so the callers know exactly what they were charged. */
const MAX = 10n ** 15n;
const HOUR_MS = 3_600_000;
const JOBS = 8;
const KILLS = 2;
/** What each kind of caller completes before and after each kill. */
const ROUNDS_BETWEEN_KILLS = 30;
/** Limits the load, because other tests run concurrently. */
const PAUSE_MS = 5;

const cluster = new ClusterProcess({ size: 3, flags: ['--request_window_s=1'] });
const open = (): AtomicClient => connect({ servers: cluster.conf, timeoutMs: 120_000 });

beforeAll(() => cluster.start());
afterAll(() => cluster.stop());

/** Callers that repeat a round of work, and add up the amounts that it returns. */
class Callers {
  rounds = 0;
  total = 0n;
  error: unknown;
  #isStopped = false;
  readonly #loops: Promise<unknown>[];

  constructor(count: number, round: () => Promise<bigint>) {
    this.#loops = Array.from({ length: count }, () =>
      this.#repeat(round).catch((error: unknown) => (this.error = error)),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #repeat(round: () => Promise<bigint>): Promise<void> {
    while (!this.#isStopped) {
      const amount = await round();
      this.total += amount;
      this.rounds++;
      await pause(PAUSE_MS);
    }
  }
}

/** Reserves an estimate, and settles nothing, less or more. */
async function runJob(client: AtomicClient): Promise<bigint> {
  const hold = { key: KEY, amount: BigInt(randomInt(1, 5_000)), max: MAX };
  const reservation = await client.reserve([hold], { ttlMs: HOUR_MS });
  await pause(randomInt(4 * PAUSE_MS));
  const cost = randomInt(4) === 0 ? 0n : BigInt(randomInt(10_000));
  expect(await reservation.settle(cost)).toBe(true);
  return cost;
}

async function takeFromAllowance(client: AtomicClient): Promise<bigint> {
  const amount = BigInt(randomInt(1, 100));
  expect(await client.allowance(KEY, { max: MAX }).take(amount)).toBe(true);
  return amount;
}

type Item = { id: string; customer: string; month: string; amount: bigint; timestamp?: Date };
type Recipe = { exportUsage: (bill: (item: Item) => void) => Promise<void> };

/** A receiver that ignores the IDs that it has stored. */
class Billing {
  readonly #items = new Map<string, Item>();

  readonly bill = (item: Item): void => {
    if (!this.#items.has(item.id)) this.#items.set(item.id, item);
  };

  totalOf(customer: string): bigint {
    return [...this.#items.values()]
      .filter((item) => item.customer === customer && item.month === '2027-01')
      .reduce((sum, { amount }) => sum + amount, 0n);
  }
}

const reported: string[] = [];

async function exportUsage(client: AtomicClient, billing: Billing): Promise<bigint> {
  const console = { error: (line: string) => reported.push(line) };
  await (await functionsOf<Recipe>(RECIPE, { client, console })).exportUsage(billing.bill);
  return 0n;
}

/** Runs the exporter in a process that is killed at its first item, and returns that item. */
async function crashExporter(): Promise<Item> {
  const program = `
    import { writeSync } from 'node:fs';
    import { connect } from ${JSON.stringify(join(process.cwd(), 'client/index.ts'))};
    const client = connect({ servers: '${cluster.conf}', timeoutMs: 120_000 });
    ${RECIPE}
    await exportUsage((item) => {
      writeSync(1, [item.id, item.customer, item.month, item.amount].join(' '));
      process.kill(process.pid, 'SIGKILL');
    });`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
  expect(child.signalCode).toBe('SIGKILL');
  const [id = '', customer = '', month = '', amount = ''] = output.split(' ');
  return { id, customer, month, amount: BigInt(amount) };
}

async function allProgress(all: readonly Callers[]): Promise<void> {
  const goals = all.map(({ rounds }) => rounds + ROUNDS_BETWEEN_KILLS);
  await cluster.until('all callers have made progress', () =>
    all.every(({ rounds, error }, at) => error !== undefined || rounds >= (goals[at] ?? 0)),
  );
  for (const { error } of all) expect(error).toBeUndefined();
}

it('bills once although the exporter crashes, and returns after the request window', async () => {
  await using client = open();
  const billing = new Billing();
  const key = 'quota:2027-01:org:ada';
  await client.add(key, 100n);
  await client.add('quota:without-month', 1n);
  const late = await client.reserve([{ key, amount: 4_000n, max: MAX }], { ttlMs: HOUR_MS });

  // The first item is lost with its exporter. The second crash comes after billing has stored it.
  expect(await crashExporter()).toMatchObject({ customer: 'org:ada', amount: 100n });
  billing.bill(await crashExporter());
  await client.add(key, 20n);
  const probe = () => client.add('probe', 1n, { requestId: 'probe' });
  await cluster.until('the request window has passed', async () => (await probe()).value > 1n);
  await exportUsage(client, billing);
  expect(billing.totalOf('org:ada')).toBe(120n);

  await late.settle(3n);
  await exportUsage(client, billing);
  expect([billing.totalOf('org:ada'), await client.get(key)]).toEqual([123n, 123n]);
  expect((await client.listPage({ prefix: 'unbilled:' })).counters).toEqual([]);
  expect(reported).toContainEqual(expect.stringContaining('quota:without-month is not billed'));
  await client.delete('quota:without-month');
});

it("bills what the guide's quota has charged, at a time in the month of the usage", async () => {
  await using client = open();
  type Quota = { charge: (customer: string, cost: number) => Promise<unknown> };
  const { charge } = await functionsOf<Quota>(codeBlock('async function charge(customer'), {
    client,
  });
  const start = new Date();
  await charge('bea', 600);
  await client.add('quota:2024-02:cy', 5n);
  const items: Item[] = [];
  const recipe = await functionsOf<Recipe>(RECIPE, { client, console });
  await recipe.exportUsage((item) => void items.push(item));

  const [present, past] = ['bea', 'cy'].map((name) => items.find((one) => one.customer === name));
  expect([present?.amount, past?.amount]).toEqual([600n, 5n]);
  expect(Number(present?.timestamp)).toBeGreaterThanOrEqual(Number(start));
  expect(Number(present?.timestamp)).toBeLessThanOrEqual(Date.now());
  expect(past?.timestamp?.toISOString()).toBe('2024-02-29T23:59:59.999Z');
});

it("gets a customer's deleted keys back, and bills no usage twice", async () => {
  await using client = open();
  const billing = new Billing();
  const key = 'quota:2027-01:dan';
  const run = atomicShell(cluster.folder, { ATOMIC_CONF: cluster.conf });
  const follow = (commands: string) =>
    run('bash', '-ec', commands.replaceAll(/kubectl exec \S+ -- |--keyspace=shop/g, ''));
  await client.add(key, 100n, { ttlMs: 62 * 24 * HOUR_MS });
  await client.add('quota:2027-01:jordan', 1n);
  // The group itself stands for the copy of a backup, which is older than the last export.
  await follow(codeBlock('>deleted.tsv').replace('acme', 'dan'));
  await exportUsage(client, billing);
  await Promise.all([key, `exported:${key}`].map((name) => client.delete(name)));
  await client.add(key, 30n);
  await exportUsage(client, billing);
  await client.add(key, 5n);

  await follow(codeBlock('undelete:').repeat(2));
  await client.set(`exported:${key}`, billing.totalOf('dan'));
  await exportUsage(client, billing);
  expect([await client.get(key), billing.totalOf('dan')]).toEqual([135n, 135n]);
  expect((await client.describe(key)).ttlMs).toBeGreaterThan(61 * 24 * HOUR_MS);
  expect(await client.get('quota:2027-01:jordan')).toBe(1n);
});

it('exports exactly what reservations and allowances have charged, while leaders are killed', async () => {
  await using worker = open();
  await using exporter = open();
  await using running = new AsyncDisposableStack();
  const jobs = running.use(new Callers(JOBS, () => runJob(worker)));
  const takers = running.use(new Callers(2, () => takeFromAllowance(worker)));
  const billing = new Billing();
  // The runs of two exporters overlap.
  const exports = running.use(new Callers(2, () => exportUsage(exporter, billing)));
  const all = [jobs, takers, exports];
  for (let kill = 0; kill < KILLS; kill++) {
    await allProgress(all);
    const leader = await cluster.leader();
    await cluster.kill(leader);
    await allProgress(all);
    cluster.restart(leader);
    await cluster.serving(leader);
  }

  // Taking the value instead would lose the settlements that are still to come.
  const held = await worker.reserve([{ key: KEY, amount: 1n, max: MAX }], { ttlMs: HOUR_MS });
  await expect(exporter.exchange(KEY, 0n)).rejects.toThrow('open reservations');
  await held.release();

  await running.disposeAsync();
  for (const { error } of all) expect(error).toBeUndefined();
  await worker.allowance(KEY, { max: MAX }).close();
  await cluster.until('all reservations have ended', async () => {
    for await (const _ of exporter.reservations()) return false;
    return true;
  });
  await exportUsage(exporter, billing);
  expect(billing.totalOf('acme')).toBe(jobs.total + takers.total);
});
