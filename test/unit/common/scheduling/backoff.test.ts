import { expect, it } from '@jest/globals';
import { backoffMs } from '../../../../common/scheduling/backoff.ts';

it('doubles from the first time up to the last', () => {
  const backoff = { firstMs: 2, lastMs: 100 };
  const times = [0, 1, 2, 10, 10_000].map((failures) => backoffMs(backoff, failures));
  expect(times).toEqual([2, 4, 8, 100, 100]);
});

it.each([
  [0, [100, 100, 100]],
  [0.5, [50, 75, 100]],
  [1, [0, 50, 100]],
])('takes a share of up to %d off, also at the last time', (jitter, expected) => {
  const backoff = { firstMs: 2, lastMs: 100, jitter };
  expect([0, 0.5, 1].map((random) => backoffMs(backoff, 10, random))).toEqual(expected);
});

it('stays at a first time of 0', () => {
  expect(backoffMs({ firstMs: 0, lastMs: 100 }, 10_000)).toBe(0);
});
