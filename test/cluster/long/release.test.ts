// Builds a release, upgrades the previous one and goes back as docs/guides/upgrades.md says, and
// installs and counts with the release's files alone. The steps depend on their order.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { packageVersion } from '../../../common/process/version.ts';
import { cached } from '../../languages/programs.ts';
import { Project } from '../../packages/project.ts';
import { shell } from '../../support/documents/readme-commands.ts';
import { OLDEST_PEER, type Release, type VersionNumber } from '../../support/releases/releases.ts';
import { buildRelease } from '../../support/releases/commit-build.ts';
import {
  createNamespace,
  it,
  MINUTES,
  s3Location,
  startStorage,
  stopStorage,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { buildCurrentClients, buildReleasedClients } from '../support/client-builds.ts';
import { externalKubeconfig, program, runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest, isReady, type PodObject } from '../support/cluster-under-test.ts';
import { buildAndLoadImage } from '../support/dockerfile-image.ts';
import { helm } from '../support/helm.ts';
import { KeptKeys } from '../support/kept-keys.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { forwardPort } from '../support/port-forward.ts';
import { stepsOf } from '../support/steps.ts';
import { TlsCallers } from '../support/tls-callers.ts';

const VERSION = packageVersion();
const REPOSITORY = 'registry.local/atomicraft-release';
const IMAGE = `${REPOSITORY}:${VERSION}`;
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
const USERS = [
  { name: 'default' },
  { name: 'shop' },
  { name: 'reports', keyspace: 'shop', access: 'ReadOnly' },
];
const STEP = 1_000_000;
const REDIS_KEY = 'orders-by-redis';

type ServerImage = { readonly repository: string; readonly version: string };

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

/** The guide sets only the version, which is enough once it differs from the earlier release's. */
function specOf({ repository, version }: ServerImage) {
  return OLDEST_PEER.version === VERSION ? { version, image: { repository } } : { version };
}

/** Counts the ready members that run an image. */
async function readyMembers(target: ClusterUnderTest, image: ServerImage): Promise<number> {
  const pods = await Promise.all([0, 1, 2].map((ordinal) => target.pod(ordinal)));
  const name = `${image.repository}:${image.version}`;
  return pods.filter((pod) => isReady(pod) && pod?.spec.containers[0]?.image === name).length;
}

function containerOf(pod: PodObject | undefined): string | undefined {
  return pod?.status.containerStatuses?.[0]?.containerID;
}

async function imagesIn(namespace: string, ...flags: readonly string[]): Promise<string> {
  const path = '-o=jsonpath={.items[*].spec.containers[*].image}';
  const images = await kubectl('get', 'pods', '-n', namespace, path, ...flags);
  return [...new Set(images.split(' '))].join();
}

async function expectOnlyReleasedImages(): Promise<void> {
  expect([await imagesIn(SYSTEM), await imagesIn(NAMESPACE)]).toEqual([IMAGE, IMAGE]);
}

/** A cluster of an earlier release, whose user `shop` keeps adding and locking with every client. */
class Upgrade {
  readonly cluster = new ClusterUnderTest(UPGRADE_NAMESPACE);
  readonly backups = new BackupsUnderTest(this.cluster);
  readonly callers = new TlsCallers(this.cluster, 'orders', REDIS_KEY);
  readonly #release: Release;
  readonly #image: string;
  readonly #earlierClients = cached(() => buildReleasedClients(this.#release));
  readonly #currentClients = cached(buildCurrentClients);
  #chart = '';
  #lastTicket = 0;
  #lastPlainFence = 0;
  readonly #rolledOut: Set<string>;

  constructor(release: Release) {
    this.#release = release;
    this.#rolledOut = new Set([release.version]);
    this.#image = `${repositoryOf(release.version)}:${release.version}`;
  }

  async build(): Promise<void> {
    const { commit, version } = this.#release;
    const options = { tag: `v${version}`, repository: repositoryOf(version), path: pathWithHelm() };
    const root = await buildRelease(commit, options);
    this.#chart = join(root, `dist/release/atomic-operator-${version}.tgz`);
    await buildAndLoadImage(this.#image, root);
    // Compilers would otherwise take the processor from the cluster.
    await this.#earlierClients();
    await this.#currentClients();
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
    const backup = { schedule: '0 */6 * * *', destination, retention: { count: 20 } };
    await this.cluster.apply({ replicas: 3, allowAnonymous: false, users: USERS, backup, ...spec });
    await this.cluster.ready(3);
    expect(await imagesIn(SYSTEM)).toBe(this.#image);
    expect(await imagesIn(UPGRADE_NAMESPACE)).toBe(this.#image);
  }

  async startCallers(): Promise<void> {
    // Applications are usually upgraded after their servers.
    await this.callers.prepare('shop', await this.#earlierClients());
    await this.callers.start('keptClient', 'newClient', 'newRedis');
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

  async upgradeClients(): Promise<void> {
    await this.callers.replaceClients(await this.#currentClients());
    await this.callers.crash(() => this.#killLeader());
    await this.cluster.ready(3);
  }

  /** @param keepFormat - null lets the format rise. */
  async upgradeServers(keepFormat: number | null): Promise<void> {
    expect(await this.plugin('status', 'counters')).toContain('counters-2');
    await this.plugin('backup', 'counters', '--timeout=4m');
    await this.#rollOut({ version: VERSION, repository: REPOSITORY }, { keepFormat });
    const format = keepFormat ?? NEWEST_FORMAT;
    await this.callers.until(`the data has format ${String(format)}`, async () => {
      return (await this.cluster.status()).dataFormat === format;
    });
  }

  downgradeServers(): Promise<void> {
    const { version } = this.#release;
    return this.#rollOut({ version, repository: repositoryOf(version) });
  }

  /** Changes the servers' version, and kills the leader while the members have different versions. */
  async #rollOut(target: ServerImage, spec: object = {}): Promise<void> {
    const { cluster, callers } = this;
    const untilUpdated = (count: number) =>
      callers.until(`${String(count)} members run ${target.version}`, async () => {
        return (await readyMembers(cluster, target)) === count;
      });
    await this.takePlainLock();
    // This holds the update after its first member. Otherwise the kill could take a second member down.
    await cluster.patch({ ...specOf(target), ...spec, updateStrategy: { minReadySeconds: 3_600 } });
    await untilUpdated(1);
    await callers.continue();
    await callers.crash(() => this.#killLeader());
    await this.takePlainLock();
    await cluster.patch({ updateStrategy: { minReadySeconds: 0 } });
    await untilUpdated(3);
    await cluster.ready(3);
    await this.takePlainLock();
    // The operator repeats its automatic backup of a version only after up to five minutes.
    if (this.#rolledOut.has(target.version))
      await this.plugin('backup', 'counters', '--timeout=4m');
    this.#rolledOut.add(target.version);
    await callers.until(`a backup of ${target.version} is complete`, async () => {
      return (await cluster.status()).backup?.lastComplete?.version === target.version;
    });
    await callers.continue();
  }

  async #killLeader(): Promise<void> {
    const leader = await this.cluster.leader();
    const pod = () => this.cluster.pod(Number(leader.split('-').at(-1)));
    const before = containerOf(await pod());
    await this.cluster.kill(leader, 'KILL');
    // The kubelet restarts the container, or the operator updates the pod first.
    await this.callers.until(`${leader} has restarted`, async () => {
      const restarted = await pod();
      return containerOf(restarted) !== before && isReady(restarted);
    });
  }

  /** Takes and releases a lock with the command, and returns its fencing number. */
  async fenceIn(keyspace: string): Promise<number> {
    const lock = ['lock', 'command', `--keyspace=${keyspace}`, '--timeout-ms=60000'];
    const print = ['sh', '-c', 'echo $ATOMIC_LOCK_FENCE'];
    return Number(await this.cluster.client('counters-0', ...lock, '--', ...print));
  }

  /** No sequence rule covers the keyspace `default`, so each release picks its numbers in its own way. */
  async takePlainLock(): Promise<void> {
    const fence = await this.fenceIn('default');
    expect(fence).toBeGreaterThan(this.#lastPlainFence);
    this.#lastPlainFence = fence;
  }

  /** Advances the sequence `tickets` further than its current range can reach. */
  async takeRange(): Promise<void> {
    const add = ['add', 'tickets', String(STEP * 0.4), '--keyspace=shop'];
    const start = this.#lastTicket;
    await this.callers.until('the sequence has left its range', async () => {
      // An add fails until the next range has arrived.
      const ticket = await this.cluster.operation('counters-0', ...add).catch(() => undefined);
      if (ticket === undefined) return false;
      expect(Number(ticket)).toBeGreaterThan(this.#lastTicket);
      this.#lastTicket = Number(ticket);
      return this.#lastTicket > start + STEP * 1.5;
    });
    await this.cluster.conditionIs('SequencesReady', 'True/Protected');
  }

  /** Stops the callers, and checks that each acknowledged add was applied exactly once. */
  async finishCallers(): Promise<void> {
    await this.callers.finish();
    const { values, redisValues, brokenCalls } = this.callers;
    expect(await this.#skippedIn('orders', values)).toBe(0);
    // Only the broken calls can have taken the other numbers.
    expect(await this.#skippedIn(REDIS_KEY, redisValues)).toBeLessThanOrEqual(brokenCalls);
  }

  /** Counts the numbers up to a counter's value that are not among the distinct `values`. */
  async #skippedIn(key: string, values: readonly number[]): Promise<number> {
    const total = Number(await this.cluster.operation('counters-0', 'get', key, '--keyspace=shop'));
    expect(values.filter((number) => number < 1 || number > total)).toEqual([]);
    return total - values.length;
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
    expect(this.callers.values.filter((number) => number >= Number(next))).toEqual([]);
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
  await deleteCrds();
  await kubectl('delete', '--filename', MANIFESTS, '--ignore-not-found');
}

function pathWithHelm(): string {
  return `${process.env['PATH'] ?? ''}:${dirname(program('helm'))}`;
}

/** Registers hooks that build the earlier release and stop the callers. */
function setUpUpgrade(release: Release): Upgrade {
  const upgrade = new Upgrade(release);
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
  resources.defer(uninstall);
}, 20 * MINUTES);

afterAll(() => resources.disposeAsync());

it('has a correct checksum for every file', async () => {
  const checked = await shell(`cd ${FOLDER} && sha256sum --check SHA256SUMS`);
  const files = readdirSync(FOLDER).filter((name) => name !== 'SHA256SUMS');
  expect(checked.trim().split('\n').sort()).toEqual(files.map((name) => `${name}: OK`).sort());
});

it('includes the Go and Python packages', () => {
  const archives = [
    `atomicraft-go-${VERSION}.tar.gz`,
    `atomicraft-${VERSION}.tar.gz`,
    `atomicraft-${VERSION}-py3-none-any.whl`,
  ];
  expect(readdirSync(FOLDER)).toEqual(expect.arrayContaining(archives));
});

it('names no placeholder image in its manifests', () => {
  for (const name of readdirSync(FOLDER).filter((file) => file.endsWith('.yaml'))) {
    expect(readFileSync(join(FOLDER, name), 'utf8')).not.toContain('registry.invalid');
  }
});

describe(`from ${OLDEST_PEER.version}`, () => {
  const step = stepsOf(it);
  const upgrade = setUpUpgrade(OLDEST_PEER);
  const { cluster: upgraded, backups, callers } = upgrade;
  const kept = new KeptKeys(upgraded, 'shop');

  step('installs it from its files, with issued TLS, users, backups and sequences', async () => {
    await upgrade.installOperator();
    await upgrade.create({ tls: {}, sequences: ['orders', 'tickets', 'fence:'].map(ruleFor) });
    await upgraded.conditionIs('SequencesReady', 'True/Protected');
    await upgrade.startCallers();
  });

  // From here on, a lost lock, a second holder or a fencing number that does not rise fails a step.
  step('uses a rate, reserves, takes locks, and backs up while they are held', async () => {
    await callers.start('lockHolder', 'lockTurns');
    await callers.startPackages();
    await kept.create();
    await upgraded.operation('counters-0', 'exchange', 'stock', '7');
    await backups.take('old');
  });

  step('upgrades the operator under load, which restarts no member and still backs up', () =>
    upgrade.upgradeOperator(),
  );

  step('takes a further range for the old servers', () => upgrade.takeRange());

  step('upgrades the servers while their leader crashes, backs up and takes a range', async () => {
    await upgrade.upgradeServers(OLDEST_PEER.format);
    await upgrade.takeRange();
  });

  step('goes back to the old servers in the same way', async () => {
    await upgrade.downgradeServers();
    await upgrade.takeRange();
  });

  step('upgrades the servers again, and lets the format rise', async () => {
    await upgrade.upgradeServers(null);
    await upgrade.takeRange();
  });

  step('upgrades the clients one after another, which then outlast a crash of the leader', () =>
    upgrade.upgradeClients(),
  );

  step('has kept its rate and its reservations', async () => {
    await kept.untilRateIsStrict();
    await kept.useRate();
    await kept.settleReservations();
  });

  step('has kept its locks and writes, and has neither repeated nor skipped a number', () =>
    upgrade.finishCallers(),
  );

  step('goes back to the backup of the earlier release in place', () =>
    upgrade.goBackToOldBackup(),
  );

  step('reopens, and continues above every number that it has issued', () => upgrade.reopen());

  step('has the rate and the open reservations of that backup', async () => {
    await kept.useRate();
    await kept.settleReservations();
  });

  step('grants a lock with a higher fencing number than before the recovery', async () => {
    expect(await upgrade.fenceIn('shop')).toBeGreaterThan(callers.highestFence);
    await upgrade.takePlainLock();
  });
});

// The operator that the upgrade has installed serves these steps.
describe('the files of the release', () => {
  const step = stepsOf(it);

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
    const published = await cluster.credential('default', 'url');
    const url = published.replace(`counters.${NAMESPACE}.svc:8100`, forwarded.address);

    const application = [process.execPath, join(project.folder, 'main.js'), url];
    expect(await runInCluster(application)).toBe('2 function');
    const command = [project.bin('atomic'), 'add', 'orders', `--url=${url}`, '--timeout-ms=60000'];
    expect(await runInCluster(command)).toBe('3');
  });

  step('takes a cluster that keeps its format back to servers that it has never run', async () => {
    const { version, format } = OLDEST_PEER;
    const kept = new ClusterUnderTest(NAMESPACE, 'kept');
    await helm('uninstall', 'counters', '-n', NAMESPACE);
    await helm(
      'install',
      'kept',
      CLUSTER_CHART,
      '-n',
      NAMESPACE,
      `--set=keepFormat=${String(format)}`,
    );
    await kept.ready(3);
    expect(await kept.operation('kept-0', 'add', 'orders')).toBe('1');
    const earlier = { version, repository: repositoryOf(version) };
    await kept.patch(specOf(earlier));
    await kept.eventually(`all members run ${version}`, async () => {
      return (await readyMembers(kept, earlier)) === 3;
    });
    await kept.ready(3);
    expect(await kept.operation('kept-0', 'add', 'orders')).toBe('2');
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
