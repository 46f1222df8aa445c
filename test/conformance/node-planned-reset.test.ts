import { describe, expect, it } from '@jest/globals';
import { LogIndex, Term } from '../../common/model/ids.ts';
import { afterPlan } from '../../common/model/lineage-path.ts';
import type { ResetPlan } from '../../server/raft/node/reset/planned-reset.ts';
import { fetchSnapshot } from '../../server/raft/transport/snapshot/copier.ts';
import { peer } from '../support/raft/core-cluster.ts';
import type { Member, NodeGroup } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();
const HASH = 'c0ffee01';

/** Starts five members, commits one write, and stops all but a and b. */
async function survivorsOfFive(): Promise<NodeGroup> {
  const nodes = await started('abcde');
  await nodes.apply(await nodes.leader(), 'kept');
  await nodes.clock.advance(500);
  for (const letter of 'cde') await nodes.member(letter).node.shutdown();
  await nodes.clock.advance(5_000);
  return nodes;
}

/** Returns a plan with voters `letters` that matches the member's current state. */
function planFor({ node }: Member, letters = 'ab', changes: Partial<ResetPlan> = {}): ResetPlan {
  const { identity, lastIndex, lastTerm, term } = node.status();
  const { incarnation, lineage } = identity;
  if (lineage === undefined) throw new Error('the member has no lineage');
  const lastLog = { term: lastTerm, index: lastIndex };
  return {
    planHash: HASH,
    lineage: afterPlan(lineage, changes.planHash ?? HASH),
    voters: new Set(letters.split('').map(peer)),
    term: Term(term + 10),
    expected: { incarnation, lineage, lastLog },
    lastLog,
    ...changes,
  };
}

async function prepare(nodes: NodeGroup, letters = 'ab'): Promise<void> {
  for (const letter of letters) {
    const member = nodes.member(letter);
    await nodes.during(member.node.prepareReset(planFor(member, letters)));
  }
}

async function commit(nodes: NodeGroup, letters = 'ab'): Promise<void> {
  for (const letter of letters) await nodes.during(nodes.member(letter).node.commitReset(HASH));
}

async function reopen(nodes: NodeGroup, letters = 'ab'): Promise<void> {
  for (const letter of letters) await nodes.during(nodes.member(letter).node.reopenReset(HASH));
}

/** Waits for a leader among `letters`. */
async function leaderOf(nodes: NodeGroup, letters = 'ab'): Promise<Member> {
  return nodes.leader('abcde'.replaceAll(new RegExp(`[${letters}]`, 'g'), ''));
}

