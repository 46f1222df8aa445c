import { expect, it } from '@jest/globals';
import { unlockOperations } from '../../../../common/counters/locks.ts';
import { DIALECT } from '../../../../client/api/arguments.ts';
import { RecentUnlocks } from '../../../../server/atomic/recent-unlocks.ts';
import { StateLog } from '../../../support/counters/state-log.ts';

const at = (index: number, term = 2) => ({ term, index });

it('finds only a later unlock of the same token', () => {
  const unlocks = new RecentUnlocks();
  unlocks.record('shop', 0, 'token', at(10));
  expect(unlocks.check('shop', 0, 'token', at(9))).toBe('yes');
  // The member's log had entries of an old term, which were never committed.
  expect(unlocks.check('shop', 0, 'token', at(50, 1))).toBe('yes');
  expect(unlocks.check('shop', 0, 'token', at(10))).toBe('no');
  expect(unlocks.check('shop', 1, 'token', at(9))).toBe('no');
  expect(unlocks.check('other', 0, 'token', at(9))).toBe('no');
});

it('admits no old request after an eviction or a snapshot', () => {
  const unlocks = new RecentUnlocks();
  unlocks.record('shop', 0, 'token', at(10));
  for (let n = 0; n < 50_000; n++) unlocks.record('busy', 0, `token ${n}`, at(11 + n));
  expect(unlocks.check('shop', 0, 'token', at(9))).toBe('unknown');
  expect(unlocks.check('shop', 0, 'token', at(10))).toBe('no');
  unlocks.skipTo(at(60_000));
  expect(unlocks.check('other', 0, 'token', at(59_999))).toBe('unknown');
  expect(unlocks.check('other', 0, 'token', at(60_000))).toBe('no');
});

it('records a resent unlock again, because a request can be dated between its two entries', () => {
  const log = new StateLog().configure().useNewestFormat();
  const writeId = { sessionId: log.register(), sequence: 1, lowestPending: 1 };
  log.write(unlockOperations('token', DIALECT), { writeId });
  const check = (index: number) => log.machine.unlocks.check('default', 0, 'token', at(index, 1));
  const first = log.index;
  expect([check(first - 1), check(first)]).toEqual(['yes', 'no']);
  log.write(unlockOperations('token', DIALECT), { writeId });
  expect([check(first), check(log.index)]).toEqual(['yes', 'no']);
});
