import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { ReplicaStatus } from '../../client/admin/index.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import type { StatefulSetObject } from '../../operator/observation/kubernetes-objects.ts';
import type { ConnectReplica } from '../../operator/observation/group/replicas.ts';
import { ANNOTATIONS, commonLabels, LABELS, peerId } from '../../operator/api/names.ts';
import {
  CLAIMS,
  JOBS,
  PODS,
  SERVICES,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import type { GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import { FakeClock } from '../support/kubernetes/fake-clock.ts';
import { recordingLogger } from '../support/kubernetes/recording-logger.ts';
import { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { stepUntilSettled } from '../support/operator/settling.ts';

const SECOND_MS = 1_000;
const CLUSTER = { namespace: 'demo', name: 'c0' };
const LEADER = peerId(CLUSTER, 0);
const FOLLOWER = peerId(CLUSTER, 2);
const THREE_MEMBERS = { replicas: 3, services: ['c0-0', 'c0-1', 'c0-2'] };

type Forge<Report> = (report: Report) => Partial<Report>;

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator;
let logger: ReturnType<typeof recordingLogger>;
/** The fields that a server replaces in its reports, by peer ID. */
let statuses: Map<string, Forge<ReplicaStatus>>;
let disks: Map<string, Forge<GetReplicaResponse>>;

beforeEach(() => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
  logger = recordingLogger();
  statuses = new Map();
  disks = new Map();
  operator = new RunningOperator({ api: kubernetes.api, clock, connect, logger });
});

afterEach(async () => {
  await operator.stop();
  expect(logger.lines.filter(({ level }) => level === 'error')).toEqual([]);
});

const connect: ConnectReplica = (...args) => {
  const server = kubernetes.members.connect(...args);
  return {
    ...server,
    status: async (options) => {
      const report = await server.status(options);
      return { ...report, ...statuses.get(report.peerId)?.(report) };
    },
    replica: async (options) => {
      const report = await server.replica(options);
      return { ...report, ...disks.get(report.peerId)?.(report) };
    },
  };
};

async function settle(spec: Parameters<FakeKubernetes['applyClusters']>[1] = {}): Promise<void> {
  kubernetes.applyClusters(1, spec);
  expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
}

function members(): { readonly replicas: number | undefined; readonly services: string[] } {
  const names = kubernetes.api.peekAll(SERVICES).map(({ metadata }) => metadata.name);
  return {
    replicas: kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER)?.spec?.replicas,
    services: names.filter((name) => /^c0-\d+$/.test(name)).sort(),
  };
}

function withVoter(ordinal: number): Forge<{ peers: string[] }> {
  return ({ peers }) => ({ peers: [...peers, peerId(CLUSTER, ordinal)] });
}

const PROBLEM = { kind: 'SyncStalled', peer: '', message: 'slow', active: true };

describe.each([
  ['the leader', LEADER, 'c0-0'],
  ['a follower', FOLLOWER, 'c0-2'],
])('an invalid status of %s', (_, peer, pod) => {
  it.each<[string, Forge<ReplicaStatus>]>([
    ['voter c0-60.demo.svc', withVoter(60)],
    ['voter c0-9.demo.svc', () => ({ outgoingPeers: [peerId(CLUSTER, 9)] })],
    ['voter c1-0.demo.svc', () => ({ peers: [peerId({ ...CLUSTER, name: 'c1' }, 0)] })],
    ['peers', () => ({ peers: [LEADER, LEADER] })],
    ['learners', () => ({ learners: Array.from({ length: 1_000 }, () => LEADER) })],
    ['problems', () => ({ problems: Array.from({ length: 1_000 }, () => PROBLEM) })],
    ['term', () => ({ term: -1 })],
    ['fence', () => ({ fence: Number.MAX_SAFE_INTEGER })],
    ['lineage', () => ({ lineage: 'a'.repeat(2_000) })],
    ['clusterId', () => ({ clusterId: 'two words' })],
    ['commitPosition', () => ({ commitPosition: 'nowhere' })],
  ])('stalls the cluster until it ends, and names the cause: %s', async (cause, forge) => {
    await settle();
    statuses.set(peer, forge);
    await clock.advance(6 * SECOND_MS);
    expect(members()).toEqual(THREE_MEMBERS);
    const stalled = kubernetes.condition('Stalled');
    expect(stalled).toMatchObject({ status: 'True', reason: 'InvalidReport' });
    expect(stalled?.message).toMatch(new RegExp(`^pod ${pod}: .*${cause}`));
    statuses.clear();
    await clock.advance(6 * SECOND_MS);
    expect(kubernetes.condition('Stalled')?.status).toBe('False');
  });
});

describe('a cluster with an invalid status', () => {
  it('does not keep another cluster from being created', async () => {
    await settle();
    statuses.set(LEADER, withVoter(999_999));
    await clock.advance(6 * SECOND_MS);
    kubernetes.applyClusters(2);
    expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
    expect(kubernetes.cluster(1)?.status?.voters).toBe(3);
    expect(members()).toEqual(THREE_MEMBERS);
  });

  it('gets the corrected image', async () => {
    await settle();
    statuses.set(LEADER, withVoter(60));
    await clock.advance(6 * SECOND_MS);
    kubernetes.applyClusters(1, { version: '1.0.1' });
    await clock.advance(6 * SECOND_MS);
    const { template } = kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER)?.spec ?? {};
    expect(template?.spec?.containers[0]?.image).toMatch(/:1\.0\.1$/);
  });
});

