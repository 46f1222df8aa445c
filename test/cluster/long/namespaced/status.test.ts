// Checks what the status says, and what Helm concludes from it, when a cluster is not healthy.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { requires } from '../../../support/requires.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { CLUSTER_CHART, helm } from '../../support/helm.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';
import { NODE_LABELS, SmallVolume } from '../../support/small-volume.ts';

const NAMESPACE = 'status';
const MINUTES = 60_000;

const operator = new OperatorProcess('status', [...confinedTo(NAMESPACE), '--no-leader-elect']);
/** These tests reach into the nodes, so they need the project's own cluster. */
const onOwnNodes = requires('expendableNodes');

function release(command: string, name: string, ...flags: readonly string[]): Promise<string> {
  return helm(command, name, CLUSTER_CHART, '-n', NAMESPACE, '--wait', ...flags);
}

async function remove(cluster: ClusterUnderTest): Promise<void> {
  await cluster.kubectl('delete', 'ac', cluster.name, '--ignore-not-found');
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

it.concurrent(
  'fails helm install --wait if the image is missing',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'missing');
    const install = release('install', cluster.name, '--set=version=missing', '--timeout=20s');
    await expect(install).rejects.toThrow(/AtomicCluster.*not ready/s);
    await cluster.eventually('Ready names the image pull', async () =>
      /ErrImagePull|ImagePullBackOff/.test(await cluster.message('Ready')),
    );
    await remove(cluster);
  },
  10 * MINUTES,
);

it.concurrent(
  'returns from helm install --wait and helm upgrade --wait only when all pods are ready',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'waited');
    const columns = '{.spec.containers[0].image} {.status.containerStatuses[0].ready}';
    const pods = async (): Promise<readonly string[]> => {
      const format = `-o=jsonpath={range .items[*]}${columns} {.metadata.deletionTimestamp}{"\\n"}{end}`;
      const text = await cluster.kubectl('get', 'pods', '-l=atomicraft.dev/cluster=waited', format);
      return text.split('\n').map((line) => line.replace(/.*:/, '').trim());
    };
    await release('install', cluster.name, '--timeout=5m');
    expect(await pods()).toEqual(Array(3).fill('test true'));
    await release('upgrade', cluster.name, '--set=version=test-next', '--timeout=5m');
    expect(await pods()).toEqual(Array(3).fill('test-next true'));
    await remove(cluster);
  },
  15 * MINUTES,
);

it.concurrent(
  'names an eviction by the kubelet, also after the pod was replaced',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'evicted');
    // The server's log alone exceeds this limit.
    await cluster.apply({
      replicas: 1,
      pod: { resources: { limits: { 'ephemeral-storage': 1 } } },
    });
    await cluster.hasProblem('Evicted');
    const evicted = await cluster.pod(0);
    await cluster.eventually('the pod is replaced', async () => {
      const pod = await cluster.pod(0);
      return pod !== undefined && pod.metadata.uid !== evicted?.metadata.uid;
    });
    expect(await cluster.problem('Evicted')).toMatch(/evicted-0.*ephemeral.*raise its/);
    await remove(cluster);
  },
  10 * MINUTES,
);

onOwnNodes(
  'names an OOM kill after the container has restarted',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'memory');
    const amounts = { cpu: 0.5, memory: '256Mi' };
    await cluster.apply({
      replicas: 1,
      pod: { resources: { requests: amounts, limits: amounts } },
    });
    await cluster.ready(1);
    // Make the server the kernel's victim when another process fills the container's memory.
    for (const pid of cluster.serverProcesses('memory-0')) {
      writeFileSync(`/proc/${String(pid)}/oom_score_adj`, '1000');
    }
    const fill = 'Array.from({ length: 32 }, () => Buffer.alloc(2 ** 24, 1))';
    await expect(cluster.kubectl('exec', 'memory-0', '--', 'node', '-e', fill)).rejects.toThrow();
    await cluster.hasProblem('OOMKilled');
    await cluster.ready(1);
    const remedy = 'at its limit of 256Mi: raise spec.pod.resources.limits.memory';
    expect(await cluster.problem('OOMKilled')).toContain(remedy);
    expect(await cluster.events('OOMKilled')).toEqual([expect.stringContaining(remedy)]);
    await remove(cluster);
  },
  10 * MINUTES,
);

onOwnNodes(
  'reports a full disk, whether the server exits or rejects writes, until there is space',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'full');
    const volume = new SmallVolume(cluster);
    // Too small for one log segment of the minimum size.
    await volume.create(128);
    try {
      // On another node, the claim could get a new volume before it is bound to this one.
      await cluster.apply({ replicas: 1, pod: { nodeSelector: NODE_LABELS } });
      await cluster.conditionIs('Ready', 'False/DiskFull');
      // The cause is unknown between the server's first exit and the kubelet's report of it.
      await cluster.hasProblem('DiskFull');

      // Too small for the spare segment.
      await volume.resize(448);
      await cluster.conditionIs('Available', 'False/DiskFull');
      await expect(cluster.client('full-0', 'exchange', '1', '1')).rejects.toThrow();
      for (const type of ['Ready', 'Available']) {
        expect(await cluster.condition(type)).toBe('False/DiskFull');
        expect(await cluster.message(type)).toContain('full-0; increase spec.storage.size');
      }

      await cluster.patch({ storage: { size: '1.5Gi' } });
      await volume.resize(65_536);
      await cluster.ready(1);
      expect(await cluster.problem('DiskFull', 'VolumeOutdated')).toBe('');
      expect(await cluster.operation('full-0', 'exchange', '1', '1')).toBe('0');
    } finally {
      await remove(cluster);
      await cluster.kubectl('delete', 'pvc', 'data-full-0', '--ignore-not-found');
      await volume.remove();
    }
  },
  15 * MINUTES,
);
