import { describe, expect, it } from '@jest/globals';
import { MembershipError } from '../../../../client/admin/index.ts';
import type {
  ClaimObject,
  ClusterObjects,
  PodObject,
  StatefulSetObject,
} from '../../../../operator/observation/kubernetes-objects.ts';
import {
  claimView,
  podView,
  statefulSetView,
} from '../../../../operator/observation/kubernetes-view.ts';
import { observe } from '../../../../operator/observation/observe.ts';
import { Replicas, type Replica } from '../../../../operator/observation/group/replicas.ts';
import { peerId } from '../../../../operator/api/names.ts';
import { GetReplicaResponse, GetStatusResponse } from '../../../../proto/gen/raft/v1/cli.ts';

const CLUSTER = { namespace: 'demo', name: 'c' };
const NOTHING: ClusterObjects = {
  cluster: { metadata: CLUSTER },
  statefulSet: undefined,
  pods: [],
  claims: [],
  volumes: undefined,
  nodes: undefined,
  nodesByName: undefined,
};
const NOW = new Date('2030-01-01T00:00:00Z');
const STOPPED = 'does not respond';

type ServerResponse = Partial<GetStatusResponse> | typeof STOPPED;

/** Observes a group in which pod `c-N` has address `N` and returns the given responses. */
async function groupSeen(
  responses: readonly ServerResponse[],
  confirmations: Readonly<Record<number, ServerResponse>>,
) {
  const respond = (response: ServerResponse | undefined): Promise<GetStatusResponse> =>
    response === undefined || response === STOPPED
      ? Promise.reject(new Error('silence'))
      : Promise.resolve(GetStatusResponse.fromPartial(response));
  const connect = (address: string): Replica => {
    const at = Number(address.split(':')[0]);
    const status: Replica['status'] = ({ linearizable }) =>
      respond(linearizable ? confirmations[at] : responses[at]);
    return { status, [Symbol.dispose]: () => undefined } as Replica;
  };
  const { group } = await observeWith(connect, responses.length);
  return group;
}

/** Observes `count` running pods whose servers are reached through `connect`. */
function observeWith(connect: (address: string) => Replica, count: number, objects = NOTHING) {
  const pods = Array.from({ length: count }, (_, at): PodObject => ({
    metadata: { ...CLUSTER, name: `c-${String(at)}` },
    status: { phase: 'Running', podIP: String(at) },
  }));
  return observe(
    { ...objects, pods },
    {
      replicas: new Replicas(CLUSTER, connect),
      fence: undefined,
      tlsChoice: { settings: undefined, record: 'Disable' },
      monitored: undefined,
      expansionRejection: () => undefined,
      operatorImage: { repository: 'servers', tag: '1' },
      now: NOW,
    },
  );
}

const statusOf = (ordinal: number, state: string, term: number): ServerResponse => ({
  peerId: peerId(CLUSTER, ordinal),
  state,
  term,
  peers: [peerId(CLUSTER, ordinal)],
});

describe('the leader', () => {
  const twoLeaders = [
    statusOf(0, 'LEADER', 3),
    statusOf(1, 'LEADER', 5),
    statusOf(2, 'FOLLOWER', 5),
  ];

  it('is the one with the highest term, with the status that a quorum confirmed', async () => {
    const group = await groupSeen(twoLeaders, {
      0: statusOf(0, 'LEADER', 3),
      1: statusOf(1, 'LEADER', 6),
    });
    expect(group).toMatchObject({ leader: 1, term: 6 });
  });

  it.each([
    ['no quorum confirms it', { 0: statusOf(0, 'LEADER', 3), 1: STOPPED }],
    ['its address was reassigned to another server', { 1: statusOf(2, 'LEADER', 6) }],
  ] as const)('is unknown when %s', async (_, confirmations) => {
    expect(await groupSeen(twoLeaders, confirmations)).toBeUndefined();
  });

  it('is unknown when only followers respond', async () => {
    const group = await groupSeen([statusOf(0, 'FOLLOWER', 3), STOPPED], {
      0: statusOf(0, 'LEADER', 3),
    });
    expect(group).toBeUndefined();
  });
});

describe('a server that cannot start from its disk', () => {
  const report = { peerId: peerId(CLUSTER, 0), incarnation: 'disk-0', corruption: 'a bit flipped' };

  it('has no member report and reports the corruption', async () => {
    const connect = (): Replica =>
      ({
        status: () =>
          Promise.reject(
            new MembershipError('EIO', 'a bit flipped', { number: 0, outcome: 'notProposed' }),
          ),
        replica: () => Promise.resolve(GetReplicaResponse.fromPartial(report)),
        [Symbol.dispose]: () => undefined,
      }) as unknown as Replica;
    const { pods, group } = await observeWith(connect, 1);
    expect(group).toBeUndefined();
    expect(pods[0]).toMatchObject({
      report: undefined,
      problem: 'its disk cannot be used: a bit flipped',
      corruption: { incarnation: 'disk-0', reason: 'a bit flipped' },
    });
  });
});

describe('a pod', () => {
  const problemAfter = (late: number) => {
    const deletionTimestamp = new Date(NOW.getTime() - late).toISOString();
    return podView('c', { metadata: { ...CLUSTER, name: 'c-1', deletionTimestamp } }, NOW)?.problem;
  };

  it('whose termination is overdue is reported with a remedy', () => {
    expect(problemAfter(29_000)).toBeUndefined();
    expect(problemAfter(30_000)).toContain('out-of-service');
  });
});

