import { describe, expect, it } from '@jest/globals';
import { faultTolerance } from '../../server/raft/node/fault-tolerance.ts';
import type { Member, NodeGroup } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();
/** Longer than two checks of the free space. */
const CHECKS_MS = 4_500;
const NO_SPACE = { code: 'ENOSPC', outcome: 'notProposed' };
const TEXT = 'x'.repeat(500);

/** Another writer takes all free space, and every byte that is freed later. */
function fill(members: Iterable<Member>): void {
  for (const { disk } of members) disk.capacityBytes = 0;
}

function free(nodes: NodeGroup): void {
  for (const { disk } of nodes.members.values()) disk.capacityBytes = Number.MAX_SAFE_INTEGER;
}

/** Delays the operations on the paths with a prefix until the returned function is called. */
function holdFiles({ disk }: Member, prefix: string): () => void {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  disk.delay = ({ path }) => (path.startsWith(prefix) ? promise : Promise.resolve());
  return () => resolve(undefined);
}

function followersOf(nodes: NodeGroup, leader: Member): Member[] {
  return [...nodes.members.values()].filter((member) => member !== leader);
}

function failures(nodes: NodeGroup): unknown[] {
  return [...nodes.members.values()].flatMap(({ node }) => node.failure() ?? []);
}

async function startedGroup(): Promise<{ readonly nodes: NodeGroup; readonly leader: Member }> {
  const nodes = await started('abc', { snapshotIntervalMs: 0, snapshotLogBytes: 0 });
  const leader = await nodes.leader();
  await nodes.apply(leader, 'x');
  return { nodes, leader };
}

describe('a group whose disks are all full', () => {
  it('elects leaders, restarts and serves reads, and resumes writes when there is space', async () => {
    const { nodes } = await startedGroup();
    fill(nodes.members.values());
    for (let round = 0; round < 5; round++) {
      for (const letter of 'abc') await nodes.restart(letter);
      const { node } = await nodes.leader();
      await nodes.during(node.readIndex());
    }
    const leader = await nodes.leader();
    await expect(nodes.apply(leader, TEXT)).rejects.toMatchObject(NO_SPACE);
    expect(leader.node.status().problems).toMatchObject([{ kind: 'DiskFull', active: true }]);
    free(nodes);
    await nodes.clock.advance(CHECKS_MS);
    await nodes.apply(leader, TEXT);
    expect(leader.node.status().problems).toMatchObject([{ kind: 'DiskFull', active: false }]);
  });

  it('rejects the part of a burst that exceeds the preallocated space', async () => {
    const { nodes, leader } = await startedGroup();
    fill(nodes.members.values());
    const burst = Array.from({ length: 40 }, () => leader.node.apply({ data: Buffer.from(TEXT) }));
    const results = await nodes.during(Promise.allSettled(burst));
    expect(results[0]).toMatchObject({ status: 'fulfilled' });
    expect(results.at(-1)).toMatchObject({ reason: { outcome: 'notProposed' } });
    await expect(nodes.apply(leader, TEXT.repeat(20))).rejects.toMatchObject(NO_SPACE);
    expect(failures(nodes)).toEqual([]);
  });
});

describe('a follower whose disk is full', () => {
  it('stays up, does not count in the fault tolerance, and catches up later', async () => {
    const { nodes, leader } = await startedGroup();
    const follower = nodes.follower(leader);
    fill([follower]);
    for (let count = 0; count < 40; count++) await nodes.apply(leader, TEXT);
    await nodes.clock.advance(CHECKS_MS);
    expect(follower.node.status().diskFull).toBe(true);
    free(nodes);
    await nodes.clock.advance(2 * CHECKS_MS);
    expect(follower.node.status().lastIndex).toBe(leader.node.status().lastIndex);
    expect(faultTolerance(leader.node.status())).toBe(1);
    expect(failures(nodes)).toEqual([]);
  });

  it('makes the leader reject writes that would need it for a majority', async () => {
    const { nodes, leader } = await startedGroup();
    const [full, stopped] = followersOf(nodes, leader) as [Member, Member];
    fill([full]);
    await nodes.kill(stopped.letter);
    await nodes.clock.advance(CHECKS_MS);
    await expect(nodes.apply(leader, TEXT)).rejects.toMatchObject({
      ...NO_SPACE,
      message: expect.stringContaining(full.node.peer),
    });
    await nodes.during(leader.node.readIndex());
  });

  it('stays up if a downloaded snapshot fits but its metadata does not', async () => {
    const { nodes, leader } = await startedGroup();
    const follower = nodes.follower(leader);
    await follower.node.shutdown();
    for (const text of ['y', 'z']) {
      await nodes.apply(leader, text);
      await nodes.during(leader.node.snapshot());
    }
    let failed = 0;
    follower.disk.fault = ({ type, path }) => {
      if (type !== 'write' || !path.includes('__raft_snapshot_meta')) return undefined;
      return ++failed === 1 ? 'ENOSPC' : undefined;
    };
    const { node } = await nodes.restart(follower.letter);
    await nodes.clock.advance(CHECKS_MS);
    expect(failed).toBeGreaterThan(1);
    expect(node.status().snapshotIndex).toBe(leader.node.status().snapshotIndex);
  });
});

