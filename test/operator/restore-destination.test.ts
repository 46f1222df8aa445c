import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import type { AtomicClusterObject } from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { exitWith, RESTORED_CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

type Spec = NonNullable<AtomicClusterObject['spec']>;

const inBucket = (path: string) => ({ s3: { url: `s3://backups/${path}`, secretName: 's3' } });
/** Without a first backup, every Job is one of the check or the restore. */
const backup = { destination: inBucket('counters'), suspend: true };
const NEWEST = 's3://backups/counters/earlier/newest';
const UNAVAILABLE = new ApiError('try again', { code: 503 });
const policy = 'RestoreIfPresent';
const raisesBy = (amount: number) => [{ keyspace: 'shop', prefix: 'orders', amount }];

let run: RestoreRun;

beforeEach(() => {
  run = new RestoreRun();
});

afterEach(() => run[Symbol.asyncDispose]());

const restored = () => run.restored();
const stalled = () => run.kubernetes.condition('Stalled');
const uid = () => run.kubernetes.cluster(0)?.metadata.uid ?? '';
const lineage = () => run.kubernetes.cluster(0)?.status?.lineage?.id;
const statefulSet = () => run.kubernetes.api.peek(STATEFUL_SETS, RESTORED_CLUSTER);
const writesOf = (verb: string, kind: string): number =>
  run.kubernetes.api.writes.filter((one) => one.verb === verb && one.type.kind === kind).length;

function apply(bootstrap: Spec['bootstrap'] = {}, spec: Spec = {}): void {
  run.kubernetes.applyClusters(1, { replicas: 1, backup, bootstrap, ...spec });
}

async function wait(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await run.step();
}

function loseStatus(): void {
  const cluster = run.kubernetes.cluster(0);
  if (cluster !== undefined) run.kubernetes.api.put(ATOMIC_CLUSTER, { ...cluster, status: {} });
}

function removeWithPods(type: typeof STATEFUL_SETS): void {
  const { api } = run.kubernetes;
  api.remove(type, RESTORED_CLUSTER);
  for (const { metadata } of api.peekAll(PODS)) api.remove(PODS, metadata);
}

describe('a new cluster with an empty destination', () => {
  it.each([{}, { policy, raises: raisesBy(5) }] as const)('starts empty with %j', async (spec) => {
    apply(spec);
    await run.untilReady();
    expect(restored()).toMatchObject({ state: 'Empty' });
    expect([writesOf('create', 'Job'), writesOf('delete', 'PersistentVolumeClaim')]).toEqual([
      1, 0,
    ]);
    expect(run.jobs.jobs()).toEqual([]);
    expect(JSON.stringify(run.kubernetes.api.peekAll(CLAIMS))).not.toContain(ANNOTATIONS.staging);
  });

  it.each([
    [{}, 'AccessDenied', exitWith({ ok: false, reason: 'AccessDenied', message: 'the cause' })],
    [{}, 'CannotStart', { waiting: 'the cause' }],
    [{ policy }, 'NotFound', exitWith({ ok: false, reason: 'NotFound', message: 'the cause' })],
  ] as const)('with %j stalls while the Job reports %s', async (spec, reason, fault) => {
    run.jobs.fault = fault;
    apply(spec);
    await run.untilStalled();
    for (let second = 0; second < 40; second++) {
      expect(restored().state).toBe(reason);
      expect(stalled()?.message).toMatch(/the cause.*To restore.*To start empty/);
      await run.step();
    }
    expect(statefulSet()).toBeUndefined();
    run.jobs.fault = undefined;
    await run.untilReady();
  });

  it('checks a destination that was edited while its first pod started', async () => {
    run.kubernetes.members.silent.add('c0-0');
    apply();
    await run.until(() => statefulSet() !== undefined);
    run.jobs.newest = NEWEST;
    apply({}, { backup: { destination: inBucket('other') } });
    run.kubernetes.members.silent.clear();
    await run.untilStalled();
    expect(stalled()?.message).toContain('the claims data-c0-*, which are empty');
    run.jobs.newest = undefined;
    await run.untilReady();
    expect(run.jobs.jobs()).toEqual([]);
  });
});

describe('a new cluster whose destination holds backups', () => {
  beforeEach(() => {
    run.jobs.newest = NEWEST;
  });

  it('stalls with the choices, also if it would have ignored them as an earlier cluster', async () => {
    apply({ ignoreBackupsFor: 'the-earlier-uid' });
    await run.untilStalled();
    await wait(40);
    expect(restored().state).toBe('BackupsExist');
    expect(stalled()?.reason).toBe('DestinationCheckFailed');
    expect(stalled()?.message).toContain(`RestoreIfPresent`);
    expect(stalled()?.message).toContain('spec.sequences');
    expect(stalled()?.message).not.toContain('raises');
    expect(stalled()?.message).toContain(`ignoreBackupsFor: ${uid()}`);
    expect(run.kubernetes.events('DestinationCheckFailed')).toHaveLength(1);
    expect(statefulSet()).toBeUndefined();
  });

  it('restores and raises as soon as the policy is set', async () => {
    apply();
    await run.untilStalled();
    apply({ policy, raises: raisesBy(5) });
    await wait(10);
    expect(lineage()).toBe(`restored-as-${uid()}`);
    expect(JSON.parse(run.jobs.raised)).toEqual(raisesBy(5));
    expect(restored().message).toMatch(/^restored 7 counters .*; raised 2 of them$/);
  });

  const isRecorded = () => run.kubernetes.cluster(0)?.status?.restore?.source !== undefined;

  /** Runs a restore up to its last step, which Kubernetes does not complete before `edit`. */
  async function editAfterStaging(
    edit: () => void,
    source: Spec['bootstrap'] = { policy },
  ): Promise<void> {
    run.kubernetes.beforeRequest = ({ verb, type }) =>
      verb === 'patch' && type.plural === CLAIMS.plural ? UNAVAILABLE : undefined;
    apply({ ...source, raises: raisesBy(5) });
    await run.until(isRecorded);
    edit();
    run.kubernetes.beforeRequest = () => undefined;
    await run.untilReady();
    expect(run.jobs.jobs()).toEqual([]);
  }

  it('stages the data again if the raises are edited during the restore', async () => {
    await editAfterStaging(() => {
      apply({ policy, raises: raisesBy(9) });
    });
    expect(JSON.parse(run.jobs.raised)).toEqual(raisesBy(9));
    expect(restored().state).toBe('Restored');
  });

  it('does not stall on its own raised backup if a restoreFrom is staged again', async () => {
    const restoreFrom = { location: inBucket('old') };
    run.jobs.newest = undefined;
    await editAfterStaging(
      () => {
        run.jobs.newest = `s3://backups/counters/${uid()}/raised`;
        apply({ restoreFrom, raises: raisesBy(9) });
      },
      { restoreFrom },
    );
    expect(JSON.parse(run.jobs.raised)).toEqual(raisesBy(9));
  });

  it.each([
    [
      'ignores the backups',
      () => ({ backup, bootstrap: { policy, ignoreBackupsFor: uid() } }),
      'Ignored',
    ],
    ['has no destination', () => ({}), undefined],
  ] as const)('starts on a new volume once its spec %s', async (_, spec, reason) => {
    await editAfterStaging(() => {
      run.kubernetes.applyClusters(1, { replicas: 1, ...spec() });
    });
    expect(lineage()).not.toContain('restored');
    expect(restored().state).toBe(reason);
    expect(run.kubernetes.cluster(0)?.status?.restore?.source).toBeUndefined();
  });

  it('follows a restoreFrom that selects the newest of them', async () => {
    apply({ restoreFrom: { location: inBucket('counters/earlier') }, raises: raisesBy(5) });
    await run.untilReady();
    expect(restored().message).toContain('raised 2');
  });

  it('stalls if restoreFrom is a folder above the destination', async () => {
    run.jobs.newest = 's3://backups/counters/new/earlier/newest';
    const destination = inBucket('counters/new');
    apply({ restoreFrom: { location: inBucket('counters') } }, { backup: { destination } });
    await run.untilStalled();
    expect(restored().state).toBe('BackupsExist');
  });

  it.each(['counters/earlier/older', 'counters/earl', 'unrelated'])(
    'follows a restoreFrom of %s only on request',
    async (path) => {
      const restoreFrom = { location: inBucket(path) };
      apply({ restoreFrom, policy });
      await run.untilStalled();
      expect(stalled()?.message).toContain('To use restoreFrom anyway');
      apply({ restoreFrom, policy, ignoreBackupsFor: uid() });
      await run.untilReady();
      expect([...run.jobs.staged.values()]).toEqual([`s3://backups/${path}/newest`]);
    },
  );
});

describe('a new cluster whose destination has another owner', () => {
  const restoreFrom = { location: backup.destination };
  const jobText = () => JSON.stringify(run.jobs.jobs());

  it.each([
    ['checks it', () => ({})],
    ['restores from it', () => ({ policy }) as const],
    ['names it in restoreFrom', () => ({ restoreFrom })],
    ['ignores its backups', () => ({ ignoreBackupsFor: uid() })],
  ])('stalls before it %s', async (_, bootstrap) => {
    run.jobs.fault = exitWith({ ok: false, reason: 'DestinationOwned', message: 'the choices' });
    apply(bootstrap());
    apply(bootstrap());
    await run.untilStalled();
    expect(jobText()).toContain('{"name":"ATOMIC_OWNER","value":"demo/c0"}');
    await wait(40);
    expect([stalled()?.reason, restored().state]).toEqual(['DestinationOwned', 'DestinationOwned']);
    expect(stalled()?.message).toMatch(/the choices(?!.*ignoreBackupsFor)/);
    expect(run.kubernetes.events('DestinationOwned')).toHaveLength(1);
    expect(statefulSet()).toBeUndefined();
  });

  it('only reads it if that is merely the source', async () => {
    apply({ restoreFrom }, { backup: { destination: inBucket('own') } });
    await run.until(() => jobText().includes('--restore-id'));
    expect(jobText()).not.toContain('ATOMIC_OWNER');
  });
});

it('claims a destination whose backups it ignores, but starts even if that fails', async () => {
  run.jobs.fault = exitWith({ ok: false, reason: 'StorageUnavailable', message: 'it is down' });
  apply();
  await run.untilStalled();
  expect(JSON.stringify(run.jobs.jobs())).not.toContain('ATOMIC_CLAIM_IN_USE');
  apply({ ignoreBackupsFor: uid() });
  await run.until(() => JSON.stringify(run.jobs.jobs()).includes('ATOMIC_CLAIM_IN_USE'));
  await run.untilReady();
});

it('raises nothing if one Job cannot reach both the source and the destination', async () => {
  const location = { s3: { url: 's3://backups/old', secretName: 'other' } };
  apply({ restoreFrom: { location }, raises: raisesBy(5) });
  await run.untilStalled();
  expect(stalled()?.message).toContain('endpoint, region and secretName of the source');
  expect(run.jobs.staged.size).toBe(0);
});

describe.each(['empty', 'restored'])('a group that has started %s', (start) => {
  let first: string | undefined;
  let jobs: number;

  beforeEach(async () => {
    run.jobs.newest = start === 'empty' ? undefined : NEWEST;
    apply({ policy });
    await run.untilReady();
    run.jobs.newest = NEWEST;
    first = lineage();
    jobs = writesOf('create', 'Job');
  });

  it('is not affected by edits, hibernation or the loss of its status', async () => {
    const before = restored().state;
    for (const bootstrap of [
      {},
      { ignoreBackupsFor: uid() },
      { policy, raises: raisesBy(5) },
    ] as const) {
      apply(bootstrap, { hibernate: true });
      await wait(3);
      removeWithPods(STATEFUL_SETS);
      apply(bootstrap);
      await run.untilReady();
      expect(restored().state).toBe(before);
    }
    loseStatus();
    await run.untilReady();
    expect([lineage(), writesOf('create', 'Job')]).toEqual([first, jobs]);
  });

  it('is not replaced by an empty one after the loss of its status and volumes', async () => {
    apply({ policy, ignoreBackupsFor: uid() });
    run.kubernetes.loseNodes(0);
    loseStatus();
    await run.untilStalled();
    await wait(40);
    expect(restored().state).toBe('BackupsExist');
    expect(run.kubernetes.members.disk(RESTORED_CLUSTER, 0).group).toBeUndefined();
  });

  it('continues when a new AtomicCluster adopts its volumes', async () => {
    const annotations = {
      [ANNOTATIONS.adoptClusterId]: run.kubernetes.cluster(0)?.status?.clusterID,
    };
    removeWithPods(ATOMIC_CLUSTER);
    apply({ policy, raises: raisesBy(5) });
    await run.untilStalled();
    expect(stalled()?.reason).toBe('ForeignDisks');
    const body = { metadata: { annotations } };
    await run.kubernetes.api.patch(ATOMIC_CLUSTER, RESTORED_CLUSTER, { body });
    await run.untilReady();
    expect([lineage(), writesOf('create', 'Job')]).toEqual([first, jobs]);
  });
});

it('does not check a destination that is added to a running cluster', async () => {
  run.jobs.newest = NEWEST;
  run.kubernetes.applyClusters(1, { replicas: 1 });
  await run.untilReady();
  apply({ policy });
  await run.untilReady();
  expect(writesOf('create', 'Job')).toBe(0);
});
