import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP, type BackupStatus } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS, commonLabels } from '../../operator/api/names.ts';
import {
  CLAIMS,
  PODS,
  SERVICE_ACCOUNTS,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import { copiedDisk, exitWith, RESTORED_CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

const location = { s3: { url: 's3://backups/counters', secretName: 's3' } };
const NEWER = { lastLog: { term: 2, index: 11 } };

let run: RestoreRun;

beforeEach(() => {
  run = new RestoreRun();
});

afterEach(() => run[Symbol.asyncDispose]());

const restored = () => run.restored();
const statefulSet = () => run.kubernetes.api.peek(STATEFUL_SETS, RESTORED_CLUSTER);
const jobsCreated = (): number =>
  run.kubernetes.api.writes.filter(({ verb, type }) => verb === 'create' && type.kind === 'Job')
    .length;

async function wait(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await run.step();
}

function loseStatus(): void {
  const cluster = run.kubernetes.cluster(0);
  if (cluster !== undefined) run.kubernetes.api.put(ATOMIC_CLUSTER, { ...cluster, status: {} });
}

/** Deletes the cluster and its pods, but not its claims. */
function deleteCluster(): void {
  const { api } = run.kubernetes;
  api.remove(ATOMIC_CLUSTER, RESTORED_CLUSTER);
  for (const { metadata } of api.peekAll(PODS)) api.remove(PODS, metadata);
}

describe('a restore from a location', () => {
  it('starts the group with the newest backup, scales it up and deletes its Job', async () => {
    run.create({ location }, { replicas: 5 });
    await run.untilReady();
    const { metadata, status } = run.kubernetes.cluster(0) ?? {};
    expect(status).toMatchObject({
      voters: 5,
      clusterID: metadata?.uid,
      lineage: { id: `restored-as-${metadata?.uid ?? ''}` },
      restore: { source: 's3://backups/counters/newest', index: 42, counters: 7 },
    });
    expect(restored()).toMatchObject({
      state: 'Restored',
      message: 'restored 7 counters up to log index 42 from s3://backups/counters/newest',
    });
    expect(run.kubernetes.events('Restored')).toHaveLength(1);
    expect(run.jobs.jobs()).toEqual([]);
    expect(jobsCreated()).toBe(1);
  });

  it.each([
    ['AccessDenied', exitWith({ ok: false, reason: 'AccessDenied', message: 'the cause' })],
    ['NotFound', exitWith({ ok: false, reason: 'NotFound', message: 'the cause' })],
    ['Corrupt', exitWith({ ok: false, reason: 'Corrupt', message: 'the cause' })],
    ['Failed', { exitCode: 137, message: 'the cause' }],
    ['CannotStart', { waiting: 'the cause' }],
  ])('stays stalled with %s and without pods until the cause is fixed', async (reason, fault) => {
    run.jobs.fault = fault;
    run.create({ location });
    await run.untilStalled();
    const jobsBefore = jobsCreated();
    for (let second = 0; second < 70; second++) {
      expect(restored()).toMatchObject({
        state: reason,
        message: expect.stringContaining('the cause'),
      });
      expect(run.kubernetes.condition('Stalled')?.reason).toBe('RestoreFailed');
      await run.step();
    }
    expect(statefulSet()).toBeUndefined();
    expect(run.kubernetes.events('RestoreFailed')).toHaveLength(1);
    expect(jobsCreated() - jobsBefore).toBeLessThanOrEqual(3);
    run.jobs.fault = undefined;
    await run.untilReady();
    expect(restored().state).toBe('Restored');
  });

  it.each([
    ['waits for a node', 590, { isUnscheduled: true, waiting: 'Insufficient cpu' }],
    ['waits for its volume', 590, { waiting: 'FailedAttachVolume' }],
    ['lacks its claim', 20, { isUnscheduled: true, waiting: 'claim "a" not found' }],
    ['is killed', 110, { exitCode: 137, message: '' }],
    ['gets no response', 110, exitWith({ ok: false, reason: 'StorageUnavailable', message: '' })],
  ])('is stalled by a Job that %s only after more than %d s', async (_, seconds, fault) => {
    run.jobs.fault = fault;
    run.create({ location });
    await wait(seconds);
    expect(run.kubernetes.events('RestoreFailed')).toEqual([]);
    expect(run.kubernetes.condition('Reconciling')?.status).toBe('True');
    await wait(30);
    expect(run.kubernetes.condition('Stalled')?.reason).toBe('RestoreFailed');
  });

  it('names the setting that enlarges a full volume', async () => {
    const cause = { message: 'a reworded text', isVolumeFull: true } as const;
    run.jobs.fault = exitWith({ ok: false, reason: 'StorageUnavailable', ...cause });
    run.create({ location });
    await run.untilStalled();
    expect(restored().message).toContain('Increase spec.storage.size');
  });

  it('replaces its Job when the spec is corrected', async () => {
    run.jobs.fault = { waiting: 'ImagePullBackOff' };
    run.create({ location }, { version: 'mistyped' });
    await run.untilStalled();
    run.create({ location }, { version: 'v2' });
    await wait(5);
    expect(run.jobs.jobs()).toHaveLength(1);
    expect(JSON.stringify(run.jobs.jobs())).toContain('atomicraft:v2');
  });

  it('never overwrites a volume that holds other data', async () => {
    run.kubernetes.api.put(CLAIMS, { metadata: { namespace: 'demo', name: 'data-c0-0' } });
    run.jobs.copies.set('data-c0-0', copiedDisk(0));
    run.create({ location });
    await run.untilStalled();
    expect(restored()).toMatchObject({
      state: 'TargetNotEmpty',
      message: expect.stringContaining('delete the claim data-c0-0'),
    });
    expect(statefulSet()).toBeUndefined();
  });
});

describe('a restore from an AtomicBackup', () => {
  function putBackup(status: BackupStatus): void {
    const metadata = { namespace: 'demo', name: 'nightly' };
    run.kubernetes.api.put(ATOMIC_BACKUP, { metadata, spec: { clusterName: 'gone' }, status });
  }

  it('uses the location of a complete backup', async () => {
    run.create({ backupName: 'nightly' });
    await run.untilStalled();
    expect(restored().message).toContain('nightly does not exist');
    putBackup({ phase: 'Complete', location: { volume: { claimName: 'backups', path: 'a/b' } } });
    await run.untilReady();
    expect([...run.jobs.staged]).toEqual([['data-c0-0', '/backup/a/b/newest']]);
    expect([...run.jobs.written]).toEqual(['data-c0-0']);
  });

  it.each(['Failed', 'Expired'] as const)('rejects a backup that is %s', async (phase) => {
    putBackup({ phase, location });
    run.create({ backupName: 'nightly' });
    await run.untilStalled();
    expect(restored().message).toContain(`nightly is ${phase}`);
    expect(jobsCreated()).toBe(0);
  });
});

describe('a restored cluster', () => {
  beforeEach(async () => {
    run.create({ location });
    await run.untilReady();
  });

  it('is not restored again after it loses its status and its StatefulSet', async () => {
    const { api } = run.kubernetes;
    api.remove(STATEFUL_SETS, RESTORED_CLUSTER);
    for (const { metadata } of api.peekAll(PODS)) api.remove(PODS, metadata);
    loseStatus();
    await run.untilReady();
    expect(restored().state).toBe('Restored');
    expect(jobsCreated()).toBe(1);
  });

  it('is neither restored again nor started empty after it loses its status and volumes', async () => {
    run.kubernetes.loseNodes(0, 1, 2);
    loseStatus();
    await run.untilStalled();
    await wait(20);
    expect(restored()).toMatchObject({ state: 'Failed' });
    expect(run.kubernetes.members.disk(RESTORED_CLUSTER, 0).group).toBeUndefined();
    expect(jobsCreated()).toBe(1);
  });

  it.each([{ location }, { volumes: {} }])(
    'continues with its retained claims only on request when it is created again with %j',
    async (source) => {
      const clusterId = run.kubernetes.cluster(0)?.status?.clusterID ?? '';
      deleteCluster();
      run.create(source);
      await run.untilStalled();
      expect(run.kubernetes.condition('Stalled')?.reason).toBe('ForeignDisks');
      const annotations = { [ANNOTATIONS.adoptClusterId]: clusterId };
      const body = { metadata: { annotations } };
      await run.kubernetes.api.patch(ATOMIC_CLUSTER, RESTORED_CLUSTER, { body });
      await run.untilReady();
      expect(restored().state).toBe('Adopted');
      expect(jobsCreated()).toBe(1);
    },
  );
});

describe('a restore from copied volumes', () => {
  it('only reads the volumes of a cluster with another name', async () => {
    run.copyVolumes('old', [copiedDisk(0), copiedDisk(1, NEWER), undefined]);
    run.create({ volumes: { clusterName: 'old' } });
    await run.untilReady();
    expect([...run.jobs.staged]).toEqual([['data-c0-0', copiedDisk(1).peerId]]);
    expect([...run.jobs.written]).toEqual(['data-c0-0']);
    expect(run.kubernetes.api.writes.filter(({ key }) => key?.name.startsWith('data-old'))).toEqual(
      [],
    );
    expect(restored().message).toMatch(
      /index 11 from the volume data-old-1; warning: data-old-2 cannot be used/,
    );
  });

  it('reads no volume until the pods of the other cluster have stopped', async () => {
    const { api } = run.kubernetes;
    const pod = { namespace: 'demo', name: 'old-1' };
    api.put(PODS, { metadata: { ...pod, labels: commonLabels('old') } });
    // Neither of these uses one of the volumes.
    for (const name of ['old-3', 'old-backup-1'])
      api.put(PODS, { metadata: { ...pod, name, labels: commonLabels('old') } });
    run.copyVolumes('old', [copiedDisk(0), copiedDisk(1, NEWER), copiedDisk(2)]);
    run.create({ volumes: { clusterName: 'old', allowStale: true } });
    await wait(60);
    expect(run.kubernetes.condition('Ready')?.message).toContain(
      'the pod old-1 still uses data-old-1: stop it with kubectl atomic hibernate old -n demo',
    );
    expect(jobsCreated()).toBe(0);

    api.remove(PODS, pod);
    await run.untilReady();
    expect([...run.jobs.staged]).toEqual([['data-c0-0', copiedDisk(1).peerId]]);
  });

  it.each([1, 3, 5])(
    'moves the data aside under the same name, with %d members',
    async (replicas) => {
      const disks = [copiedDisk(0), copiedDisk(1), copiedDisk(2, NEWER)];
      run.copyVolumes('c0', disks);
      run.create({ volumes: {} }, { replicas });
      await run.untilReady();
      expect([...run.jobs.staged]).toEqual([['data-c0-2', copiedDisk(2).peerId]]);
      expect(disks.map((_, at) => run.jobs.moved.get(`data-c0-${String(at)}`))).toEqual(disks);
      const { clusterID } = run.kubernetes.cluster(0)?.status ?? {};
      for (const { metadata } of run.kubernetes.api.peekAll(CLAIMS)) {
        expect(metadata.annotations?.[ANNOTATIONS.clusterId]).toBe(clusterID);
      }
    },
  );

  // The restore Job has written the data with the operator's image.
  it('does not inherit what the operator chose for the copied cluster', async () => {
    const { api } = run.kubernetes;
    run.copyVolumes('c0', [copiedDisk(0), copiedDisk(1), copiedDisk(2)]);
    const annotations = { [ANNOTATIONS.image]: 'other.example/atomicraft:earlier' };
    for (const { metadata } of api.peekAll(CLAIMS))
      await api.patch(CLAIMS, metadata, { body: { metadata: { annotations } } });
    run.create({ volumes: {} });
    await run.untilReady();
    expect(run.kubernetes.cluster(0)?.status?.version).toBe('1.0.0');
  });

  it('keeps a surplus claim with moved data until its annotation is removed', async () => {
    const { api } = run.kubernetes;
    const surplus = { namespace: 'demo', name: 'data-c0-2' };
    run.copyVolumes('c0', [copiedDisk(0), copiedDisk(1), copiedDisk(2)]);
    run.create({ volumes: {} }, { replicas: 1, storage: { retention: { quarantineTTL: '1s' } } });
    await run.untilReady();
    await wait(70);
    expect(api.peekAll(CLAIMS)).toHaveLength(3);
    const annotations = { [ANNOTATIONS.previousData]: null };
    await api.patch(CLAIMS, surplus, { body: { metadata: { annotations } } });
    await run.until(() => api.peek(CLAIMS, surplus) === undefined);
    expect(api.peekAll(CLAIMS)).toHaveLength(2);
  });

  it('reports the warnings of its raises, but not those about a single volume', async () => {
    const raised = { counters: 0, location: 'raised', ownWarnings: 1 };
    const numbers = { sizeBytes: 1, index: 10, counters: 7 };
    const warnings = ['no key matches', 'one stopped member'];
    run.jobs.fault = exitWith({ ok: true, location: 'copy', ...numbers, raised, warnings });
    run.copyVolumes('old', [copiedDisk(0), copiedDisk(1), copiedDisk(2)]);
    run.create({ volumes: { clusterName: 'old' } });
    const status = () => run.kubernetes.cluster(0)?.status?.restore;
    await run.until(() => status()?.source !== undefined);
    expect(status()?.warnings).toContain(warnings[0]);
    expect(status()?.warnings).not.toContain(warnings[1]);
  });

  it('compares the volumes again if the selected one was copied again', async () => {
    run.jobs.fault = exitWith({ ok: false, reason: 'Corrupt', message: 'the cause' });
    run.copyVolumes('old', [copiedDisk(0, NEWER), copiedDisk(1, NEWER), copiedDisk(2)]);
    run.create({ volumes: { clusterName: 'old' } });
    await run.untilStalled();
    run.kubernetes.api.remove(CLAIMS, { namespace: 'demo', name: 'data-old-0' });
    run.copyVolumes('old', [copiedDisk(0)]);
    run.jobs.fault = undefined;
    await run.untilReady();
    expect([...run.jobs.staged]).toEqual([['data-c0-0', copiedDisk(1).peerId]]);
  });

  it('names the moved data when it is created again after some volumes were moved', async () => {
    run.copyVolumes('c0', [copiedDisk(0, NEWER), copiedDisk(1, NEWER), copiedDisk(2)]);
    run.create({ volumes: {} });
    await run.until(() => run.jobs.moved.size > 0);
    for (const claim of ['data-c0-0', 'data-c0-1']) run.jobs.copies.delete(claim);
    run.jobs.copies.set('data-c0-2', copiedDisk(2));
    deleteCluster();
    // Unlike Kubernetes, the fake keeps an object that is recreated after its owner is gone.
    await run.clock.advance(1_000);
    run.kubernetes.api.remove(SERVICE_ACCOUNTS, RESTORED_CLUSTER);
    run.create({ volumes: {} });
    await run.untilStalled();
    expect(restored()).toMatchObject({
      state: 'StaleVolumes',
      message: expect.stringContaining('atomic.before-*'),
    });
  });

  it('changes nothing until enough volumes have been copied', async () => {
    run.create({ volumes: {} });
    await run.untilStalled();
    expect(restored().message).toContain('there are no claims data-c0-N');
    run.copyVolumes('c0', [copiedDisk(0)]);
    await run.until(() => restored().state === 'StaleVolumes');
    expect([...run.jobs.written]).toEqual([]);
    run.copyVolumes('c0', [copiedDisk(0), copiedDisk(1, NEWER)]);
    await run.untilReady();
    expect([...run.jobs.staged.keys()]).toEqual(['data-c0-1']);
  });

  it('is the remedy for copies that are found without it, even if they are adopted', async () => {
    run.copyVolumes('c0', [copiedDisk(0), copiedDisk(1), copiedDisk(2)]);
    const annotations = { [ANNOTATIONS.adoptClusterId]: 'old-id' };
    run.kubernetes.api.put(ATOMIC_CLUSTER, {
      metadata: { ...RESTORED_CLUSTER, annotations },
      spec: {},
    });
    await run.untilStalled();
    expect(run.kubernetes.condition('Stalled')).toMatchObject({
      reason: 'CopiedVolumes',
      message: expect.stringMatching(/namespace elsewhere.*restoreFrom\.volumes/),
    });
    expect(statefulSet()).toBeUndefined();
    deleteCluster();
    run.create({ volumes: {} });
    await run.untilReady();
  });
});
