import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { ANNOTATIONS } from '../../../operator/api/names.ts';
import { requires } from '../../support/requires.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { installCrds } from '../support/install.ts';
import { withOperatorKills } from '../support/operator-killer.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { startLoadPod, underLoad, withoutDowntime } from '../support/load.ts';
import {
  crashNode,
  drain,
  loseNode,
  waitForNode,
  restartApi,
  restartStoppedNodes,
  restartNode,
} from '../support/nodes.ts';
import { OperatorProcess } from '../support/operator-process.ts';
import { SPREAD_PROBLEMS } from '../../support/operator/problems.ts';

const NAMESPACE = 'nodes-test';
const MINUTES = 60_000;
const ORDINALS = [0, 1, 2];

/** One cluster uses node-bound volumes, the other network volumes. */
const bound = new ClusterUnderTest(NAMESPACE, 'bound');
const roaming = new ClusterUnderTest(NAMESPACE, 'roaming');
const operator = new OperatorProcess('operator-nodes', ['--no-leader-elect']);

const it = requires('expendableNodes');

async function nodeOf(cluster: ClusterUnderTest, ordinal: number): Promise<string> {
  return (await cluster.pod(ordinal))?.spec.nodeName ?? '';
}

/**
 * Transfers leadership to a member that is not on the load pod's node; returns its ordinal and
 * node.
 */
async function moveLeaderAwayFromLoad(
  cluster: ClusterUnderTest,
): Promise<{ readonly ordinal: number; readonly node: string }> {
  const nodes = await Promise.all(ORDINALS.map((ordinal) => nodeOf(cluster, ordinal)));
  expect(new Set(nodes).size).toBe(nodes.length);
  const loadNode = await cluster.kubectl('get', 'pod', 'load', '-o=jsonpath={.spec.nodeName}');
  const ordinal = nodes.findIndex((node) => node !== loadNode);
  await cluster.transferLeadership(ordinal);
  return { ordinal, node: nodes[ordinal] ?? '' };
}

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  await bound.apply({ replicas: 3, memberLossGracePeriod: '15s' });
  await roaming.apply({ replicas: 3, storage: { storageClassName: 'network' } });
  for (const cluster of [bound, roaming]) await cluster.ready(3);
  await startLoadPod(bound);
}, 5 * MINUTES);

afterAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await restartStoppedNodes();
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
}, 5 * MINUTES);

describe('the operator', () => {
  it(
    'moves members with network volumes off a drained node and back, and waits for those with node-bound volumes',
    async () => {
      const { node, ordinal } = await moveLeaderAwayFromLoad(roaming);
      await underLoad(roaming, 'drain the node of the leader', async () => {
        await withOperatorKills(operator, { seed: 11, kills: 2 }, async () => {
          await drain(node);
          await roaming.ready(3);
        });
      });
      expect(await nodeOf(roaming, ordinal)).not.toBe(node);
      await bound.conditionIs('Ready', 'False/MembersMissing');
      expect(await roaming.problem('OneNode')).not.toBe('');
      await underLoad(roaming, 'uncordon the node', async () => {
        await kubectl('uncordon', node);
        await roaming.lacksProblems(...SPREAD_PROBLEMS);
        await roaming.ready(3);
      });
      expect(await roaming.events('EvictPod')).toEqual([expect.stringContaining('moving roaming')]);
      await bound.ready(3);
    },
    10 * MINUTES,
  );

  it(
    'reports two of three voters in one zone',
    async () => {
      const label = (zone: string) =>
        kubectl('label', 'node', 'n2', `topology.kubernetes.io/zone=${zone}`, '--overwrite');
      expect(await bound.problem(...SPREAD_PROBLEMS)).toBe('');
      await label('zone-n1');
      try {
        await bound.hasProblem('OneZone');
        expect(await bound.problem('OneZone')).toMatch(
          /^the cluster tolerates the failure of 1 node or 0 zones\..* zone-n1/,
        );
      } finally {
        await label('zone-n2');
      }
      await bound.lacksProblems(...SPREAD_PROBLEMS);
    },
    10 * MINUTES,
  );

  it(
    "keeps a member's identity when its node crashes and restarts",
    async () => {
      const { node, ordinal } = await moveLeaderAwayFromLoad(bound);
      const before = await bound.incarnation(ordinal);
      await underLoad(bound, 'crash the node of the leader', async () => {
        await withOperatorKills(operator, { seed: 12, kills: 2 }, async () => {
          await crashNode(node);
          await waitForNode(node, 'Unknown');
          await bound.conditionIs('Ready', 'False/MembersMissing');
        });
      });
      await underLoad(bound, 'restart the node', async () => {
        await restartNode(node);
        await bound.ready(3);
      });
      expect(await bound.incarnation(ordinal)).toBe(before);
      expect(await nodeOf(bound, ordinal)).toBe(node);
    },
    10 * MINUTES,
  );

  it(
    'replaces a member whose node is deleted',
    async () => {
      const { node, ordinal } = await moveLeaderAwayFromLoad(bound);
      const before = await bound.incarnation(ordinal);
      await underLoad(bound, 'lose the node of the leader', async () => {
        await withOperatorKills(operator, { seed: 13, kills: 2 }, async () => {
          await loseNode(node);
          await bound.replaced(ordinal, before);
        });
      });
      expect(await nodeOf(bound, ordinal)).not.toBe(node);
      await restartNode(node);
      await bound.ready(3);
      await roaming.ready(3);
    },
    10 * MINUTES,
  );
});

describe('another storage class', () => {
  it(
    'replaces every volume while all calls succeed',
    async () => {
      await withoutDowntime(roaming, 'change the storage class', async () => {
        await withOperatorKills(operator, { seed: 14, kills: 2 }, async () => {
          await roaming.patch({ storage: { storageClassName: 'node-bound' } });
          await roaming.ready(3);
        });
      });
      const claims = [0, 1, 2].map((ordinal) => `data-roaming-${String(ordinal)}`);
      const classes = '-o=jsonpath={.items[*].spec.storageClassName}';
      expect(await roaming.kubectl('get', 'pvc', ...claims, classes)).toBe(
        'node-bound node-bound node-bound',
      );
      // If the spare has voted, its volume is kept like that of any removed member.
      await roaming.eventually("the spare's volume is deleted or quarantined", async () => {
        const spare = await roaming.kubectl(
          'get',
          'pvc/data-roaming-3',
          '--ignore-not-found',
          '-o=json',
        );
        return spare === '' || spare.includes(ANNOTATIONS.quarantinedAt);
      });
    },
    10 * MINUTES,
  );
});

describe('a restart of the API server', () => {
  it(
    'does not interrupt scaling or lose writes',
    async () => {
      await underLoad(bound, 'kill the API server while scaling', async () => {
        await bound.scale(5);
        await restartApi();
        await bound.ready(5);
      });
    },
    10 * MINUTES,
  );
});
