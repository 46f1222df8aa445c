// The life of a cluster with the features of the production example, on the Kubernetes version that
// TEST_KUBERNETES selects. The API server must not warn about any of our objects.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { KUBERNETES_VERSION } from '../../../scripts/local-kubernetes/programs.ts';
import {
  createNamespace,
  it,
  MINUTES,
  plugin,
  s3Location,
  startStorage,
  stopStorage,
} from '../support/backup-fixture.ts';
import { externalKubeconfig, program, runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { CLUSTER_CHART, helm, OPERATOR_CHART } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { RecoveriesUnderTest } from '../support/recoveries-under-test.ts';
import { stepsOf } from '../support/steps.ts';

const SYSTEM = 'versions-system';
const RELEASE = 'atomic-operator';
const OPERATOR_WARNING = 'the API server returned a warning';

const [repository = '', tag = ''] = PRODUCT_IMAGE.split(':');
const cluster = new ClusterUnderTest('versions-test');
const recoveries = new RecoveriesUnderTest(cluster);
const step = stepsOf(it);

/** Runs kubectl or Helm, which print the API server's warnings to standard error. */
async function withoutWarnings(name: string, ...args: readonly string[]): Promise<void> {
  const onlyErrors = ['bash', '-c', '"$@" 2>&1 >/dev/null', 'bash'];
  expect(await runInCluster([...onlyErrors, program(name), ...args])).toBe('');
}

async function release(values: object): Promise<void> {
  const flags = ['--install', '--reuse-values', `--set-json=${JSON.stringify(values)}`];
  await withoutWarnings(
    'helm',
    'upgrade',
    cluster.name,
    CLUSTER_CHART,
    '-n',
    cluster.namespace,
    '--wait',
    ...flags,
  );
}

async function trafficDistributionIs(value: string): Promise<void> {
  const path = '-o=jsonpath={.spec.trafficDistribution}';
  await cluster.eventually(
    `the Service's traffic distribution is "${value}"`,
    async () => (await cluster.kubectl('get', 'service', cluster.name, path)) === value,
  );
}

const operatorLog = (): Promise<string> => kubectl('logs', '-n', SYSTEM, `deployment/${RELEASE}`);
const count = (pod: string): Promise<string> =>
  cluster.operation(pod, 'add', 'views', '--keyspace=shop');

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await startStorage();
  await apply(restrictedNamespace(SYSTEM));
  await createNamespace(cluster);
  // Helm does not adopt the CRDs that other tests have applied.
  await deleteCrds();
}, 5 * MINUTES);

afterAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await stopStorage();
  await helm('uninstall', RELEASE, '-n', SYSTEM, '--ignore-not-found');
  await kubectl('delete', 'namespace', cluster.namespace, SYSTEM);
  await deleteCrds();
}, 5 * MINUTES);

describe(`Kubernetes ${KUBERNETES_VERSION}`, () => {
  step('installs the operator, and accepts every example', async () => {
    expect(await kubectl('version')).toContain(`Server Version: v${KUBERNETES_VERSION}.`);
    const image = `--set=image.repository=${repository},image.tag=${tag}`;
    await withoutWarnings(
      'helm',
      'install',
      RELEASE,
      OPERATOR_CHART,
      '-n',
      SYSTEM,
      image,
      '--wait',
    );
    await withoutWarnings('kubectl', 'create', '--dry-run=server', '-f', 'deploy/examples');
  });

  step('installs a cluster, and takes a backup and a range', async () => {
    await release({
      tls: {},
      users: [{ name: 'shop' }],
      networkPolicy: { enabled: true, allowedSources: [{ ipBlock: { cidr: '10.0.0.5/24' } }] },
      backup: { destination: s3Location('versions') },
      sequences: [{ keyspace: 'shop', prefix: 'orders', step: 1_000 }],
      memberLossGracePeriod: '15s',
      disasterRecovery: { quorumLossGracePeriod: '15s' },
    });
    expect(await count('counters-0')).toBe('1');
    await cluster.conditionIs('SequencesReady', 'True/Protected');
    await plugin(cluster, 'backup', cluster.name);
  });

  step('sets a traffic distribution or reports that it is dropped, and removes it', async () => {
    if (KUBERNETES_VERSION === '1.30') {
      await cluster.patch({ service: { trafficDistribution: 'PreferClose' } });
      await cluster.conditionIs('Stalled', 'True/Rejected');
      expect(await cluster.kubectl('get', 'atomiccluster', cluster.name, '-o=json')).toContain(
        'ServiceTrafficDistribution',
      );
    } else {
      await cluster.patch({ service: { trafficDistribution: 'PreferSameZone' } });
      await trafficDistributionIs('PreferSameZone');
    }
    await cluster.patch({ service: { trafficDistribution: null } });
    await trafficDistributionIs('');
    await cluster.ready(3);
  });

  step('scales it up and down', async () => {
    await release({ replicas: 4 });
    expect(await count('counters-3')).toBe('2');
    await release({ replicas: 3 });
    await cluster.ready(3);
  });

  step('updates its pods', async () => {
    const image = `${PRODUCT_IMAGE}-next`;
    await release({ version: `${tag}-next` });
    const images = '-o=jsonpath={.items[*].spec.containers[0].image}';
    const running = await cluster.kubectl(
      'get',
      'pods',
      'counters-0',
      'counters-1',
      'counters-2',
      images,
    );
    expect(running.split(' ')).toEqual([image, image, image]);
  });

  step('recovers it from a lost majority', async () => {
    const lost = [1, 2].flatMap((at) => [`pvc/data-counters-${at}`, `pod/counters-${at}`]);
    await cluster.kubectl('delete', ...lost);
    const name = await recoveries.waitForActive();
    await recoveries.approve(name, await recoveries.waitForPlan(name));
    await recoveries.waitForState(name, 'ReadOnly');
    await plugin(cluster, 'recover', 'reopen', cluster.name);
    await cluster.ready(3);
    expect(await count('counters-2')).toBe('3');
  });

  step('has not warned the operator, and has found no type error in a policy', async () => {
    const lines = (await operatorLog()).split('\n');
    expect(lines.filter((line) => line.includes(OPERATOR_WARNING))).toEqual([]);
    const warnings = '-o=jsonpath={.items[*].status.typeChecking.expressionWarnings}';
    expect(await kubectl('get', 'validatingadmissionpolicies', warnings)).toBe('');
  });

  step('warns the operator about a deprecated label that a user has chosen', async () => {
    await cluster.patch({ pod: { nodeSelector: { 'beta.kubernetes.io/os': 'linux' } } });
    await cluster.eventually('the operator has logged the warning', async () =>
      (await operatorLog()).includes(OPERATOR_WARNING),
    );
  });
});
