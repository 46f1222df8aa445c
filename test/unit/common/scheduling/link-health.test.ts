import { expect, it } from '@jest/globals';
import { LinkHealth, type LinkState } from '../../../../common/scheduling/link-health.ts';

function secondsUntilReplaced(health: LinkHealth, state: LinkState, responseMs = 0): number {
  let seconds = 0;
  while (health.judge(state, seconds * 1_000, responseMs) === 'keep') seconds++;
  return seconds;
}

it.each<[LinkState, number[]]>([
  ['connecting', [1, 2, 4, 8, 16, 16]],
  ['queued', [12, 24, 48, 48]],
  ['silent', [3, 6, 12, 24, 24]],
  ['failing', [3, 3]],
])('replaces %s connections after %j s, and starts again after a response', (state, expected) => {
  const health = new LinkHealth();
  expect(expected.map(() => secondsUntilReplaced(health, state))).toEqual(expected);
  health.recordResponse();
  expect(secondsUntilReplaced(health, state)).toBe(expected[0]);
});

it('keeps a ready connection', () => {
  expect(new LinkHealth().judge('ready', Number.MAX_SAFE_INTEGER)).toBe('keep');
});

it('doubles the limit of each state separately', () => {
  const health = new LinkHealth();
  const states = ['connecting', 'queued', 'connecting', 'queued'] as const;
  expect(states.map((state) => secondsUntilReplaced(health, state))).toEqual([1, 12, 2, 24]);
});

it.each([
  [100, 3],
  [1_000, 8],
  [5_000, 12],
])('lets a server that needed %d ms be silent for %d s', (responseMs, seconds) => {
  expect(secondsUntilReplaced(new LinkHealth(), 'silent', responseMs)).toBe(seconds);
});
