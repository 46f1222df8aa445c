// Every kind of Job under every kind of failure, with the whole operator.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER_RECOVERY } from '../../operator/api/atomic-cluster-recovery.ts';
import { JOB_KINDS, type JobKind } from '../../operator/api/names.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import { JOB_POLICIES } from '../../operator/jobs/policies.ts';
import type { ContainerExit, PodObject } from '../../operator/observation/kubernetes-objects.ts';
import type { RecoveryObject } from '../../operator/recovery/recovery-object.ts';
import { CORE_EVENTS, JOBS, PODS } from '../../operator/resources/resource-types.ts';
import { containerStatus } from '../support/kubernetes/fixtures.ts';
import { BackupRecoveryWorld } from '../support/operator/backup-recovery-world.ts';
import { BackupRig, BUCKET } from '../support/operator/backup-rig.ts';
import { exitWith, FakeRestoreJobs } from '../support/operator/fake-restore-jobs.ts';
import { listed, ORDERS } from '../support/operator/sequence-rules.ts';

const CAUSE = 'the true cause';
const UNSCHEDULED = { conditions: [{ type: 'PodScheduled', status: 'False', message: CAUSE }] };
const DENIED = exitWith({ ok: false, reason: 'AccessDenied', message: CAUSE });
const SUCCESS = exitWith({
  ok: true,
  location: 's3://bucket/daily/id/20260101T000000Z-1',
  sizeBytes: 1,
  index: 2,
  counters: 1,
  identity: { term: 1, digest: 'abc' },
  warnings: [],
});

let rig: BackupRig;
let success: ContainerExit;
beforeEach(() => {
  rig = new BackupRig();
  rig.start();
  success = SUCCESS;
});
afterEach(() => rig.stop());

const pass = (seconds: number) => rig.clock.advance(seconds * 1_000);
const recovery = () => rig.api.peekAll<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY)[0];

type Scenario = {
  /** Brings the operator to create one Job of the kind. */
  readonly start: () => Promise<void>;
  /** Returns the status in which a user reads about the Job. */
  readonly status: () => unknown;
  /** Part of that status after a success. */
  readonly done: string;
};

const SCENARIOS: Readonly<Record<JobKind, Scenario>> = {
  backup: {
    start: async () => {
      await rig.createReady({ suspend: true });
      await rig.request('manual');
    },
    status: () => rig.state('manual'),
    done: 'Complete/Verified',
  },
  restore: {
    start: async () => {
      rig.kubernetes.applyClusters(1, { bootstrap: { restoreFrom: { location: BUCKET } } });
      await pass(5);
    },
    status: () => rig.kubernetes.cluster(0)?.status,
    done: '"counters":1',
  },
  recovery: {
    start: async () => {
      await rig.createReady({ suspend: true });
      new BackupRecoveryWorld(rig.kubernetes).apply({ fromBackup: 'latest' });
      await pass(5);
    },
    status: () => recovery()?.status,
    done: '"digest":"abc"',
  },
  ranges: {
    start: async () => {
      rig.kubernetes.members.sequences = [listed({})];
      rig.configure({ suspend: true }, { sequences: [ORDERS], users: [{ name: 'shop' }] });
      await pass(3);
      new FakeRestoreJobs(rig.kubernetes).run();
      await pass(10);
    },
    status: () => rig.kubernetes.condition('SequencesReady'),
    done: 'Protected',
  },
  reader: {
    start: async () => {
      const disasterRecovery = { quorumLossGracePeriod: '15s' };
      await rig.createReady({ suspend: true }, { replicas: 3, disasterRecovery });
      await pass(40);
      const { members } = rig.kubernetes;
      const key = { namespace: 'demo', name: 'c0-2' };
      const { metadata = key, status } = rig.api.peek<PodObject>(PODS, key) ?? {};
      const server = members.connect(status?.podIP ?? '', () => '');
      const replica = await server.replica({ verify: true, timeoutMs: 1_000 });
      success = { exitCode: 0, message: JSON.stringify([{ ...replica, state: 'INSPECT' }]) };
      members.silent.add('c0-1').add('c0-2');
      const conditions = [{ type: 'PodScheduled', status: 'False' }];
      rig.api.put(PODS, { metadata, status: { conditions } });
      await pass(45);
    },
    status: () => recovery()?.status,
    done: 'its volume was read',
  },
};

