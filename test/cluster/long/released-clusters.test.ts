// A plaintext cluster and a TLS cluster of the previous release keep serving its clients under this
// operator. The steps depend on their order.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { join } from 'node:path';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { requires } from '../../support/requires.ts';
import { buildImageContext } from '../../support/releases/commit-build.ts';
import { OLDEST_PEER } from '../../support/releases/releases.ts';
import { MINUTES, plugin } from '../support/backup-fixture.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { buildAndLoadImage } from '../support/dockerfile-image.ts';
import { helm, OPERATOR_CHART } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { loadPod } from '../support/load.ts';
import { stepsOf } from '../support/steps.ts';

const { version, commit } = OLDEST_PEER;
const RELEASED_IMAGE = `registry.local/atomicraft-released:${version}`;
const SYSTEM = 'atomicraft-system';
const APPLICATION = 'application';

const step = stepsOf(requires('expendableNodes'));

/** A cluster, and an application that keeps the command and the settings with which it has started. */
class ReleasedCluster {
  readonly cluster: ClusterUnderTest;
  readonly #spec: object;
  readonly #mode: 'Require' | 'Disable';
  #settings: readonly string[] = [];
  #count = 0;

  constructor(mode: 'Require' | 'Disable') {
    this.cluster = new ClusterUnderTest(`released-${mode.toLowerCase()}`);
    this.#mode = mode;
    this.#spec = {
      allowAnonymous: false,
      disasterRecovery: { quorumLossGracePeriod: '15s' },
      tls: { mode },
    };
  }

  async create(): Promise<void> {
    const { cluster } = this;
    await apply(restrictedNamespace(cluster.namespace));
    await cluster.apply(this.#spec);
    const { spec, ...pod } = loadPod(APPLICATION, cluster.namespace);
    const containers = spec.containers.map((one) => ({ ...one, image: RELEASED_IMAGE }));
    await apply({ ...pod, spec: { ...spec, containers } });
    await cluster.ready(3);
    await cluster.usersApplied();
    await cluster.kubectl('wait', '--for=condition=Ready', `pod/${APPLICATION}`, '--timeout=5m');
    this.#settings = await this.#published();
    expect(this.#settings[0]).toMatch(this.#mode === 'Require' ? /^atomicrafts:/ : /^atomicraft:/);
    const write = ['sh', '-c', 'printf %s "$0" >/tmp/ca.crt', this.#settings[2] ?? ''];
    await cluster.kubectl('exec', APPLICATION, '--', ...write);
    await this.#add();
  }

  async expectUnchanged(): Promise<void> {
    const { cluster } = this;
    await cluster.ready(3);
    await cluster.eventually('the claims record the mode', async () => {
      const path = String.raw`-o=jsonpath={.items[*].metadata.annotations.atomicraft\.dev/tls-mode}`;
      return (await cluster.kubectl('get', 'pvc', path)) === Array(3).fill(this.#mode).join(' ');
    });
    expect(await cluster.status()).toMatchObject({ tlsMode: this.#mode });
    expect((await cluster.pod(0))?.spec.containers[0]?.image).toBe(RELEASED_IMAGE);
    expect(await this.#published()).toEqual(this.#settings);
    await this.#add();
  }

  /** The new manifest has no `tls`, so only the volumes know the mode. */
  async deleteAndAdopt(): Promise<void> {
    const { cluster } = this;
    const { clusterID = '' } = await cluster.status();
    await cluster.kubectl('delete', 'ac', cluster.name, '--cascade=foreground');
    await cluster.apply({ ...this.#spec, tls: undefined });
    await cluster.conditionIs('Stalled', 'True/ForeignDisks');
    const adoption = `atomicraft.dev/adopt-cluster-id=${clusterID}`;
    await cluster.kubectl('annotate', 'ac', cluster.name, adoption);
  }

  async hibernateAndWake(): Promise<void> {
    const { cluster } = this;
    await cluster.patch({ hibernate: true });
    await cluster.eventually('the pods are gone', async () => {
      return (await cluster.status()).replicas === 0;
    });
    await cluster.patch({ hibernate: false });
  }

  async recover(): Promise<void> {
    const { cluster } = this;
    const recover = (command: string, ...flags: string[]) =>
      plugin(cluster, 'recover', command, cluster.name, ...flags, '--timeout=5m');
    // The survivor then has every write.
    await cluster.transferLeadership(0);
    const lost = [1, 2].flatMap((at) => [`pvc/data-counters-${at}`, `pod/counters-${at}`]);
    await cluster.kubectl('delete', ...lost);
    const [, hash = ''] = /--plan (\w+)/.exec(await recover('plan')) ?? [];
    await recover('approve', `--plan=${hash}`, '--yes');
    await recover('reopen');
  }

  #published(): Promise<readonly string[]> {
    const keys = ['grpc-uri', 'uri', 'ca.crt', 'url'];
    return Promise.all(keys.map((key) => this.cluster.credential('default', key)));
  }

  async #add(): Promise<void> {
    const trust = this.#mode === 'Require' ? ['--tls-ca-file=/tmp/ca.crt'] : [];
    const flags = [`--url=${this.#settings[0] ?? ''}`, ...trust];
    const value = await this.cluster.operation(APPLICATION, 'add', 'orders', ...flags);
    expect(value).toBe(String(++this.#count));
  }
}

const clusters = [new ReleasedCluster('Disable'), new ReleasedCluster('Require')];
let sources: string;

async function withBoth(act: (one: ReleasedCluster) => Promise<void>): Promise<void> {
  await Promise.all(clusters.map(act));
}

function installOperator(chart: string, image: string): Promise<string> {
  const [repository = '', tag = ''] = image.split(':');
  const values = `--set=image.repository=${repository},image.tag=${tag}`;
  return helm('upgrade', '--install', 'atomic-operator', chart, '-n', SYSTEM, values, '--wait');
}

async function uninstall(): Promise<void> {
  const namespaces = clusters.map(({ cluster }) => cluster.namespace);
  await kubectl('delete', 'namespace', ...namespaces, '--ignore-not-found');
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await deleteCrds();
}

// The image is loaded directly into the nodes, which only the test cluster allows.
if (externalKubeconfig === undefined) {
  beforeAll(async () => {
    sources = await buildImageContext(commit);
    await buildAndLoadImage(RELEASED_IMAGE, sources);
    // Helm does not adopt the CRDs that other tests have applied.
    await uninstall();
  }, 20 * MINUTES);

  afterAll(uninstall, 5 * MINUTES);
}

step(`creates both with the operator of ${version}`, async () => {
  await apply(restrictedNamespace(SYSTEM));
  await installOperator(join(sources, 'helm/atomic-operator'), RELEASED_IMAGE);
  await withBoth((one) => one.create());
});

step('upgrades the operator, which restarts no member and changes no URL', async () => {
  const instances = () => Promise.all(clusters.map(({ cluster }) => cluster.podInstances()));
  const before = await instances();
  await installOperator(OPERATOR_CHART, PRODUCT_IMAGE);
  await withBoth((one) => one.expectUnchanged());
  expect(await instances()).toEqual(before);
});

step('keeps both through a deletion with adoption', () =>
  withBoth((one) => one.deleteAndAdopt().then(() => one.expectUnchanged())),
);

step('keeps both through hibernation', () =>
  withBoth((one) => one.hibernateAndWake().then(() => one.expectUnchanged())),
);

step('keeps both through a recovery', () =>
  withBoth((one) => one.recover().then(() => one.expectUnchanged())),
);
