// The operator of the latest release begins an operation, and is replaced by this one after one of
// its writes. The outcome must be the same as if the release had finished the operation itself.
import { beforeAll, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../operator/api/atomic-backup.ts';
import { TLS_MODES } from '../../operator/api/cluster/tls.ts';
import { isFinal } from '../../operator/recovery/phases/step-of.ts';
import { JOBS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import type { StatefulSetObject } from '../../operator/observation/kubernetes-objects.ts';
import { budget } from '../support/budget.ts';
import {
  BackupRecoveryWorld,
  SOURCE,
  WITH_BACKUPS,
  WITH_POLICY,
} from '../support/operator/backup-recovery-world.ts';
import { FakeBackupJobs } from '../support/operator/fake-backup-jobs.ts';
import { copiedDisk, RESTORED_CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { ALLOWED_OVERRIDES } from '../support/operator/overrides.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';
import type { RunningOperator } from '../support/operator/running-operator.ts';
import { listed, ORDERS } from '../support/operator/sequence-rules.ts';
import { TlsRun } from '../support/operator/tls-run.ts';
import { releasedOperator } from '../support/releases/released-operator.ts';
import { LATEST_RELEASE } from '../support/releases/releases.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';

/** The upgrade follows each write of a Job, and each n-th of the other writes. */
const STRIDE = budget({ short: 8, long: 1 });
const FEATURES = { users: [{ name: 'shop' }], resp: { enabled: true } };

/** Prepares a cluster, calls `begin`, and runs an operation to its successful end. */
type Scenario = (run: RestoreRun, begin: () => void) => Promise<void>;

let released: typeof RunningOperator;
beforeAll(async () => {
  released = await releasedOperator(LATEST_RELEASE);
});

async function pass(run: RestoreRun, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await run.step();
}

/** Waits for a Job, and leaves it unfinished for long enough that a new operator finds it so. */
async function untilJobRuns(run: RestoreRun, jobs: FakeBackupJobs): Promise<void> {
  await run.until(() => jobs.active.length > 0);
  await pass(run, 5);
}

const backup: Scenario = async (run, begin) => {
  const { api } = run.kubernetes;
  const jobs = new FakeBackupJobs(api, run.clock);
  run.kubernetes.applyClusters(1, { ...FEATURES, ...WITH_BACKUPS });
  await run.untilReady();
  begin();
  const metadata = { namespace: 'demo', name: 'manual' };
  api.put(ATOMIC_BACKUP, { metadata, spec: { clusterName: 'c0' } }, 'user');
  await untilJobRuns(run, jobs);
  jobs.succeed();
  const status = () => api.peek<AtomicBackupObject>(ATOMIC_BACKUP, metadata)?.status;
  await run.until(() => status()?.phase === 'Complete');
  expect([status()?.location?.s3?.url]).toEqual(jobs.stored);
};

const range: Scenario = async (run, begin) => {
  const { kubernetes } = run;
  const jobs = new FakeBackupJobs(kubernetes.api, run.clock);
  const grant = async (ceiling: bigint): Promise<void> => {
    await untilJobRuns(run, jobs);
    kubernetes.members.sequences = [listed({ ceiling })];
    jobs.succeed();
    await run.until(() => kubernetes.api.peekAll(JOBS).length === 0);
    await run.until(() => kubernetes.condition('SequencesReady')?.reason === 'Protected');
  };
  kubernetes.members.sequences = [listed({ state: 'closed', ceiling: 0n })];
  kubernetes.applyClusters(1, { ...FEATURES, ...WITH_BACKUPS, sequences: [ORDERS] });
  await grant(1_000n);
  await run.untilReady();
  begin();
  kubernetes.members.sequences = [listed({ highest: 600n })];
  await grant(2_000n);
};

/** Until it has an ID, a cluster is new, and gets the defaults of the upgraded operator. */
function beginAtClusterId({ kubernetes }: RestoreRun, begin: () => void): void {
  kubernetes.beforeRequest = () => {
    if (kubernetes.cluster(0)?.status?.clusterID === undefined) begin();
    return undefined;
  };
}

const restoreOfBackup: Scenario = async (run, begin) => {
  run.create({ location: { s3: { url: 's3://backups' } } }, FEATURES);
  beginAtClusterId(run, begin);
  await run.untilReady();
  expect([...run.jobs.staged]).toEqual([['data-c0-0', 's3://backups/newest']]);
  expect(run.kubernetes.cluster(0)?.status?.restore).toMatchObject({ counters: 7 });
};

const restoreOfVolumes: Scenario = async (run, begin) => {
  const newest = copiedDisk(1, { lastLog: { term: 3, index: 9 } });
  run.copyVolumes('c0', [copiedDisk(0), newest, copiedDisk(2)]);
  run.create({ volumes: {} });
  beginAtClusterId(run, begin);
  await run.untilReady();
  expect([...run.jobs.staged]).toEqual([['data-c0-1', newest.peerId]]);
};

function recovery(from: 'backup' | 'survivor'): Scenario {
  return async (run, begin) => {
    const world = new BackupRecoveryWorld(run.kubernetes);
    run.kubernetes.applyClusters(1, WITH_POLICY);
    await run.untilReady();
    begin();
    if (from === 'backup') world.apply({ fromBackup: 'latest' });
    else run.kubernetes.loseNodes(1, 2);
    let approvedPlanHash: string | undefined;
    await run.until(() => {
      world.run();
      const { state, plan } = world.status;
      // Only the first plan is approved, so its hash must stay valid after the upgrade.
      if (state === 'Planned')
        world.apply({ approvedPlanHash: (approvedPlanHash ??= plan?.hash ?? '') });
      if (state === 'ReadOnly') world.apply({ resolution: 'Reopen' });
      return isFinal(state);
    });
    expect(world.status).toMatchObject({ state: 'Completed' });
    const group = {
      lineage: world.status.plan?.newLineage,
      ...(from === 'backup' && { source: SOURCE }),
    };
    expect(world.disks).toMatchObject([{ group }, { group }, { group }]);
    expect(world.violations).toEqual([]);
  };
}

/** Runs a scenario, and upgrades the operator after the request with this number. */
async function play(scenario: Scenario, upgradeAfter: number) {
  await using run = new RestoreRun(released);
  const { api } = run.kubernetes;
  run.kubernetes.enableRevisions();
  run.killAfter = upgradeAfter;
  let first = 0;
  await scenario(run, () => {
    first = api.requests.length;
  });
  const last = api.requests.length;
  await pass(run, 10);
  await run.untilReady();
  expect(run.kills).toBe(upgradeAfter === Infinity ? 0 : 1);
  const writes = api.writes.filter(({ number, type }) => number > first && type.kind !== 'Event');
  const stops = writes.filter(
    ({ verb, type }) => type.kind === 'Pod' && ['delete', 'evict'].includes(verb),
  );
  expect(stops.filter(({ key }) => /^c0-\d$/.test(key?.name ?? ''))).toEqual([]);
  return {
    writes: writes.filter(({ number }) => number <= last),
    outcome: {
      template: api.peek<StatefulSetObject>(STATEFUL_SETS, RESTORED_CLUSTER)?.spec?.template,
      jobsCreated: writes.filter(({ verb, type }) => verb === 'create' && type.kind === 'Job')
        .length,
    },
  };
}

it.each([
  ['a backup', backup],
  ['a range Job', range],
  ['a restore from a backup', restoreOfBackup],
  ['a restore from volumes', restoreOfVolumes],
  ['a recovery from a backup', recovery('backup')],
  ['a recovery from a survivor', recovery('survivor')],
])(
  'an upgraded operator completes %s, repeats no Job and restarts no member',
  async (_, scenario) => {
    const { writes, outcome: expected } = await play(scenario, Infinity);
    const points = writes.filter(({ type }, at) => type.kind === 'Job' || at % STRIDE === 0);
    expect(points.length).toBeGreaterThan(1);
    for (const { number, verb, type } of points) {
      const after = `request ${number}: ${verb} ${type.kind}`;
      const { outcome } = await play(scenario, number);
      expect({ after, ...outcome }).toEqual({ after, ...expected });
    }
  },
);

async function passWithPods(run: RestoreRun, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await run.step();
    run.kubernetes.runControllers();
  }
}

/** Upgrades the operator of a stalled cluster, which must stay stalled and keep its pods. */
async function upgradeWhileStalled(run: RestoreRun, reason: 'HistoryConflict' | 'RolloutFailed') {
  const { kubernetes } = run;
  const state = () => ({
    pods: kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid),
    reason: kubernetes.condition('Stalled')?.reason,
    since: kubernetes.condition('Stalled')?.lastTransitionTime,
    conflict: kubernetes.cluster(0)?.status?.historyConflict,
  });
  const before = state();
  expect([before.reason, kubernetes.problem(reason)]).toEqual([reason, '']);
  // A stalled operator makes few requests, and this one ends it.
  run.killAfter = 0;
  await passWithPods(run, 90);
  expect([run.kills, state()]).toEqual([1, before]);
  expect(kubernetes.problem(reason)).not.toBe('');
  const types = kubernetes.cluster(0)?.status?.conditions?.map(({ type }) => type);
  expect(types).toEqual(['Ready', 'Available', 'Reconciling', 'Stalled', 'UsersReady']);
}

it('an upgraded operator keeps a history conflict until it is accepted', async () => {
  await using run = new RestoreRun(released);
  const { kubernetes } = run;
  kubernetes.applyClusters(1);
  await run.untilReady();
  const conflict = { kind: 'HistoryConflict', peer: '', active: true, message: 'it differs' };
  kubernetes.members.problems.set('c0-1', [conflict]);
  await pass(run, 10);
  kubernetes.members.problems.clear();
  await upgradeWhileStalled(run, 'HistoryConflict');
  const id = kubernetes.cluster(0)?.status?.historyConflict?.id;
  const metadata = { annotations: { [ANNOTATIONS.acceptHistory]: id } };
  await kubernetes.api.patch(ATOMIC_CLUSTER, RESTORED_CLUSTER, { body: { metadata } });
  await run.untilReady();
});

it('an upgraded operator does not try a failed rollout again', async () => {
  await using run = new RestoreRun(released);
  const { kubernetes } = run;
  kubernetes.enableRevisions();
  kubernetes.applyClusters(1);
  await run.untilReady();
  kubernetes.failScheduling('0/3 nodes are available: 3 Insufficient memory');
  kubernetes.applyClusters(1, { version: '1.1.0' });
  while (kubernetes.cluster(0)?.status?.failedTemplate === undefined) await passWithPods(run, 1);
  kubernetes.failScheduling(undefined);
  kubernetes.replacePods('c0-2');
  await passWithPods(run, 30);
  await upgradeWhileStalled(run, 'RolloutFailed');
  kubernetes.applyClusters(1);
  await run.untilReady();
});

// The hash of a template depends on the order of its keys. The API server sorts them by name.
const TOLERATION = { effect: 'NoExecute', key: 'pool', operator: 'Exists', tolerationSeconds: 60 };
const TERM = { matchExpressions: [{ key: 'pool', operator: 'In', values: ['counters'] }] };
const SCHEDULING = {
  affinity: {
    nodeAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [{ preference: TERM, weight: 1 }],
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [TERM] },
    },
  },
  // The second order fails the test even if a parser lists the keys by name.
  tolerations: [TOLERATION, { value: 'yes', key: 'spot', effect: 'NoSchedule' }],
};
const SIDECAR = { image: 'example:1', name: 'sidecar', resources: { requests: { cpu: 0.5 } } };
const SERVER = { name: 'server', resources: { limits: { memory: '1024Mi' } } };
const TWO_NOTATIONS = {
  pod: { resources: { limits: { memory: '1Gi' } } },
  podTemplate: { spec: { containers: [SERVER] } },
};

