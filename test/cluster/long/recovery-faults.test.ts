// A majority is lost in every way that can be arranged: what the plan says is held against the journal
// of a client that wrote down what it was promised.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import type { RecoveryStatus } from '../../../operator/api/atomic-cluster-recovery.ts';
import { requires } from '../../support/requires.ts';
import { ownCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { flipLastBit } from '../support/disks.ts';
import { installDefinition } from '../support/install.ts';
import { Journal } from '../support/journal.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import {
  crashNode,
  loseNode,
  nodeIs,
  restartApi,
  returnAll,
  returnNode,
} from '../support/nodes.ts';
import { OperatorProcess } from '../support/operator-process.ts';
import { Partition, runWithHosts } from '../support/partition.ts';
import {
  guardApprovals,
  RecoveriesUnderTest,
  unguardApprovals,
} from '../support/recoveries-under-test.ts';

const NAMESPACE = 'recovery-test';
const MINUTES = 60_000;
const CLIENT = new URL('../../../server/cli/main.ts', import.meta.url).pathname;

const cluster = new ClusterUnderTest(NAMESPACE);
const recoveries = new RecoveriesUnderTest(cluster);
const journal = new Journal(cluster);
const operator = new OperatorProcess('operator-recovery', ['--no-leader-elect']);

const it = requires('expendableNodes', 'root');

type Plan = NonNullable<RecoveryStatus['plan']>;
type Member = { readonly ordinal: number; readonly pod: string; readonly node: string };

/** Where the members are: those beside the journal survive. */
async function members(): Promise<{
  readonly survivors: readonly Member[];
  readonly others: readonly Member[];
  readonly nodes: readonly string[];
}> {
  const { members: all = [] } = await cluster.status();
  const home = await journal.node();
  const placed = await Promise.all(
    all.map(async ({ name }) => {
      const ordinal = Number(name.split('-').at(-1));
      const node = (await cluster.pod(ordinal))?.spec.nodeName ?? '';
      return { ordinal, pod: name, node };
    }),
  );
  const others = placed.filter(({ node }) => node !== home);
  return {
    survivors: placed.filter(({ node }) => node === home),
    others,
    nodes: [...new Set(others.map(({ node }) => node))],
  };
}

const podsOf = (some: readonly Member[]): readonly string[] => some.map(({ pod }) => pod);

async function together(
  nodes: readonly string[],
  act: (node: string) => Promise<void>,
): Promise<void> {
  await Promise.all(nodes.map(act));
}

/** What was acknowledged and is lost is what the plan said may be, and no more. */
async function boundHolds(what: string, plan: Plan): Promise<void> {
  const acknowledged = await journal.acknowledged();
  const lost = await journal.lost();
  const { kept, loss } = plan;
  const counted = `${String(acknowledged.length)} acknowledged, ${String(lost.length)} lost`;
  process.stderr.write(`${what}: ${counted}; the plan: ${loss}\n`);
  expect(acknowledged.length).toBeGreaterThan(0);
  expect(kept.what).not.toBe('Unknown');
  if (kept.what === 'Everything') expect(lost).toEqual([]);
  const promised = await promisedBy(plan);
  expect(lost.filter(({ id }) => promised.includes(id))).toEqual([]);
}

/** Writes that were acknowledged before the time up to which the plan keeps everything. */
async function promisedBy({ kept }: Plan): Promise<readonly string[]> {
  const seenAt = new Date(kept.seenAt ?? 0);
  return (await journal.acknowledged()).filter(({ at }) => at < seenAt).map(({ id }) => id);
}

/** The operator notes how far the group has come once in a while: some writes must be among that. */
async function someAreNoted(): Promise<void> {
  await cluster.eventually('the operator has noted some of the writes', async () => {
    const { watermark } = await cluster.status();
    const [first] = await journal.acknowledged();
    return first !== undefined && first.at < new Date(watermark?.observedAt ?? 0);
  });
}

/** From the reset to a whole group: reads only, then a person's word, then the others join anew. */
async function reopen(name: string): Promise<void> {
  await recoveries.is(name, 'ReadOnly');
  // The Service learns a little later than the operator that somebody serves again.
  await cluster.eventually('writes are refused as read-only', async () => {
    return (await journal.write()).includes('read-only');
  });
  await recoveries.say(name, { resolution: 'Reopen' });
  await recoveries.is(name, 'Reopened', 'Rejoining', 'Completed');
  await cluster.eventually('writes are taken again', async () => (await journal.write()) === '');
}

async function whole(name: string, voters: number): Promise<void> {
  await recoveries.is(name, 'Completed');
  await cluster.ready(voters);
}

beforeAll(async () => {
  if (ownCluster !== undefined) return;
  await installDefinition();
  await guardApprovals();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  const disasterRecovery = { quorumLossGracePeriod: '15s' };
  await cluster.apply({ replicas: 3, memberLossGracePeriod: '15s', disasterRecovery });
  await cluster.ready(3);
  await journal.open();
}, 5 * MINUTES);

afterAll(async () => {
  if (ownCluster !== undefined) return;
  await returnAll();
  await journal.close();
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
  await unguardApprovals();
}, 5 * MINUTES);

