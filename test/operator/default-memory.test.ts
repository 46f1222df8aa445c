// Which clusters get the default memory limit, and which keep it.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';
import {
  serverContainerOf,
  type AtomicClusterObject,
  type PodObject,
  type StatefulSetObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { RESTORED_CLUSTER as CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

type Spec = NonNullable<AtomicClusterObject['spec']>;

const DEFAULT = { requests: { cpu: '100m', memory: '512Mi' }, limits: { memory: '512Mi' } };
const UNLIMITED = { requests: { cpu: '100m', memory: '128Mi' } };
const LARGE = { limits: { memory: '4Gi' } };
const LIMITED_USER = { users: [{ name: 'shop', limits: { memory: '64Mi' } }] };
const backup = { destination: { s3: { url: 's3://backups', secretName: 's3' } }, suspend: true };
const inTemplate = (resources: object): Spec => ({
  podTemplate: { spec: { containers: [{ name: 'server', resources }] } },
});

let run: RestoreRun;

beforeEach(() => {
  run = new RestoreRun();
  run.kubernetes.enableRevisions();
});

afterEach(() => run[Symbol.asyncDispose]());

const statefulSet = () => run.kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER);
const resources = () => serverContainerOf(statefulSet()?.spec?.template.spec)?.resources;
const pods = () => run.kubernetes.api.peekAll<PodObject>(PODS).map(({ metadata }) => metadata.uid);
const warnings = () => run.kubernetes.events('NoMemoryLimit').map(({ note }) => note);

async function settle(): Promise<void> {
  for (let second = 0; second < 40; second++) {
    await run.step();
    run.kubernetes.runControllers();
  }
  await run.untilReady();
}

async function apply(spec: Spec = {}): Promise<void> {
  run.kubernetes.applyClusters(1, spec);
  await settle();
}

describe('a new cluster', () => {
  it.each<Spec>([
    {},
    { users: [{ name: 'shop', limits: { connections: 10 } }] },
    { backup },
    { backup, bootstrap: { policy: 'RestoreIfPresent' } },
  ])('gets 512Mi if it starts empty with %j', async (spec) => {
    await apply(spec);
    expect(resources()).toEqual(DEFAULT);
    expect(warnings()).toEqual([]);
  });

  it('keeps the other resources of its spec', async () => {
    await apply({ pod: { resources: { limits: { cpu: '2' } } } });
    expect(resources()).toEqual({
      requests: { memory: '512Mi' },
      limits: { cpu: '2', memory: '512Mi' },
    });
  });

  it.each<Spec>([
    { pod: { resources: LARGE } },
    { pod: { resources: { requests: { memory: '1Gi' } } } },
    inTemplate(LARGE),
    inTemplate({ requests: { memory: '1Gi' } }),
    { raft: { memoryBudgetMiB: 1_000 } },
    { raft: { requestCapacityMiB: 1_000 } },
    LIMITED_USER,
  ])('gets no default with %j', async (spec) => {
    await apply(spec);
    expect(JSON.stringify(resources())).not.toContain('512Mi');
  });

  it.each<Spec>([
    { bootstrap: { restoreFrom: { location: { s3: { url: 's3://backups' } } } } },
    { backup, bootstrap: { policy: 'RestoreIfPresent' } },
  ])('is restored without a limit by %j, also in its Jobs', async (spec) => {
    run.jobs.newest = 's3://backups/earlier/newest';
    await apply(spec);
    expect(resources()).toEqual(UNLIMITED);
    expect(JSON.stringify(run.kubernetes.api.writes)).not.toContain('512Mi');
    expect(warnings()).toEqual([expect.stringContaining('spec.pod.resources.limits.memory')]);
  });

  it('gets no default beside a claim that was bound by hand', async () => {
    const metadata = { ...CLUSTER, name: 'data-c0-0' };
    const claim = { metadata, spec: { volumeName: 'retained' }, status: { phase: 'Bound' } };
    run.kubernetes.api.put(CLAIMS, claim, 'user');
    run.kubernetes.applyClusters(1);
    await run.until(() => statefulSet() !== undefined);
    expect(resources()).toEqual(UNLIMITED);
  });

  it('gets no default if it adopts a later member through a claim that was bound by hand', async () => {
    const { api } = run.kubernetes;
    const metadata = { ...CLUSTER, name: 'data-c0-1' };
    const claim = { metadata, spec: { volumeName: 'retained' }, status: { phase: 'Bound' } };
    api.put(CLAIMS, claim, 'user');
    const annotations = { [ANNOTATIONS.adoptClusterId]: 'earlier' };
    api.put(
      ATOMIC_CLUSTER,
      { metadata: { ...CLUSTER, annotations }, spec: { tls: { mode: 'Disable' } } },
      'user',
    );
    await run.until(() => statefulSet() !== undefined);
    expect(resources()).toEqual(UNLIMITED);
  });

  it('gets no default if it adopts volumes', async () => {
    await apply({ pod: { resources: LARGE } });
    const { api } = run.kubernetes;
    const clusterId = run.kubernetes.cluster(0)?.status?.clusterID ?? '';
    api.remove(ATOMIC_CLUSTER, CLUSTER);
    api.remove(STATEFUL_SETS, CLUSTER);
    for (const { metadata } of api.peekAll(PODS)) api.remove(PODS, metadata);
    const annotations = { [ANNOTATIONS.adoptClusterId]: clusterId };
    api.put(ATOMIC_CLUSTER, { metadata: { ...CLUSTER, annotations }, spec: {} }, 'user');
    await run.until(() => statefulSet() !== undefined);
    expect(resources()).toEqual(UNLIMITED);
  });
});

describe('a cluster with the default', () => {
  beforeEach(() => apply());

  it('keeps its pods after a lost status, and when a user gets a limit', async () => {
    const before = pods();
    const cluster = { ...run.kubernetes.cluster(0), metadata: CLUSTER, status: {} };
    run.kubernetes.api.put(ATOMIC_CLUSTER, cluster);
    await settle();
    await apply(LIMITED_USER);
    expect(resources()).toEqual(DEFAULT);
    expect(pods()).toEqual(before);
  });

  it('keeps it through hibernation and a new StatefulSet for its pods', async () => {
    run.kubernetes.applyClusters(1, { hibernate: true });
    await run.until(() => pods().length === 0);
    await apply();
    await run.kubernetes.api.delete(STATEFUL_SETS, CLUSTER, { propagationPolicy: 'Orphan' });
    await settle();
    expect(resources()).toEqual(DEFAULT);
  });

  it('keeps it if its StatefulSet and all pods are gone', async () => {
    run.kubernetes.applyClusters(1, { hibernate: true });
    await run.until(() => pods().length === 0);
    await run.step();
    run.kubernetes.api.remove(STATEFUL_SETS, CLUSTER);
    await apply();
    expect([resources(), warnings()]).toEqual([DEFAULT, []]);
  });

  it('keeps it for a budget that fits, and warns when a larger one ends it', async () => {
    await apply({ raft: { memoryBudgetMiB: 172 } });
    expect([resources(), warnings()]).toEqual([DEFAULT, []]);
    await apply({ raft: { memoryBudgetMiB: 173 } });
    expect(resources()).toEqual(UNLIMITED);
    expect(warnings()).toHaveLength(1);
  });

  it('does not shrink after it has run with more memory', async () => {
    await apply({ pod: { resources: LARGE } });
    expect(resources()).toEqual({ requests: { cpu: '100m' }, ...LARGE });
    await apply();
    expect(resources()).toEqual(UNLIMITED);
    expect(warnings()).toHaveLength(1);
  });

  it.each<[Spec, string]>([
    [{}, 'raise spec.pod.resources.limits.memory'],
    [inTemplate(LARGE), 'raise spec.podTemplate.spec.containers[0].resources.limits.memory'],
    [{ raft: { memoryBudgetMiB: 10 } }, 'raise spec.raft.memoryBudgetMiB'],
  ])('names the field to raise when the budget of %j is full', async (spec, remedy) => {
    await apply(spec);
    const full = { kind: 'MemoryFull', peer: '', active: true, message: 'the budget is used up' };
    run.kubernetes.members.problems.set('c0-0', [full]);
    await run.until(() => run.kubernetes.problem('MemoryFull') !== '');
    expect(run.kubernetes.problem('MemoryFull')).toContain(remedy);
  });
});

describe('a memory limit', () => {
  const limited = (memory: string): Spec => ({ pod: { resources: { limits: { memory } } } });
  const limit = () => resources()?.limits?.['memory'];

  async function refusalOf(spec: Spec): Promise<string | undefined> {
    const before = [pods(), resources()];
    run.kubernetes.applyClusters(1, spec);
    for (let second = 0; second < 10; second++) await run.step();
    expect([pods(), resources()]).toEqual(before);
    expect(run.kubernetes.condition('Ready')?.status).toBe('False');
    return run.kubernetes.condition('Ready')?.message;
  }

  it('that cannot hold the keys is refused with the needed size', async () => {
    await apply();
    run.kubernetes.members.usedBytes = 44 * 2 ** 20;
    for (const memory of ['512m', '80Mi', '96Mi', '255Mi']) {
      expect(await refusalOf(limited(memory))).toContain(
        `spec.pod.resources.limits.memory: ${memory} is too little for 44 MiB of keys: set at least 256Mi`,
      );
    }
    expect(await refusalOf(inTemplate({ limits: { memory: '96Mi' } }))).toContain('podTemplate');
    expect(await refusalOf({ ...limited('96Mi'), raft: { memoryBudgetMiB: 50 } })).toContain(
      '146Mi',
    );
    await apply(limited('256Mi'));
    expect(limit()).toBe('256Mi');
  });

  it('is checked if it is the first, and passes if it stays or rises', async () => {
    await apply({ pod: { resources: { requests: { memory: '128Mi' } } } });
    run.kubernetes.members.usedBytes = 2 ** 30;
    expect(await refusalOf(limited('1Gi'))).toContain('set at least 2216Mi');
    await apply(limited('3Gi'));
    run.kubernetes.members.usedBytes = 2 ** 33;
    await apply(limited('4Gi'));
    expect(limit()).toBe('4Gi');
  });

  it('waits, without a stall, until the usage is known', async () => {
    await apply();
    run.kubernetes.members.usedBytes = undefined;
    expect(await refusalOf(limited('256Mi'))).toContain('report its memory use');
    expect(run.kubernetes.condition('Stalled')?.status).not.toBe('True');
    run.kubernetes.members.usedBytes = 0;
    await settle();
    expect(limit()).toBe('256Mi');
  });

  it('of 512m starts no pod', async () => {
    expect(await refusalOf(limited('512m'))).toMatch(/too little for a server: set at least 80Mi/);
  });
});