describe('a claim', () => {
  it.each([
    ['Bound', false],
    ['Lost', true],
  ])('that is %s: lost is %s', (phase, lost) => {
    const claim: ClaimObject = { metadata: { ...CLUSTER, name: 'data-c-1' }, status: { phase } };
    const objects = { ...NOTHING, claims: [claim] };
    expect(claimView(objects, claim)).toMatchObject({ ordinal: 1, lost });
  });

  const LVM = 'topology.topolvm.io/node';

  it.each<[string, string, Record<string, string | undefined>, boolean]>([
    ['a deleted host', 'kubernetes.io/hostname', { b: 'b' }, true],
    ['a deleted node of a local driver', LVM, { b: 'b', c: undefined }, true],
    ['an existing node of that driver', LVM, { a: 'a', b: 'b' }, false],
    ['a node whose driver has not started', LVM, { a: undefined, b: 'b' }, false],
    ['a label that no node has', LVM, { b: undefined }, false],
    ['an empty zone', 'topology.ebs.csi.aws.com/zone', { b: 'b' }, false],
    ['an empty hypervisor', 'example.com/node', { b: 'metal-2', c: 'metal-3' }, false],
  ])('whose volume is bound to %s', (_, key, labels, lost) => {
    const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: 'In', values: ['a'] }] }];
    const spec = { nodeAffinity: { required: { nodeSelectorTerms } } };
    const objects = {
      ...NOTHING,
      volumes: new Map([['v', { metadata: { name: 'v' }, spec }]]),
      nodes: new Set(Object.keys(labels)),
      listNodes: () =>
        Object.entries(labels).map(([name, value]) => ({
          metadata: { name, labels: value === undefined ? {} : { [key]: value } },
        })),
    };
    const claim = { metadata: { name: 'data-c-1' }, spec: { volumeName: 'v' } };
    expect(claimView(objects, claim)?.lost).toBe(lost);
  });
});

it.each([
  ['3 Insufficient memory', true],
  ['3 Too many pods', true],
  ['3 node(s) exceed max volume count', true],
  ['3 node(s) had untolerated taint(s)', false],
])('a pod that is unschedulable because of "%s": lacksRoom is %s', (cause, lacksRoom) => {
  const message = `0/3 nodes are available: ${cause}.`;
  const conditions = [{ type: 'PodScheduled', status: 'False', message }];
  const pod = { metadata: { name: 'c-0' }, status: { conditions } };
  expect(podView('c', pod, NOW)).toMatchObject({ lacksRoom });
});

describe('the update revision', () => {
  const set: StatefulSetObject = { metadata: { ...CLUSTER, generation: 2 } };

  it('is known only once the controller has observed the newest template', () => {
    const status = (observedGeneration: number) => ({
      replicas: 0,
      observedGeneration,
      updateRevision: 'c-2',
    });
    expect(statefulSetView({ ...set, status: status(1) })?.updateRevision).toBeUndefined();
    expect(statefulSetView({ ...set, status: status(2) })?.updateRevision).toBe('c-2');
    expect(statefulSetView(set)?.updateRevision).toBeUndefined();
  });
});

describe('the problems of a member', () => {
  it('include those that the leader reports about it, and omit unknown kinds', async () => {
    const problem = { peer: '', message: 'why', active: true };
    const reported = [
      [{ ...problem, kind: 'LogRegressed', peer: peerId(CLUSTER, 1) }],
      [
        { ...problem, kind: 'LogRegressed', active: false },
        { ...problem, kind: 'DiskFull' },
        { ...problem, kind: 'OfALaterVersion' },
      ],
    ];
    const connect = (address: string): Replica => {
      const at = Number(address.split(':')[0]);
      const own = { peerId: peerId(CLUSTER, at), problems: reported[at] ?? [] };
      const status: Replica['status'] = () => Promise.resolve(GetStatusResponse.fromPartial(own));
      return { status, [Symbol.dispose]: () => undefined } as Replica;
    };
    const [first, second] = (await observeWith(connect, 2)).pods;
    expect(first).toMatchObject({ detected: [], diskFull: false });
    expect(second).toMatchObject({
      diskFull: true,
      detected: [
        { kind: 'LogRegressed', active: true },
        { kind: 'DiskFull', active: true },
      ],
    });
  });
});

it('asks the leader whether it has the entry at the watermark', async () => {
  const status: Replica['status'] = ({ position }) => {
    const leader = { peerId: peerId(CLUSTER, 0), state: 'LEADER', commitPosition: 'l:9:500' };
    const lacksPosition = position === 'l:3:120';
    return Promise.resolve(GetStatusResponse.fromPartial({ ...leader, lacksPosition }));
  };
  const watermark = {
    term: 3,
    commitIndex: 120,
    lineage: 'l',
    position: 'l:3:120',
    observedAt: '',
  };
  const objects = { ...NOTHING, cluster: { metadata: CLUSTER, status: { watermark } } };
  const { group } = await observeWith(() => ({ status }) as Replica, 1, objects);
  expect(group).toMatchObject({ lacksWatermark: true, commitPosition: 'l:9:500' });
});
