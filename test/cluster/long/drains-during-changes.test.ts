// Drains that retry without a pause compete with every operation that changes or restarts the voters.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { requires } from '../../support/requires.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { Drains } from '../support/drains.ts';
import { installOperator, SYSTEM, uninstallOperator } from '../support/installed-operator.ts';
import { apply, kubectl, kubectlError, restrictedNamespace } from '../support/kubectl.ts';
import { startLoadPod, withoutDowntime } from '../support/load.ts';
import { stepsOf } from '../support/steps.ts';

const NAMESPACE = 'drains';
const HANG_GUARD_MS = 600_000;

const cluster = new ClusterUnderTest(NAMESPACE);
const step = stepsOf(requires('expendableNodes'));

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await apply(...[SYSTEM, NAMESPACE].map(restrictedNamespace));
  await installOperator();
  await cluster.apply({ replicas: 3, storage: { storageClassName: 'node-bound' } });
  await startLoadPod(cluster);
  await cluster.ready(3);
}, HANG_GUARD_MS);

afterAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await uninstallOperator();
  await kubectl('delete', 'namespace', SYSTEM, '--wait=true');
}, HANG_GUARD_MS);

/** Runs an operation under load and drains, and returns the drains once both have finished. */
async function whileDrained(what: string, operation: (drains: Drains) => Promise<void>) {
  await using drains = new Drains(cluster);
  await withoutDowntime(cluster, what, () => operation(drains));
  expect([...drains.outages]).toEqual([]);
  process.stderr.write(`${what}: ${drains.summary()}\n`);
  return drains;
}

function budget(): Promise<string> {
  const fields = '{.spec.minAvailable} {.status.currentHealthy} {.status.disruptionsAllowed}';
  return cluster.kubectl('get', 'pdb', cluster.name, `-o=jsonpath=${fields}`);
}

step('a change of the storage class', async () => {
  const drains = await whileDrained('change the class', async (running) => {
    await cluster.patch({ storage: { storageClassName: 'network' } });
    running.drainAfterEachChange();
    await cluster.ready(3);
    await running.finished();
    await cluster.ready(3);
  });
  expect(drains.fewestVoters).toBe(3);
  const claims = [0, 1, 2].map((ordinal) => `data-counters-${String(ordinal)}`);
  const classes = '-o=jsonpath={.items[*].spec.storageClassName}';
  expect(await cluster.kubectl('get', 'pvc', ...claims, classes)).toBe('network network network');
});

step('a rolling update', async () => {
  await whileDrained('roll', async (drains) => {
    await cluster.patch({ pod: { annotations: { revision: '2' } } });
    drains.drain(0, 1, 2);
    await drains.finished();
    await cluster.ready(3);
  });
  const revisions = '-o=jsonpath={.items[*].metadata.annotations.revision}';
  expect(await cluster.kubectl('get', 'pods', '-l=atomicraft.dev/voter', revisions)).toBe('2 2 2');
});

step('a replacement', async () => {
  const before = await cluster.incarnation(2);
  await whileDrained('replace', async (drains) => {
    await cluster.kubectl('delete', 'pvc/data-counters-2', 'pod/counters-2');
    drains.drain(0, 1);
    await cluster.replaced(2, before);
    await drains.finished();
    await cluster.ready(3);
  });
});

step('scaling down to two, which blocks the drains, and up again', async () => {
  await whileDrained('scale', async (drains) => {
    await cluster.scale(2);
    drains.drain(0, 1, 2);
    await cluster.ready(2);
    await cluster.eventually('the budget is open', async () => (await budget()) === '2 2 0');
    drains.drain(0, 1);
    const blocked = ['drain', (await cluster.pod(0))?.spec.nodeName ?? '', '--dry-run=server'];
    const flags = ['--pod-selector=atomicraft.dev/voter=true', '--timeout=3s'];
    expect(await kubectlError({}, ...blocked, ...flags)).toContain('disruption budget');
    await cluster.scale(3);
    await drains.finished();
    await cluster.ready(3);
  });
  await cluster.eventually('the budget allows one', async () => (await budget()) === '2 3 1');
});
