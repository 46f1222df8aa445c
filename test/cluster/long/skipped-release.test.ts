// Upgrades a cluster of 0.6.0 in one step, as docs/guides/upgrades.md says. The steps depend on their order.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { dirname, join } from 'node:path';
import { packageVersion } from '../../../common/process/version.ts';
import { imageName } from '../../../operator/resources/image.ts';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { buildRelease } from '../../support/releases/commit-build.ts';
import { releaseOf } from '../../support/releases/releases.ts';
import {
  createNamespace,
  it,
  MINUTES,
  s3Location,
  startStorage,
  stopStorage,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { externalKubeconfig, program } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { buildAndLoadImage } from '../support/dockerfile-image.ts';
import { helm, OPERATOR_CHART } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { KeptKeys } from '../support/kept-keys.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { stepsOf } from '../support/steps.ts';

const EARLIER = releaseOf('0.6.0');
const REPOSITORY = 'registry.local/atomicraft-release';
const SYSTEM = 'atomicraft-system';
const RELEASE = ['atomic-operator', '-n', SYSTEM];
const { repository, tag: version = '' } = imageName(PRODUCT_IMAGE);

const step = stepsOf(it);
const resources = new AsyncDisposableStack();
const cluster = new ClusterUnderTest('skipped-release');
const kept = new KeptKeys(cluster, 'default');
let earlierChart: string;

async function versions(): Promise<readonly unknown[] | undefined> {
  return (await cluster.status()).members?.map((member) => member.version);
}

async function uninstall(): Promise<void> {
  await kubectl('delete', 'namespace', cluster.namespace, '--ignore-not-found');
  await helm('uninstall', ...RELEASE, '--ignore-not-found');
  await deleteCrds();
}

beforeAll(async () => {
  // The image is loaded directly into the nodes, which only the test cluster allows.
  if (externalKubeconfig !== undefined) return;
  const path = `${process.env['PATH'] ?? ''}:${dirname(program('helm'))}`;
  const tag = `v${EARLIER.version}`;
  const root = await buildRelease(EARLIER.commit, { tag, repository: REPOSITORY, path });
  earlierChart = join(root, `dist/release/atomic-operator-${EARLIER.version}.tgz`);
  await buildAndLoadImage(`${REPOSITORY}:${EARLIER.version}`, root);
  resources.defer(stopStorage);
  await startStorage();
  resources.defer(uninstall);
  await uninstall();
}, 20 * MINUTES);

afterAll(() => resources.disposeAsync());

step('the earlier release runs a cluster with TLS', async () => {
  await apply(restrictedNamespace(SYSTEM));
  await helm('install', ...RELEASE, earlierChart, '--wait');
  await createNamespace(cluster);
  const backup = { destination: s3Location('skipped-release'), suspend: true };
  await cluster.apply({ replicas: 3, tls: {}, backup });
  await cluster.ready(3);
  await kept.create();
  expect(await cluster.operation('counters-0', 'add', 'orders', '7')).toBe('7');
});

step('the new operator backs it up, and refuses a rolling update', async () => {
  const instances = await cluster.podInstances();
  const image = `--set=image.repository=${repository},image.tag=${version}`;
  await helm('upgrade', ...RELEASE, OPERATOR_CHART, image, '--reset-then-reuse-values', '--wait');
  await cluster.conditionIs('Stalled', 'True/ActionRequired');
  await new BackupsUnderTest(cluster).take('before');
  await cluster.patch({ version });
  await cluster.conditionIs('Stalled', 'True/SpecInvalid');
  expect(await cluster.message('Stalled')).toContain('while the cluster hibernates');
  expect(await cluster.podInstances()).toEqual(instances);
  expect(await versions()).toEqual(Array(3).fill(EARLIER.version));
});

step('all members wake with the new release and their data', async () => {
  await cluster.patch({ hibernate: true });
  await cluster.kubectl(
    'wait',
    'ac/counters',
    '--for=jsonpath={.status.replicas}=0',
    '--timeout=5m',
  );
  await cluster.patch({ hibernate: false });
  await cluster.eventually(
    'the first pod exists',
    async () => (await cluster.pod(0)) !== undefined,
  );
  expect((await cluster.pod(0))?.spec.containers[0]?.image).toBe(PRODUCT_IMAGE);
  // Without this record, the operator cannot roll back to the earlier release.
  expect((await cluster.status()).lastGoodRevision).toBeUndefined();
  await cluster.ready(3);
  expect(await versions()).toEqual(Array(3).fill(packageVersion()));
  expect(await cluster.valueOf('orders')).toBe('7');
  await kept.useRate();
  await kept.settleReservations();
  await new BackupsUnderTest(cluster).take('after');
});
