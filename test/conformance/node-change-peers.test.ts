import { describe, expect, it } from '@jest/globals';
import { createPrng } from '../../server/raft/core/prng.ts';
import { RaftError } from '../../common/model/error.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { started } = nodeGroups();

const peersOf = (letters: string): ReadonlySet<ReturnType<typeof peer>> =>
  new Set(letters.split('').map(peer));

/** Whether an error is expected while leadership changes. */
const isTransient = (reason: unknown): boolean =>
  reason instanceof RaftError && ['EPERM', 'EBUSY', 'ECATCHUP'].includes(reason.code);

/** Changes membership at random under writes and checks that no acknowledged write is lost. */
async function chaos(options: {
  readonly seed: number;
  readonly snapshots: boolean;
  readonly writesPerChange: number;
}): Promise<void> {
  const { seed, snapshots, writesPerChange } = options;
  const prng = createPrng(seed);
  const nodes = await started('abc', { snapshotLogBytes: snapshots ? 600 : 0 });
  for (const letter of 'def') await nodes.start(letter, { voters: '' });
  const acknowledged: string[] = [];
  let done = 0;
  for (let round = 0; round < 12; round++) {
    const { node } = await nodes.leader();
    const members = 'abcdef'.split('').filter(() => prng.next() < 0.6);
    const change = node.changePeers(peersOf(members.length === 0 ? 'a' : members.join('')));
    const writes = Array.from({ length: writesPerChange }, async (_, at) => {
      const text = `${String(round)}/${String(at)}`;
      await node.apply({ data: new TextEncoder().encode(text) });
      acknowledged.push(text);
    });
    const outcomes = await nodes.during(Promise.allSettled([change, ...writes]));
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected' && !isTransient(outcome.reason)) throw outcome.reason;
    }
    if (outcomes[0].status === 'fulfilled') done++;
  }
  const leader = await nodes.leader();
  await nodes.during(leader.node.changePeers(peersOf('abcdef')));
  await nodes.clock.advance(1_000);
  expect(done).toBeGreaterThan(6);
  const held = new Set(leader.machine.texts);
  expect(acknowledged.filter((text) => !held.has(text))).toEqual([]);
  for (const { machine } of nodes.members.values()) {
    expect(machine.texts).toEqual(leader.machine.texts);
    if (snapshots) expect(machine.calls).toContain('snapshotSave');
  }
}

describe('changePeers', () => {
  it('changePeers: moves a single-member group across ten servers', async () => {
    const nodes = await started('a');
    const texts: string[] = [];
    for (const letter of 'bcdefghij') {
      const leader = await nodes.leader();
      texts.push(`on ${leader.letter}`);
      await nodes.apply(leader, `on ${leader.letter}`);
      await nodes.start(letter, { voters: '' });
      await nodes.during(leader.node.changePeers(peersOf(letter)));
      await nodes.clock.advance(200);
      await leader.node.shutdown();
      nodes.members.delete(leader.letter);
    }
    const last = await nodes.leader();
    expect(last.letter).toBe('j');
    await nodes.clock.advance(200);
    expect(last.machine.texts).toEqual(texts);
  });

  it('changePeersAddMultipleNode: fails with ECATCHUP until all new members are running', async () => {
    const nodes = await started('a');
    const { node } = await nodes.leader();
    for (const letter of 'bcd') {
      const early = nodes.during(node.changePeers(peersOf('abcd')));
      await expect(early).rejects.toMatchObject({ code: 'ECATCHUP' });
      expect(node.listPeers()).toEqual([peer('a')]);
      await nodes.start(letter, { voters: '' });
    }
    await nodes.during(node.changePeers(peersOf('abcd')));
    expect(node.listPeers()).toHaveLength(4);
  });

  it('changePeersChaosWithSnapshot: survives random changes while the log is compacted', () =>
    chaos({ seed: 1, snapshots: true, writesPerChange: 20 }));

  it('changePeersChaosWithoutSnapshot: survives random changes without compaction', () =>
    chaos({ seed: 2, snapshots: false, writesPerChange: 5 }));

  it('changePeersChaosApply: survives random changes under many concurrent writes', () =>
    chaos({ seed: 3, snapshots: false, writesPerChange: 100 }));
});
