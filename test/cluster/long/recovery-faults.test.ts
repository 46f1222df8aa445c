// Recovery from the loss of a majority, combined with further faults.
import { describe, expect } from '@jest/globals';
import { requires } from '../../support/requires.ts';
import { flipLastBit } from '../support/disks.ts';
import { kubectl } from '../support/kubectl.ts';
import { crashNode, loseNode, nodeIs, restartApi, returnNode } from '../support/nodes.ts';
import { Partition, runWithHosts } from '../support/partition.ts';
import {
  boundHolds,
  cluster,
  journal,
  members,
  NAMESPACE,
  operator,
  podsOf,
  recoveries,
  reopen,
  setUpRecoveryTests,
  together,
  whole,
  type Member,
} from '../support/recovery-fixture.ts';

const MINUTES = 60_000;
const CLIENT = new URL('../../../server/cli/main.ts', import.meta.url).pathname;

const it = requires('expendableNodes', 'root');

setUpRecoveryTests();

describe('after the loss of two of three members, the operator', () => {
  it(
    'waits without a plan if only the pods are missing',
    async () => {
      const { others, nodes } = await members();
      for (const node of nodes) await kubectl('cordon', node);
      await cluster.kubectl('delete', 'pod', ...podsOf(others), '--wait=true');
      const name = await recoveries.begun();
      const { message, plan } = await recoveries.is(name, 'Incomplete');
      for (const pod of podsOf(others)) expect(message).toContain(`wait for ${pod}`);
      expect(plan).toBeUndefined();
      for (const node of nodes) await kubectl('uncordon', node);
      await recoveries.is(name, 'Aborted');
      await cluster.ready(3);
    },
    10 * MINUTES,
  );

  it(
    'aborts the recovery if the members return before approval',
    async () => {
      const { others, nodes } = await members();
      await journal.begin();
      await together(nodes, crashNode);
      await journal.end();
      const name = await recoveries.begun();
      await recoveries.giveUp(name, podsOf(others));
      for (const node of nodes) await returnNode(node);
      await recoveries.is(name, 'Aborted');
      await cluster.ready(3);
      expect(await journal.lost()).toEqual([]);
    },
    10 * MINUTES,
  );

  it(
    'completes the recovery although it is killed in every state and the old members return',
    async () => {
      const { others, nodes } = await members();
      const [during = '', after = ''] = nodes;
      await journal.begin();
      await together(nodes, crashNode);
      await journal.end();
      const name = await recoveries.begun();
      const plan = await recoveries.giveUp(name, podsOf(others));
      const killer = new AbortController();
      const killed = killInEveryState(name, killer.signal);
      await recoveries.approve(name, plan);
      await recoveries.is(name, 'ReadOnly');
      await returnNode(during);
      await reopen(name);
      await boundHolds('two of three members are down, one returns early', plan);
      await returnNode(after);
      await whole(name, 3);
      killer.abort();
      const states = await killed;
      process.stderr.write(`the operator was killed in ${states.join(', ')}\n`);
      // The states observed before ReadOnly depend on how fast the recovery progresses.
      expect(states).toEqual(expect.arrayContaining(['ReadOnly', 'Rejoining']));
      expect(states.indexOf('ReadOnly')).toBeGreaterThan(0);
      await boundHolds('after all members have rejoined', plan);
    },
    15 * MINUTES,
  );

  it(
    'rolls the recovery back while the cluster is read-only',
    async () => {
      const { others, nodes } = await members();
      const { lineage } = await cluster.status();
      await journal.begin();
      await together(nodes, crashNode);
      await journal.end();
      const first = await recoveries.begun();
      const wrong = await recoveries.giveUp(first, podsOf(others));
      await recoveries.approve(first, { ...wrong, hash: '0123456789abcdef' });
      const { message } = await recoveries.is(first, 'Failed');
      expect(message).toContain(wrong.hash);
      const name = await recoveries.begun();
      const plan = await recoveries.giveUp(name, podsOf(others));
      await recoveries.approve(name, plan);
      await recoveries.is(name, 'ReadOnly');
      await recoveries.say(name, { resolution: 'RollBack' });
      await recoveries.is(name, 'RolledBack');
      await together(nodes, returnNode);
      await cluster.ready(3);
      expect((await cluster.status()).lineage).toEqual(lineage);
      expect(await journal.lost()).toEqual([]);
    },
    15 * MINUTES,
  );

  it(
    'keeps a partitioned old majority out of the new group, despite an API server restart',
    async () => {
      const { survivors, others, nodes } = await members();
      const [leader] = others;
      if (leader === undefined) throw new Error('expected three members on three nodes');
      await cluster.lead(leader.ordinal);
      const old = await besides(leader, others);
      await journal.begin();
      const home = await journal.node();
      await using partition = new Partition(nodes, [home]);
      await partition.begin();
      await journal.end();
      for (const node of nodes) await nodeIs(node, 'Unknown');
      // The old majority still has a quorum and accepts writes.
      expect(await old('exchange', '5', '55')).toBe('0');
      const name = await recoveries.begun();
      const plan = await recoveries.giveUp(name, podsOf(others));
      expect(plan.needsAcceptUnfenced).toEqual(podsOf(others));
      await recoveries.approve(name, plan);
      await recoveries.is(name, 'Approved', 'Fencing', 'SafetyCopy', 'Resetting', 'Verifying');
      await restartApi();
      await reopen(name);
      await boundHolds('the old majority is partitioned', plan);
      // As the plan warned, only clients that reach the old majority directly see the old lineage.
      expect(await old('get', '5')).toBe('55');
      expect(await journal.read('5')).toBe('0');
      await partition.end();
      await cluster.eventually('the old leader stops serving', async () => {
        return (await old('get', '5').catch(() => 'rejected')) === 'rejected';
      });
      await whole(name, 3);
      expect(await journal.read('5')).toBe('0');
      await boundHolds('after all members have rejoined', plan);
      expect(podsOf(survivors)).toEqual(plan.survivors);
    },
    15 * MINUTES,
  );

  it(
    'does not recover from a corrupt survivor until its disk is repaired',
    async () => {
      const { survivors, nodes } = await members();
      const [survivor] = survivors;
      if (survivor === undefined)
        throw new Error('expected a member on the node of the journal pod');
      await journal.begin();
      await together(nodes, loseNode);
      await journal.end();
      const first = await recoveries.begun();
      const plan = await recoveries.planned(first);
      const restore = await flipLastBit(cluster, survivor.ordinal);
      await recoveries.approve(first, plan);
      const { message } = await recoveries.is(first, 'Failed');
      expect(message).toMatch(/payload checksum does not match/);
      restore();
      const name = await recoveries.begun();
      const again = await recoveries.planned(name);
      await recoveries.approve(name, again);
      await reopen(name);
      await together(nodes, returnNode);
      await whole(name, 3);
      await boundHolds('a bit was flipped', again);
    },
    15 * MINUTES,
  );
});

