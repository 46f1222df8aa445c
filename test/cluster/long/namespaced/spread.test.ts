// Tests spec.disruption.spread on a cluster with three nodes, each in its own zone.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { requires } from '../../../support/requires.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';
import { SPREAD_PROBLEMS } from '../../../support/operator/problems.ts';

const NAMESPACE = 'spread';
const MINUTES = 60_000;

const operator = new OperatorProcess('spread', [...confinedTo(NAMESPACE), '--no-leader-elect']);
const it = requires('expendableNodes');

const spread = (policies: object) => ({ disruption: { spread: policies } });

/** Returns the node of each member, with the member's state if it is not a voter. */
async function placement(cluster: ClusterUnderTest): Promise<readonly string[]> {
  const { members = [] } = await cluster.status();
  return Promise.all(
    members.map(async ({ name, votes, state }) => {
      const node = (await cluster.pod(Number(name.split('-').at(-1))))?.spec.nodeName ?? 'no node';
      return votes ? node : `${node}: ${state}`;
    }),
  );
}

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
}, 5 * MINUTES);

afterAll(async () => {
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
}, 5 * MINUTES);

it(
  'keeps the pods of five members on three nodes when hosts becomes Required, until three remain',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'crowded');
    const uids = () =>
      Promise.all([0, 1, 2, 3, 4].map(async (n) => (await cluster.pod(n))?.metadata.uid));
    // Required zones put the first three members on different nodes.
    await cluster.apply({ replicas: 5, ...spread({ zones: 'Required' }) });
    await cluster.ready(5);
    const nodes = await placement(cluster);
    const counts = ['n1', 'n2', 'n3'].map((node) => nodes.filter((one) => one === node).length);
    expect(counts.sort()).toEqual([1, 2, 2]);
    const before = await uids();

    await cluster.patch(spread({ hosts: 'Required' }));
    await cluster.conditionIs('Stalled', 'True/SpreadUnsatisfied');
    expect(await cluster.message('Ready')).toMatch(/share node n\d.*Reduce spec.replicas/);
    expect(await cluster.problem('SpreadUnsatisfied')).not.toBe('');
    expect(await cluster.status()).toMatchObject({ voters: 5, faultTolerance: 2 });
    expect(await uids()).toEqual(before);

    await cluster.scale(3);
    await cluster.ready(3);
    const affinity = '-o=jsonpath={.spec.affinity.podAntiAffinity}';
    expect(await cluster.kubectl('get', 'pod', 'crowded-0', affinity)).toContain('hostname');
    await cluster.kubectl('delete', 'ac', cluster.name);
  },
  15 * MINUTES,
);

it(
  'leaves further members Pending without a vote, honors the affinity of the user, and scales back',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'apart');
    const notOnN1 = { key: 'kubernetes.io/hostname', operator: 'NotIn', values: ['n1'] };
    const terms = { nodeSelectorTerms: [{ matchExpressions: [notOnN1] }] };
    const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } };
    await cluster.apply({ replicas: 2, pod: { affinity }, ...spread({ hosts: 'Required' }) });
    await cluster.ready(2);

    await cluster.scale(3);
    await cluster.hasProblem('SpreadUnschedulable');
    expect([...(await placement(cluster))].sort()).toEqual(['n2', 'n3', 'no node: Pending']);
    expect(await cluster.condition('Ready')).toMatch(/^False/);
    expect(await cluster.message('Ready')).toMatch(/apart-2.*one member per node: add nodes/);

    await cluster.scale(2);
    await cluster.ready(2);
    expect(await cluster.problem(...SPREAD_PROBLEMS)).toBe('');
  },
  15 * MINUTES,
);

it(
  'changes the storage class although no node has room for a spare pod',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'full');
    await cluster.apply({ replicas: 3, ...spread({ hosts: 'Required' }) });
    await cluster.ready(3);
    await cluster.operation('full-0', 'exchange', '1', '42');
    await cluster.patch({ storage: { storageClassName: 'network' } });
    await cluster.ready(3);
    const classes = '-o=jsonpath={.items[*].spec.storageClassName}';
    expect(await cluster.kubectl('get', 'pvc', '-l=atomicraft.dev/cluster=full', classes)).toBe(
      'network network network',
    );
    expect(await cluster.valueOf('1')).toBe('42');
  },
  15 * MINUTES,
);
