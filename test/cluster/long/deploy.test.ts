// Runs the README's steps and `npm run deploy` on an existing cluster, with buildah and a real
// registry. The tests depend on their order.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildImageFiles } from '../../../scripts/image-files.ts';
import { clientCommand } from '../../../scripts/local-kubernetes/clients.ts';
import { packBaseImage } from '../../../scripts/local-kubernetes/images.ts';
import { ADMIN_KUBECONFIG } from '../../../scripts/local-kubernetes/paths.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import {
  codeBlock,
  readmeBlock,
  readmeSteps,
  shell,
} from '../../support/documents/readme-commands.ts';
import { requires } from '../../support/requires.ts';
import { capturePods } from '../support/capture.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { CLUSTER_CHART, helm } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, defaultsOnlyLimitRange, kubectl } from '../support/kubectl.ts';
import { startLocalRegistry } from '../support/local-registry.ts';
import { RedisClient } from '../support/redis-client.ts';
import { runWithOnlyUrl } from '../support/url-applications.ts';

const SYSTEM = 'atomicraft-system';
const TENANT = 'deploy-tenant';
const REGISTRY_HOST = `127.0.0.1:${leasePort()}`;
const REPOSITORY = `${REGISTRY_HOST}/team/atomicraft`;

const onTestCluster = requires('expendableNodes');
const withLanguages = requires('expendableNodes', 'root', 'go', 'python3');
const resources = new AsyncDisposableStack();
let folder: string;
let baseImage: string;

/** Runs commands as a user whose kubectl and Helm reach the test cluster. */
function asUser(commands: string): Promise<string> {
  return shell(commands, {
    PATH: `${join(folder, 'bin')}:${process.env['PATH'] ?? ''}`,
    KUBECONFIG: ADMIN_KUBECONFIG,
    CONTAINERS_STORAGE_CONF: join(folder, 'storage.conf'),
  });
}

const deployArguments = (): string => `${REPOSITORY} --base-image ${baseImage}`;
const redeploy = (flags = ''): Promise<string> =>
  asUser(`npm run deploy -- --registry ${deployArguments()} ${flags}`);

const operator = (path: string): Promise<string> =>
  kubectl('get', 'deployment/atomic-operator', '-n', SYSTEM, `-o=jsonpath={${path}}`);
const operatorImage = (): Promise<string> => operator('.spec.template.spec.containers[0].image');

function prepareUser(): void {
  mkdirSync(join(folder, 'bin'));
  for (const name of ['kubectl', 'helm'] as const) {
    const script = `#!/bin/sh\nexec ${clientCommand(name, ['"$@"']).join(' ')}\n`;
    writeFileSync(join(folder, 'bin', name), script, { mode: 0o755 });
  }
  // Another builder would not find the base image in buildah's store.
  for (const name of ['docker', 'podman']) {
    writeFileSync(join(folder, 'bin', name), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  }
  const store = `driver = "vfs"\ngraphroot = "${folder}/store"\nrunroot = "${folder}/run"`;
  writeFileSync(join(folder, 'storage.conf'), `[storage]\n${store}\n`);
}

async function uninstall(): Promise<void> {
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await deleteCrds();
  await kubectl('delete', 'namespace', SYSTEM, TENANT, '--ignore-not-found');
  await kubectl('delete', 'pvc,limitrange', '--all', '--namespace=default');
}

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  folder = resources.adopt(mkdtempSync(join(tmpdir(), 'deploy-')), (path) => {
    rmSync(path, { recursive: true, force: true });
  });
  prepareUser();
  await shell('scripts/install-packages.sh buildah');
  resources.use(await startLocalRegistry(REGISTRY_HOST, folder));
  await packBaseImage(join(folder, 'base.tar'));
  baseImage = (await asUser(`buildah pull --quiet oci-archive:${folder}/base.tar`)).trim();
  // Helm does not adopt the CRDs that other tests have applied.
  await uninstall();
  resources.defer(uninstall);
});

afterAll(() => resources.disposeAsync());

