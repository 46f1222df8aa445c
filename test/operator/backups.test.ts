import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { ATOMIC_BACKUP, backupStatusSchema } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { BackupReconciler } from '../../operator/backup/backup-reconciler.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import { ClusterStores } from '../../operator/reconciler/cluster-stores.ts';
import { CORE_EVENTS, JOBS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { FAILURE_REASONS } from '../../common/backup/job-result.ts';
import { recordingLogger } from '../support/kubernetes/recording-logger.ts';
import { BackupRig, BUCKET } from '../support/operator/backup-rig.ts';
import { flagOf } from '../support/operator/fake-backup-jobs.ts';
import { BACKUP_PROBLEMS } from '../support/operator/problems.ts';

const MINUTES = 60_000;
const C0 = { namespace: 'demo', name: 'c0' };

let rig: BackupRig;

beforeEach(async () => {
  rig = new BackupRig();
  rig.start();
  await rig.create();
});

afterEach(() => rig.stop());

/** Reconciles the backups of c0 with these caches. */
async function reconcileOnce(stores: ClusterStores): Promise<void> {
  const recorder = { event: () => undefined };
  const context = { signal: new AbortController().signal, logger: recordingLogger() };
  const { api, clock } = rig;
  await new BackupReconciler({ api, clock, stores, recorder }).reconcile('demo/c0', context);
}

describe('a backup on demand', () => {
  it('is complete only when its Job has reported a verified backup', async () => {
    await rig.request('first');
    rig.jobs.addPod({ running: {} });
    await rig.poll();
    expect(rig.state('first')).toBe('Running/Running: backing up to s3://bucket/daily');
    const { clusterID } = rig.kubernetes.cluster(0)?.status ?? {};
    expect(flagOf(rig.jobs.only, '--cluster-id')).toBe(clusterID);

    rig.jobs.succeed({ warnings: ['an old backup could not be deleted'] });
    await rig.poll();
    const location = { s3: { ...BUCKET.s3, url: rig.jobs.stored[0] } };
    const result = { location, index: 42, counters: 7 };
    const status = backupStatusSchema.parse(rig.backup('first')?.status);
    expect(status).toMatchObject({ ...result, phase: 'Complete', clusterID, sizeBytes: 900 });
    expect(status.conditions).toMatchObject([{ type: 'Complete', status: 'True' }]);
    expect(rig.state('first')).toContain('warning: an old backup could not be deleted');
    expect(rig.kubernetes.cluster(0)?.status?.backup?.lastComplete).toMatchObject(result);
    expect(rig.backedUp()).toMatch(/^Complete: .*first/);
    expect(rig.kubernetes.events('BackupComplete').at(-1)).toMatchObject({
      regarding: { name: 'first' },
    });
  });

  it('outlives its cluster, and causes no further requests', async () => {
    await rig.request('first');
    rig.jobs.succeed();
    await rig.poll();
    rig.api.remove(ATOMIC_CLUSTER, C0);
    const { length } = rig.api.requests;
    await rig.clock.advance(5 * MINUTES);
    expect(rig.phases()).toEqual({ first: 'Complete' });
    expect(rig.api.requests.slice(length).filter(({ verb }) => verb !== 'watch')).toEqual([]);
  });

  it('waits for the running backup, then starts in the order of creation', async () => {
    for (const name of ['c', 'b', 'a']) await rig.request(name);
    expect(rig.state('a')).toBe('Pending/Queued: waiting for the backup c');
    rig.jobs.succeed();
    await rig.poll();
    expect(rig.phases()).toEqual({ c: 'Complete', b: 'Running', a: 'Pending' });
    rig.api.remove(ATOMIC_BACKUP, { ...C0, name: 'b' });
    await rig.poll();
    expect(rig.jobs.only.metadata.name).toBe(rig.backup('a')?.status?.jobName);
  });

  it('does not start while the cache hides that another backup runs', async () => {
    await rig.request('running');
    await rig.stop();
    const stores = new ClusterStores({ clusterWide: false });
    stores.clusters.replace(rig.api.peekAll(ATOMIC_CLUSTER));
    await rig.request('second');
    stores.backups.set(rig.backup('second') ?? { metadata: C0 });
    await reconcileOnce(stores);
    expect(rig.phases()).toEqual({ running: 'Running', second: undefined });
  });

  it('uses its own destination without retention', async () => {
    await rig.request('own', { destination: { volume: { claimName: 'archive', path: 'a/b' } } });
    expect(flagOf(rig.jobs.only, '--keep')).toBeUndefined();
    rig.jobs.succeed();
    await rig.poll();
    const path = rig.jobs.stored[0]?.replace('/backup/', '');
    expect(path).toMatch(/^a\/b\//);
    expect(rig.backup('own')?.status?.location).toEqual({ volume: { claimName: 'archive', path } });
  });

  it('records the destination that it started with', async () => {
    await rig.request('first');
    rig.configure({ destination: { s3: { url: 's3://elsewhere' } } });
    rig.jobs.succeed();
    await rig.poll();
    expect(rig.backup('first')?.status?.location?.s3?.secretName).toBe('keys');
  });

  it.each(['2020-01-01T00:00:00Z', '2040-01-01T00:00:00Z'])(
    "is not dated %s by a Job's wrong clock",
    async (startedAt) => {
      await rig.request('first');
      const { creationTimestamp } = rig.jobs.only.metadata;
      rig.jobs.succeed({ startedAt });
      await rig.poll();
      expect(rig.backup('first')?.status?.startedAt).toBe(creationTimestamp);
      await rig.request('second');
      rig.jobs.fail({ reason: 'AccessDenied', message: 'wrong key' });
      await rig.poll();
      expect(rig.backedUp()).toMatch(/^BackupFailed/);
    },
  );

  it('warns if the cluster may have lost data', async () => {
    await rig.request('first');
    await rig.stop();
    rig.jobs.succeed();
    const stores = new ClusterStores({ clusterWide: false });
    const cluster = rig.kubernetes.cluster(0);
    const conflict = { kind: 'HistoryConflict', severity: 'critical' } as const;
    const problems = [{ ...conflict, message: '', remedy: '', since: '' }];
    stores.clusters.set({ metadata: C0, ...cluster, status: { ...cluster?.status, problems } });
    stores.backups.replace(rig.api.peekAll(ATOMIC_BACKUP));
    await reconcileOnce(stores);
    expect(rig.state('first')).toMatch(/^Complete.*warning: .*HistoryConflict.*may lack/);
  });

  it('does not count an evicted pod of its Job as a member', async () => {
    await rig.request('first');
    const stores = new ClusterStores({ clusterWide: false });
    stores.clusters.replace(rig.api.peekAll(ATOMIC_CLUSTER));
    stores.podDeleted(rig.jobs.addPod({}, { phase: 'Failed', reason: 'Evicted' }));
    expect(stores.objectsOf({ metadata: C0 }).terminatedPods).toEqual([]);
  });

  it('does not disturb the members', async () => {
    const before = rig.api.peek(STATEFUL_SETS, C0);
    await rig.request('first');
    rig.jobs.addPod({ waiting: { reason: 'ImagePullBackOff' } });
    await rig.poll();
    expect(rig.api.peek(STATEFUL_SETS, C0)).toEqual(before);
    // The TLS mode of the members depends on all pods that count as theirs.
    const stores = new ClusterStores({ clusterWide: false });
    stores.pods.replace(rig.api.peekAll(PODS));
    expect(stores.objectsOf({ metadata: C0 }).pods).toMatchObject([{ metadata: { name: 'c0-0' } }]);
    expect(rig.kubernetes.settled()).toBe(1);
  });
});

describe('a backup that cannot start', () => {
  it('names a cluster that does not exist', async () => {
    await rig.request('typo', { clusterName: 'c9' });
    expect(rig.state('typo')).toMatch(/^Pending\/ClusterNotFound: .*c9: create it/);
    expect(rig.backup('typo')?.status?.conditions?.[1]).toMatchObject({ type: 'Reconciling' });
  });

  it.each(['paused', 'hibernate'])('waits while spec.%s is set', async (field) => {
    rig.configure({}, { [field]: true });
    await rig.request('first');
    expect(rig.state('first')).toMatch(new RegExp(`^Pending/ClusterNotReady: .*spec.${field}`));
    expect(rig.jobs.active).toEqual([]);
  });

  it('continues when the cluster is resumed', async () => {
    rig.configure({}, { paused: true });
    await rig.request('first');
    rig.configure();
    await rig.poll();
    expect(rig.phases()).toEqual({ first: 'Running' });
  });

  it('waits for a leader', async () => {
    rig.kubernetes.loseNodes(0);
    await rig.poll();
    await rig.request('first');
    expect(rig.state('first')).toMatch(/^Pending\/ClusterNotReady: the cluster has no leader/);
  });

  it("fails without a destination, or with a member's volume as its destination", async () => {
    rig.kubernetes.applyClusters(1, { replicas: 1 });
    await rig.request('none');
    await rig.request('member', { destination: { volume: { claimName: 'data-c0-0' } } });
    expect(rig.state('none')).toMatch(/^Failed\/DestinationInvalid: .*set spec.backup.destination/);
    expect(rig.state('member')).toMatch(/^Failed\/DestinationInvalid: .*use another claim/);
    expect(rig.kubernetes.problem(...BACKUP_PROBLEMS)).toBe('');
  });

  it('fails if Kubernetes rejects its Job, but not after a server error', async () => {
    const create = rig.api.create.bind(rig.api);
    const errors = [new ApiError('timeout', { code: 504 }), new ApiError('quota', { code: 403 })];
    jest.spyOn(rig.api, 'create').mockImplementation((type, ...rest) => {
      const error = type === JOBS ? errors.shift() : undefined;
      return error === undefined ? create(type, ...rest) : Promise.reject(error);
    });
    await rig.request('first');
    expect(rig.state('first')).toMatch(/^Failed\/CannotStart: .*rejected the Job \(quota\)/);
  });

  it('reports a missing Secret at once, and fails after ten minutes', async () => {
    await rig.request('first');
    const message = 'secret "keys" not found';
    rig.jobs.addPod({ waiting: { reason: 'CreateContainerConfigError', message } });
    await rig.clock.advance(9 * MINUTES);
    expect(rig.state('first')).toMatch(/^Running\/CannotStart: .*secret "keys" not found/);
    await rig.clock.advance(2 * MINUTES);
    expect(rig.state('first')).toMatch(/^Failed\/CannotStart: .*secret "keys" not found/);
    expect(rig.api.peekAll(JOBS)).toEqual([]);
    expect(rig.kubernetes.events('BackupCannotStart')).toHaveLength(1);
  });

  it('gives a late retry its own ten minutes to start', async () => {
    await rig.request('first');
    const first = rig.jobs.addPod({ running: {} });
    await rig.clock.advance(11 * MINUTES);
    rig.api.remove(PODS, first.metadata);
    rig.jobs.failAttempt({ reason: 'ClusterUnavailable', message: 'the leader stepped down' });
    const message = 'Insufficient memory';
    rig.jobs.addPod({}, { conditions: [{ type: 'PodScheduled', status: 'False', message }] });
    await rig.clock.advance(MINUTES);
    expect(rig.state('first')).toMatch(/^Running\/CannotStart/);
  });

  it('reports a missing claim', async () => {
    await rig.request('first');
    const message = 'persistentvolumeclaim "archive" not found';
    rig.jobs.addPod({}, { conditions: [{ type: 'PodScheduled', status: 'False', message }] });
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Running\/CannotStart: .*"archive" not found/);
  });

  it('names spec.pod.jobResources if a LimitRange rejects its pod', async () => {
    await rig.request('first');
    const message =
      'pods "x" is forbidden: maximum memory usage per Container is 256Mi, but limit is 512Mi';
    const event = { metadata: C0, reason: 'FailedCreate', message };
    rig.api.put(CORE_EVENTS, event);
    await rig.poll();
    expect(rig.state('first')).toContain(`${message}; set spec.pod.jobResources`);
  });

  it('reports why its pod is not created, until the pod runs', async () => {
    await rig.request('first');
    const event = { metadata: C0, reason: 'FailedCreate', message: 'exceeded quota' };
    rig.api.put(CORE_EVENTS, event);
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Running\/CannotStart: .*FailedCreate: exceeded quota/);
    rig.jobs.addPod({ running: {} });
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Running\/Running/);
  });
});

