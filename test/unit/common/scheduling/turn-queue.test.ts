import { expect, it } from '@jest/globals';
import { TurnQueue, TurnQueues } from '../../../../common/scheduling/turn-queue.ts';
import { ManualClock, settled } from '../../../support/manual-clock.ts';

/** A queue whose current turn is used up. */
function overloaded(): { run: (keyspace: string, ms: number) => void; steps: string[] } {
  const clock = new ManualClock();
  const turns = new TurnQueue(clock);
  const steps: string[] = [];
  turns.run('flood', () => void clock.advance(20, 20));
  const run = (keyspace: string, ms: number): void => {
    turns.run(keyspace, () => {
      steps.push(keyspace);
      void clock.advance(ms, ms);
    });
  };
  return { run, steps };
}

it('runs a step before the many that another keyspace has queued', async () => {
  const { run, steps } = overloaded();
  for (let count = 0; count < 50; count++) run('flood', 1);
  run('shop', 1);
  await settled();
  expect(steps.indexOf('shop')).toBe(1);
});

it('gives the keyspaces equal time, not equal numbers of steps', async () => {
  const { run, steps } = overloaded();
  for (let count = 0; count < 2; count++) run('flood', 10);
  for (let count = 0; count < 12; count++) run('shop', 1);
  await settled();
  expect(steps.lastIndexOf('flood')).toBe(11);
});

it.each([
  { inputBytes: 1_024, perTurn: 8 },
  { inputBytes: 1_025, perTurn: 3 },
])('runs $perTurn steps of 7 ms with $inputBytes bytes in one turn', ({ inputBytes, perTurn }) => {
  let nowMs = 0;
  const pending: (() => void)[] = [];
  const turns = new TurnQueues({
    now: () => nowMs,
    afterPendingInput: (callback) => void pending.push(callback),
  });
  for (let count = 0; count < 30; count++) {
    turns.runAfterInput({ keyspace: 'shop', inputBytes, step: () => void (nowMs += 7) });
  }
  pending.shift()?.();
  expect(nowMs).toBe(7 * perTurn);
  while (pending.length > 0) pending.shift()?.();
  expect(nowMs).toBe(7 * 30);
});