it.each<[string, object]>([
  ['tolerations and an affinity', { pod: SCHEDULING }],
  ['cpu: 0.5', { podTemplate: { spec: { containers: [SIDECAR] } } }],
  ['hostNetwork: false', { podTemplate: { spec: { hostNetwork: false } } }],
  ['every kind of override', ALLOWED_OVERRIDES],
  ['one limit in two notations', TWO_NOTATIONS],
])('an upgraded operator accepts %s, and keeps the hash of the template', async (_, spec) => {
  await using run = new RestoreRun(released);
  const { kubernetes } = run;
  const applied = () => kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, RESTORED_CLUSTER);
  kubernetes.applyClusters(1, spec);
  await run.untilReady();
  const before = applied();
  run.killAfter = 0;
  // Only the new operator can report the new generation as ready.
  kubernetes.applyClusters(1, { ...spec, memberLossGracePeriod: '20m' });
  await pass(run, 10);
  expect(run.kills).toBe(1);
  expect(applied()).toEqual(before);
  expect(kubernetes.condition('Ready')).toMatchObject({ status: 'True', observedGeneration: 2 });
});

it.each(TLS_MODES)(
  'the TLS mode %s and the Secrets outlast an upgrade and a downgrade',
  async (mode) => {
    await using run = new TlsRun(released);
    const spec = mode === 'Require' ? {} : { tls: { mode } };
    const state = () => [
      run.pods().map(({ metadata }) => metadata.uid),
      run.modes(),
      run.credentials(),
    ];
    await run.apply(spec);
    const before = state();
    expect(run.modes()).toEqual([mode]);
    // Only the next operator can report a new generation as ready.
    for (const [next, memberLossGracePeriod] of [
      [undefined, '20m'],
      [released, '30m'],
    ] as const) {
      await run.replaceOperator(next);
      await run.apply({ ...spec, memberLossGracePeriod });
      await run.pass(30);
      expect(state()).toEqual(before);
    }
  },
);
