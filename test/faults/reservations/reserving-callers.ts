import { setTimeout as pause } from 'node:timers/promises';
import type { SimulationRandom } from '../../simulation/random.ts';
import { isRetryable, numbersOf } from '../../support/resp/retried-calls.ts';
import { RawClient, encodeRequest } from '../../support/resp/raw-client.ts';

export const BUDGET_KEYS = ['budget:a', 'budget:b', 'budget:c', 'budget:d', 'budget:e'];
/** Holds are multiples of this. All settlements together are less, so they hide no leaked hold. */
export const HOLD_UNIT = 1_000_000_000;
/** Leaves room for the settlements, so no value may ever exceed it. */
const MAX = 20.5 * HOLD_UNIT;
const TTL_MS = [50, 3_000] as const;
/** Limits the load, because other tests run concurrently. */
const PAUSE_MS_MAX = 20;

const FORMS = ['plain', 'script', 'multi'] as const;
const RELAY_SCRIPT = 'return redis.call(unpack(ARGV))';

/** One attempt to reserve and settle. */
export type Job = {
  /**
   * The ID of the reservation, and a key that only this reservation holds. The job settles that key
   * at 1, which shows afterwards whether a settlement with an unknown outcome was applied.
   */
  readonly id: string;
  readonly holds: readonly { key: string; amount: number; settlement: number }[];
  outcome: 'not reserved' | 'rejected' | 'abandoned' | 'expired' | 'settled' | 'unknown';
};

/** Callers at the Redis port that reserve, extend, settle and die at random. */
export class ReservingCallers {
  readonly jobs: Job[] = [];
  readonly violations: string[] = [];
  readonly #random: SimulationRandom;
  readonly #loops: Promise<unknown>[];
  #isStopped = false;

  /** Starts one caller for each element of `ports`. */
  constructor(ports: readonly number[], random: SimulationRandom) {
    this.#random = random;
    this.#loops = ports.map((port) =>
      this.#run(port).catch((error: unknown) => this.violations.push(String(error))),
    );
  }

  count(outcome: Job['outcome']): number {
    return this.jobs.filter((job) => job.outcome === outcome).length;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #run(port: number): Promise<void> {
    while (!this.#isStopped) {
      using client = await RawClient.connect(port).catch(() => undefined);
      if (client !== undefined) await this.#live(client);
      await pause(PAUSE_MS_MAX);
    }
  }

  /** Runs jobs until the caller dies or a call fails. */
  async #live(client: RawClient): Promise<void> {
    while (!this.#isStopped) {
      const job = this.#newJob();
      await this.#reserve(client, job);
      await pause(this.#random.integer(0, PAUSE_MS_MAX));
      if (job.outcome === 'rejected') continue;
      if (job.outcome === 'not reserved' || this.#random.chance(0.04)) return;
      if (this.#random.chance(0.2)) {
        const reply = await this.#call(client, ['ATOMIC.EXTEND', job.id, this.#ttlMs()]);
        if (reply === undefined) return;
      }
      // Some settlements race with the expiry, and some span an election.
      if (this.#random.chance(0.02)) await pause(this.#random.integer(...TTL_MS));
      await this.#settle(client, job);
      if (job.outcome === 'unknown') return;
    }
  }

  #newJob(): Job {
    const random = this.#random;
    const keys = random.shuffle(BUDGET_KEYS).slice(0, random.integer(1, 3));
    const holds = keys.map((key) => ({
      key,
      amount: random.integer(1, 4) * HOLD_UNIT,
      settlement: random.integer(0, 100),
    }));
    const job: Job = { id: `job:${this.jobs.length}`, holds, outcome: 'not reserved' };
    this.jobs.push(job);
    return job;
  }

  async #reserve(client: RawClient, job: Job): Promise<void> {
    const holds = [...job.holds, { key: job.id, amount: HOLD_UNIT }];
    const request = ['ATOMIC.RESERVE', job.id, this.#ttlMs(), 'RELEASE'];
    for (const { key, amount } of holds) request.push(key, String(amount), String(MAX));
    const reply = await this.#call(client, request);
    if (reply === undefined) return;
    const [applied, ...values] = reply;
    job.outcome = applied === 1 ? 'abandoned' : 'rejected';
    const isRight =
      applied === 1
        ? holds.every(({ amount }, index) => (values[index] ?? 0) >= amount)
        : holds.some(({ amount }, index) => (values[index] ?? 0) + amount > MAX);
    if (!isRight || values.some((value) => value < 0 || value > MAX)) {
      this.violations.push(`${request.join(' ')} replied ${reply.join(' ')}`);
    }
  }

  async #settle(client: RawClient, job: Job): Promise<void> {
    const amounts = job.holds.map(({ settlement }) => String(settlement));
    const request = ['ATOMIC.SETTLE', job.id, ...amounts, '1'];
    job.outcome = 'unknown';
    const reply = await this.#call(client, request);
    if (reply === undefined) return;
    job.outcome = reply[0] === 1 ? 'settled' : 'expired';
    if (!this.#random.chance(0.1)) return;
    // Only the amounts of a successful settlement may succeed again.
    const again = job.outcome === 'settled' ? request.with(-1, '2') : request;
    if ((await this.#call(client, again))?.[0] === 1) {
      this.violations.push(`${job.id} was settled after it had ended`);
    }
  }

  /**
   * Sends a command directly, through a script or in a transaction. Returns undefined if it is not
   * succeeded, or if the caller dies before the reply.
   */
  async #call(client: RawClient, request: readonly string[]): Promise<number[] | undefined> {
    const requests = inForm(this.#random.pick(FORMS) ?? 'plain', request);
    client.write(requests.map(encodeRequest).join(''));
    if (this.#random.chance(0.01)) {
      client[Symbol.dispose]();
      return undefined;
    }
    const reply = (await client.replies(requests.length).catch(() => undefined))?.at(-1);
    return reply === undefined || isRetryable(reply) ? undefined : numbersOf(reply);
  }

  #ttlMs(): string {
    return String(this.#random.integer(...TTL_MS));
  }
}

function inForm(form: (typeof FORMS)[number], request: readonly string[]): (readonly string[])[] {
  switch (form) {
    case 'plain':
      return [request];
    case 'script':
      return [['EVAL', RELAY_SCRIPT, '0', ...request]];
    case 'multi':
      return [['MULTI'], request, ['EXEC']];
  }
}