describe('a voter that has no pod and no claim', () => {
  it.each([
    ['with a leader', [], 3],
    ['without a leader', ['c0-1', 'c0-2'], 3],
    ['during a scale-up', [], 5],
  ])('gets no objects %s, even if it is only the next ordinal', async (_, silent, replicas) => {
    await settle();
    for (const pod of silent) kubernetes.members.silent.add(pod);
    const next = () => Math.max(replicas, members().replicas ?? 0);
    statuses.set(LEADER, (report) => withVoter(next())(report));
    kubernetes.applyClusters(1, { replicas });
    await clock.advance(30 * SECOND_MS);
    expect(members().replicas).toBeLessThanOrEqual(replicas);
    expect(members().services).toHaveLength(replicas);
  });

  it('is removed if it is real, also while an update waits for it', async () => {
    await settle({ replicas: 5 });
    await operator.stop();
    const body = { spec: { replicas: 3 } };
    await kubernetes.api.patch(STATEFUL_SETS, CLUSTER, { body });
    for (const name of ['c0-3', 'c0-4']) {
      kubernetes.members.silent.add(name);
      kubernetes.api.remove(CLAIMS, { ...CLUSTER, name: `data-${name}` });
    }
    kubernetes.applyClusters(1, { version: '1.0.1', memberLossGracePeriod: '1m' });
    operator = new RunningOperator({ api: kubernetes.api, clock, connect, logger });
    expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
    expect(kubernetes.cluster(0)?.status?.voters).toBe(3);
    expect(members()).toEqual(THREE_MEMBERS);
  });
});

describe('free text in a status', () => {
  it('is shortened and loses its control characters', async () => {
    await settle();
    const message = `red\u001b[31m\n${'x'.repeat(50_000)}`;
    statuses.set(FOLLOWER, () => ({ version: message, problems: [{ ...PROBLEM, message }] }));
    await clock.advance(6 * SECOND_MS);
    const text = JSON.stringify(kubernetes.cluster(0)?.status);
    expect(text).toContain('red\uFFFD[31m xxx');
    expect(text).not.toContain('\\u001b');
    expect(kubernetes.condition('Stalled')?.status).toBe('False');
  });
});

describe('an invalid disk report during a recovery', () => {
  it('names its member, and adds no member to the recovery', async () => {
    await settle({ disasterRecovery: { quorumLossGracePeriod: '15s' } });
    disks.set(LEADER, withVoter(60));
    for (const pod of ['c0-1', 'c0-2']) kubernetes.members.silent.add(pod);
    await clock.advance(40 * SECOND_MS);
    expect(kubernetes.condition('Stalled')?.message).toMatch(/^pod c0-0: .*voter c0-60/);
    expect(kubernetes.problem('QuorumLost')).not.toBe('');
    expect(members()).toEqual(THREE_MEMBERS);
  });
});

describe('objects with the labels of a cluster', () => {
  const labels = commonLabels('c0');

  it.each([60, 999_999])('are ignored if they have the ordinal %d', async (ordinal) => {
    const name = `c0-${String(ordinal)}`;
    kubernetes.api.put(CLAIMS, { metadata: { ...CLUSTER, name: `data-${name}`, labels } });
    kubernetes.api.put(PODS, { metadata: { ...CLUSTER, name, labels } });
    await settle();
    expect(members()).toEqual(THREE_MEMBERS);
  });

  it('cannot put a command into the remedy that a condition suggests', async () => {
    const annotations = { [ANNOTATIONS.clusterId]: 'a; echo hello' };
    const metadata = { ...CLUSTER, name: 'data-c0-0', labels, annotations };
    kubernetes.api.put(CLAIMS, { metadata });
    kubernetes.applyClusters(1);
    await clock.advance(6 * SECOND_MS);
    expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignDisks');
    expect(kubernetes.condition('Stalled')?.message).not.toContain('echo');
  });

  it('cannot make the operator delete the Job that a label names', async () => {
    kubernetes.api.put(JOBS, { metadata: { ...CLUSTER, name: 'payroll' } });
    const metadata = {
      ...CLUSTER,
      name: 'c0-x',
      labels: { ...labels, [LABELS.reader]: 'payroll' },
    };
    kubernetes.api.put(PODS, { metadata });
    await settle();
    expect(kubernetes.api.peekAll(JOBS)).toHaveLength(1);
  });
});

describe('a recorded status with an impossible member', () => {
  it('is corrected without a leader', async () => {
    await settle();
    for (const pod of THREE_MEMBERS.services) kubernetes.members.silent.add(pod);
    const recorded = kubernetes.cluster(0)?.status?.members ?? [];
    const forged = ['c0-60', 'other'].map((name) => ({ ...recorded[0], name }));
    const body = { status: { members: [...recorded, ...forged] } };
    await kubernetes.api.patch(ATOMIC_CLUSTER, CLUSTER, { body, subresource: 'status' });
    await clock.advance(6 * SECOND_MS);
    expect(kubernetes.cluster(0)?.status?.members).toHaveLength(3);
    expect(members()).toEqual(THREE_MEMBERS);
  });
});
