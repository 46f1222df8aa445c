import { describe, expect, it } from '@jest/globals';
import { groupView } from '../../../../../operator/observation/group/group-view.ts';
import { peerId } from '../../../../../operator/api/names.ts';
import { GetStatusResponse, type FollowerStatus } from '../../../../../proto/gen/raft/v1/cli.ts';

const CLUSTER = { namespace: 'demo', name: 'c' };
const first = peerId(CLUSTER, 0);
const second = peerId(CLUSTER, 1);
const third = peerId(CLUSTER, 2);

/** Returns the group view from the status of leader 0 with one follower. */
function seen(follower: Partial<FollowerStatus>, more: Partial<GetStatusResponse> = {}) {
  const status = GetStatusResponse.fromPartial({
    peerId: first,
    peers: [first, second],
    state: 'LEADER',
    committedIndex: 2_000,
    configurationIndex: 7,
    committedConfigurationIndex: 7,
    ...more,
    followers: [{ peerId: second, matchIndex: 2_000, lastContactMs: 10, ...follower }],
  });
  return groupView(CLUSTER, status);
}

describe('a follower', () => {
  it.each([
    ['that responds and is up to date', {}, true],
    ['that is a little behind', { matchIndex: 1_000 }, true],
    ['that is far behind', { matchIndex: 999 }, false],
    ['that responded three seconds ago', { lastContactMs: 3_000 }, true],
    ['that has not responded for longer', { lastContactMs: 3_001 }, false],
    ['that has never responded', { lastContactMs: -1 }, false],
    ['that is being sent a snapshot', { installingSnapshot: true }, false],
  ])('%s: participating for %j is %s', (_, follower, participating) => {
    const voter = seen(follower).voters.find(({ ordinal }) => ordinal === 1);
    expect(voter?.participating).toBe(participating);
  });

  it('outside the configuration is a learner, responsive or not', () => {
    const { learners } = seen({ peerId: third, incarnation: 'disk', lastContactMs: 10 });
    expect(learners).toEqual([{ incarnation: 'disk', responsive: true }]);
    const silent = seen({ peerId: third, incarnation: 'disk', lastContactMs: 3_001 });
    expect(silent.learners).toEqual([{ incarnation: 'disk', responsive: false }]);
  });
});

describe('a voter', () => {
  it.each([
    ['a follower', second, [true, false]],
    ['the leader', first, [false, true]],
  ])('is not participating if it is %s that cannot acknowledge writes', (_, peer, expected) => {
    const { voters } = seen({}, { unavailableVoters: [peer] });
    expect(voters.map(({ participating }) => participating)).toEqual(expected);
  });

  it('that the leader does not report on is not participating', () => {
    const voter = seen({ peerId: third }).voters.find(({ ordinal }) => ordinal === 1);
    expect(voter).toEqual({ ordinal: 1, incarnation: '', matchIndex: 0, participating: false });
  });

  it('that is not a pod of the cluster causes an error, so that no plan ignores it', () => {
    const nonMember = { peers: ['10.0.0.1:8100:0:0'] };
    expect(() => seen({}, nonMember)).toThrow('10.0.0.1:8100:0:0 of the group is not a pod');
  });
});

describe('a configuration', () => {
  it.each([
    ['that is committed and not joint', {}, true],
    ['that is not committed yet', { configurationIndex: 8 }, false],
    ['that is joint', { outgoingPeers: [third] }, false],
  ])('%s: stable for %j is %s', (_, more, stable) => {
    expect(seen({}, more)).toMatchObject({ stable, configurationIndex: 7 });
  });
});
