// Builds a release, upgrades a running 0.2.0 as docs/guides/upgrades.md says, and installs and counts
// with the release's files alone. The tests depend on their order.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { packageVersion } from '../../../common/process/version.ts';
import { Project } from '../../packages/project.ts';
import { shell } from '../../support/documents/readme-commands.ts';
import { FIRST_RELEASE } from '../../support/releases/releases.ts';
import { buildCommit, buildRelease } from '../../support/releases/commit-build.ts';
import {
  createNamespace,
  it,
  MINUTES,
  s3Location,
  startStorage,
  stopStorage,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { externalKubeconfig, program, runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { buildAndLoadImage } from '../support/dockerfile-image.ts';
import { helm } from '../support/helm.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { forwardPort } from '../support/port-forward.ts';
import { applyMemberCertificate } from '../support/redis-client.ts';
import { stepsOf } from '../support/steps.ts';
import { TlsCallers } from '../support/tls-callers.ts';

const VERSION = packageVersion();
const REPOSITORY = 'registry.local/atomicraft-release';
const IMAGE = `${REPOSITORY}:${VERSION}`;
const OLD_IMAGE = `${REPOSITORY}:${FIRST_RELEASE.version}`;
const FOLDER = resolve('dist/release');
const SYSTEM = 'atomicraft-system';
const NAMESPACE = 'release-test';

const PACKAGES = ['atomicraft', 'atomicraft-client', 'atomicraft-raft'].map(archive);
const OPERATOR_CHART = archive('atomic-operator');
const CLUSTER_CHART = archive('atomic-cluster');
const CRDS = join(FOLDER, 'crd.yaml');
const MANIFESTS = join(FOLDER, 'operator.yaml');
const PLUGIN = join(FOLDER, 'kubectl-atomic');

const APPLICATION = `
  import { connect } from 'atomicraft-client';
  import { startNode } from 'atomicraft-raft';

  const client = connect(process.argv[2]);
  const { value } = await client.add('orders', 1n, { timeoutMs: 60_000 });
  console.log(String(value), typeof startNode);
  await client.close();`;

const MEMBERS = '--selector=atomicraft.dev/cluster=counters,!batch.kubernetes.io/job-name';
const USERS = [{ name: 'shop' }, { name: 'reports', keyspace: 'shop', access: 'ReadOnly' }];

const step = stepsOf(it);
const resources = new AsyncDisposableStack();
const cluster = new ClusterUnderTest(NAMESPACE);
const upgraded = new ClusterUnderTest('release-upgrade');
const backups = new BackupsUnderTest(upgraded);
const callers = new TlsCallers(upgraded, 'orders');
/** The folder with the files of the release 0.2.0. */
let oldFolder = '';
/** The last numbers before and after the backup of 0.2.0. */
const backedUp = { least: 0, most: 0 };

function archive(name: string): string {
  return join(FOLDER, `${name}-${VERSION}.tgz`);
}

async function imagesIn(namespace: string, ...flags: readonly string[]): Promise<string> {
  const path = '-o=jsonpath={.items[*].spec.containers[*].image}';
  const images = await kubectl('get', 'pods', '-n', namespace, path, ...flags);
  return [...new Set(images.split(' '))].join();
}

async function expectOnlyReleasedImages(): Promise<void> {
  expect([await imagesIn(SYSTEM), await imagesIn(NAMESPACE)]).toEqual([IMAGE, IMAGE]);
}

/** Returns the value of `orders` in the keyspace of the user `shop`. */
async function ordersIn(target: ClusterUnderTest): Promise<number> {
  return Number(await target.operation(`${target.name}-0`, 'get', 'orders', '--keyspace=shop'));
}

/** Changes the spec of the upgraded cluster, and waits until all pods have `text` in their specs. */
async function rollOut(spec: object, text: string): Promise<void> {
  await upgraded.patch(spec);
  await callers.until(`all members have ${text}`, async () => {
    const path = String.raw`-o=jsonpath={range .items[*]}{.spec}{"\n"}{end}`;
    const pods = (await upgraded.kubectl('get', 'pods', MEMBERS, path)).split('\n');
    return pods.filter((pod) => pod.includes(text)).length === 3;
  });
  await upgraded.ready(3);
  await callers.continue();
}

async function uninstall(): Promise<void> {
  await kubectl('delete', 'namespace', NAMESPACE, upgraded.namespace, '--ignore-not-found');
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await kubectl('delete', '--filename', MANIFESTS, '--ignore-not-found');
}

async function buildReleases(): Promise<void> {
  const path = `${process.env['PATH'] ?? ''}:${dirname(program('helm'))}`;
  const { commit, version } = FIRST_RELEASE;
  const [oldRoot] = await Promise.all([
    buildRelease(commit, { tag: `v${version}`, repository: REPOSITORY, path }),
    shell(`scripts/build-release.sh v${VERSION} ${REPOSITORY}`, { PATH: path }),
  ]);
  oldFolder = join(oldRoot, 'dist/release');
  await buildAndLoadImage(OLD_IMAGE, oldRoot);
  await buildAndLoadImage(IMAGE);
}

beforeAll(async () => {
  // The images are loaded directly into the nodes, which only the test cluster allows.
  if (externalKubeconfig !== undefined) return;
  resources.defer(stopStorage);
  await Promise.all([buildReleases(), startStorage()]);
  // Helm does not adopt the CRDs that other tests have applied.
  await uninstall();
  resources.defer(uninstall);
  resources.use(callers);
}, 20 * MINUTES);

afterAll(() => resources.disposeAsync());

it('has a correct checksum for every file', async () => {
  const checked = await shell(`cd ${FOLDER} && sha256sum --check SHA256SUMS`);
  const files = readdirSync(FOLDER).filter((name) => name !== 'SHA256SUMS');
  expect(checked.trim().split('\n').sort()).toEqual(files.map((name) => `${name}: OK`).sort());
});

it('names no placeholder image in its manifests', () => {
  for (const name of readdirSync(FOLDER).filter((file) => file.endsWith('.yaml'))) {
    expect(readFileSync(join(FOLDER, name), 'utf8')).not.toContain('registry.invalid');
  }
});

step('installs 0.2.0 from its files, with users, TLS and backups', async () => {
  const chart = join(oldFolder, `atomic-operator-${FIRST_RELEASE.version}.tgz`);
  await apply(restrictedNamespace(SYSTEM));
  await helm('install', 'atomic-operator', chart, '-n', SYSTEM, '--wait');
  await createNamespace(upgraded);
  await applyMemberCertificate(upgraded, 'counters-members');
  await upgraded.apply({
    replicas: 3,
    allowAnonymous: false,
    users: USERS,
    tls: { secretName: 'counters-members' },
    backup: { schedule: '0 */6 * * *', destination: s3Location('upgrade') },
  });
  await upgraded.ready(3);
  expect([await imagesIn(SYSTEM), await imagesIn(upgraded.namespace)]).toEqual([
    OLD_IMAGE,
    OLD_IMAGE,
  ]);

  // Applications are usually upgraded after their servers.
  await callers.prepare('shop', (await buildCommit(FIRST_RELEASE.commit)).clientModule);
  await callers.start('keptClient', 'newClient');
  backedUp.least = await ordersIn(upgraded);
  await backups.take('old');
  backedUp.most = await ordersIn(upgraded);
});

step('upgrades the operator under load, which restarts no member and still backs up', async () => {
  const instances = await upgraded.podInstances();
  const flags = ['-n', SYSTEM, '--reset-then-reuse-values', '--wait'];
  await helm('upgrade', 'atomic-operator', OPERATOR_CHART, ...flags);
  await callers.until('the old operator is gone', async () => (await imagesIn(SYSTEM)) === IMAGE);
  await backups.take('before-the-servers');
  await upgraded.ready(3);
  await callers.continue();
  expect(await imagesIn(upgraded.namespace, MEMBERS)).toBe(OLD_IMAGE);
  expect(await upgraded.podInstances()).toEqual(instances);
});

step('upgrades the servers under load, and then backs up by itself', async () => {
  const plan = [PLUGIN, 'plan', 'counters', '--version', VERSION, '-n', upgraded.namespace];
  expect(await runInCluster(plan)).toContain('counters-2');
  await rollOut({ version: VERSION }, IMAGE);
  await callers.until('a backup of the new version is complete', async () => {
    return (await upgraded.status()).backup?.lastComplete?.version === VERSION;
  });
});

step('changes to issued certificates under load', async () => {
  // The new CA signs 3:20 minutes after this restart. The next tests use that time.
  await rollOut({ tls: { secretName: null, caLifetime: '10m' } }, 'counters-issued-tls');
  await upgraded.kubectl('delete', 'secret', 'counters-members');
});

step('turns the counter into a sequence under load', async () => {
  const sequences = [{ keyspace: 'shop', prefix: 'orders', step: 1_000_000 }];
  await rollOut({ sequences }, '--sequences=');
  await upgraded.conditionIs('SequencesReady', 'True/Protected');
  // Only our client hides the restart of a member.
  await callers.start('newRedis');
});

step('restores the backup of 0.2.0', async () => {
  const restored = new ClusterUnderTest(upgraded.namespace, 'restored');
  await restored.apply({
    replicas: 1,
    users: USERS,
    bootstrap: { restoreFrom: { backupName: 'old' } },
  });
  await restored.ready(1);
  expect(await imagesIn(upgraded.namespace, '--field-selector=metadata.name=restored-0')).toBe(
    IMAGE,
  );
  const orders = await ordersIn(restored);
  expect(orders).toBeGreaterThanOrEqual(backedUp.least);
  expect(orders).toBeLessThanOrEqual(backedUp.most);
});

step('installs a cluster from its chart without any values, and counts', async () => {
  await apply(restrictedNamespace(NAMESPACE));
  await helm('install', 'counters', CLUSTER_CHART, '-n', NAMESPACE);
  await cluster.ready(3);
  await expectOnlyReleasedImages();
  expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
});

step('shows the cluster with its kubectl plugin', async () => {
  expect(await runInCluster([PLUGIN, 'version'])).toContain(VERSION);
  const status = await runInCluster([PLUGIN, 'status', 'counters', '-n', NAMESPACE]);
  expect(status).toMatch(new RegExp(`Leader +Participating .* ${VERSION}`));
});

step('counts with the client and the command of its npm packages', async () => {
  const project = resources.adopt(new Project(), (created) => {
    created.remove();
  });
  await project.install(...PACKAGES);
  project.write('main.js', APPLICATION);
  await cluster.usersApplied();
  await using forwarded = await forwardPort(cluster, 'counters-0');
  const password = await cluster.credential('default', 'password');
  const url = `atomicraft://default:${password}@${forwarded.address}`;

  const application = [process.execPath, join(project.folder, 'main.js'), url];
  expect(await runInCluster(application)).toBe('2 function');
  const command = [project.bin('atomic'), 'add', 'orders', `--url=${url}`, '--timeout-ms=60000'];
  expect(await runInCluster(command)).toBe('3');
});

step('reaches the issued CA without a failed call or a repeated number since 0.2.0', async () => {
  await callers.see('the issued CA', ({ issuer }) => issuer.startsWith('CN=Atomicraft CA'));
  await upgraded.conditionIs('TLSReady', 'True/CertificateActive');
  await callers.finish();
  // No write was lost or applied twice.
  expect(await ordersIn(upgraded)).toBe(callers.values.length);
});

step('installs from its manifests, and counts', async () => {
  await uninstall();
  for (const file of [CRDS, MANIFESTS]) await kubectl('apply', '--server-side', '--filename', file);
  await kubectl('wait', '--for=condition=Established', '--filename', CRDS, '--timeout=5m');
  await apply(restrictedNamespace(NAMESPACE));
  await cluster.apply({ replicas: 1, allowAnonymous: false });
  await cluster.ready(1);
  await expectOnlyReleasedImages();
  expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
});
