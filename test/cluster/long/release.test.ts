// Builds a release, and installs and counts with its files alone. The tests depend on their order.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { packageVersion } from '../../../server/version.ts';
import { Project } from '../../packages/project.ts';
import { shell } from '../../support/documents/readme-commands.ts';
import { requires } from '../../support/requires.ts';
import { externalKubeconfig, program, runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { buildAndLoadImage } from '../support/dockerfile-image.ts';
import { helm } from '../support/helm.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { forwardPort } from '../support/port-forward.ts';

const VERSION = packageVersion();
const REPOSITORY = 'registry.local/atomicraft-release';
const IMAGE = `${REPOSITORY}:${VERSION}`;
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

// The image is loaded directly into the nodes, which only the test cluster allows.
const it = requires('expendableNodes');
const resources = new AsyncDisposableStack();
const cluster = new ClusterUnderTest(NAMESPACE);

function archive(name: string): string {
  return join(FOLDER, `${name}-${VERSION}.tgz`);
}

async function runningImages(): Promise<readonly string[]> {
  const path = '-o=jsonpath={.items[*].spec.containers[*].image}';
  const lists = [SYSTEM, NAMESPACE].map((name) => kubectl('get', 'pods', '-n', name, path));
  return [...new Set((await Promise.all(lists)).flatMap((list) => list.split(' ')))];
}

async function uninstall(): Promise<void> {
  await kubectl('delete', 'namespace', NAMESPACE, '--ignore-not-found');
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await kubectl('delete', '--filename', MANIFESTS, '--ignore-not-found');
}

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await shell(`scripts/build-release.sh v${VERSION} ${REPOSITORY}`, {
    PATH: `${process.env['PATH'] ?? ''}:${dirname(program('helm'))}`,
  });
  await buildAndLoadImage(IMAGE);
  // Helm does not adopt the CRDs that other tests have applied.
  await uninstall();
  resources.defer(uninstall);
});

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

it('installs from its charts without any values, and counts', async () => {
  await apply(restrictedNamespace(SYSTEM), restrictedNamespace(NAMESPACE));
  await helm('install', 'atomic-operator', OPERATOR_CHART, '-n', SYSTEM, '--wait');
  await helm('install', 'counters', CLUSTER_CHART, '-n', NAMESPACE);
  await cluster.ready(3);
  expect(await runningImages()).toEqual([IMAGE]);
  expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
});

it('shows the cluster with its kubectl plugin', async () => {
  expect(await runInCluster([PLUGIN, 'version'])).toContain(VERSION);
  const status = await runInCluster([PLUGIN, 'status', 'counters', '-n', NAMESPACE]);
  expect(status).toMatch(new RegExp(`Leader +Participating .* ${VERSION}`));
});

it('counts with the client and the command of its npm packages', async () => {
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

it('installs from its manifests, and counts', async () => {
  await uninstall();
  for (const file of [CRDS, MANIFESTS]) await kubectl('apply', '--server-side', '--filename', file);
  await kubectl('wait', '--for=condition=Established', '--filename', CRDS, '--timeout=5m');
  await apply(restrictedNamespace(NAMESPACE));
  await cluster.apply({ replicas: 1, allowAnonymous: false });
  await cluster.ready(1);
  expect(await runningImages()).toEqual([IMAGE]);
  expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
});
