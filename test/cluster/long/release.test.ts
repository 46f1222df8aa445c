// Builds a release, upgrades each earlier one as docs/guides/upgrades.md says, and installs
// and counts with the release's files alone. The steps of each upgrade depend on their order.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { OLDEST_PEER_RELEASE } from '../../../common/model/oldest-release.ts';
import { packageVersion } from '../../../common/process/version.ts';
import { Project } from '../../packages/project.ts';
import { shell } from '../../support/documents/readme-commands.ts';
import {
  LATEST_RELEASE,
  RELEASES,
  type Release,
  type VersionNumber,
} from '../../support/releases/releases.ts';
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
/** A second tag of that image, from which the operator cannot tell the release. */
const CUSTOM_TAG = 'custom';
const FOLDER = resolve('dist/release');
const SYSTEM = 'atomicraft-system';
const NAMESPACE = 'release-test';
const UPGRADE_NAMESPACE = 'release-upgrade';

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
const STEP = 1_000_000;
const SEQUENCES = [ruleFor('orders')];

const resources = new AsyncDisposableStack();
const cluster = new ClusterUnderTest(NAMESPACE);

function ruleFor(prefix: string) {
  return { keyspace: 'shop', prefix, step: STEP };
}

function archive(name: string): string {
  return join(FOLDER, `${name}-${VERSION}.tgz`);
}

