import { expect, it } from '@jest/globals';
import { InputClock } from '../../../../../server/ports/resources/input-clock.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';

function started() {
  const clock = new ManualClock();
  const input = new InputClock(clock);
  return {
    pause: (ms: number) => clock.advance(ms, ms),
    run: (ms: number) => clock.advance(ms, 100),
    ageMs: () => clock.now() - input.arrivalOf(clock.now()),
  };
}

it('dates input from the start of a pause, until the waiting input has been read', async () => {
  const { pause, run, ageMs } = started();
  await pause(900);
  expect(ageMs()).toBe(0);
  await pause(5_000);
  await pause(2_000);
  expect(ageMs()).toBe(7_000);
  await run(400);
  expect(ageMs()).toBe(0);
});

it('does not add up pauses between which the input was read', async () => {
  const { pause, run, ageMs } = started();
  for (let round = 0; round < 10; round++) {
    await pause(1_100);
    expect(ageMs()).toBe(1_100);
    await run(200);
  }
});
