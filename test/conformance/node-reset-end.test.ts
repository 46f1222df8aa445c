import { describe, expect, it } from '@jest/globals';
import { Term } from '../../common/model/ids.ts';
import { afterPlan } from '../../common/model/lineage-path.ts';
import { peer } from '../support/raft/core-cluster.ts';
import type { Member, NodeGroup } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();
const HASH = 'c0ffee02';

/** Starts five members, stops all but a and b, and commits a reset plan on those two. */
async function committed(): Promise<{ readonly nodes: NodeGroup; readonly leader: Member }> {
  const nodes = await started('abcde');
  await nodes.apply(await nodes.leader(), 'kept');
  await nodes.clock.advance(500);
  for (const letter of 'cde') await nodes.member(letter).node.shutdown();
  await nodes.clock.advance(5_000);
  const term = Term(nodes.member('a').node.status().term + 10);
  for (const letter of 'ab') {
    const { node } = nodes.member(letter);
    const { identity, lastTerm, lastIndex } = node.status();
    const { incarnation, lineage } = identity;
    if (lineage === undefined) throw new Error('the member has no lineage');
    await nodes.during(
      node.prepareReset({
        planHash: HASH,
        term,
        lineage: afterPlan(lineage, HASH),
        voters: new Set([peer('a'), peer('b')]),
        expected: { incarnation, lineage, lastLog: { term: lastTerm, index: lastIndex } },
        lastLog: { term: lastTerm, index: lastIndex },
      }),
    );
  }
  for (const letter of 'ab') await nodes.during(nodes.member(letter).node.commitReset(HASH));
  return { nodes, leader: await nodes.leader('cde') };
}

async function rollBack(nodes: NodeGroup): Promise<void> {
  for (const letter of 'ab') await nodes.during(nodes.member(letter).node.closeReset(HASH));
  for (const letter of 'ab') {
    const { node } = nodes.member(letter);
    expect(await nodes.during(node.undoReset(HASH))).toBe('atRestart');
  }
  for (const letter of 'ab') await nodes.restart(letter);
}

describe('a group whose planned reset is committed', () => {
  it('serves reads but rejects writes and membership changes', async () => {
    const { nodes, leader } = await committed();
    await nodes.during(leader.node.readIndex());
    expect(leader.machine.texts).toEqual(['kept']);
    await expect(nodes.apply(leader, 'no')).rejects.toMatchObject({
      code: 'EREADONLY',
      outcome: 'notProposed',
    });
    const change = nodes.during(leader.node.addPeer(peer('c')));
    await expect(change).rejects.toMatchObject({ code: 'EREADONLY' });
    const reset = leader.node.resetPeers(new Set([peer('a')]));
    await expect(reset).rejects.toMatchObject({ code: 'EREADONLY' });
  });

  it('stays read-only after a restart', async () => {
    const { nodes } = await committed();
    for (const letter of 'ab') await nodes.restart(letter);
    const leader = await nodes.leader('cde');
    await expect(nodes.apply(leader, 'no')).rejects.toMatchObject({ code: 'EREADONLY' });
  });

  it('accepts writes and new members once reopened, and can no longer be rolled back', async () => {
    const { nodes, leader } = await committed();
    for (const letter of 'ab') await nodes.during(nodes.member(letter).node.reopenReset(HASH));
    await nodes.apply(leader, 'more');
    expect(leader.node.status().identity.reset).toBeUndefined();
    for (const letter of 'ab') {
      const { node } = nodes.member(letter);
      await expect(node.closeReset(HASH)).rejects.toMatchObject({ code: 'EPERM' });
      await expect(node.undoReset(HASH)).rejects.toMatchObject({ code: 'EPERM' });
    }
    await nodes.start('f', { voters: '' });
    await nodes.during(leader.node.addPeer(peer('f')));
  });

  it('stops serving once it is closed, also after a restart', async () => {
    const { nodes, leader } = await committed();
    await nodes.during(leader.node.closeReset(HASH));
    await nodes.during(leader.node.closeReset(HASH));
    expect(leader.node.state()).toBe('closed');
    await expect(leader.node.readIndex()).rejects.toMatchObject({ code: 'EBUSY' });
    await expect(leader.node.reopenReset(HASH)).rejects.toMatchObject({ code: 'EPERM' });
    const restarted = await nodes.restart(leader.letter);
    await nodes.clock.advance(10_000);
    expect(restarted.node.state()).toBe('closed');
    expect(nodes.member(leader.letter === 'a' ? 'b' : 'a').node.isLeader()).toBe(false);
  });

  it('can be rolled back to the old lineage with all its data', async () => {
    const { nodes } = await committed();
    const { lineage } = nodes.member('a').node.status().identity;
    await rollBack(nodes);
    for (const letter of 'ab') {
      const { identity } = nodes.member(letter).node.status();
      expect(`${String(identity.lineage)}.${HASH}`).toBe(lineage);
      expect(identity.reset).toBeUndefined();
    }
    await nodes.start('c', { disk: nodes.member('c').disk });
    const leader = await nodes.leader('de');
    await nodes.apply(leader, 'more');
    await nodes.clock.advance(500);
    for (const letter of 'abc') {
      expect(nodes.member(letter).machine.texts).toEqual(['kept', 'more']);
    }
  });

  it('can be rolled back even if a member of the old group was superseded', async () => {
    const { nodes } = await committed();
    const old = await nodes.start('c', { disk: nodes.member('c').disk });
    await nodes.clock.advance(5_000);
    expect(old.node.state()).toBe('superseded');
    await rollBack(nodes);
    await expect(nodes.during(old.node.undoReset('beef0003'))).rejects.toMatchObject({
      code: 'EPERM',
    });
    expect(await nodes.during(old.node.undoReset(HASH))).toBe('atRestart');
    await nodes.restart('c');
    const leader = await nodes.leader('de');
    await nodes.apply(leader, 'more');
  });

  it('supersedes no further members after a rollback', async () => {
    const { nodes } = await committed();
    const superseded = await nodes.start('c', { disk: nodes.member('c').disk });
    await nodes.clock.advance(5_000);
    expect(superseded.node.state()).toBe('superseded');
    await rollBack(nodes);
    for (const letter of 'de') await nodes.start(letter, { disk: nodes.member(letter).disk });
    await nodes.clock.advance(5_000);
    await nodes.apply(await nodes.leader(), 'more');
    await nodes.clock.advance(5_000);
    for (const letter of 'abde') expect(nodes.member(letter).machine.texts).toContain('more');
    expect(superseded.node.state()).toBe('superseded');
  });

  it.each(['a', 'b'])(
    'completes a rollback despite restarts between the steps (member %s)',
    async (letter) => {
      const { nodes } = await committed();
      const crash = async (): Promise<void> => {
        await nodes.restart(letter);
      };
      for (const one of 'ab') {
        await nodes.during(nodes.member(one).node.closeReset(HASH));
        await crash();
      }
      for (const one of 'ab') {
        await nodes.during(nodes.member(one).node.undoReset(HASH));
        await nodes.restart(one);
        await crash();
      }
      expect(nodes.member(letter).node.status().identity.reset).toBeUndefined();
      await nodes.start('c', { disk: nodes.member('c').disk });
      await nodes.apply(await nodes.leader('de'), 'more');
    },
  );
});
