import { expect, it } from '@jest/globals';
import { holds, verdictTable } from '../../../bench/report/verdict.ts';

it.each([
  [{ atLeast: 5, aim: 10, measured: 4.9999 }, 'MISSED'],
  [{ atLeast: 5, aim: 10, measured: 5 }, 'holds'],
  [{ atLeast: 5, aim: 10, measured: 10 }, 'aim reached'],
  [{ atMost: 30, aim: 15, measured: 30.001 }, 'MISSED'],
  [{ atMost: 30, aim: 15, measured: 30 }, 'holds'],
  [{ atMost: 30, aim: 15, measured: 14 }, 'aim reached'],
  [{ atLeast: 5, baseline: 4, baselineBound: 3.6, measured: 3.6 }, 'holds by the baseline'],
  [{ atLeast: 5, baseline: 4, baselineBound: 3.6, measured: 3.5 }, 'MISSED'],
  [{ atLeast: 5, baseline: 4, measured: 4 }, 'MISSED'],
])('evaluates %j before rounding: %s', (bounds, verdict) => {
  const goal = { what: 'speed', ...bounds };
  expect(verdictTable([goal]).split('\n').at(-1)).toContain(verdict);
  expect(holds(goal)).toBe(verdict !== 'MISSED');
});

it('misses a goal whose measurement is infinite or NaN', () => {
  expect(holds({ what: 'speed', atLeast: 5, measured: Infinity })).toBe(false);
  expect(holds({ what: 'time', atMost: 1, measured: NaN })).toBe(false);
});
