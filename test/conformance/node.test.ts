import { describe, expect, it } from '@jest/globals';
import { LogIndex } from '../../common/model/ids.ts';
import { Node } from '../../server/raft/node/node.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();

describe('init, shutdown, join', () => {
  it('initShutdown: rejects tasks before init, and shuts down', async () => {
    const node = new Node<string>('Test', peer('a'));
    await expect(node.apply({ data: new Uint8Array(1) })).rejects.toMatchObject({ code: 'EPERM' });
    await node.shutdown();
    await node.join();
  });

  it('allow a second shutdown, call onShutdown last and then reject tasks with EPERM', async () => {
    const nodes = await started('a');
    const { node, machine } = await nodes.leader();
    await node.shutdown();
    await node.shutdown();
    expect(machine.calls.at(-1)).toBe('shutdown');
    await expect(node.apply({ data: new Uint8Array(1) })).rejects.toMatchObject({ code: 'EPERM' });
  });

  it('shuttingLeaderTriggersTimeoutNow: hands over at once when the leader shuts down', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await leader.node.shutdown();
    nodes.members.delete(leader.letter);
    await nodes.clock.advance(200);
    expect([...nodes.members.values()].filter(({ node }) => node.isLeader())).toHaveLength(1);
  });
});

describe('apply and the state machine', () => {
  it('singleNode: elects itself at once and applies', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    for (let i = 0; i < 10; i++) await nodes.apply(leader, String(i), `context ${String(i)}`);
    expect(leader.machine.texts).toHaveLength(10);
    expect(leader.machine.contexts[3]).toBe('context 3');
  });

  it('append a large task in a later turn, and before the tasks that follow it', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    const { lastIndex } = leader.node.status();
    const texts = ['x'.repeat(2 << 20), 'y'];
    const applied = texts.map((text) => leader.node.apply({ data: Buffer.from(text) }));
    await Promise.resolve();
    expect(leader.node.status().lastIndex).toBe(lastIndex);
    const indexes = (await Promise.all(applied)).map(({ index }) => index - lastIndex);
    expect(indexes).toEqual([1, 2]);
  });

  it('tripleNode: applies the same entries everywhere, with contexts only on the proposer', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await Promise.all(['x', 'y', 'z'].map((text) => nodes.apply(leader, text, text)));
    await nodes.clock.advance(500);
    for (const { machine, letter } of nodes.members.values()) {
      expect(machine.texts).toEqual(['x', 'y', 'z']);
      const own = letter === leader.letter;
      expect(machine.contexts.every((context) => (context !== undefined) === own)).toBe(true);
    }
  });

  it('reject tasks on a follower with EPERM and name the leader', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const rejected = nodes.apply(nodes.follower(leader), 'x');
    await expect(rejected).rejects.toMatchObject({
      code: 'EPERM',
      outcome: 'notProposed',
      leader: leader.node.peer,
    });
  });

  it('reject a task for another term with EPERM', async () => {
    const nodes = await started('a');
    const { node } = await nodes.leader();
    const expectedTerm = node.status().term + 1;
    const rejected = node.apply({ data: new Uint8Array(1), expectedTerm });
    await expect(rejected).rejects.toMatchObject({ code: 'EPERM', outcome: 'notProposed' });
  });

  it('fail a task with an unknown outcome when the leader steps down', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    nodes.isolate(leader.letter);
    const lost = nodes.apply(leader, 'lost');
    await expect(lost).rejects.toMatchObject({ code: 'EPERM', outcome: 'unknown' });
  });

  it('reject tasks above the pending limit with EBUSY', async () => {
    const nodes = await started('abc', { pendingTasksMax: 2 });
    const leader = await nodes.leader();
    nodes.isolate(leader.letter);
    const first = [nodes.apply(leader, '1'), nodes.apply(leader, '2')];
    const third = nodes.apply(leader, '3');
    await expect(third).rejects.toMatchObject({ code: 'EBUSY', outcome: 'notProposed' });
    const outcomes = await Promise.allSettled(first);
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  });

  it('call onLeaderStart only after all earlier entries are applied', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'old');
    await nodes.during(leader.node.transferLeadershipTo('any'));
    const next = await nodes.leader(leader.letter);
    expect(leader.machine.calls.filter((call) => call.startsWith('leader'))).toEqual([
      expect.stringContaining('leaderStart'),
      'leaderStop',
    ]);
    expect(next.machine.texts).toEqual(['old']);
    expect(next.machine.calls.at(-1)).toContain('leaderStart');
  });

  it('stop the node and call onError once after setErrorAndRollback', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    leader.machine.poison = 'bad';
    await nodes.apply(leader, 'good');
    await expect(nodes.apply(leader, 'bad')).rejects.toMatchObject({ code: 'ESTATEMACHINE' });
    expect(leader.machine.errors).toHaveLength(1);
    expect(leader.node.status().state).toBe('error');
    await expect(nodes.apply(leader, 'more')).rejects.toMatchObject({ code: 'EPERM' });
    expect(leader.machine.texts).toEqual(['good']);
  });
});