describe('a backup whose Job fails', () => {
  beforeEach(() => rig.request('first'));

  // Only a restore chooses among backups.
  it.each(FAILURE_REASONS.filter((reason) => reason !== 'Ambiguous'))(
    'reports %s, without affecting Ready',
    async (reason) => {
      rig.jobs.fail({ reason, message: 'cause: remedy' });
      await rig.poll();
      expect(rig.state('first')).toBe(`Failed/${reason}: cause: remedy`);
      expect(rig.backup('first')?.status?.location).toBeUndefined();
      const ofCluster = reason === 'DestinationOwned' ? reason : 'Failed';
      expect(rig.backedUp()).toContain(
        `Backup${ofCluster}: the backup first failed: cause: remedy`,
      );
      const events = rig.kubernetes.events('BackupFailed');
      expect(events.filter(({ regarding }) => regarding?.name === 'first')).toMatchObject([
        { type: 'Warning' },
      ]);
      expect(rig.kubernetes.settled()).toBe(1);
    },
  );

  it('succeeds in a later attempt after the leader was lost', async () => {
    rig.jobs.failAttempt({ reason: 'ClusterUnavailable', message: 'the leader stepped down' });
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Running\/Retrying: .*the leader stepped down/);
    rig.jobs.succeed();
    await rig.poll();
    expect(rig.phases()).toEqual({ first: 'Complete' });
  });

  it.each([
    ['is killed', { exitCode: 137 }, /without a result: exit code 137/],
    ['runs out of memory', { exitCode: 137, reason: 'OOMKilled' }, /limits.memory/],
    [
      'has an old image',
      { exitCode: 2, message: 'a\nno --to; a reworded hint\n' },
      /2, no --to.*spec.image/,
    ],
    ['exits without a result', { exitCode: 0, message: '{"ok":true' }, /without a result/],
  ])('is not complete if the pod %s', async (_, exit, cause) => {
    rig.jobs.fail(exit);
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Failed\/JobKilled: .*create another backup$/);
    expect(rig.state('first')).toMatch(cause);
  });

  it('is not complete if the exit code contradicts the result', async () => {
    const result = { location: 's3://bucket/daily/x', sizeBytes: 1, index: 1, counters: 1 };
    rig.jobs.fail({ exitCode: 1, message: JSON.stringify({ ok: true, ...result, warnings: [] }) });
    await rig.poll();
    expect(rig.phases()).toEqual({ first: 'Failed' });
  });

  it('is not complete if the result lies outside the destination', async () => {
    rig.jobs.succeed({ location: 's3://bucket/daily-other/x' });
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Failed\/Failed: .*outside the destination/);
  });

  it('is not complete if the result was deleted with the pod', async () => {
    await rig.stop();
    rig.jobs.succeed();
    const labelSelector = 'app.kubernetes.io/component=backup';
    for (const pod of rig.api.peekAll(PODS, { labelSelector })) rig.api.remove(PODS, pod.metadata);
    rig.start();
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Failed\/JobKilled: .*pods were deleted/);
    expect(rig.state('first')).toContain('may have stored a backup and deleted older ones');
  });

  it('reports the deadline', async () => {
    rig.jobs.end('Failed', 'DeadlineExceeded');
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Failed\/JobKilled: .*before its deadline/);
  });

  it('reports the failure of an attempt that preceded the deadline', async () => {
    rig.jobs.failAttempt({ reason: 'AccessDenied', message: 'wrong key' });
    rig.jobs.end('Failed', 'DeadlineExceeded');
    await rig.poll();
    expect(rig.state('first')).toMatch(/before its deadline.*wrong key/);
  });

  it('does not recreate a deleted Job, and a later success clears the condition', async () => {
    rig.api.remove(JOBS, rig.jobs.only.metadata);
    await rig.poll();
    expect(rig.state('first')).toMatch(/^Failed\/JobKilled: the Job .* was deleted/);
    await rig.request('second');
    rig.jobs.succeed();
    await rig.poll();
    rig.api.remove(ATOMIC_BACKUP, { ...C0, name: 'second' });
    await rig.poll();
    expect(rig.backedUp()).toMatch(/^Complete: .*second/);
  });
});