/** Until its version is raised, this clone has the same tag as the latest release. */
function repositoryOf(version: VersionNumber): string {
  return version === VERSION ? `${REPOSITORY}-earlier` : REPOSITORY;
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

/** A cluster of an earlier release, whose user `shop` keeps adding to `orders`. */
class Upgrade {
  readonly cluster = new ClusterUnderTest(UPGRADE_NAMESPACE);
  readonly backups = new BackupsUnderTest(this.cluster);
  readonly callers = new TlsCallers(this.cluster, 'orders');
  readonly #release: Release;
  readonly #image: string;
  #chart = '';

  constructor(version: VersionNumber) {
    const release = RELEASES.find((one) => one.version === version);
    assert(release !== undefined, `${version} is not released`);
    this.#release = release;
    this.#image = `${repositoryOf(version)}:${version}`;
  }

  async build(): Promise<void> {
    const { commit, version } = this.#release;
    const options = { tag: `v${version}`, repository: repositoryOf(version), path: pathWithHelm() };
    const root = await buildRelease(commit, options);
    this.#chart = join(root, `dist/release/atomic-operator-${version}.tgz`);
    await buildAndLoadImage(this.#image, root);
  }

  async installOperator(): Promise<void> {
    // Helm does not adopt the CRDs that other tests have applied, and the chart rejects newer ones.
    await uninstall();
    await apply(restrictedNamespace(SYSTEM));
    await helm('install', 'atomic-operator', this.#chart, '-n', SYSTEM, '--wait');
    await createNamespace(this.cluster);
  }

  async create(spec: object): Promise<void> {
    const destination = s3Location(`upgrade-${this.#release.version}`);
    const backup = { schedule: '0 */6 * * *', destination };
    await this.cluster.apply({ replicas: 3, allowAnonymous: false, users: USERS, backup, ...spec });
    await this.cluster.ready(3);
    expect(await imagesIn(SYSTEM)).toBe(this.#image);
    expect(await imagesIn(UPGRADE_NAMESPACE)).toBe(this.#image);
  }

  async startCallers(): Promise<void> {
    // Applications are usually upgraded after their servers.
    await this.callers.prepare('shop', (await buildCommit(this.#release.commit)).clientModule);
    await this.callers.start('keptClient', 'newClient');
  }

  async upgradeOperator(): Promise<void> {
    const instances = await this.cluster.podInstances();
    const flags = ['-n', SYSTEM, '--reset-then-reuse-values', '--wait'];
    await helm('upgrade', 'atomic-operator', OPERATOR_CHART, ...flags);
    await this.callers.until(
      'the old operator is gone',
      async () => (await imagesIn(SYSTEM)) === IMAGE,
    );
    await helm('test', 'atomic-operator', '-n', SYSTEM);
    await this.backups.take('before-the-servers');
    await this.cluster.ready(3);
    await this.callers.continue();
    expect(await imagesIn(UPGRADE_NAMESPACE, MEMBERS)).toBe(this.#image);
    expect(await this.cluster.podInstances()).toEqual(instances);
  }

  /** Sets a tag of the new image, and waits until the operator has refused it. */
  async skipRelease(tag: string, reason: string): Promise<void> {
    await this.cluster.patch({ version: tag });
    await this.cluster.conditionIs('Stalled', `True/${reason}`);
    expect(await this.cluster.message('Stalled')).toContain(
      `to release ${OLDEST_PEER_RELEASE.version}`,
    );
    await this.callers.until('all members participate with their earlier image', async () => {
      const isUnchanged = (await imagesIn(UPGRADE_NAMESPACE, MEMBERS)) === this.#image;
      return isUnchanged && (await this.cluster.status()).readyReplicas === 3;
    });
  }

  async upgradeToOldestPeer(): Promise<void> {
    const { version } = OLDEST_PEER_RELEASE;
    const repository = repositoryOf(version);
    await this.rollOut({ version, image: { repository } }, `${repository}:${version}`);
  }

  async upgradeServers(): Promise<void> {
    expect(await this.plugin('status', 'counters')).toContain('counters-2');
    await this.plugin('backup', 'counters', '--timeout=4m');
    // The guide sets only the version, which is enough once it differs from the latest release's.
    const isRaised = LATEST_RELEASE.version !== VERSION;
    const image = isRaised ? undefined : { repository: REPOSITORY };
    await this.rollOut({ version: VERSION, image }, IMAGE);
    await this.callers.until('a backup of the new version is complete', async () => {
      return (await this.cluster.status()).backup?.lastComplete?.version === VERSION;
    });
  }

  /** Changes the spec, and waits until all pods have `text` in their specs. */
  async rollOut(spec: object, text: string): Promise<void> {
    await this.cluster.patch(spec);
    await this.callers.until(`all members have ${text}`, async () => {
      const path = String.raw`-o=jsonpath={range .items[*]}{.spec}{"\n"}{end}`;
      const pods = (await this.cluster.kubectl('get', 'pods', MEMBERS, path)).split('\n');
      return pods.filter((pod) => pod.includes(text)).length === 3;
    });
    await this.cluster.ready(3);
    await this.callers.continue();
  }

  /** Stops the callers, and checks that each acknowledged add was applied exactly once. */
  async finishCallers(): Promise<void> {
    await this.callers.finish();
    const numbers = this.callers.values.toSorted((a, b) => a - b);
    expect(numbers.find((number, at) => number !== at + 1)).toBeUndefined();
    expect(await ordersIn(this.cluster)).toBe(numbers.length);
  }

  /** Needs a backup named `old`, in which `stock` is 7. Leaves the cluster read-only. */
  async goBackToOldBackup(): Promise<void> {
    expect(await this.cluster.operation('counters-0', 'exchange', 'stock', '99')).toBe('7');
    const plan = await this.#recover('plan', '--from-backup=old');
    const [, hash = ''] = /--plan (\w+)/.exec(plan) ?? [];
    await this.#recover('approve', `--plan=${hash}`, '--yes');
    expect(await this.cluster.valueOf('stock')).toBe('7');
  }

  async reopen(): Promise<void> {
    await this.#recover('reopen');
    await this.cluster.ready(3);
    await this.cluster.conditionIs('SequencesReady', 'True/Protected');
    expect(await this.cluster.operation('counters-0', 'add', 'stock')).toBe('8');
    const next = await this.cluster.operation('counters-0', 'add', 'orders', '--keyspace=shop');
    expect(Number(next)).toBeGreaterThan(this.callers.values.length);
  }

  #recover(command: string, ...flags: readonly string[]): Promise<string> {
    return this.plugin('recover', command, 'counters', ...flags, '--timeout=4m');
  }

  plugin(...args: readonly string[]): Promise<string> {
    return runInCluster([PLUGIN, ...args, '-n', UPGRADE_NAMESPACE]);
  }
}

async function uninstall(): Promise<void> {
  await kubectl('delete', 'namespace', NAMESPACE, UPGRADE_NAMESPACE, '--ignore-not-found');
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await kubectl('delete', '--filename', MANIFESTS, '--ignore-not-found');
}

function pathWithHelm(): string {
  return `${process.env['PATH'] ?? ''}:${dirname(program('helm'))}`;
}

/** Registers hooks that build the earlier release and stop the callers. */
function setUpUpgrade(version: VersionNumber): Upgrade {
  const upgrade = new Upgrade(version);
  if (externalKubeconfig === undefined) beforeAll(() => upgrade.build(), 20 * MINUTES);
  afterAll(() => upgrade.callers[Symbol.asyncDispose]());
  return upgrade;
}

beforeAll(async () => {
  // The images are loaded directly into the nodes, which only the test cluster allows.
  if (externalKubeconfig !== undefined) return;
  resources.defer(stopStorage);
  const build = `scripts/build-release.sh v${VERSION} ${REPOSITORY}`;
  await Promise.all([shell(build, { PATH: pathWithHelm() }), startStorage()]);
  await buildAndLoadImage(IMAGE);
  await buildAndLoadImage(`${REPOSITORY}:${CUSTOM_TAG}`);
  resources.defer(uninstall);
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

// The later upgrades also use the image that this one loads.
describe('from 0.4.0', () => {
  const step = stepsOf(it);
  const upgrade = setUpUpgrade('0.4.0');
  const { cluster: upgraded, backups, callers } = upgrade;

  step('installs it from its files, with issued TLS, users, backups and sequences', async () => {
    await upgrade.installOperator();
    await upgrade.create({ tls: {}, sequences: ['orders', 'tickets', 'fence:'].map(ruleFor) });
    await upgraded.conditionIs('SequencesReady', 'True/Protected');
    await upgrade.startCallers();
  });

  // From here on, a lost lock, a second holder or a fencing number that does not rise fails a step.
  step('takes locks, and backs up while one is held', async () => {
    await callers.start('lockHolder', 'lockTurns');
    await upgraded.operation('counters-0', 'exchange', 'stock', '7');
    await backups.take('old');
  });

  step('upgrades the operator under load, which restarts no member and still backs up', () =>
    upgrade.upgradeOperator(),
  );

  step('takes a further range for the old servers', async () => {
    const add = ['add', 'tickets', String(STEP * 0.4), '--keyspace=shop'];
    await callers.until('the sequence has left its first range', async () => {
      // The third add fails until the next range has arrived.
      return Number(await upgraded.operation('counters-0', ...add).catch(() => 0)) > STEP;
    });
    await upgraded.conditionIs('SequencesReady', 'True/Protected');
  });

  step('upgrades the servers under load, and then backs up by itself', () =>
    upgrade.upgradeServers(),
  );

  step('has kept its locks and writes, and has neither repeated nor skipped a number', () =>
    upgrade.finishCallers(),
  );

  step('goes back to the backup of 0.4.0 in place', () => upgrade.goBackToOldBackup());

  step('reopens, and continues above every number that it has issued', () => upgrade.reopen());

  step('grants a lock with a higher fencing number than before the recovery', async () => {
    const lock = ['lock', 'recovered', '--keyspace=shop', '--timeout-ms=60000'];
    const fence = await upgraded.client(
      'counters-0',
      ...lock,
      '--',
      'sh',
      '-c',
      'echo $ATOMIC_LOCK_FENCE',
    );
    expect(Number(fence)).toBeGreaterThan(callers.highestFence);
  });
});

describe('from 0.3.0', () => {
  const step = stepsOf(it);
  const upgrade = setUpUpgrade('0.3.0');
  const { cluster: upgraded, backups } = upgrade;

  step('installs it from its files, with issued TLS, users, backups and sequences', async () => {
    await upgrade.installOperator();
    const memory = { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '1Gi' } };
    await upgrade.create({ tls: {}, sequences: SEQUENCES, pod: { resources: memory } });
    await upgraded.conditionIs('SequencesReady', 'True/Protected');
    await upgrade.startCallers();
    await upgraded.operation('counters-0', 'exchange', 'stock', '7');
    await backups.take('old');
  });

  step('upgrades the operator under load, which restarts no member and still backs up', () =>
    upgrade.upgradeOperator(),
  );

  step("holds back a user's limit that exceeds the budget of the old servers", async () => {
    await upgraded.patch({ users: [...USERS, { name: 'large', limits: { memory: '300Mi' } }] });
    await upgraded.conditionIs('UsersReady', 'False/LimitsRejected');
  });

  step('refuses to skip 0.4.0 without a restart, and still backs up', async () => {
    const instances = await upgraded.podInstances();
    await upgrade.skipRelease(VERSION, 'SpecInvalid');
    await backups.take('refused');
    expect(await upgraded.podInstances()).toEqual(instances);
  });

  step('rolls back a custom tag that skips 0.4.0', () =>
    upgrade.skipRelease(CUSTOM_TAG, 'RolloutFailed'),
  );

  step('upgrades the servers to 0.4.0 under load', () => upgrade.upgradeToOldestPeer());

  step('upgrades the servers under load, and then backs up by itself', () =>
    upgrade.upgradeServers(),
  );

  step('applies that limit', () => upgraded.usersApplied());

  step('has failed no call, and has neither repeated nor skipped a number', () =>
    upgrade.finishCallers(),
  );

  step('goes back to the backup of 0.3.0 in place', () => upgrade.goBackToOldBackup());

  step('reopens, and continues above every number that it has issued', () => upgrade.reopen());
});

describe('from 0.2.0', () => {
  const step = stepsOf(it);
  const upgrade = setUpUpgrade('0.2.0');
  const { cluster: upgraded, backups, callers } = upgrade;
  /** The last numbers before and after the backup of 0.2.0. */
  const backedUp = { least: 0, most: 0 };

  step('installs it from its files, with users, TLS and backups', async () => {
    await upgrade.installOperator();
    await applyMemberCertificate(upgraded, 'counters-members');
    await upgrade.create({ tls: { secretName: 'counters-members' } });
    await upgrade.startCallers();
    backedUp.least = await ordersIn(upgraded);
    await backups.take('old');
    backedUp.most = await ordersIn(upgraded);
  });

  step('upgrades the operator under load, which restarts no member and still backs up', () =>
    upgrade.upgradeOperator(),
  );

  step('advises 0.4.0, and upgrades the servers to it under load', async () => {
    expect(await upgraded.message('Ready')).toContain('(0.2.0) to 0.4.0');
    await upgrade.upgradeToOldestPeer();
  });

  step('upgrades the servers under load, and then backs up by itself', () =>
    upgrade.upgradeServers(),
  );

  step('changes to issued certificates under load', async () => {
    // The new CA signs 3:20 minutes after this restart. The next tests use that time.
    await upgrade.rollOut({ tls: { secretName: null, caLifetime: '10m' } }, 'counters-issued-tls');
    await upgraded.kubectl('delete', 'secret', 'counters-members');
  });

  step('turns the counter into a sequence under load', async () => {
    await upgrade.rollOut({ sequences: SEQUENCES }, '--sequences=');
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
});

it(
  'installs from its manifests, and counts',
  async () => {
    await uninstall();
    for (const file of [CRDS, MANIFESTS])
      await kubectl('apply', '--server-side', '--filename', file);
    await kubectl('wait', '--for=condition=Established', '--filename', CRDS, '--timeout=5m');
    await apply(restrictedNamespace(NAMESPACE));
    await cluster.apply({ replicas: 1, allowAnonymous: false });
    await cluster.ready(1);
    await expectOnlyReleasedImages();
    expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
  },
  10 * MINUTES,
);
