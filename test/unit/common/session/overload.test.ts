// A client's sender that gets more calls than its window lets a slow group commit. Time is simulated.
import { expect, it } from '@jest/globals';
import { DEADLINE_PASSED } from '../../../../common/counters/failure.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { LinkService } from '../../../../common/counters/service.ts';
import { Sender } from '../../../../common/session/sender.ts';
import { Results } from '../../../../server/atomic/state/results.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const WINDOW = 8;
const ROWS = encodeRows([{ type: 'get', key: 0n }]);

/** Makes a call every 50 ms. Returns the outcome of each. */
async function outcomesOf(count: number, commitMs: number, timeoutMs: number): Promise<string[]> {
  const clock = new ManualClock();
  const ignore = (): void => undefined;
  const link: LinkService = {
    write: ({ batch, succeeded }) => {
      clock.after(commitMs, () => {
        succeeded(new Results(batch.rows.count));
      });
    },
    registerSession: ({ succeeded }) => {
      succeeded(1);
    },
    evaluate: ignore,
    read: ignore,
    list: ignore,
    lock: ignore,
    closeSession: ignore,
  };
  const sender = new Sender({
    clock,
    route: {
      linkFor: () => link,
      redirect: () => false,
      timeout: () => DEADLINE_PASSED,
      tick: ignore,
    },
    role: 'client',
    window: WINDOW,
    random: () => 1,
    lanes: {
      operationsMax: WINDOW,
      bytesMax: Infinity,
      inFlightMax: Infinity,
      marginMs: 0,
      createPacer: (release) => ({ schedule: () => clock.after(1, release) }),
    },
  });
  const outcomes: string[] = [];
  for (let at = 0; at < count; at++) {
    sender.enqueue({
      path: 'write',
      rows: ROWS,
      deadline: clock.now() + timeoutMs,
      succeeded: () => (outcomes[at] = 'ok'),
      failed: ({ outcome }) => (outcomes[at] = outcome),
    });
    await clock.advance(50, 10);
  }
  await clock.advance(timeoutMs, 10);
  return outcomes;
}

it.each([3_000, 10_000])('keeps using its capacity with timeouts of %d ms', async (timeoutMs) => {
  const lastCalls = (await outcomesOf(800, 1_000, timeoutMs)).slice(-200);
  // The window lets 80 of these calls through.
  expect(lastCalls.filter((outcome) => outcome === 'ok').length).toBeGreaterThan(70);
  expect(lastCalls).not.toContain('unknown');
});

it('fails no call of a burst that waits for less than half of its timeout', async () => {
  expect(new Set(await outcomesOf(40, 1_000, 10_000))).toEqual(new Set(['ok']));
});