describe('after the loss of three of five members, the operator', () => {
  it(
    'recovers from two survivors although each is killed during the recovery',
    async () => {
      await cluster.scale(5);
      await cluster.ready(5);
      await journal.move(await nodeOfTwo());
      const { survivors, others, nodes } = await members();
      expect([survivors.length, others.length]).toEqual([2, 3]);
      await journal.begin();
      await together(nodes, crashNode);
      await journal.end();
      const name = await recoveries.begun();
      const plan = await recoveries.giveUp(name, podsOf(others));
      expect(plan.survivors).toEqual(podsOf(survivors));
      await recoveries.approve(name, plan);
      const [first, second] = podsOf(survivors);
      await recoveries.is(name, 'SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly');
      await cluster.kill(first ?? '', 'KILL');
      await recoveries.is(name, 'Resetting', 'Verifying', 'ReadOnly');
      await cluster.kill(second ?? '', 'KILL');
      await reopen(name);
      await boundHolds('three of five members are down', plan);
      await together(nodes, returnNode);
      await whole(name, 5);
      await boundHolds('after all members have rejoined', plan);
    },
    15 * MINUTES,
  );
});

/**
 * Returns a client that runs on the old leader's node and resolves only the old majority's names.
 */
async function besides(
  leader: Member,
  others: readonly Member[],
): Promise<(...args: readonly string[]) => Promise<string>> {
  const hosts = await Promise.all(
    others.map(async ({ pod }): Promise<[string, string]> => {
      return [`${pod}.${NAMESPACE}.svc`, await cluster.address(pod)];
    }),
  );
  const flags = [`--conf=${leader.pod}.${NAMESPACE}.svc:8100`, '--timeout-ms=10000'];
  return (...args) =>
    runWithHosts(leader.node, new Map(hosts), [process.execPath, CLIENT, ...args, ...flags]);
}

/** Returns a node that runs two of the five members, which is a minority. */
async function nodeOfTwo(): Promise<string> {
  const { survivors, others } = await members();
  const placed = [...survivors, ...others].map(({ node }) => node);
  const found = placed.find((node) => placed.filter((one) => one === node).length === 2);
  if (found === undefined) throw new Error(`no node has two members: ${placed.join(', ')}`);
  return found;
}

/**
 * Kills and restarts the operator whenever the recovery enters a new state. Returns the states
 * seen.
 */
async function killInEveryState(name: string, signal: AbortSignal): Promise<readonly string[]> {
  const seen: string[] = [];
  while (!signal.aborted) {
    const { state = '' } = await recoveries.status(name);
    if (seen.includes(state)) continue;
    seen.push(state);
    await operator.kill();
    operator.start();
  }
  return seen;
}