describe('restart', () => {
  it('restores all applied entries', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    for (let i = 0; i < 300; i++) await nodes.apply(leader, `entry ${String(i)}`);
    for (const letter of ['a', 'b', 'c']) await nodes.restart(letter);
    await nodes.leader();
    await nodes.clock.advance(1_000);
    for (const { machine } of nodes.members.values()) expect(machine.texts).toHaveLength(300);
  });

  it('loses no acknowledged write when all disks crash at once', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    for (let i = 0; i < 50; i++) await nodes.apply(leader, `entry ${String(i)}`);
    for (const { node, disk } of nodes.members.values()) {
      disk.crash(() => 0.5);
      // Not awaited: disk operations begun before a crash never settle.
      void node.shutdown();
    }
    for (const { letter, disk } of [...nodes.members.values()]) await nodes.start(letter, { disk });
    const next = await nodes.leader();
    await nodes.clock.advance(500);
    expect(next.machine.texts).toHaveLength(50);
  });
});

describe('membership', () => {
  it('joinNode: adds, lists and removes a peer', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'before');
    const newMember = await nodes.start('d', { voters: '' });
    const added = await nodes.during(leader.node.addPeer(peer('d')));
    expect(added.newVoters).toHaveLength(4);
    expect(leader.node.listPeers()).toContain(peer('d'));
    await nodes.clock.advance(300);
    expect(newMember.machine.texts).toEqual(['before']);
    await nodes.during(leader.node.removePeer(peer('d')));
    expect(leader.node.listPeers()).toHaveLength(3);
    expect(() => nodes.follower(leader).node.listPeers()).toThrow('Not leader');
  });

  it('joinNode: fails with ECATCHUP when the new peer does not respond', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const failed = nodes.during(leader.node.addPeer(peer('z')));
    await expect(failed).rejects.toMatchObject({ code: 'ECATCHUP', number: 10_003 });
  });

  it('changePeers moves the group to other members', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    for (const letter of ['d', 'e']) await nodes.start(letter, { voters: '' });
    const target = new Set([leader.node.peer, peer('d'), peer('e')]);
    await nodes.during(leader.node.changePeers(target));
    expect([...leader.node.listPeers()].sort()).toEqual([...target].sort());
  });

  it('leaderFail: does not accept a wiped disk as the former member', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    const wiped = nodes.follower(leader).letter;
    await nodes.member(wiped).node.shutdown();
    const fresh = await nodes.start(wiped, { voters: '' });
    await nodes.clock.advance(3_000);
    expect(fresh.node.status().identity.joined).toBe(false);
    expect(fresh.node.status().lastIndex).toBe(0);
    expect(fresh.node.status().rejectedMessages['incarnationMismatch']).toBeGreaterThan(0);
    await nodes.during(leader.node.removePeer(peer(wiped)));
    await nodes.during(leader.node.addPeer(peer(wiped)));
    await nodes.clock.advance(500);
    expect(fresh.node.status().identity.joined).toBe(true);
  });

  it('setPeer2: turns a lone survivor into a single-member group', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'kept');
    const survivor = nodes.follower(leader);
    await nodes.clock.advance(300);
    for (const member of [...nodes.members.values()]) {
      if (member === survivor) continue;
      await member.node.shutdown();
      nodes.members.delete(member.letter);
    }
    const before = survivor.node.status().identity.lineage;
    await nodes.during(survivor.node.resetPeers(new Set([survivor.node.peer])));
    await nodes.leader();
    await nodes.apply(survivor, 'more');
    expect(survivor.machine.texts).toEqual(['kept', 'more']);
    expect(survivor.node.status().identity.lineage).not.toBe(before);
  });
});

