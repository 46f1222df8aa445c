import { describe, expect, it } from '@jest/globals';
import { RaftError } from '../../common/model/error.ts';
import { peer } from '../support/raft/core-cluster.ts';
import type { Member } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();
const callsOf = ({ machine }: Member, kind: RegExp): string[] =>
  machine.calls.filter((call) => kind.test(call));

describe('onStartFollowing and onStopFollowing', () => {
  it('onStartFollowingAndOnStopFollowing: alternate, once per leader change', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    expect(callsOf(leader, /Following/)).toEqual([]);
    const [next, bystander] = [...nodes.members.values()].filter((one) => one !== leader);
    if (next === undefined || bystander === undefined) throw new Error('two followers expected');
    expect(callsOf(bystander, /Following/)).toEqual([`startFollowing ${leader.node.peer}`]);
    await nodes.during(leader.node.transferLeadershipTo(next.node.peer));
    await nodes.clock.advance(500);
    const both = [leader, next].map(({ node }) => node.peer);
    expect(callsOf(bystander, /Following/)).toEqual([
      `startFollowing ${String(both[0])}`,
      `stopFollowing ${String(both[0])}`,
      `startFollowing ${String(both[1])}`,
    ]);
    expect(callsOf(next, /Following/)).toHaveLength(2);
    expect(callsOf(leader, /Following/)).toEqual([`startFollowing ${String(both[1])}`]);
  });
});

describe('onConfigurationCommitted', () => {
  it('is called once per stable configuration and never for a joint one', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    for (const letter of ['b', 'c']) await nodes.start(letter, { voters: '' });
    await nodes.clock.advance(500);
    const before = callsOf(leader, /^configuration$/).length;
    await nodes.during(leader.node.changePeers(new Set(['a', 'b', 'c'].map(peer))));
    await nodes.clock.advance(500);
    expect(callsOf(leader, /^configuration$/)).toHaveLength(before + 1);
  });
});

describe('onError', () => {
  it('appendEntriesWhenFollowerIsInErrorState: rejects requests without blocking the group, until a restart', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    const broken = nodes.follower(leader);
    broken.machine.poison = 'bad';
    await nodes.apply(leader, 'bad');
    await nodes.apply(leader, 'more');
    await nodes.clock.advance(500);
    expect(broken.node.status().state).toBe('error');
    const { node } = broken;
    const requests = [
      node.apply({ data: new Uint8Array(1) }),
      node.readIndex(),
      node.snapshot(),
      node.vote(100),
      node.addPeer(peer('d')),
      node.transferLeadershipTo('any'),
      node.resetPeers(new Set([peer('a')])),
      node.enterReadonlyMode(),
      node.resetElectionTimeoutMs(500),
    ];
    for (const request of await Promise.allSettled(requests)) {
      expect(request).toMatchObject({ status: 'rejected', reason: { code: 'EPERM' } });
    }
    expect(broken.machine.calls.at(-1)).toBe('error');
    const healed = await nodes.restart(broken.letter);
    await nodes.clock.advance(2_000);
    expect(healed.machine.texts).toEqual(['bad', 'more']);
  });

  it('hands over leadership at once when the leader fails', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    leader.machine.poison = 'bad';
    await expect(nodes.apply(leader, 'bad')).rejects.toMatchObject({ code: 'ESTATEMACHINE' });
    await nodes.clock.advance(200);
    const others = [...nodes.members.values()].filter((member) => member !== leader);
    expect(others.filter(({ node }) => node.isLeader())).toHaveLength(1);
    expect(leader.node.isLeader()).toBe(false);
  });
});

describe('snapshot', () => {
  it('noSnapshot: fails with EINVAL if the state machine does not support snapshots', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    Object.assign(leader.machine, { onSnapshotSave: undefined });
    await nodes.apply(leader, 'x');
    await expect(leader.node.snapshot()).rejects.toMatchObject({ code: 'EINVAL' });
    await nodes.apply(leader, 'y');
    expect(leader.node.status().state).toBe('leader');
  });

  it('rejects a second snapshot with EBUSY while one is being saved', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    const first = leader.node.snapshot();
    expect(leader.node.status().snapshotActivity).toBe('saving');
    await expect(leader.node.snapshot()).rejects.toMatchObject({ code: 'EBUSY' });
    await nodes.during(first);
    expect(leader.node.status()).toMatchObject({ snapshotActivity: 'idle', snapshotIndex: 2 });
  });

  it('waits for a scheduled snapshot, and then saves the entries that it lacks', async () => {
    const nodes = await started('a', { snapshotIntervalMs: 5_000 });
    const leader = await nodes.leader();
    const save = leader.machine.onSnapshotSave.bind(leader.machine);
    const written = Promise.withResolvers<undefined>();
    const onSnapshotSave = (writer: Parameters<typeof save>[0]) =>
      Promise.all([save(writer), written.promise]);
    Object.assign(leader.machine, { onSnapshotSave });
    await nodes.apply(leader, 'x');
    await nodes.clock.advance(11_000);
    await nodes.apply(leader, 'y');
    expect(leader.node.status().snapshotActivity).toBe('saving');

    const requested = leader.node.snapshot();
    written.resolve(undefined);
    await nodes.during(requested);

    expect(leader.node.status()).toMatchObject({ snapshotActivity: 'idle', snapshotIndex: 3 });
  });

  it('fails with ENOSPC if the state machine finds the volume full, and keeps the node running', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    Object.assign(leader.machine, { onSnapshotSave: () => Promise.reject(full) });
    await nodes.apply(leader, 'x');
    await expect(nodes.during(leader.node.snapshot())).rejects.toMatchObject({ code: 'ENOSPC' });
    await nodes.apply(leader, 'y');
  });

  it('reports a state machine failure and allows a retry', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    const save = leader.machine.onSnapshotSave.bind(leader.machine);
    Object.assign(leader.machine, { onSnapshotSave: () => Promise.reject(new Error('no')) });
    await expect(nodes.during(leader.node.snapshot())).rejects.toThrow('no');
    Object.assign(leader.machine, { onSnapshotSave: save });
    await nodes.during(leader.node.snapshot());
    expect(leader.node.status().state).toBe('leader');
    expect(leader.node.status().snapshotIndex).toBeGreaterThan(0);
  });

  it('autoSnapshot: saves a snapshot at the configured interval', async () => {
    const nodes = await started('a', { snapshotIntervalMs: 5_000 });
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    expect(leader.node.status().timers.snapshotMs).toBeLessThanOrEqual(5_000);
    await nodes.clock.advance(11_000);
    expect(leader.node.status().snapshotIndex).toBeGreaterThan(0);
  });
});

describe('a disk that fails while a snapshot is saved', () => {
  it('stops the node with a snapshot error', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    leader.disk.fault = ({ type, path }) =>
      type === 'sync' && path.includes('snapshot') ? 'EIO' : undefined;
    await expect(nodes.during(leader.node.snapshot())).rejects.toBeInstanceOf(RaftError);
    expect(leader.machine.errors.map(({ type }) => type)).toEqual(['snapshot']);
    expect(leader.node.status().state).toBe('error');
  });
});
