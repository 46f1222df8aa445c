import { describe, expect, it } from '@jest/globals';
import { status } from '@grpc/grpc-js';
import { toPeerId } from '../../../../proto/model/peer-id.ts';
import { Availability } from '../../../../server/atomic/forwarding/availability.ts';
import type { NodeStatus, PeerId } from '../../../../server/raft/index.ts';
import { LEADER_STATUS } from '../../../support/leader-status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const SELF = LEADER_STATUS.peer;
const OTHER = toPeerId('other:1');

function follower(leader: PeerId | undefined, voters = [SELF, OTHER]): NodeStatus {
  const { configuration: indexed } = LEADER_STATUS;
  const members = {
    incarnations: indexed.configuration.incarnations,
    voters: new Set(voters),
    learners: new Set<PeerId>(),
  };
  const configuration = { ...indexed, configuration: members };
  return { ...LEADER_STATUS, state: 'follower', leader, configuration, electionTimeoutMs: 1_000 };
}

function observe(initial: NodeStatus) {
  const node = { current: initial, status: () => node.current };
  const clock = new ManualClock();
  const availability = new Availability(node, clock);
  availability.update();
  return { node, clock, availability };
}

describe('availability', () => {
  it('serves through an election, rejects when cut off, and serves again with a leader', async () => {
    const { node, clock, availability } = observe(follower(OTHER));
    node.current = follower(undefined);
    await clock.advance(4_000, 1_000);
    expect(availability.expectsLeader()).toBe(true);
    await clock.advance(1_000, 1_000);
    expect(availability.expectsLeader()).toBe(false);
    expect(availability.rejection()).toMatchObject({ status: status.UNAVAILABLE });
    node.current = follower(OTHER);
    expect(availability.rejection()).toBeUndefined();
  });

  it('accepts calls before the first leader but does not expect one', () => {
    const { availability } = observe(follower(undefined));
    expect(availability.rejection()).toBeUndefined();
    expect(availability.expectsLeader()).toBe(false);
  });

  it('rejects calls at a removed member and offers the voters for a while', async () => {
    const { clock, availability } = observe(follower(undefined, [OTHER]));
    expect(availability.rejection()?.message).toContain('not a member');
    expect(availability.leaderCandidates()).toEqual([OTHER]);
    await clock.advance(5_000, 1_000);
    availability.update();
    expect(availability.leaderCandidates()).toEqual([]);
  });

  it('offers the voters while an election takes longer than the timeout', async () => {
    const { node, clock, availability } = observe(follower(OTHER));
    node.current = follower(undefined);
    await clock.advance(500, 500);
    availability.update();
    expect(availability.leaderCandidates()).toEqual([]);
    await clock.advance(500, 500);
    availability.update();
    expect(availability.leaderCandidates()).toEqual([OTHER]);
    node.current = follower(OTHER);
    expect(availability.leaderCandidates()).toEqual([]);
  });

  it('offers the other voters after a stop, and rejects calls if there are none', () => {
    const { availability } = observe(follower(OTHER));
    availability.stop();
    expect([availability.rejection(), availability.leaderCandidates()]).toEqual([
      undefined,
      [OTHER],
    ]);
    const alone = observe(follower(SELF, [SELF])).availability;
    alone.stop();
    expect(alone.rejection()).toMatchObject({ reason: 'ESHUTDOWN' });
  });
});