const exit = (terminated: ContainerExit) => rig.jobs.addPod({ terminated });

function exitBesideProxy(terminated: ContainerExit): PodObject {
  const containerStatuses = [
    containerStatus('proxy', { state: { running: {} } }),
    containerStatus('job', { state: { terminated } }),
  ];
  return rig.jobs.addPod({}, { phase: 'Running', containerStatuses });
}

function warn(reason: string): void {
  const event = { metadata: { namespace: 'demo', name: 'event' }, reason, message: CAUSE };
  rig.api.put(CORE_EVENTS, event);
}

function reject(rejected: string): void {
  const error = new ApiError(CAUSE, { code: 403 });
  rig.kubernetes.beforeRequest = ({ verb, type }) =>
    verb === rejected && type === JOBS ? error : undefined;
}

/** Lets time pass without an operator, and then lets a new one act. */
async function restartAfter(delayMs: number): Promise<void> {
  await rig.stop();
  await rig.clock.advance(delayMs);
  rig.start();
  await pass(25);
}

describe.each(JOB_KINDS)('a %s Job', (kind) => {
  const { start, status, done } = SCENARIOS[kind];
  const { deadlinesMs, pods, retryMs } = JOB_POLICIES[kind];
  const report = () => JSON.stringify(status());
  let uid: string | undefined;

  beforeEach(async () => {
    await start();
    ({ uid } = rig.jobs.only.metadata);
  });

  function removePods(): void {
    const labelSelector = `app.kubernetes.io/component=${kind}`;
    for (const pod of rig.api.peekAll(PODS, { labelSelector })) rig.api.remove(PODS, pod.metadata);
  }

  /** A backup has failed for good. Any other Job has been replaced by one that can succeed. */
  async function expectEnd(cause: string): Promise<void> {
    expect(report()).toContain(cause);
    if (kind === 'backup') {
      expect(rig.phases()).toEqual({ manual: 'Failed' });
      return;
    }
    expect(rig.jobs.only.metadata.uid).not.toBe(uid);
    exit(success);
    await rig.poll();
    expect(report()).toContain(done);
    expect(report()).not.toContain(cause);
  }

  it.each([
    ['reports an error', CAUSE, () => exit(DENIED)],
    ['reports an error beside a proxy', CAUSE, () => exitBesideProxy(DENIED)],
    ['crashes', CAUSE, () => exit({ exitCode: 1, message: CAUSE })],
    ['runs out of memory', 'jobResources', () => exit({ exitCode: 137, reason: 'OOMKilled' })],
    ['is evicted', CAUSE, () => rig.jobs.addPod({}, { phase: 'Failed', message: CAUSE })],
  ])('that %s keeps its cause after its pod and the operator', async (_, cause, fail) => {
    for (let attempt = 0; attempt < pods; attempt++) fail();
    await rig.poll();
    expect(report()).toContain(cause);
    expect(rig.jobs.only.metadata.uid).toBe(uid);
    removePods();
    await restartAfter(retryMs ?? 0);
    await expectEnd(cause);
  });

  it.each([
    ['finds no node', 'unscheduled', CAUSE, () => rig.jobs.addPod({}, UNSCHEDULED)],
    ['lacks its image', 'starting', CAUSE, () => rig.jobs.addPod({ waiting: { reason: CAUSE } })],
    [
      'gets no pod',
      'starting',
      CAUSE,
      () => {
        warn('FailedCreate');
      },
    ],
    ['is on a dead node', 'starting', 'starting for too long', () => rig.jobs.addPod({})],
    ['hangs', 'running', 'running for too long', () => rig.jobs.addPod({ running: {} })],
  ] as const)(
    'that %s is deleted at the deadline of the phase %s',
    async (_, phase, cause, block) => {
      block();
      await rig.poll();
      expect(rig.jobs.only.metadata.uid).toBe(uid);
      await restartAfter(deadlinesMs[phase]);
      expect(rig.jobs.active.map(({ metadata }) => metadata.uid)).not.toContain(uid);
      await expectEnd(cause);
    },
  );

  it.each([
    ['DeadlineExceeded', UNSCHEDULED],
    [
      'BackoffLimitExceeded',
      { conditions: [{ type: 'DisruptionTarget', status: 'True', message: CAUSE }] },
    ],
  ])('whose pod Kubernetes deletes before %s keeps its cause', async (reason, podStatus) => {
    rig.jobs.addPod({}, podStatus);
    await rig.poll();
    removePods();
    rig.jobs.end('Failed', reason);
    await rig.poll();
    await restartAfter(retryMs ?? 0);
    await expectEnd(CAUSE);
  });

  it('that Kubernetes rejects is reported', async () => {
    reject('create');
    rig.api.remove(JOBS, rig.jobs.only.metadata);
    if (kind === 'backup') await rig.request('second');
    await rig.poll();
    expect(kind === 'backup' ? rig.state('second') : report()).toContain(CAUSE);
  });

  it('that is deleted is created again, unless it is a backup', async () => {
    rig.api.remove(JOBS, rig.jobs.only.metadata);
    await rig.poll();
    expect(rig.jobs.active).toHaveLength(kind === 'backup' ? 0 : 1);
  });

  it('that succeeds beside a proxy is suspended in the write that records its result', async () => {
    const suspensions: unknown[] = [];
    rig.kubernetes.afterRequest = ({ type, body }) => {
      if (type !== JOBS || !JSON.stringify(body ?? {}).includes('"suspend":true')) return undefined;
      suspensions.push(body);
      removePods();
      return new ApiError('the response was lost', { code: 0 });
    };
    exitBesideProxy(success);
    await rig.poll();
    expect(suspensions).toHaveLength(1);
    expect(report()).toContain(done);
  });

  it('that fails beside a proxy has its pod ended', async () => {
    const { metadata } = exitBesideProxy(DENIED);
    await rig.poll();
    expect(rig.api.peek(PODS, metadata)).toHaveProperty('spec.activeDeadlineSeconds', 1);
  });

  it('that fails beside a proxy and cannot be annotated has its pod ended', async () => {
    reject('patch');
    const patches: unknown[] = [];
    rig.kubernetes.afterRequest = ({ type, body }) => {
      if (type === PODS) patches.push(body);
      return undefined;
    };
    exitBesideProxy(DENIED);
    await rig.poll();
    expect(JSON.stringify(patches)).toContain('"activeDeadlineSeconds":1');
  });

  it('that cannot be annotated still succeeds', async () => {
    reject('patch');
    exit(success);
    await rig.poll();
    expect(report()).toContain(done);
  });
});

