// The backup controller against a real API server, Job controller and garbage collector. The test
// plays the kubelet. The controller is killed after every one of its writes.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { completionOf } from '../../operator/backup/backup-object.ts';
import { BackupReconciler } from '../../operator/backup/backup-reconciler.ts';
import type { ApiClient, KubernetesApi } from '../../operator/controller/api-client.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import { keyText } from '../../operator/controller/kubernetes-object.ts';
import type { PodObject } from '../../operator/observation/kubernetes-objects.ts';
import { ClusterStores } from '../../operator/reconciler/cluster-stores.ts';
import { ownerOf } from '../../operator/recovery/recovery-object.ts';
import { CONTAINERS } from '../../operator/api/names.ts';
import { JOBS, PODS, SERVICE_ACCOUNTS } from '../../operator/resources/resource-types.ts';
import { podTemplate } from '../../operator/resources/stateful-set.ts';
import type { JobResult } from '../../common/backup/job-result.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { statefulSetSpec } from '../support/kubernetes/fixtures.ts';
import { recordingLogger } from '../support/kubernetes/recording-logger.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';

const MINUTES = 60_000;
const NAMESPACES = { group: '', version: 'v1', plural: 'namespaces', kind: 'Namespace' };
const QUOTAS = { group: '', version: 'v1', plural: 'resourcequotas', kind: 'ResourceQuota' };
/** The longest name that a cluster may have. */
const NAME = 'c'.repeat(40);
const DESTINATION = { s3: { url: 's3://bucket/daily', secretName: 'keys' } };
const FOLDER = 's3://bucket/daily/id';

let server: BareApiServer;
let api: ApiClient;
let namespaces = 0;

beforeAll(async () => {
  server = await BareApiServer.start({ moreControllers: ['job-controller'] });
  api = server.connect();
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

class Killed extends Error {}

/** Returns an API whose writes take effect and then end the reconciliation. */
function killingApi(): KubernetesApi {
  const killed = (): never => {
    throw new Killed();
  };
  return {
    get: (...args) => api.get(...args),
    list: (...args) => api.list(...args),
    watch: (...args) => api.watch(...args),
    create: (...args) => api.create(...args).then(killed),
    apply: (...args) => api.apply(...args).then(killed),
    patch: (...args) => api.patch(...args).then(killed),
    delete: (...args) => api.delete(...args).then(killed),
    evict: (...args) => api.evict(...args).then(killed),
  };
}

/** A cluster with a leader, in a namespace that enforces the restricted Pod Security Standard. */
class Run {
  readonly namespace = `run-${String(++namespaces)}`;
  /** How far the controller's clock is ahead. */
  aheadMs = 0;

  async create({ schedule = '' } = {}): Promise<this> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await api.create(NAMESPACES, { metadata: { name: this.namespace, labels } });
    const metadata = { namespace: this.namespace, name: NAME };
    const backup = { destination: DESTINATION, ...(schedule !== '' && { schedule }) };
    const cluster = await api.create(ATOMIC_CLUSTER, { metadata, spec: { backup } });
    const ownerReferences = [{ ...ownerOf(cluster), controller: true }];
    await api.create(SERVICE_ACCOUNTS, { metadata: { ...metadata, ownerReferences } });
    const status = { clusterID: 'id', leader: `${NAME}-0` };
    await api.patch(ATOMIC_CLUSTER, metadata, { body: { status }, subresource: 'status' });
    return this;
  }

  async request(name: string, spec: object = {}): Promise<void> {
    const metadata = { namespace: this.namespace, name };
    await api.create(ATOMIC_BACKUP, { metadata, spec: { clusterName: NAME, ...spec } });
  }

  async backups(): Promise<readonly AtomicBackupObject[]> {
    return (await api.list(ATOMIC_BACKUP, { namespace: this.namespace })).items;
  }

  /** Reconciles until the backups, in the order of their names, match `Phase/Reason: message`. */
  async reach(...expected: readonly RegExp[]): Promise<void> {
    let states: readonly string[] = [];
    const matches = async (): Promise<boolean> => {
      await this.#reconcile();
      states = (await this.backups()).map((backup) => {
        const { reason = '', message = '' } = completionOf(backup) ?? {};
        return `${backup.status?.phase ?? ''}/${reason}: ${message}`;
      });
      return (
        states.length === expected.length && states.every((one, at) => expected[at]?.test(one))
      );
    };
    await eventually('the backups reach their states', matches).catch((cause: unknown) => {
      throw new Error(`the backups are ${states.join('; ')}`, { cause });
    });
  }

  /** Waits for the only pod that has not run, and terminates it with this result. */
  async endPod(result: JobResult): Promise<void> {
    let pods: readonly PodObject[] = [];
    await eventually('a Job has a new pod', async () => {
      await this.#reconcile();
      const { items } = await api.list<PodObject>(PODS, { namespace: this.namespace });
      pods = items.filter(({ status }) => status?.phase === 'Pending');
      return pods.length > 0;
    });
    expect(pods).toHaveLength(1);
    const terminated = { exitCode: result.ok ? 0 : 1, message: JSON.stringify(result) };
    const status = {
      phase: result.ok ? 'Succeeded' : 'Failed',
      containerStatuses: [{ name: CONTAINERS.job, state: { terminated } }],
    };
    for (const { metadata } of pods) {
      await api.patch(PODS, metadata, { body: { status }, subresource: 'status' });
    }
  }

  async hasNoJobs(): Promise<void> {
    const count = async (type: typeof JOBS) =>
      (await api.list(type, { namespace: this.namespace })).items.length;
    await eventually('Jobs are gone', async () => (await count(JOBS)) + (await count(PODS)) === 0);
  }

  /** Runs a new controller until its first write. */
  async #reconcile(): Promise<void> {
    const metadata = { namespace: this.namespace, name: NAME };
    const stores = new ClusterStores({ clusterWide: false });
    stores.clusters.replace((await api.list(ATOMIC_CLUSTER, { namespace: this.namespace })).items);
    stores.backups.replace(await this.backups());
    const tls = { secretName: 'members', mode: 'require' } as const;
    const spec = atomicClusterSpecSchema.parse({});
    const template = podTemplate({ ...metadata, spec, tls, image: 'registry.example/servers:1' });
    stores.statefulSets.set({ metadata, spec: statefulSetSpec({ template }) });
    const clock = { ...systemClock, wallTime: () => new Date(Date.now() + this.aheadMs) };
    const recorder = { event: () => undefined };
    const context = { signal: new AbortController().signal, logger: recordingLogger() };
    const reconciler = new BackupReconciler({ api: killingApi(), stores, clock, recorder });
    await reconciler.reconcile(keyText(metadata), context).catch((error: unknown) => {
      if (!(error instanceof Killed)) throw error;
    });
  }
}

