// Waiting throttles on the real state machine, with a clock that the test controls.
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import type { Throttle } from '../../../client/throttles/bucket-estimate.ts';
import type { WaitOptions } from '../../../client/throttles/throttle-queue.ts';
import { Throttles } from '../../../client/throttles/throttles.ts';
import type { Result } from '../../../common/counters/results.ts';
import { StateLog } from '../../support/counters/state-log.ts';

const RATE: Throttle = { type: 'throttle', key: 'rate', count: 20n, periodMs: 1_000, cost: 1n };
const WAITING_MAX = 1_000;
const pass = (ms: number) => jest.advanceTimersByTimeAsync(ms);
const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const upTo = (length: number) => Array.from({ length }, (_, at) => at);

let log: StateLog;

beforeEach(() => {
  jest.useFakeTimers({ now: 1, doNotFake: ['nextTick', 'queueMicrotask'] });
  log = new StateLog().configure().useNewestFormat();
});

afterEach(() => {
  jest.useRealTimers();
});

function apply(fields: Partial<Throttle>): Result {
  log.nowMs = Date.now();
  const [result] = log.write([{ ...RATE, ...fields }]);
  if (result === undefined) throw new Error('no result');
  return result;
}

class Client {
  /** The costs that were sent. */
  readonly sent: bigint[] = [];
  /** The numbers of the callers, in order of admission. */
  readonly admitted: number[] = [];
  oneWayMs = 1;
  #callers = 0;
  readonly throttles = new Throttles(WAITING_MAX, async (operation) => {
    this.sent.push(operation.cost);
    await delay(this.oneWayMs);
    const result = apply(operation);
    await delay(this.oneWayMs);
    return result;
  });

  /** Resolves with the result or the error. */
  async wait(fields: Partial<Throttle> = {}, given: Partial<WaitOptions> = {}): Promise<unknown> {
    const caller = this.#callers++;
    const options = { waitMs: 60_000, timeoutMs: 10_000, ...given };
    try {
      const result = await this.throttles.wait({ ...RATE, ...fields }, options);
      if (result.applied) this.admitted.push(caller);
      return result;
    } catch (error) {
      return error;
    }
  }
}

it.each([
  { what: 'equal costs', fieldsOf: () => ({}), ms: 4_010 },
  { what: 'mixed costs', fieldsOf: (at: number) => ({ cost: at % 2 === 0 ? 9n : 1n }), ms: 24_010 },
  { what: 'a burst of 1', fieldsOf: () => ({ count: 30n, burst: 1n }), ms: 3_600 },
  { what: 'a high rate', fieldsOf: () => ({ count: 10_000n, burst: 50n }), ms: 12 },
])('admits 100 callers with $what in order, with one call each', async ({ fieldsOf, ms }) => {
  const client = new Client();
  for (const at of upTo(100)) void client.wait(fieldsOf(at));
  await pass(ms);
  expect([client.admitted, client.sent.length, jest.getTimerCount()]).toEqual([upTo(100), 100, 0]);
});

it('keeps the order and uses the whole rate while clients compete', async () => {
  const clients = [new Client(), new Client(), new Client()];
  for (const at of upTo(30)) {
    for (const client of clients) void client.wait({ cost: at % 2 === 0 ? 1n : 5n });
  }
  await pass(12_550);
  for (const { admitted, sent } of clients) {
    expect(admitted).toEqual(upTo(30));
    expect(sent.length).toBeLessThan(120);
  }
});

it('sends nothing for callers that give up in the queue, and serves the next', async () => {
  const client = new Client();
  const controller = new AbortController();
  void client.wait({ cost: 20n });
  const hopeless = client.wait({ cost: 19n }, { waitMs: 500 });
  const cancelled = client.wait({ cost: 18n }, { signal: controller.signal });
  void client.wait();
  await pass(10);
  expect(await hopeless).toMatchObject({ applied: false, remaining: 0n, retryAfterMs: 950 });
  const late = client.wait({ cost: 2n }, { waitMs: 200 });
  await pass(200);
  expect(await late).toMatchObject({ applied: false, remaining: 4n });
  controller.abort();
  expect(await cancelled).toMatchObject({ code: 'cancelled', outcome: 'notProposed' });
  await pass(2);
  expect([client.admitted, client.sent, jest.getTimerCount()]).toEqual([[0, 3], [20n, 1n], 0]);
});

it('admits the calls that fit even if a response takes longer than their wait', async () => {
  const client = new Client();
  const calls = upTo(25).map(() => client.wait({}, { waitMs: 0 }));
  await pass(4);
  await Promise.all(calls);
  expect(client.admitted).toEqual(upTo(20));
});

it.each(['cancelled', 'timeout', 'closed'])(
  'refunds a call in flight that ends as %s',
  async (code) => {
    const client = new Client();
    const controller = new AbortController();
    client.oneWayMs = 20;
    const call = client.wait({ cost: 20n }, { waitMs: 5, timeoutMs: 5, signal: controller.signal });
    await pass(1);
    if (code === 'cancelled') controller.abort();
    if (code === 'closed') void client.throttles.close();
    await pass(9);
    expect(await call).toMatchObject({ code, outcome: 'unknown' });
    await pass(100);
    expect([client.sent, apply({ cost: 0n }).value]).toEqual([[20n, -20n], 0n]);
  },
);

it('does not refund tokens that the bucket has regained', async () => {
  const client = new Client();
  client.oneWayMs = 100;
  void client.wait({}, { waitMs: 5, timeoutMs: 5 });
  await pass(500);
  expect(client.sent).toEqual([1n]);
});

it('applies a higher rate without waiting at the old one', async () => {
  const client = new Client();
  void client.wait({ cost: 20n, periodMs: 86_400_000 });
  void client.wait();
  await pass(60);
  expect(client.admitted).toEqual([0, 1]);
});

it('limits the callers of all keys together', async () => {
  const client = new Client();
  for (const at of upTo(WAITING_MAX)) void client.wait({ key: `rate:${at}` });
  expect(await client.wait()).toMatchObject({ code: 'busy' });
  await pass(2);
  void client.wait();
  await pass(2);
  expect(client.admitted).toHaveLength(WAITING_MAX + 1);
});
