import { afterEach, describe, expect, it } from '@jest/globals';
import type { Member, NodeGroup } from '../../../../support/raft/node-group.ts';
import { nodeGroups } from '../../../../support/raft/node-groups.ts';

const endings: (() => unknown)[] = [];
// This runs before the groups shut down, for which they need fast disks.
afterEach(async () => {
  for (const end of endings.splice(0).reverse()) await end();
});
const { started } = nodeGroups();

/** Delays every sync of the members, until the test ends. */
function slowDown(group: NodeGroup, members: readonly Member[], syncMs: number): void {
  for (const { disk } of members) {
    disk.delay = ({ type }) =>
      type === 'sync' || type === 'syncDirectory'
        ? new Promise((resolve) => group.clock.after(syncMs, resolve))
        : Promise.resolve();
  }
  endings.push(() => {
    for (const { disk } of members) disk.delay = undefined;
    return group.clock.advance(syncMs);
  });
}

function membersOf(group: NodeGroup, except?: Member): Member[] {
  return [...group.members.values()].filter((member) => member !== except);
}

/** Proposes an entry every 100 ms at whichever member leads, until the test ends. */
function keepWriting(group: NodeGroup, bytes = 200): void {
  let cancel: () => void;
  const write = (): void => {
    for (const { node } of membersOf(group)) {
      if (node.isLeader()) node.apply({ data: new Uint8Array(bytes) }).catch(() => undefined);
    }
    cancel = group.clock.after(100, write);
  };
  write();
  endings.push(() => {
    cancel();
  });
}

describe.each([400, 1_000, 2_500])('with syncs of %i ms', (syncMs) => {
  it.each([
    ['one follower of three', 'abc', 1],
    ['both followers of three', 'abc', 2],
    ['all followers of five', 'abcde', 4],
  ])('%s need one term to replace the leader', async (_who, voters, slowCount) => {
    const group = await started(voters);
    const leader = await group.leader();
    const { term } = leader.node.status();
    slowDown(group, membersOf(group, leader).slice(0, slowCount), syncMs);
    await group.kill(leader.letter);
    const successor = await group.leader();
    await group.apply(successor, 'written');
    expect(successor.node.status().term).toBe(term + 1);
  });

  it('a single member elects itself', async () => {
    const group = await started('a');
    const { term } = (await group.leader()).node.status();
    const restarted = await group.restart('a');
    slowDown(group, [restarted], syncMs);
    expect((await group.leader()).node.status().term).toBe(term + 1);
  });
});

describe('a bare majority whose disks are equally slow', () => {
  it('recovers from a split vote', async () => {
    const group = await started('abcde');
    const leader = await group.leader();
    const { term } = leader.node.status();
    await group.kill(group.follower(leader).letter);
    const survivors = membersOf(group, leader);
    slowDown(group, survivors, 1_000);
    await group.kill(leader.letter);
    group.network.deliver = () => false;
    await group.clock.advance(2_000);
    // Two members get their pre-votes at the same moment.
    group.heal();
    await Promise.all(survivors.slice(1).map(({ node }) => node.vote(1_000)));
    await group.clock.advance(10);
    expect(survivors.filter(({ node }) => node.status().state === 'candidate')).toHaveLength(2);
    expect((await group.leader()).node.status().term).toBeLessThanOrEqual(term + 4);
  });
});

describe('a slow member that campaigns first', () => {
  it.each(['a', 'b', 'c'])('does not delay the others if it is %s', async (letter) => {
    const group = await started('abc');
    const { term } = (await group.leader()).node.status();
    const slow = group.member(letter);
    slowDown(group, [slow], 2_000);
    // Everyone loses the leader, and then only the slow member's requests arrive.
    group.network.deliver = () => false;
    await group.clock.advance(3_000);
    group.network.deliver = ({ message }) =>
      message.type === 'voteResponse' || message.from === slow.node.peer;
    while (slow.node.status().term === term) await group.clock.advance(10);
    // Only one of the others campaigns, so that they do not split the vote.
    const voter = group.follower(slow).node.peer;
    group.network.deliver = ({ message }) =>
      message.type !== 'voteRequest' || message.from !== voter;
    await group.clock.advance(300);
    group.heal();
    expect(membersOf(group, slow).filter(({ node }) => node.isLeader())).toHaveLength(1);
    await group.clock.advance(20_000);
    expect(membersOf(group).map(({ node }) => node.status().term)).toEqual(Array(3).fill(term + 1));
  });
});

describe('a slow follower under load', () => {
  it('shares its syncs between appends that arrive while it saves a new term', async () => {
    const group = await started('abc');
    const old = await group.leader();
    const target = group.follower(old);
    const slow = membersOf(group, old).filter((member) => member !== target);
    slowDown(group, slow, 1_000);
    keepWriting(group, 1);
    await old.node.transferLeadershipTo(target.node.peer);
    await group.clock.advance(20_000);
    // Of about 200 entries, ten arrive during each sync. Closing a segment takes several syncs.
    expect(target.node.status().lastIndex - (slow[0]?.node.status().diskIndex ?? 0)).toBeLessThan(
      100,
    );
  });
});

describe('a group whose syncs all take a second', () => {
  it('reports no stall and keeps its leader while it closes segments', async () => {
    const group = await started('abc');
    const leader = await group.leader();
    const { term, committedIndex } = leader.node.status();
    slowDown(group, membersOf(group), 1_000);
    keepWriting(group);
    await group.clock.advance(30_000);
    expect(membersOf(group).flatMap(({ node }) => node.status().problems)).toEqual([]);
    expect(leader.node.status()).toMatchObject({ state: 'leader', term });
    expect(leader.node.status().committedIndex).toBeGreaterThan(committedIndex + 100);
  });

  it('adds a member at the first attempt', async () => {
    const group = await started('abc');
    const leader = await group.leader();
    const added = await group.start('d', { voters: '' });
    slowDown(group, membersOf(group), 1_000);
    await group.during(leader.node.addPeer(added.node.peer));
    expect(leader.node.status().configuration.configuration.voters).toContain(added.node.peer);
  });

  it('transfers leadership under load at the first attempt', async () => {
    const group = await started('abc');
    const leader = await group.leader();
    const { term } = leader.node.status();
    const target = group.follower(leader);
    slowDown(group, membersOf(group), 1_000);
    keepWriting(group);
    await group.clock.advance(1_150);
    await leader.node.transferLeadershipTo(target.node.peer);
    expect((await group.leader(leader.letter)).node.status()).toMatchObject({
      peer: target.node.peer,
      term: term + 1,
    });
  });
});

describe('a leader that cannot commit and does not reach a follower', () => {
  it('steps down if the other follower does', async () => {
    const group = await started('abc');
    const leader = await group.leader();
    const ends = [leader.node.peer, group.follower(leader).node.peer];
    group.network.deliver = ({ message }) =>
      !(ends.includes(message.from) && ends.includes(message.to));
    const release = group.holdSyncs(leader);
    keepWriting(group);
    await group.apply(await group.leader(leader.letter), 'written').finally(release);
  });

  it('keeps serving reads if that follower is down', async () => {
    const group = await started('abc');
    const leader = await group.leader();
    await group.kill(group.follower(leader).letter);
    const release = group.holdSyncs(leader);
    keepWriting(group);
    await group.clock.advance(30_000);
    await expect(group.during(leader.node.readIndex()).finally(release)).resolves.toBeDefined();
  });
});