describe('leadership', () => {
  it('leaderTransfer: makes the chosen follower the leader', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const target = nodes.follower(leader);
    await nodes.during(leader.node.transferLeadershipTo(target.node.peer));
    expect((await nodes.leader()).letter).toBe(target.letter);
  });

  it('leaderTransferBeforeLogIsCompleleted, leaderTransferResumeOnFailure: rejects a transfer to a stopped peer with EHOSTUNREACH', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const target = nodes.follower(leader);
    await target.node.shutdown();
    await nodes.clock.advance(300);
    const failed = nodes.during(leader.node.transferLeadershipTo(target.node.peer));
    await expect(failed).rejects.toMatchObject({ code: 'EHOSTUNREACH' });
    await nodes.apply(leader, 'still the leader');
    const back = await nodes.start(target.letter, { disk: target.disk });
    await nodes.clock.advance(2_000);
    expect(leader.node.isLeader()).toBe(true);
    expect(back.machine.texts).toEqual(['still the leader']);
  });

  it('vote elects a follower, and fails with EPERM on a leader', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    await expect(nodes.during(leader.node.vote(100))).rejects.toMatchObject({ code: 'EPERM' });
    const follower = nodes.follower(leader);
    await nodes.during(follower.node.vote(1_000));
    await nodes.clock.advance(300);
    expect(follower.node.isLeader()).toBe(true);
  });

  it('leaseTripleNode: keeps the lease valid only on a leader with a majority', async () => {
    const nodes = await started('abc', { leaderLease: true, clockDriftMaxMs: 100 });
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    expect(leader.node.leaderLeaseStatus().state).toBe('valid');
    expect(nodes.follower(leader).node.isLeaderLeaseValid()).toBe(false);
    nodes.isolate(leader.letter);
    await nodes.clock.advance(1_200);
    expect(leader.node.isLeaderLeaseValid()).toBe(false);
  });

  it('resetElectionTimeoutMs rejects a value above election timeout plus clock drift', async () => {
    const nodes = await started('a');
    const { node } = await nodes.leader();
    await expect(node.resetElectionTimeoutMs(5_000)).rejects.toMatchObject({ code: 'EINVAL' });
    await node.resetElectionTimeoutMs(500);
    expect(node.status().electionTimeoutMs).toBe(500);
    await node.resetElectionTimeoutMs(5_000, 100);
    expect(node.status().electionTimeoutMs).toBe(5_000);
  });
});

