import { describe, expect, it } from '@jest/globals';
import type { SnapshotFiles } from '../../server/raft/index.ts';
import { peer } from '../support/raft/core-cluster.ts';
import type { Member, NodeGroup } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();

/** Writes and compacts the log so that a member without entries needs a snapshot. */
async function compact(nodes: NodeGroup, leader: Member): Promise<void> {
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 10; i++) await nodes.apply(leader, `${String(round)}/${String(i)}`);
    await nodes.during(leader.node.snapshot());
  }
}

/** Blocks the disk writes of the member's snapshot download until `open` is called. */
function holdDownload({ disk }: Member): { readonly open: () => void } {
  const gate = Promise.withResolvers<undefined>();
  disk.delay = async ({ path }) => {
    if (path.includes('incoming')) await gate.promise;
  };
  return {
    open: () => {
      disk.delay = undefined;
      gate.resolve(undefined);
    },
  };
}

/** Starts a group of three with a compacted log and a new member that is downloading a snapshot. */
async function withNewMember(): Promise<{
  readonly nodes: NodeGroup;
  readonly leader: Member;
  readonly newMember: Member;
  readonly gate: { readonly open: () => void };
  readonly added: Promise<unknown>;
}> {
  const nodes = await started('abc', { catchUpTimeoutMs: 60_000 });
  const leader = await nodes.leader();
  await compact(nodes, leader);
  const newMember = await nodes.start('d', { voters: '' });
  const gate = holdDownload(newMember);
  const added = leader.node.addPeer(peer('d'));
  // Prevents an unhandled rejection; tests that await `added` still see the failure.
  added.catch(() => undefined);
  await nodes.clock.advance(300);
  expect(newMember.node.status().snapshotActivity).toBe('downloading');
  return { nodes, leader, newMember, gate, added };
}

describe('snapshot installation', () => {
  it('installSnapshotExceedMaxTaskNum: serves two lagging followers', async () => {
    const nodes = await started('abcde');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const lagging = [...nodes.members.values()].filter((one) => one !== leader).slice(0, 2);
    nodes.isolate(lagging.map(({ letter }) => letter).join(''));
    await compact(nodes, leader);
    nodes.heal();
    await nodes.clock.advance(4_000);
    for (const { machine } of lagging) {
      expect(machine.calls).toContain('snapshotLoad');
      expect(machine.texts).toEqual(leader.machine.texts);
    }
  });

  it('leaderStepDownDuringInstallSnapshot: fails the change with EPERM, and the next leader can retry it', async () => {
    const { nodes, leader, newMember, gate, added } = await withNewMember();
    const successor = nodes.follower(leader);
    await nodes.during(successor.node.vote(1_000));
    await expect(nodes.during(added)).rejects.toMatchObject({
      code: 'EPERM',
      outcome: 'notProposed',
    });
    gate.open();
    await nodes.clock.advance(500);
    expect(successor.node.isLeader()).toBe(true);
    await nodes.during(successor.node.addPeer(peer('d')));
    await nodes.clock.advance(500);
    expect(newMember.machine.texts).toEqual(successor.machine.texts);
  });

  it('installs no snapshot whose content the state machine rejects, and tries again', async () => {
    const { nodes, leader, newMember, gate, added } = await withNewMember();
    const validated: string[] = [];
    let isValid = false;
    const validateSnapshot = async (snapshot: SnapshotFiles): Promise<void> => {
      validated.push(new TextDecoder().decode(await snapshot.read('texts', 0, 1_000)));
      if (!isValid) throw new Error('invalid content');
    };
    Object.assign(newMember.machine, { validateSnapshot });
    gate.open();
    await nodes.clock.advance(500);
    expect(validated[0]).toBe(JSON.stringify(leader.machine.texts));
    expect(newMember.machine.calls).not.toContain('snapshotLoad');
    expect(newMember.machine.errors).toEqual([]);
    isValid = true;
    await nodes.during(added);
    await nodes.clock.advance(500);
    expect(newMember.machine.texts).toEqual(leader.machine.texts);
    isValid = false;
    expect(await nodes.during(newMember.node.verifyDisk())).toContain('invalid content');
  });

  it('reportErrorDuringInstallSnapshot: stops only the node that cannot load the snapshot', async () => {
    const { nodes, leader, newMember, gate, added } = await withNewMember();
    Object.assign(newMember.machine, { onSnapshotLoad: () => Promise.reject(new Error('no')) });
    gate.open();
    await nodes.clock.advance(500);
    expect(newMember.machine.errors.map(({ type }) => type)).toEqual(['snapshot']);
    expect(newMember.node.status().state).toBe('error');
    await nodes.apply(leader, 'after the failure');
    const healed = await nodes.restart('d');
    await nodes.during(added);
    await nodes.clock.advance(500);
    expect(healed.machine.texts).toEqual(leader.machine.texts);
  });

  it('transferShouldWorkAfterInstallSnapshot: delays a transfer until the target has caught up', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const target = nodes.follower(leader);
    nodes.isolate(target.letter);
    await compact(nodes, leader);
    const gate = holdDownload(target);
    nodes.heal();
    await nodes.clock.advance(300);
    expect(target.node.status().snapshotActivity).toBe('downloading');
    await nodes.during(leader.node.transferLeadershipTo(target.node.peer));
    expect(leader.node.status().state).toBe('transferring');
    gate.open();
    await nodes.clock.advance(300);
    expect(target.node.isLeader()).toBe(true);
    await nodes.apply(target, 'mine');
    expect(target.machine.texts).toEqual([...leader.machine.texts, 'mine'].slice(0, 21));
  });

  it('switches from an unresponsive leader to the next one, even for the same snapshot', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const [other, lagging] = [...nodes.members.values()].filter((one) => one !== leader);
    if (other === undefined || lagging === undefined) throw new Error('expected three members');
    nodes.isolate(lagging.letter);
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 10; i++) await nodes.apply(leader, `${String(round)}/${String(i)}`);
      await nodes.clock.advance(300);
      for (const { node } of [leader, other]) await nodes.during(node.snapshot());
    }
    nodes.network.silentSources.add(leader.node.peer);
    nodes.heal();
    await nodes.clock.advance(300);
    expect(lagging.node.status().snapshotActivity).toBe('downloading');
    nodes.isolate(leader.letter);
    const next = await nodes.leader(leader.letter);
    const start = nodes.clock.now();
    await nodes.apply(next, 'after');
    expect(nodes.clock.now() - start).toBeLessThan(10_000);
  });

  it('stops a follower whose sync fails, and recovers after a restart', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const follower = nodes.follower(leader);
    nodes.isolate(follower.letter);
    await compact(nodes, leader);
    const synced: string[] = [];
    follower.disk.fault = ({ type, path }) => {
      if (type !== 'sync' || !path.includes('/incoming_')) return undefined;
      synced.push(path);
      return synced.length === 1 ? 'EIO' : undefined;
    };
    nodes.heal();
    await nodes.clock.advance(4_000);
    expect(follower.node.failure()).toMatchObject({ type: 'snapshot', error: { code: 'EIO' } });
    expect(synced).toHaveLength(1);
    follower.disk.crashLosingAll();
    nodes.members.delete(follower.letter);
    const restarted = await nodes.start(follower.letter, { disk: follower.disk });
    await nodes.clock.advance(4_000);
    expect(restarted.machine.texts).toEqual(leader.machine.texts);
  });
});