it('gives the next pod of a backup its own time to start', async () => {
  await SCENARIOS.backup.start();
  await rig.stop();
  exit(DENIED);
  await restartAfter(JOB_POLICIES.backup.deadlinesMs.starting);
  expect(rig.state('manual')).toMatch(/^Running\/Retrying/);
});

it.each([
  ['its proxy crashes', 'Running', 1, true],
  ['it is evicted', 'Failed', 0, true],
  ['its proxy exits too', 'Running', 0, false],
])('takes no second backup if a pod succeeds and then %s', async (_, phase, exitCode, suspends) => {
  await SCENARIOS.backup.start();
  const containerStatuses = [
    containerStatus('proxy', { state: { terminated: { exitCode } } }),
    containerStatus('job', { state: { terminated: SUCCESS } }),
  ];
  rig.jobs.addPod({}, { phase, containerStatuses });
  await rig.poll();
  expect(rig.phases()).toEqual({ manual: 'Complete' });
  expect('suspend' in rig.jobs.only.spec).toBe(suspends);
});

it.each([0, 403, 500])('reports code %i for a new range Job, and waits to retry', async (code) => {
  await SCENARIOS.ranges.start();
  let attempts = 0;
  rig.kubernetes.beforeRequest = ({ verb, type }) => {
    if (verb !== 'create' || type !== JOBS) return undefined;
    attempts++;
    return new ApiError(CAUSE, { code });
  };
  rig.api.remove(JOBS, rig.jobs.only.metadata);
  await pass(19);
  expect(rig.kubernetes.condition('SequencesReady')?.message).toContain(CAUSE);
  expect(attempts).toBe(2);
});

it('ends the pod of a Job whose recovery was deleted', async () => {
  await SCENARIOS.recovery.start();
  rig.api.remove(ATOMIC_CLUSTER_RECOVERY, { namespace: 'demo', name: 'back' });
  await rig.poll();
  exitBesideProxy(SUCCESS);
  await rig.poll();
  expect(rig.jobs.only).toHaveProperty('spec.suspend', true);
});