describe('two of three members', () => {
  it(
    'of which only the pods are gone are waited for: no plan is made',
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
    'that come back before anybody approved go on as if nothing had been',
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
    'that come back during and after the reset stand back, and the operator may die in every state',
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
      await boundHolds('two of three are away, one comes back early', plan);
      await returnNode(after);
      await whole(name, 3);
      killer.abort();
      const states = await killed;
      process.stderr.write(`the operator was killed in ${states.join(', ')}\n`);
      // Which of those before ReadOnly are seen depends on how fast it passes through them.
      expect(states).toEqual(expect.arrayContaining(['ReadOnly', 'Rejoining']));
      expect(states.indexOf('ReadOnly')).toBeGreaterThan(0);
      await boundHolds('the same, once all have joined', plan);
    },
    15 * MINUTES,
  );

  it(
    'can be taken back as they were while only reads are served',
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
    'that are gone with their nodes and disks cost what the plan says, and join anew',
    async () => {
      const { survivors, others, nodes } = await members();
      const { lineage: { sequence } = { sequence: NaN } } = await cluster.status();
      const before = await Promise.all(others.map(({ ordinal }) => cluster.incarnation(ordinal)));
      await journal.begin();
      await someAreNoted();
      await together(nodes, loseNode);
      await journal.end();
      const start = performance.now();
      const name = await recoveries.begun();
      const plan = await recoveries.planned(name);
      expect(plan).toMatchObject({
        survivors: podsOf(survivors),
        needsAcceptMissing: [],
        needsAcceptUnfenced: [],
      });
      expect(await promisedBy(plan)).not.toEqual([]);
      await recoveries.approve(name, plan);
      await reopen(name);
      await boundHolds('nodes and disks of two of three', plan);
      await together(nodes, returnNode);
      await whole(name, 3);
      await boundHolds('the same, once all have joined', plan);
      const seconds = ((performance.now() - start) / 1_000).toFixed(0);
      process.stderr.write(`from the loss to Completed: ${seconds} s\n`);
      const after = await Promise.all(others.map(({ ordinal }) => cluster.incarnation(ordinal)));
      expect(after.filter((one) => before.includes(one))).toEqual([]);
      const { lineage } = await cluster.status();
      expect(lineage).toEqual({ id: plan.newLineage, sequence: sequence + 1 });
    },
    10 * MINUTES,
  );

  it(
    'that are cut off and still serve somebody cannot mix with the new group; the API server may be away',
    async () => {
      const { survivors, others, nodes } = await members();
      const [leader] = others;
      if (leader === undefined) throw new Error('three members are on three nodes');
      await cluster.lead(leader.ordinal);
      const old = await besides(leader, others);
      await journal.begin();
      const home = await journal.node();
      await using partition = new Partition(nodes, [home]);
      await partition.begin();
      await journal.end();
      for (const node of nodes) await nodeIs(node, 'Unknown');
      // The old majority is whole, and knows nothing of what goes on elsewhere.
      expect(await old('exchange', '5', '55')).toBe('0');
      const name = await recoveries.begun();
      const plan = await recoveries.giveUp(name, podsOf(others));
      expect(plan.needsAcceptUnfenced).toEqual(podsOf(others));
      await recoveries.approve(name, plan);
      await recoveries.is(name, 'Approved', 'Fencing', 'SafetyCopy', 'Resetting', 'Verifying');
      await restartApi();
      await reopen(name);
      await boundHolds('the old majority is cut off', plan);
      // What the plan said: who reaches them directly sees the old history, and nobody else does.
      expect(await old('get', '5')).toBe('55');
      expect(await journal.read('5')).toBe('0');
      await partition.end();
      await cluster.eventually('the old leader stands back', async () => {
        return (await old('get', '5').catch(() => 'refused')) === 'refused';
      });
      await whole(name, 3);
      expect(await journal.read('5')).toBe('0');
      await boundHolds('the same, once all have joined', plan);
      expect(podsOf(survivors)).toEqual(plan.survivors);
    },
    15 * MINUTES,
  );

  it(
    'whose survivor has a bit flipped are not recovered by that disk until it is mended',
    async () => {
      const { survivors, nodes } = await members();
      const [survivor] = survivors;
      if (survivor === undefined) throw new Error('the journal is beside a member');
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

describe('three of five members', () => {
  it(
    'are recovered by two survivors, each of which may die in the middle',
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
      await boundHolds('three of five are away', plan);
      await together(nodes, returnNode);
      await whole(name, 5);
      await boundHolds('the same, once all have joined', plan);
    },
    15 * MINUTES,
  );
});

/** A client beside the old leader, which knows where its members are and asks nobody else. */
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

/** A node with two members of five: without the others they are no majority. */
async function nodeOfTwo(): Promise<string> {
  const { survivors, others } = await members();
  const placed = [...survivors, ...others].map(({ node }) => node);
  const found = placed.find((node) => placed.filter((one) => one === node).length === 2);
  if (found === undefined) throw new Error(`no node has two members: ${placed.join(', ')}`);
  return found;
}

/** Kills the operator, and starts the next, whenever a recovery has come to another state. */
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
