import { describe, expect, it } from '@jest/globals';
import { createPrng } from '../../server/raft/core/prng.ts';
import { soleFounderLineage } from '../../server/raft/node/lineage.ts';
import { openStorage } from '../../server/raft/storage/open-storage.ts';
import { peer } from '../support/raft/core-cluster.ts';
import type { NodeGroup } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const { prepared } = nodeGroups();

/** Returns a group whose servers start with an empty disk and no voters. */
const unconfiguredGroup = (): NodeGroup => prepared('', { initialState: 'existing' });

/** Returns a disk on which only the identity has been written. */
async function diskWith(
  identity: { clusterId: string; joined: boolean },
  incarnation = 'disk of a',
): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const storage = await openStorage(disk, {
    dataPath: '/data',
    group: 'Test',
    peer: peer('a'),
    generateIncarnation: () => incarnation,
    segmentBytesMax: 4_096,
  });
  const lineage = soleFounderLineage(storage.identity.current().incarnation);
  await storage.identity.update({ ...identity, ...(identity.joined && { lineage }) });
  await storage.close();
  return disk;
}

describe('bootstrap', () => {
  it('boostrapWithoutSnapshot: makes an empty disk the only voter of a new group', async () => {
    const nodes = unconfiguredGroup();
    const member = await nodes.start('a');
    const { node } = member;
    await nodes.clock.advance(20_000);
    expect(node.status()).toMatchObject({ state: 'follower', term: 1, lastIndex: 0 });
    // The clock does not advance, so this cannot rely on an election timeout.
    await node.bootstrap('c1');
    expect(node.status()).toMatchObject({ state: 'leader', identity: { clusterId: 'c1' } });
    expect(node.status().committedConfigurationIndex).toBeGreaterThan(0);
    expect(node.listPeers()).toEqual([peer('a')]);
    await nodes.apply(member, 'counted');
  });

  it('starts another lineage when the group is created again on a new disk', async () => {
    const lineages = [];
    for (const incarnation of ['first disk', 'second disk']) {
      const disk = await diskWith({ clusterId: '', joined: false }, incarnation);
      const { node } = await unconfiguredGroup().start('a', { disk });
      await node.bootstrap('c1');
      lineages.push(node.origin().lineage);
    }
    expect(new Set(lineages).size).toBe(2);
  });

  it('is idempotent, also concurrently, after a restart and after the group has grown', async () => {
    const nodes = unconfiguredGroup();
    const { node } = await nodes.start('a');
    const attempts = await Promise.allSettled([node.bootstrap('c1'), node.bootstrap('c1')]);
    expect(attempts.map(({ status }) => status)).toContain('fulfilled');
    await node.bootstrap('c1');
    const { term, lastIndex } = node.status();
    expect({ term, lastIndex }).toEqual({ term: 3, lastIndex: 1 });
    const restarted = await nodes.restart('a');
    await nodes.during(restarted.node.bootstrap('c1'));
    await nodes.start('b');
    await nodes.during(restarted.node.addPeer(peer('b')));
    await restarted.node.bootstrap('c1');
    expect(restarted.node.listPeers()).toEqual([peer('a'), peer('b')]);
  });

  it('passes its cluster id to members that join', async () => {
    const nodes = unconfiguredGroup();
    const { node } = await nodes.start('a');
    await node.bootstrap('c1');
    const joining = await nodes.start('b');
    await nodes.during(node.addPeer(peer('b')));
    expect(joining.node.status().identity).toMatchObject({ clusterId: 'c1', joined: true });
    await expect(joining.node.bootstrap('c2')).rejects.toMatchObject({ code: 'EEXIST' });
    await joining.node.bootstrap('c1');
    expect(node.listPeers()).toHaveLength(2);
  });

  it('resumes after a crash that left an identity but no log', async () => {
    const nodes = unconfiguredGroup();
    const disk = await diskWith({ clusterId: 'c1', joined: true });
    const { node } = await nodes.start('a', { disk });
    await nodes.clock.advance(20_000);
    expect(node.status()).toMatchObject({ state: 'follower', term: 1, lastIndex: 0 });
    await expect(node.bootstrap('c2')).rejects.toThrow('belongs to cluster c1, not c2');
    await node.bootstrap('c1');
    expect(node.status()).toMatchObject({
      state: 'leader',
      identity: { incarnation: 'disk of a' },
    });
  });

  it('survives a crash at any disk operation', async () => {
    for (let point = 0, done = false; !done; point++) {
      const nodes = unconfiguredGroup();
      const first = await nodes.start('a');
      const { disk } = first;
      const last = disk.operations + point;
      disk.fault = ({ ordinal }) => (ordinal > last ? 'EIO' : undefined);
      done = await first.node.bootstrap('c1').then(
        () => true,
        () => false,
      );
      const { incarnation } = first.node.status().identity;
      await first.node.shutdown().catch(() => undefined);
      const prng = createPrng(point);
      disk.crash(() => prng.next());
      disk.fault = undefined;
      const { node } = await nodes.start('a', { disk });
      await nodes.during(node.bootstrap('c1'));
      expect(node.listPeers()).toEqual([peer('a')]);
      const joined = { clusterId: 'c1', joined: true, incarnation };
      expect(node.status().identity).toMatchObject(joined);
    }
  });

  it.each(['', 'x'.repeat(201)])('rejects a cluster id of invalid length', async (clusterId) => {
    const { node } = await unconfiguredGroup().start('a');
    await expect(node.bootstrap(clusterId)).rejects.toMatchObject({ code: 'EINVAL' });
    expect(node.status().identity).toMatchObject({ clusterId: '', joined: false });
  });

  it('rejects a disk that belongs to another cluster', async () => {
    const disk = await diskWith({ clusterId: 'c1', joined: false });
    const { node } = await unconfiguredGroup().start('a', { disk });
    await expect(node.bootstrap('c2')).rejects.toMatchObject({ code: 'EEXIST' });
    await node.bootstrap('c1');
  });

  it('rejects a member of a group that has no cluster id', async () => {
    const nodes = prepared('a');
    const { node } = await nodes.start('a');
    await nodes.leader();
    const text = 'already belongs to a group of a cluster without an id';
    await expect(node.bootstrap('c1')).rejects.toThrow(text);
  });

  it('rejects a server that was started with voters', async () => {
    const nodes = prepared('ab', { initialState: 'existing' });
    const { node } = await nodes.start('a');
    await expect(node.bootstrap('c1')).rejects.toMatchObject({ code: 'EINVAL' });
  });
});
