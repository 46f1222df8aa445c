import { afterEach, expect, it, jest } from '@jest/globals';
import { runClosedLoop } from '../../bench/systems/closed-loop.ts';

afterEach(() => {
  jest.restoreAllMocks();
});

/** Makes ten calls of 1 ms each, half of them as a warm-up. Each adds 1, except the given one. */
function runWith(faultyCall: number, added: bigint | 'error') {
  let calls = 0;
  let total = 100n;
  jest.spyOn(performance, 'now').mockImplementation(() => calls);
  const increment = (): Promise<void> => {
    const effect = ++calls === faultyCall ? added : 1n;
    if (effect === 'error') return Promise.reject(new Error('unavailable'));
    total += effect;
    return Promise.resolve();
  };
  return runClosedLoop(
    { increment, total: () => Promise.resolve(total) },
    { inFlight: 1, warmUpMs: 5, durationMs: 5 },
  );
}

it('times only the calls after the warm-up', async () => {
  expect(await runWith(1, 1n)).toMatchObject({ operations: 5, failures: 0, discrepancy: 0 });
});

it.each([1, 7, 10])('detects that call %i fails, is lost or is applied twice', async (call) => {
  expect(await runWith(call, 'error')).toMatchObject({ failures: 1, discrepancy: 0 });
  expect(await runWith(call, 0n)).toMatchObject({ failures: 0, discrepancy: -1 });
  expect(await runWith(call, 2n)).toMatchObject({ failures: 0, discrepancy: 1 });
});