describe('a member that has space for either a snapshot or an entry larger than a segment', () => {
  const LARGE_TEXT = 'y'.repeat(20_000);

  async function shortOfSpace(role: 'leader' | 'follower') {
    const { nodes, leader } = await startedGroup();
    for (let count = 0; count < 90; count++) await nodes.apply(leader, TEXT);
    const member = role === 'leader' ? leader : nodes.follower(leader);
    member.machine.estimatedBytes = 90 * TEXT.length;
    member.disk.capacityBytes = member.disk.usedBytes + 68_000;
    return { nodes, leader, member };
  }

  it('writes an entry that it has accepted before it saves', async () => {
    const { nodes, leader } = await shortOfSpace('leader');
    const release = holdFiles(leader, '/data/log/');
    await nodes.apply(leader, LARGE_TEXT);
    const saved = Promise.allSettled([leader.node.snapshot()]);
    await nodes.clock.advance(10);
    release();
    await nodes.during(saved);
    await nodes.clock.advance(10);
    expect(failures(nodes)).toEqual([]);
  });

  it('rejects such an entry while it saves, and accepts small ones', async () => {
    const { nodes, leader } = await shortOfSpace('leader');
    const release = holdFiles(leader, '/data/snapshot/temp/texts');
    const saved = Promise.allSettled([leader.node.snapshot()]);
    // A deletion does not shrink the snapshot that is being saved.
    await nodes.clock.advance(10);
    leader.machine.estimatedBytes = 0;
    const large = await nodes.apply(leader, LARGE_TEXT).catch((error: unknown) => error);
    await nodes.apply(leader, 'x').finally(release);
    expect(large).toMatchObject({ code: 'EBUSY', outcome: 'notProposed' });
    expect(await nodes.during(saved)).toMatchObject([{ status: 'fulfilled' }]);
    expect(failures(nodes)).toEqual([]);
  });

  it('drops such an entry from the leader while it saves, and catches up afterwards', async () => {
    const { nodes, leader, member } = await shortOfSpace('follower');
    const release = holdFiles(member, '/data/snapshot/temp/texts');
    const saved = Promise.allSettled([member.node.snapshot()]);
    const { index } = await nodes.apply(leader, LARGE_TEXT);
    await nodes.clock.advance(CHECKS_MS);
    const whileSaving = member.node.status();
    release();
    expect(whileSaving).toMatchObject({ lastIndex: index - 1, diskFull: false });
    expect(await nodes.during(saved)).toMatchObject([{ status: 'fulfilled' }]);
    await nodes.clock.advance(2 * CHECKS_MS);
    expect(member.node.status().lastIndex).toBe(index);
    expect(failures(nodes)).toEqual([]);
  });
});

describe('a group on disks that its log would fill', () => {
  it('frees an old snapshot once the follower that needed it has installed it', async () => {
    const { nodes, leader } = await startedGroup();
    const follower = nodes.follower(leader);
    const saveSnapshot = async (): Promise<void> => {
      await nodes.apply(leader, 'y');
      await nodes.during(leader.node.snapshot());
    };
    nodes.isolate(follower.letter);
    await saveSnapshot();
    await saveSnapshot();
    nodes.heal();
    await nodes.clock.advance(CHECKS_MS);
    expect(follower.machine.calls).toContain('snapshotLoad');
    await saveSnapshot();
    expect(await leader.disk.list('/data/snapshot')).toHaveLength(1);
  });

  it('compacts on every member and keeps accepting writes in the same term', async () => {
    const { nodes, leader } = await startedGroup();
    for (const { disk } of nodes.members.values()) disk.capacityBytes = disk.usedBytes + 24_000;
    const { term } = leader.node.status();
    // Each entry takes 25 bytes in the log and 4 in a snapshot.
    for (let round = 0; round < 100; round++) {
      const tasks = Array.from({ length: 15 }, () => leader.node.apply({ data: Buffer.from('x') }));
      await nodes.during(Promise.all(tasks));
    }
    await nodes.clock.advance(500);
    const { lastIndex } = leader.node.status();
    for (const { node } of nodes.members.values()) {
      expect(node.status()).toMatchObject({ term, lastIndex, diskFull: false });
    }
  });
});
