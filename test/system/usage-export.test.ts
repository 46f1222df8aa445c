import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, type AtomicClient } from '../../client/index.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';

const KEY = 'usage';
/** No call is denied, and no reservation expires, so the callers know exactly what they were charged. */
const MAX = 10n ** 15n;
const HOUR_MS = 3_600_000;
const JOBS = 8;
const KILLS = 2;
/** What each kind of caller completes before and after each kill. */
const ROUNDS_BETWEEN_KILLS = 30;
/** Limits the load, because other tests run concurrently. */
const PAUSE_MS = 5;

const cluster = new ClusterProcess({ size: 3 });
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

/** The value includes held amounts, so it is negative after a settlement below an exported estimate. */
async function exportUsage(client: AtomicClient): Promise<bigint> {
  const value = await client.get(KEY);
  const options = { requestId: randomUUID() };
  // An exporter that has crashed before recording its result repeats the call.
  const first = await client.add(KEY, -value, options);
  expect(await client.add(KEY, -value, options)).toEqual(first);
  return value;
}

async function allProgress(all: readonly Callers[]): Promise<void> {
  const goals = all.map(({ rounds }) => rounds + ROUNDS_BETWEEN_KILLS);
  await cluster.until('all callers have made progress', () =>
    all.every(({ rounds, error }, at) => error !== undefined || rounds >= (goals[at] ?? 0)),
  );
  for (const { error } of all) expect(error).toBeUndefined();
}

it('exports exactly what reservations and allowances have charged, while leaders are killed', async () => {
  await using worker = open();
  await using exporter = open();
  await using running = new AsyncDisposableStack();
  const jobs = running.use(new Callers(JOBS, () => runJob(worker)));
  const takers = running.use(new Callers(2, () => takeFromAllowance(worker)));
  const exports = running.use(new Callers(1, () => exportUsage(exporter)));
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
  const last = await exportUsage(exporter);
  expect(exports.total + last).toBe(jobs.total + takers.total);
  expect(await exporter.get(KEY)).toBe(0n);
});