describe('a planned reset', () => {
  it('restores two survivors of five with all their data in a new lineage', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    const before = nodes.member('a').node.status().identity.lineage;
    await commit(nodes);
    const leader = await leaderOf(nodes);
    await reopen(nodes);
    await nodes.apply(leader, 'more');
    await nodes.clock.advance(500);
    for (const letter of 'ab') {
      const { node, machine } = nodes.member(letter);
      expect(machine.texts).toEqual(['kept', 'more']);
      expect(node.status().identity.lineage).toBe(`${String(before)}.${HASH}`);
    }
  });

  it('is prepared only once when the request is retried concurrently', async () => {
    const nodes = await survivorsOfFive();
    const member = nodes.member('a');
    const { node, disk } = member;
    const plan = planFor(member);
    const requests = [node.prepareReset(plan), node.prepareReset(plan)];
    const committed = node.commitReset(HASH);
    await nodes.during(Promise.all(requests));
    await nodes.during(committed);
    const copied = await disk.readFile(`/data/safety/${HASH}/identity.json`);
    expect(JSON.parse(new TextDecoder().decode(copied))).toMatchObject({
      lineage: plan.expected.lineage,
    });
  });

  it('keeps a prepared disk unchanged by a leader of the old majority', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    const before = nodes.member('a').node.status();
    for (const letter of 'cde') await nodes.start(letter, { disk: nodes.member(letter).disk });
    const old = await nodes.leader('ab');
    await nodes.apply(old, 'by the old majority');
    await nodes.clock.advance(5_000);
    for (const letter of 'ab') {
      const { node, machine } = nodes.member(letter);
      expect(machine.texts).toEqual(['kept']);
      expect(node.status()).toMatchObject({ term: before.term, lastIndex: before.lastIndex });
    }
  });

  it('never mixes the logs of two lineages when the lost members return', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    await commit(nodes, 'a');
    nodes.isolate('cde');
    for (const letter of 'cde') await nodes.start(letter, { disk: nodes.member(letter).disk });
    await nodes.apply(await nodes.leader('ab'), 'old');
    await nodes.during(nodes.member('b').node.commitReset(HASH));
    const leader = await leaderOf(nodes);
    await reopen(nodes);
    await nodes.apply(leader, 'new');
    nodes.heal();
    await nodes.clock.advance(5_000);
    for (const letter of 'ab') expect(nodes.member(letter).machine.texts).toEqual(['kept', 'new']);
    for (const letter of 'cde') {
      const { machine, node } = nodes.member(letter);
      expect(machine.texts).toEqual(['kept', 'old']);
      expect(node.state()).toBe('superseded');
    }
  });

  it('makes superseded members reject requests and report the new lineage', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    for (const letter of 'cde') await nodes.start(letter, { disk: nodes.member(letter).disk });
    const old = await nodes.leader('ab');
    const { lineage } = old.node.origin();
    await commit(nodes);
    await leaderOf(nodes);
    await nodes.clock.advance(5_000);
    for (const { node } of ['c', 'd', 'e'].map((letter) => nodes.member(letter))) {
      const rejected = { code: 'EPERM', outcome: 'notProposed' };
      await expect(node.apply({ data: new Uint8Array(1) })).rejects.toMatchObject(rejected);
      for (const consistency of ['linearizable', 'lease'] as const) {
        await expect(node.readIndex({ consistency })).rejects.toMatchObject(rejected);
      }
      expect([node.isLeader(), node.isLeaderLeaseValid(), node.leaderId()]).toEqual([
        false,
        false,
        undefined,
      ]);
      expect(node.origin()).toMatchObject({
        lineage: afterPlan(lineage, HASH),
        incarnation: '',
        superseded: node.status().identity.incarnation,
      });
    }
  });

  it.each([
    ['prepared', async (nodes: NodeGroup) => prepare(nodes)],
    [
      'committed',
      async (nodes: NodeGroup) => {
        await prepare(nodes);
        await commit(nodes, 'ab');
      },
    ],
  ])('survives a restart after it is %s', async (_, reachPhase) => {
    const nodes = await survivorsOfFive();
    await reachPhase(nodes);
    for (const letter of 'ab') await nodes.restart(letter);
    await nodes.clock.advance(5_000);
    await commit(nodes);
    const leader = await leaderOf(nodes);
    await reopen(nodes);
    await nodes.apply(leader, 'more');
    expect(leader.machine.texts).toEqual(['kept', 'more']);
  });

  it('is idempotent in each phase', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    await prepare(nodes);
    await commit(nodes);
    await commit(nodes);
    await leaderOf(nodes);
    await reopen(nodes);
    await reopen(nodes);
    await commit(nodes);
    await nodes.apply(await leaderOf(nodes), 'more');
  });

  it.each(['prepared', 'committed'])(
    'can be undone after it is %s on one survivor',
    async (phase) => {
      const nodes = await survivorsOfFive();
      await prepare(nodes);
      if (phase === 'committed') await commit(nodes, 'a');
      for (const letter of 'ab') await nodes.during(nodes.member(letter).node.undoReset(HASH));
      await nodes.restart('a');
      await nodes.start('c', { disk: nodes.member('c').disk });
      const leader = await leaderOf(nodes, 'abc');
      await nodes.apply(leader, 'more');
      await nodes.clock.advance(500);
      for (const letter of 'abc') {
        expect(nodes.member(letter).machine.texts).toEqual(['kept', 'more']);
      }
    },
  );

  it('cannot be undone without closing it once the new lineage has an entry', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    await commit(nodes);
    await leaderOf(nodes);
    for (const letter of 'ab') {
      const undo = nodes.during(nodes.member(letter).node.undoReset(HASH));
      await expect(undo).rejects.toMatchObject({ code: 'EPERM' });
    }
    await leaderOf(nodes);
    await reopen(nodes);
    await nodes.apply(await leaderOf(nodes), 'more');
  });

  it('replaces a safety copy that remains from an earlier preparation of the same plan', async () => {
    const nodes = await survivorsOfFive();
    const { node, disk } = nodes.member('a');
    const vote = '/data/raft_meta/raft_meta';
    const copiedVote = `/data/safety/${HASH}/raft_meta/raft_meta`;
    await prepare(nodes, 'a');
    const oldCopy = disk
      .paths()
      .filter((path) => path.startsWith('/data/safety/'))
      .map((path) => ({ path, bytes: disk.contents(path) }));
    await nodes.during(node.undoReset(HASH));
    for (const { path, bytes } of oldCopy) disk.plant(path, bytes);

    // The old group elects a leader once more. A rollback to the old copy would lose that vote.
    await nodes.start('c', { disk: nodes.member('c').disk });
    await leaderOf(nodes, 'abc');
    await nodes.member('c').node.shutdown();
    await nodes.clock.advance(5_000);
    expect(disk.contents(copiedVote)).not.toEqual(disk.contents(vote));

    await prepare(nodes, 'a');
    expect(disk.contents(copiedVote)).toEqual(disk.contents(vote));
  });

  it('can be undone on a disk that has no space for the safety copy', async () => {
    const nodes = await started('abc');
    for (let i = 0; i < 20; i++) await nodes.apply(await nodes.leader(), 'x'.repeat(2_000));
    await nodes.clock.advance(500);
    for (const letter of 'bc') await nodes.member(letter).node.shutdown();
    await nodes.clock.advance(5_000);
    const member = nodes.member('a');
    const { disk, node } = member;
    const used = disk.paths().reduce((sum, path) => sum + disk.contents(path).length, 0);
    disk.capacityBytes = Math.floor(used * 1.5);
    const prepared = nodes.during(node.prepareReset(planFor(member, 'a')));
    await expect(prepared).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(await nodes.during(node.undoReset(HASH))).toBe('undone');
  });

  it('keeps the log of a prepared disk when the volume runs short of space', async () => {
    const nodes = await started('abc');
    for (let i = 0; i < 6; i++) await nodes.apply(await nodes.leader(), 'x'.repeat(2_000));
    await nodes.clock.advance(500);
    const member = nodes.member('a');
    await nodes.during(member.node.snapshot());
    for (const letter of 'bc') await nodes.member(letter).node.shutdown();
    await nodes.clock.advance(5_000);
    await prepare(nodes, 'a');
    const paths = member.disk.paths();
    member.disk.capacityBytes = member.disk.usedBytes + 5_000;
    await nodes.clock.advance(5_000);
    expect(member.disk.paths()).toEqual(paths);
  });

  it('is rejected while the group has a leader', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    const follower = nodes.follower(leader);
    const plan = planFor(follower, follower.letter);
    await expect(nodes.during(follower.node.prepareReset(plan))).rejects.toMatchObject({
      code: 'EPERM',
    });
    await nodes.apply(leader, 'undisturbed');
  });

  it('is rejected without changes if the disk does not match the plan', async () => {
    const nodes = await survivorsOfFive();
    const member = nodes.member('a');
    const { node } = member;
    const plan = planFor(member);
    const { expected } = plan;
    const last = { ...expected.lastLog, index: LogIndex(expected.lastLog.index + 1) };
    const wrong: readonly (readonly [Partial<ResetPlan>, string])[] = [
      [{ expected: { ...expected, lineage: afterPlan(expected.lineage, 'beef0001') } }, 'ESTALE'],
      [
        {
          expected: {
            ...expected,
            incarnation: nodes.member('b').node.status().identity.incarnation,
          },
        },
        'ESTALE',
      ],
      [{ expected: { ...expected, lastLog: last } }, 'ESTALE'],
      [{ term: node.status().term }, 'ESTALE'],
      [{ lineage: expected.lineage }, 'EINVAL'],
      [{ voters: new Set([peer('b')]) }, 'EINVAL'],
      [{ voters: new Set(['a', 'b', 'c', 'd', 'e'].map(peer)) }, 'EINVAL'],
      [{ lastLog: { term: Term(0), index: LogIndex(0) } }, 'EINVAL'],
      [{ planHash: '' }, 'EINVAL'],
      [{ planHash: 'not hex!' }, 'EINVAL'],
      [{ planHash: 'beef0001' }, 'EINVAL'],
    ];
    for (const [changes, code] of wrong) {
      const rejected = nodes.during(node.prepareReset({ ...plan, ...changes }));
      await expect(rejected).rejects.toMatchObject({ code });
    }
    await expect(node.commitReset(HASH)).rejects.toMatchObject({ code: 'ENOENT' });
    await expect(node.undoReset(HASH)).rejects.toMatchObject({ code: 'ENOENT' });
    await nodes.start('c', { disk: nodes.member('c').disk });
    await nodes.apply(await leaderOf(nodes, 'abc'), 'undisturbed');
  });

  it('is rejected without changes if the log is corrupt', async () => {
    const nodes = await survivorsOfFive();
    const member = nodes.member('a');
    const { disk, node } = member;
    const segment = disk.paths().find((path) => path.includes('log_inprogress'));
    if (segment === undefined) throw new Error('the log has no open segment');
    const last = new TextDecoder().decode(disk.contents(segment)).lastIndexOf('kept');
    disk.flipBit(segment, last * 8);
    const rejected = nodes.during(node.prepareReset(planFor(member)));
    await expect(rejected).rejects.toMatchObject({ code: 'EIO' });
    disk.flipBit(segment, last * 8);
    expect(node.status().identity.reset).toBeUndefined();
    await nodes.during(node.prepareReset(planFor(member)));
  });

  it('blocks other plans and resetPeers while it is prepared', async () => {
    const nodes = await survivorsOfFive();
    await prepare(nodes);
    const member = nodes.member('a');
    const another = planFor(member, 'ab', { planHash: 'beef0002' });
    const { node } = member;
    await expect(node.prepareReset(another)).rejects.toMatchObject({ code: 'EBUSY' });
    await expect(node.resetPeers(new Set([peer('a')]))).rejects.toMatchObject({ code: 'EBUSY' });
    await expect(node.commitReset('beef0002')).rejects.toMatchObject({ code: 'ENOENT' });
  });
});

