import { expect, it } from '@jest/globals';
import { CallPages, PageTurns } from '../../../../../../server/ports/grpc/listener/page-turns.ts';

it('allows more pages at once as the caller reads, up to a bound', () => {
  const unread: (() => void)[] = [];
  const whenSent = (callback: () => void): void => void unread.push(callback);
  const call = new CallPages({ isOpen: true, whenSent });
  const turns = new PageTurns();
  for (let page = 0; page < 1_000; page++) turns.add(call, (responded) => responded());
  const rounds = Array.from({ length: 7 }, () => {
    const pages = unread.splice(0);
    for (const read of pages) read();
    return pages.length;
  });
  expect(rounds).toEqual([4, 8, 16, 32, 64, 64, 64]);
});

it.each([
  ['read', [4, 8, 16, 32, 64, 64]],
  ['cancelled', [4, 4, 4, 4, 4, 4]],
] as const)('starts further pages as unary calls are %s', (fate, expected) => {
  const turns = new PageTurns();
  const running: CallPages[] = [];
  for (let page = 0; page < 1_000; page++) {
    const call = new CallPages({ isOpen: true, whenSent: () => undefined });
    turns.add(call, () => running.push(call));
  }
  const rounds = Array.from({ length: 6 }, () => {
    const calls = running.splice(0);
    for (const call of calls) turns.remove(call, fate);
    return calls.length;
  });
  expect(rounds).toEqual(expected);
});
