// One cluster suffers every loss in turn, while callers draw `invoices`, which has a small step. The
// tests draw `orders` themselves. Each test continues where the one before it has ended.
import { afterAll, describe, expect } from '@jest/globals';
import assert from 'node:assert/strict';
import {
  createNamespace,
  deleteNamespace,
  it,
  MINUTES,
  plugin,
  s3Location,
  setUpBackupTests,
  storage,
  storedKeys,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { moveOperator, SYSTEM } from '../support/installed-operator.ts';
import { kubectl } from '../support/kubectl.ts';
import { waitForNode } from '../support/nodes.ts';
import { NumberCallers } from '../support/number-callers.ts';
import { clientOfOldMajority } from '../support/old-majority.ts';
import { Partition } from '../support/partition.ts';
import { RecoveriesUnderTest } from '../support/recoveries-under-test.ts';
import { stepsOf } from '../support/steps.ts';

const PREFIX = 'sequences';
const INVOICE_STEP = 100;
/** More than can be on their way to the test when a fault ends. */
const SOME = 10;

const cluster = new ClusterUnderTest('sequences-production');
const staging = new ClusterUnderTest('sequences-staging');
const recoveries = new RecoveriesUnderTest(cluster);
const callers = new NumberCallers(SYSTEM, cluster, 'invoices');
/** The invoices that the old majority has issued. */
const oldInvoices: bigint[] = [];
const step = stepsOf(it);

afterAll(() => callers.stop(), MINUTES);
setUpBackupTests(() => callers.start());

async function create(target: ClusterUnderTest, { replicas = 1, suspend = false } = {}) {
  await createNamespace(target);
  await target.apply({
    replicas,
    backup: { destination: s3Location(PREFIX), suspend },
    bootstrap: { policy: 'RestoreIfPresent' },
    sequences: [
      { keyspace: 'default', prefix: 'orders', step: 1_000_000 },
      { keyspace: 'default', prefix: 'invoices', step: INVOICE_STEP },
    ],
    memberLossGracePeriod: '15s',
    disasterRecovery: { quorumLossGracePeriod: '15s' },
  });
}

async function rebuild(replicas: number): Promise<void> {
  await deleteNamespace(cluster);
  await create(cluster, { replicas });
  await cluster.ready(replicas);
}

async function add(key: string, amount = 1, pod = 'counters-0'): Promise<bigint> {
  return BigInt(await cluster.operation(pod, 'add', key, String(amount)));
}

/** Splits five members into two that share a node, and the majority on the other nodes. */
async function split() {
  const placed = await Promise.all(
    [0, 1, 2, 3, 4].map(async (ordinal) => {
      const node = (await cluster.pod(ordinal))?.spec.nodeName ?? '';
      return { ordinal, pod: `counters-${String(ordinal)}`, node };
    }),
  );
  const survivor = placed.find(
    ({ node }) => placed.filter((one) => one.node === node).length === 2,
  );
  assert(survivor !== undefined, `no node has two members: ${JSON.stringify(placed)}`);
  const majority = placed.filter(({ node }) => node !== survivor.node);
  const [leader] = majority;
  assert(leader !== undefined);
  return { survivor, leader, majority, nodes: [...new Set(majority.map(({ node }) => node))] };
}

describe('a sequence', () => {
  step('continues after the loss of the namespace before the first backup', async () => {
    await create(cluster, { suspend: true });
    await cluster.ready(1);
    expect(await add('orders', 565)).toBe(565n);
    await callers.draw(SOME);
    expect((await storedKeys(PREFIX)).filter((key) => key.endsWith('/manifest.json'))).toEqual([]);

    await rebuild(1);
    expect((await cluster.status()).restore).toEqual({
      check: expect.objectContaining({ result: 'Empty' }),
    });
    expect(await add('orders')).toBeGreaterThan(565n);
    await callers.draw(SOME);
  });

  step('is not reached by the same manifest in a staging namespace', async () => {
    expect(await add('visits', 7)).toBe(7n);
    await new BackupsUnderTest(cluster).take('last');
    await create(staging);
    await staging.conditionIs('Stalled', 'True/DestinationOwned');
    expect(await staging.message('Stalled')).toContain(`${cluster.namespace}/counters@`);
    expect(await staging.message('Stalled')).toContain('takeOverFrom');
    expect(await staging.pod(0)).toBeUndefined();
    await kubectl('delete', 'namespace', staging.namespace, '--wait=false');
  });

  step('continues after a rebuild, also for a key that the backup lacks', async () => {
    const [order, ofNewYear] = [await add('orders'), await add('orders:2027', 9)];
    await rebuild(5);
    expect((await cluster.status()).restore?.state).toBe('Restored');
    expect(await add('visits')).toBe(8n);
    expect(await add('orders')).toBeGreaterThan(order);
    expect(await add('orders:2027')).toBeGreaterThan(ofNewYear);
    await callers.draw(SOME);
  });

  step('stops at the end of its range while the bucket is down, and then continues', async () => {
    // The requests get no response, so the operator must notice that its Job hangs.
    const outage = storage().gateway.hold(/^/);
    try {
      await cluster.eventually('the range has ended and the Job has failed', async () => {
        const { rules = [], failure } = (await cluster.status()).sequences ?? {};
        const isRejected = callers.errors.at(-1)?.includes('no numbers left') === true;
        return (
          isRejected && failure !== undefined && rules.some(({ state }) => state === 'Exhausted')
        );
      });
      expect(await cluster.message('SequencesReady')).toContain(
        'default/invoices: no numbers left',
      );
      await cluster.ready(5);
      await cluster.conditionIs('Ready', 'True/SequencesStopped');
      expect(await add('visits')).toBe(9n);
      await add('orders');
    } finally {
      outage.release();
    }
    await callers.draw(SOME);
  });

  step('continues above the numbers of an old majority that keeps serving', async () => {
    const { survivor, leader, majority, nodes } = await split();
    // The old majority gets no further range, so the callers must leave it some invoices.
    await callers.stop();
    await Promise.all([moveOperator(survivor.node), cluster.transferLeadership(leader.ordinal)]);
    await cluster.conditionIs('SequencesReady', 'True/Protected');
    const old = await clientOfOldMajority(cluster, leader, majority);
    const drawFromOld = async (): Promise<bigint> => {
      for (let count = 0; count < 3; count++)
        oldInvoices.push(BigInt(await old('add', 'invoices', '1')));
      return BigInt(await old('add', 'orders', '3'));
    };
    await using partition = new Partition(nodes, [survivor.node]);
    await partition.begin();
    await callers.start(survivor.node);
    // Two of the five members miss these numbers.
    const lost = await drawFromOld();
    for (const node of nodes) await waitForNode(node, 'Unknown');

    const name = await recoveries.waitForActive();
    const plan = await recoveries.acceptMissing(
      name,
      majority.map(({ pod }) => pod),
    );
    expect(plan.sequences).toMatch(/^protected: default\/invoices, default\/orders;/);
    expect(await plugin(cluster, 'recover', 'status', cluster.name)).toContain('default/invoices');
    await recoveries.approve(name, plan);
    await recoveries.waitForState(name, 'ReadOnly');
    await plugin(
      cluster,
      'recover',
      'reopen',
      cluster.name,
      '--raise=default/visits=1000',
      '--no-wait',
    );
    await callers.draw(SOME);
    expect(await add('visits', 1, survivor.pod)).toBe(1_010n);
    const order = await add('orders', 1, survivor.pod);
    expect(await drawFromOld()).toBe(lost + 3n);
    expect(order).toBeGreaterThan(lost + 3n);

    await partition.end();
    // This takes a further range while the other members rejoin.
    await callers.draw(INVOICE_STEP + SOME);
    await recoveries.waitForState(name, 'Completed');
  });

  step('has never repeated a number, and has left no Jobs behind', async () => {
    await callers.stop();
    const all = [...callers.numbers, ...oldInvoices];
    process.stderr.write(
      `${String(all.length)} invoices up to ${String(callers.numbers.at(-1))}, ` +
        `${String(callers.errors.length)} failed calls\n`,
    );
    expect(all.filter((number, at) => all.indexOf(number) !== at)).toEqual([]);
    await cluster.eventually('no range Job or pod is left', async () => {
      const selector = '--selector=app.kubernetes.io/component=ranges';
      return (await cluster.kubectl('get', 'jobs,pods', selector, '-o=name')) === '';
    });
  });
});