describe('a snapshot download from the old lineage', () => {
  it.each([
    [
      'a planned reset is committed',
      async (nodes: NodeGroup, { letter }: Member) => {
        await prepare(nodes, letter);
        await commit(nodes, letter);
      },
    ],
    [
      'resetPeers is called',
      (nodes: NodeGroup, { node }: Member) => nodes.during(node.resetPeers(new Set([node.peer]))),
    ],
  ])('is discarded when %s', async (_, reset) => {
    const arrival = Promise.withResolvers<unknown>();
    const nodes = await started('abc', {
      copySnapshot: async (copy) => {
        await fetchSnapshot(copy);
        copy.signal.addEventListener('abort', arrival.resolve);
        await arrival.promise;
      },
    });
    const leader = await nodes.leader();
    const behind = nodes.follower(leader);
    nodes.isolate(behind.letter);
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 30; i++) await nodes.apply(leader, String(i));
      await nodes.during(leader.node.snapshot());
    }
    nodes.heal();
    await nodes.clock.advance(2_000);
    expect(behind.node.status().snapshotActivity).toBe('downloading');
    for (const { letter, node } of nodes.members.values()) {
      if (letter !== behind.letter) await node.shutdown();
    }
    await nodes.clock.advance(5_000);
    await reset(nodes, behind);
    arrival.resolve(undefined);
    await nodes.clock.advance(5_000);
    expect(behind.node.isLeader()).toBe(true);
    expect(behind.machine.texts).toEqual([]);
  });
});