describe('reads', () => {
  it('readIndex covers earlier writes on the leader and fails on a follower', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const { index } = await nodes.apply(leader, 'x');
    expect(await nodes.during(leader.node.readIndex())).toBeGreaterThanOrEqual(index);
    const rejected = nodes.during(nodes.follower(leader).node.readIndex());
    await expect(rejected).rejects.toMatchObject({ code: 'EPERM' });
  });

  it('readIndex with member consistency waits until a follower has applied committed writes', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const { node, machine } = nodes.follower(leader);
    // The follower receives the entry but does not yet learn that it is committed.
    nodes.network.deliver = ({ message: { type, to } }) =>
      to !== node.peer || type !== 'heartbeatRequest';
    const { index } = await nodes.apply(leader, 'x');
    expect(machine.texts).toEqual([]);
    const read = node.readIndex({ consistency: 'member' });
    nodes.heal();
    expect(await nodes.during(read)).toBeGreaterThanOrEqual(index);
    expect(machine.texts).toEqual(['x']);
  });

  it("readCommittedUserLog: returns the next user entry, or braft's errors", async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    const { index } = await nodes.apply(leader, 'x');
    const found = await leader.node.readCommittedUserLog(1);
    expect(found.index).toBe(index);
    expect(new TextDecoder().decode(found.data)).toBe('x');
    const { node } = leader;
    await expect(node.readCommittedUserLog(0)).rejects.toMatchObject({ code: 'EINVAL' });
    await expect(node.readCommittedUserLog(999)).rejects.toMatchObject({ code: 'ENOMOREUSERLOG' });
  });
});

describe('snapshots', () => {
  it('restoreSnapshot: loads the snapshot on restart and applies only later entries', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    for (let i = 0; i < 20; i++) await nodes.apply(leader, String(i));
    await nodes.during(leader.node.snapshot());
    await nodes.apply(leader, 'after');
    const restarted = await nodes.restart('a');
    await nodes.leader();
    await nodes.clock.advance(100);
    expect(restarted.machine.calls[0]).toBe('snapshotLoad');
    expect(restarted.machine.texts).toHaveLength(21);
    expect(restarted.machine.contexts).toHaveLength(1);
  });

  it('succeed without saving if nothing has changed', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    await nodes.during(leader.node.snapshot());
    await nodes.during(leader.node.snapshot());
    expect(leader.machine.calls.filter((call) => call === 'snapshotSave')).toHaveLength(1);
  });

  it('installSnapshot: installs a snapshot on a follower that missed two compactions', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const down = nodes.follower(leader);
    nodes.isolate(down.letter);
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 30; i++) await nodes.apply(leader, `${String(round)}/${String(i)}`);
      await nodes.during(leader.node.snapshot());
    }
    await nodes.apply(leader, 'last');
    nodes.heal();
    await nodes.clock.advance(4_000);
    expect(down.machine.calls).toContain('snapshotLoad');
    expect(down.machine.texts).toEqual(leader.machine.texts);
    const { node } = leader;
    await expect(node.readCommittedUserLog(1)).rejects.toMatchObject({ code: 'ELOGDELETED' });
  });

  it('compact the log automatically when it exceeds its size limit', async () => {
    const nodes = await started('a', { snapshotLogBytes: 2_000 });
    const leader = await nodes.leader();
    for (let i = 0; i < 200; i++) await nodes.apply(leader, 'x'.repeat(50));
    await nodes.clock.advance(200);
    expect(leader.node.status().snapshotIndex).toBeGreaterThan(0);
    expect(leader.node.status().firstIndex).toBeGreaterThan(LogIndex(1));
  });
});

describe('read-only mode', () => {
  it('readonly: rejects writes with EREADONLY and still serves reads', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await leader.node.enterReadonlyMode();
    await expect(nodes.apply(leader, 'x')).rejects.toMatchObject({ code: 'EREADONLY' });
    expect(leader.node.readonly()).toBe(true);
    expect(await nodes.during(leader.node.readIndex())).toBeGreaterThan(0);
    await leader.node.leaveReadonlyMode();
    await nodes.apply(leader, 'y');
    expect(leader.machine.texts).toEqual(['y']);
  });
});

describe('a failing disk', () => {
  it('stops the node after a failed sync without acknowledging the write', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'good');
    leader.disk.fault = ({ type }) => (type === 'sync' ? 'EIO' : undefined);
    await expect(nodes.apply(leader, 'lost')).rejects.toMatchObject({ outcome: 'unknown' });
    expect(leader.node.status().state).toBe('error');
    expect(leader.machine.errors[0]?.type).toBe('log');
  });
});
