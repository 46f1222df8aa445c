import { describe, expect, it } from '@jest/globals';
import { WorkQueue, type QueueMetrics } from '../../../../operator/controller/work-queue.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';
import { settled } from '../../../support/manual-clock.ts';

function setUp(
  options: { maxDelayMs?: number; metrics?: QueueMetrics; perNamespaceMax?: number } = {},
) {
  const clock = new FakeClock();
  return { clock, queue: new WorkQueue({ clock, ...options }) };
}

/** Processes the next delayed key and returns how many milliseconds it was delayed. */
async function waitOf(clock: FakeClock, queue: WorkQueue): Promise<number> {
  const waitMs = clock.nextIn() ?? Number.NaN;
  await clock.advance(waitMs);
  const key = await queue.get();
  if (key !== undefined) queue.done(key);
  return waitMs;
}

describe('WorkQueue', () => {
  it('returns keys in the order in which they were added', async () => {
    const { queue } = setUp();
    for (const key of ['b', 'a', 'c']) queue.add(key);
    expect([await queue.get(), await queue.get(), await queue.get()]).toEqual(['b', 'a', 'c']);
  });

  it('leaves workers for other namespaces while one namespace is at its limit', async () => {
    const { queue } = setUp({ perNamespaceMax: 2 });
    const taken: (string | undefined)[] = [];
    for (const key of ['slow/a', 'slow/b', 'slow/c']) queue.add(key);
    for (let worker = 0; worker < 4; worker++) void queue.get().then((key) => taken.push(key));
    queue.add('other/a');
    await settled();
    expect(taken).toEqual(['slow/a', 'slow/b', 'other/a']);
    queue.done('slow/a');
    await settled();
    expect(taken.at(-1)).toBe('slow/c');
  });

  it('deduplicates waiting keys', () => {
    const { queue } = setUp();
    queue.add('a');
    queue.add('a');
    expect(queue.length).toBe(1);
  });

  it('requeues a key once, after done, if it was added during processing', async () => {
    const { queue } = setUp();
    queue.add('a');
    await queue.get();
    queue.add('a');
    queue.add('a');
    expect(queue.length).toBe(0);
    queue.done('a');
    expect(queue.length).toBe(1);
    expect(await queue.get()).toBe('a');
    queue.done('a');
    expect(queue.length).toBe(0);
  });

  it('serves waiting consumers in order', async () => {
    const { queue } = setUp();
    const taken: string[] = [];
    void queue.get().then((key) => taken.push(`first ${key ?? ''}`));
    void queue.get().then((key) => taken.push(`second ${key ?? ''}`));
    queue.add('a');
    queue.add('b');
    await settled();
    expect(taken).toEqual(['first a', 'second b']);
  });

  it.each([
    { delays: [50, 20], readyAt: 20 },
    { delays: [20, 50], readyAt: 20 },
    { delays: [30, 30], readyAt: 30 },
  ])('adds a key once, after the shortest of the delays $delays', async ({ delays, readyAt }) => {
    const { clock, queue } = setUp();
    for (const delayMs of delays) queue.addAfter('a', delayMs);
    await clock.advance(readyAt - 1);
    expect(queue.length).toBe(0);
    await clock.advance(1);
    expect(await queue.get()).toBe('a');
    queue.done('a');
    await clock.advance(1000);
    expect(queue.length).toBe(0);
  });

  it('adds a key immediately if the delay is zero', () => {
    const { queue } = setUp();
    queue.addAfter('a', 0);
    expect(queue.length).toBe(1);
  });

  it('doubles the delay of a failing key up to the limit and resets it on forget', async () => {
    const { clock, queue } = setUp({ maxDelayMs: 30 });
    const waits: number[] = [];
    for (let attempt = 0; attempt < 5; attempt++) {
      queue.addRateLimited('a');
      waits.push(await waitOf(clock, queue));
    }
    expect(waits).toEqual([5, 10, 20, 30, 30]);
    expect(queue.failures('a')).toBe(5);
    queue.forget('a');
    queue.addRateLimited('a');
    expect(clock.nextIn()).toBe(5);
  });

  it('limits the delay to 300 s by default', async () => {
    const { clock, queue } = setUp();
    for (let attempt = 0; attempt < 2000; attempt++) {
      queue.addRateLimited('a');
      if (attempt < 1999) await waitOf(clock, queue);
    }
    expect(clock.nextIn()).toBe(300_000);
  });

  it('counts failures for each key', async () => {
    const { clock, queue } = setUp();
    queue.addRateLimited('a');
    await waitOf(clock, queue);
    queue.addRateLimited('b');
    expect(clock.nextIn()).toBe(5);
  });
});

describe('WorkQueue, after shutdown,', () => {
  it('wakes consumers, drops waiting keys and cancels delays', async () => {
    const { clock, queue } = setUp();
    const taker = queue.get();
    queue.addAfter('later', 10);
    queue.shutDown();
    queue.add('a');
    queue.addAfter('b', 10);
    expect(await taker).toBeUndefined();
    expect(await queue.get()).toBeUndefined();
    expect([queue.length, clock.pending]).toEqual([0, 0]);
  });

  it('does not requeue a key that is done after shutdown', async () => {
    const { queue } = setUp();
    queue.add('a');
    await queue.get();
    queue.add('a');
    queue.shutDown();
    queue.done('a');
    expect(await queue.get()).toBeUndefined();
  });
});

describe('the metrics of a WorkQueue', () => {
  it('report depth, wait time, work time and retries', async () => {
    const reported: unknown[] = [];
    const { clock, queue } = setUp({
      metrics: {
        added: (depth) => reported.push(['added', depth]),
        taken: (seconds, depth) => reported.push(['taken', seconds, depth]),
        finished: (seconds) => reported.push(['finished', seconds]),
        retried: () => reported.push(['retried']),
      },
    });
    queue.add('a');
    queue.add('a');
    await clock.advance(2000);
    await queue.get();
    await clock.advance(500);
    queue.addRateLimited('a');
    queue.done('a');
    expect(reported).toEqual([['added', 1], ['taken', 2, 0], ['retried'], ['finished', 0.5]]);
  });
});
