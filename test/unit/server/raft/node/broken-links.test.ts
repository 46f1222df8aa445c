import { expect, it } from '@jest/globals';
import { toPeerId } from '../../../../../common/model/peer-id.ts';
import {
  brokenLinks,
  faultTolerance,
  unavailableVoters,
} from '../../../../../server/raft/node/fault-tolerance.ts';
import type { NodeStatus } from '../../../../../server/raft/node/node-status.ts';
import { FOLLOWER_STATUS, LEADER_STATUS } from '../../../../support/raft/leader-status.ts';

const idOf = (name: string) => toPeerId(`${name}:1`);
const short = (text: string): string => text.replaceAll(':1:0:0', '');

/** `reports` has the voters that each follower misses, or `down` if it does not respond. */
function leaderOf(reports: Readonly<Record<string, string>>): NodeStatus {
  const stableFollowers = new Map(
    Object.entries(reports).map(([name, missed]) => [
      idOf(name),
      missed === 'down'
        ? { ...FOLLOWER_STATUS, consecutiveErrors: 1 }
        : { ...FOLLOWER_STATUS, unreachableVoters: missed.split('').map(idOf) },
    ]),
  );
  const { peer, configuration: indexed } = LEADER_STATUS;
  const voters = new Set([peer, ...stableFollowers.keys()]);
  const configuration = { ...indexed.configuration, voters, outgoing: voters };
  return { ...LEADER_STATUS, stableFollowers, configuration: { ...indexed, configuration } };
}

it.each([
  ['b cannot dial', { a: '', b: 'ab' }, 'b', 0, ['b cannot connect to any voter']],
  ['b accepts no connections', { a: 'b', b: '' }, 'b', 0, ['a cannot connect to b']],
  [
    'a link is cut',
    { a: 'b', b: 'a' },
    'a',
    0,
    ['b cannot connect to a, and a cannot connect to b'],
  ],
  ['b is down', { a: 'b', b: 'down' }, 'b', 0, []],
  ['b is down, and a cannot dial', { a: 'ab', b: 'down' }, 'b', 0, []],
  [
    'one of five cannot dial',
    { a: '', b: '', c: '', d: 'abcd' },
    'd',
    1,
    ['d cannot connect to any voter'],
  ],
  [
    'one of five is down, and one cannot dial',
    { a: 'down', b: 'a', c: 'a', d: 'abcd' },
    'ad',
    0,
    ['d cannot connect to any voter'],
  ],
  [
    'two of five cannot dial',
    { a: '', b: '', c: 'abcd', d: 'abcd' },
    'cd',
    0,
    ['c cannot connect to any voter', 'd cannot connect to any voter'],
  ],
  [
    'one of five accepts no connections',
    { a: 'c', b: 'c', c: '', d: 'c' },
    'c',
    1,
    ['a cannot connect to c, and b cannot connect to c, and d cannot connect to c'],
  ],
])('names the right voters if %s', (...row) => {
  const [, reports, unavailable, tolerance, links] = row;
  const status = leaderOf(reports);
  expect(unavailableVoters(status).map(short).join('')).toBe(unavailable);
  expect(faultTolerance(status)).toBe(tolerance);
  expect(brokenLinks(status).map(({ text }) => short(text))).toEqual(links);
});