withLanguages('follows the README, and no password crosses the network in clear text', async () => {
  // The build from the sources has a test of its own.
  await buildImageFiles();
  await apply(defaultsOnlyLimitRange('default'));
  const docker = `docker() {
    case $1 in
      build) buildah build --target=prebuilt --isolation=chroot --build-arg=NODE_IMAGE=${baseImage} "\${@:2}" ;;
      push) buildah push --tls-verify=false "\${@:2}" ;;
      *) buildah "$@" ;;
    esac
  }\n`;
  const install = readmeBlock('helm install').replace(/registry\.example\.com/, REGISTRY_HOST);
  await asUser(docker + readmeBlock('docker build') + install);
  const cluster = new ClusterUnderTest('default');
  const { all, grpc } = await capturePods(async () => {
    await asUser(readmeBlock('kind: AtomicCluster'));
    await followReadme('exec counters-0 -- atomic add');
    await followReadme('$ kubectl scale');
    await asUser(readmeBlock('kubectl delete'));
    await followReadme('$ kubectl atomic recover');
    expect(await runWithOnlyUrl(cluster)).toEqual([3, 4, 5].map((sum) => `page views: ${sum}`));
    const redis = new RedisClient(cluster);
    await redis.start();
    expect(await redis.errorsWith()).toEqual([]);
    await cluster.kubectl('delete', 'pod', 'redis-client');
  });
  const password = await cluster.credential('default', 'password');
  const secret = await kubectl('get', 'secret/counters-auth', '-o=jsonpath={.data.secret}');
  const secrets = [password, btoa(`default:${password}`), atob(secret)];
  expect(secrets.filter((text) => all.includes(text))).toEqual([]);
  // HTTP/2 compresses its headers, so only its preface would show a plaintext connection.
  expect(grpc.includes('PRI * HTTP/2.0')).toBe(false);
  // The capture has payloads: a TLS handshake names the host in clear text.
  const hosts = ['counters.default.svc', 'counters-1.default.svc'];
  expect(hosts.filter((host) => all.includes(host) && grpc.includes(host))).toEqual(hosts);
  await uninstall();
});

async function followReadme(text: string): Promise<void> {
  let printed = '';
  for (const { command, output } of readmeSteps(text)) {
    const hash = /\w*$/.exec(printed.trim())?.[0] ?? '';
    printed = await asUser(`PATH=$PWD/dist:$PATH; ${command.replace('HASH', hash)}`);
    expect(printed).toMatch(output);
  }
}

onTestCluster('installs the operator with npm run deploy', async () => {
  await redeploy();
  await asUser('kubectl apply -f deploy/examples/minimal.yaml');
  expect(await operatorImage()).toContain(`${REPOSITORY}:`);
  await kubectl('wait', 'ac/counters', '--for=condition=Ready', '--timeout=5m');
  expect(await kubectl('get', 'ac/counters', '-o=jsonpath={.status.readyReplicas}')).toBe('3');
});

onTestCluster('tests both charts with the installed image, also for a limited user', async () => {
  expect(await helm('test', 'atomic-operator', '-n', SYSTEM)).toMatch(/Phase:\s+Succeeded/);
  await kubectl('create', 'namespace', TENANT);
  await kubectl('create', 'rolebinding', 'ann', '--clusterrole=admin', '--user=ann', '-n', TENANT);
  const asTenant = ['--kube-as-user=ann', '-n', TENANT];
  await helm('install', 'one', CLUSTER_CHART, '--set=replicas=1', '--wait', ...asTenant);
  // Only now does the chart know an image, from the cluster's status.
  await helm('upgrade', 'one', CLUSTER_CHART, '--reuse-values', ...asTenant);
  expect(await helm('get', 'hooks', 'one', ...asTenant)).toContain(await operatorImage());
  expect(await helm('test', 'one', ...asTenant)).toMatch(/Phase:\s+Succeeded/);
  await helm('uninstall', 'one', ...asTenant);
});

onTestCluster('keeps the tag of an unchanged image, and rolls out a changed one', async () => {
  const first = await operatorImage();
  await redeploy('--set replicas=2');
  expect(await operatorImage()).toBe(first);

  const change = `c=$(buildah from ${baseImage}); buildah config --env CHANGED=1 $c; buildah commit -q --squash $c`;
  baseImage = (await asUser(change)).trim();
  await redeploy();
  const second = await operatorImage();
  expect(second).not.toBe(first);
  expect(await operator('.status.updatedReplicas')).toBe('2');
});

onTestCluster('writes manifests that install the operator with kubectl apply', async () => {
  await uninstall();
  const file = join(folder, 'operator.yaml');
  const [apply = 'false'] = /kubectl apply .*/.exec(await redeploy(`--manifests ${file}`)) ?? [];
  resources.defer(async () => {
    await deleteCrds();
    await kubectl('delete', '--filename', file, '--ignore-not-found');
  });
  await asUser(apply);
  await kubectl('rollout', 'status', 'deployment/atomic-operator', '-n', SYSTEM, '--timeout=5m');
  expect(await operatorImage()).toContain(`${REPOSITORY}:`);
});

onTestCluster(
  "removes that operator with the guide's command, and keeps the clusters",
  async () => {
    await asUser('kubectl apply -f deploy/examples/minimal.yaml');
    const command = codeBlock('delete -f operator.yaml');
    await asUser(command.replace('operator.yaml', join(folder, 'operator.yaml')));
    await expect(operatorImage()).rejects.toThrow('not found');
    expect(await kubectl('delete', 'ac/counters', '--cascade=foreground')).toContain('deleted');
  },
);
