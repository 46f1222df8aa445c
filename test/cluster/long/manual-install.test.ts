// The manual's ways to install the operator, and its recovery drill. Each test starts without one.
import { afterEach, beforeAll, expect } from '@jest/globals';
import { packageVersion } from '../../../common/process/version.ts';
import { nodeAddresses } from '../../../scripts/local-kubernetes/addresses.ts';
import { isolatedEnvironment } from '../../../scripts/local-kubernetes/clients.ts';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { tagImage } from '../../../scripts/local-kubernetes/node.ts';
import { parse } from 'yaml';
import { shell } from '../../support/documents/readme-commands.ts';
import { requires } from '../../support/requires.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { helm } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, kubectl } from '../support/kubectl.ts';
import { ManualReader, sample } from '../support/manual-reader.ts';

const SYSTEM = 'atomicraft-system';
const VERSION = packageVersion();
const REPOSITORY = 'registry.local/team/atomicraft';
const OWN_REGISTRY = { 'registry.example.com': 'registry.local' };
const ONE_MEMBER = { 'helm install counters': 'helm install counters --set replicas=1' };
/** The nodes already have the image. deploy.test.ts and test/long/docker.test.ts build and push it. */
const WITHOUT_DOCKER = 'docker() { :; }\n';
const IN_CLONE = `cd ${process.cwd()}\n`;
/** These stand in for the Prometheus operator's definitions. */
const MONITORING_CRDS = ['ServiceMonitor', 'PrometheusRule'].map((kind) => {
  const [plural, group] = [`${kind.toLowerCase()}s`, 'monitoring.coreos.com'];
  const openAPIV3Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }];
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
  };
});

const it = requires('expendableNodes', 'python3');
const reader = new ManualReader('default');

async function emptyCluster(): Promise<void> {
  await helm('uninstall', 'counters', 'shop', '--ignore-not-found');
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await deleteCrds();
  const crds = MONITORING_CRDS.map(({ metadata }) => `crd/${metadata.name}`);
  await kubectl('delete', `namespace/${SYSTEM}`, ...crds, '--ignore-not-found');
  await kubectl('delete', 'pvc,secrets', '--all');
}

if (externalKubeconfig === undefined) {
  beforeAll(async () => {
    for (const node of nodeAddresses(3))
      await tagImage(node, PRODUCT_IMAGE, `${REPOSITORY}:${VERSION}`);
    await emptyCluster();
  });
  afterEach(emptyCluster);
}

it('installs from a clone, counts, and grows to five members', async () => {
  await reader.type(WITHOUT_DOCKER + sample('--set image.tag=0.', OWN_REGISTRY));
  // deploy.test.ts runs `npm run deploy`, with the same result.
  const quickStart = await reader.type(`npm() { :; }\n${sample('npm run deploy -- --registry')}`);
  expect(quickStart).toMatch(/Phase:\s+Succeeded[^]*\n1$/);
  await reader.watch(sample('atomic status counters -w'), /Running, .* quorum 3 of 5/);
  // test/long/local-deploy.test.ts runs the first line, which would replace this Kubernetes cluster.
  const local = sample('npm run deploy -- --local', { 'npm run deploy -- --local': IN_CLONE });
  await reader.watch(local, /^2$[^]*^counters +5 +5 /m);
});

it("installs as the charts' READMEs show, and adds monitoring", async () => {
  await apply(...MONITORING_CRDS);
  const image = { 'REGISTRY/atomicraft': REPOSITORY, TAG: VERSION };
  expect(await reader.follow('--set-string image.tag=TAG', image)).toMatch(/Phase:\s+Succeeded/);
  expect(await reader.follow('--set storage.size=10Gi', { ...ONE_MEMBER, ...image })).toMatch(
    /Phase:\s+Succeeded/,
  );
  expect((await reader.status()).volumeSize).toBe('10Gi');

  await reader.follow('monitoring.prometheusRule=true');
  const kinds = 'servicemonitors,prometheusrules,configmaps';
  expect(await kubectl('get', kinds, '-n', SYSTEM, '-o=name')).toMatch(
    /^servicemonitor[^]*^prometheusrule[^]*-dashboard-/m,
  );
  await reader.follow('"serviceMonitor": "Enabled"');
  await reader.eventually(
    'it has a ServiceMonitor',
    async () => (await reader.status()).hasServiceMonitor === true,
  );
});

it('builds the files of a release, installs from them, and upgrades with them', async () => {
  const { PATH } = isolatedEnvironment();
  await shell(WITHOUT_DOCKER + sample('scripts/build-release.sh', OWN_REGISTRY), { PATH });
  const install = sample('cd dist/release', { ...ONE_MEMBER, ...OWN_REGISTRY });
  expect(await reader.type(IN_CLONE + install)).toMatch(/Phase:\s+Succeeded/);
  expect((await reader.pod(0))?.spec.containers[0]?.image).toBe(`${REPOSITORY}:${VERSION}`);
  // release.test.ts upgrades an earlier release.
  const upgrade = sample('--reset-then-reuse-values', { VERSION });
  expect(await reader.type(IN_CLONE + upgrade)).toMatch(/STATUS: deployed\nREVISION: 2/);
});

it('installs both charts as dependencies', async () => {
  const dependencies = parse(sample('alias: operator', { PATH: process.cwd() })) as object;
  await reader.type('mkdir shop');
  reader.write('shop/Chart.yaml', {
    apiVersion: 'v2',
    name: 'shop',
    version: '1.0.0',
    ...dependencies,
  });
  reader.write('shop/values.yaml', {
    operator: { fullnameOverride: 'operator', image: { repository: REPOSITORY } },
    counters: { fullnameOverride: 'counters', replicas: 1 },
  });
  // The reader's own chart repositories would be updated too.
  const prelude = 'cd shop; export HELM_REPOSITORY_CONFIG=$PWD/../repositories.yaml\n';
  await reader.type(prelude + sample('helm dependency update'));
  expect(await reader.condition('Ready')).toBe('True/Running');
});

it('recovers from the loss of two nodes in the drill', async () => {
  // The same code has already started this Kubernetes cluster.
  const drill = sample('examples/drill.yaml', { 'npm run cluster -- up\n': '' });
  const lost = (await shell(`${drill}echo $lost`)).trim().split('\n').at(-1) ?? '';
  const type = (commands: string) =>
    shell(`${/^kubectl\(\).*\n/m.exec(drill)?.[0] ?? ''}${commands}`);
  const NAME = 'counters';
  try {
    await type(`kubectl delete node ${lost}`);
    // The active operator may have been on a lost node.
    await reader.conditionIs('Available', 'False/NoLeader');
    expect(await type(sample('atomic status NAME\n', { NAME }))).toMatch(/no leader|majority/i);
    const plan = await type(sample('recover plan NAME\n', { NAME }));
    expect(plan).toMatch(/survivors +counters-0 only[^]*possible data loss/);
    const HASH = /--plan (\w+)/.exec(plan)?.[1] ?? '';
    expect(await type(sample('approve NAME', { NAME, HASH }))).toContain('ReadOnly');
    expect(await type(sample('atomic get KEY', { POD: 'counters-0', 'get KEY': 'get 7' }))).toBe(
      '42\n',
    );
    await type(sample('reopen NAME', { NAME: `${NAME} --no-wait` }));
  } finally {
    await shell(`npm run -s cluster -- on ${lost}`);
  }
  await reader.ready(3);
  expect(await reader.operation('counters-2', 'add', '7')).toBe('43');
});