function success(name: string, oldestKept: string, folder = FOLDER): JobResult {
  const location = `${folder}/${name}`;
  return {
    ok: true,
    location,
    sizeBytes: 2 ** 40,
    index: 9,
    counters: 7,
    oldestKept,
    warnings: [],
  };
}

describe('a backup controller that is killed after every write', () => {
  it('runs queued and scheduled backups one at a time, and marks expired ones', async () => {
    const run = await new Run().create({ schedule: '0 0 1 1 *' });
    await run.request('a');
    await run.request('b', { destination: { volume: { claimName: 'archive' } } });
    await run.reach(/^Running/, /^Pending\/Queued/);
    await run.endPod(success('1', '1'));
    await run.reach(/^Complete/, /^Running/);
    await run.endPod(success('2', '2', '/backup/id'));
    await run.reach(/^Complete/, /^Complete.*claim archive, path id\/2/);
    run.aheadMs = 3 * 366 * 24 * 60 * MINUTES;
    await run.endPod(success('3', '3'));
    await run.reach(/^Expired/, /^Complete/, /^Complete/);
    expect((await api.list(JOBS, { namespace: run.namespace })).items).toHaveLength(3);

    for (const { metadata } of await run.backups()) await api.delete(ATOMIC_BACKUP, metadata);
    await run.hasNoJobs();
  });

  it('fails a backup only after the last attempt of its Job', async () => {
    const run = await new Run().create();
    await run.request('a');
    for (const message of ['first', 'second']) {
      await run.endPod({ ok: false, reason: 'ClusterUnavailable', message });
      await run.reach(new RegExp(`^Running/Retrying: .*${message}$`));
    }
    await run.endPod({ ok: false, reason: 'AccessDenied', message: 'third' });
    await run.reach(/^Failed\/AccessDenied: third$/);
  });

  it('reports why the Job has no pod, and deletes the Job after ten minutes', async () => {
    const run = await new Run().create();
    const metadata = { namespace: run.namespace, name: 'no-pods' };
    const hard = { pods: '0' };
    await api.create(QUOTAS, { metadata, spec: { hard } });
    // Admission reads the status, and the quota controller does not run here.
    const status = { hard, used: hard };
    await api.patch(QUOTAS, metadata, { body: { status }, subresource: 'status' });
    await run.request('a');
    await run.reach(/^Running\/CannotStart: .*quota: no-pods/);
    run.aheadMs = 11 * MINUTES;
    await run.reach(/^Failed\/CannotStart: .*quota: no-pods/);
    await run.hasNoJobs();
  });
});

describe('the definition of AtomicBackup', () => {
  it('rejects a change of the spec, and a destination of both kinds', async () => {
    const run = await new Run().create();
    await run.request('a');
    const body = { spec: { destination: DESTINATION } };
    const key = { namespace: run.namespace, name: 'a' };
    await expect(api.patch(ATOMIC_BACKUP, key, { body })).rejects.toThrow('spec is immutable');
    const destination = { ...DESTINATION, volume: { claimName: 'archive' } };
    await expect(run.request('b', { destination })).rejects.toThrow('exactly one of s3 and volume');
  });
});
