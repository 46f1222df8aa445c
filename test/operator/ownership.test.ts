import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ownershipOf } from '../../operator/cluster/objects/ownership.ts';
import type { KubernetesApi } from '../../operator/controller/api-client.ts';
import type {
  KubernetesObject,
  ObjectMeta,
  OwnerReference,
  ResourceType,
} from '../../operator/controller/kubernetes-object.ts';
import { ANNOTATIONS, commonLabels, LABELS, USERS_SECRET_TYPE } from '../../operator/api/names.ts';
import {
  DISRUPTION_BUDGETS,
  NETWORK_POLICIES,
  PODS,
  SECRETS,
  CLAIMS,
  SERVICE_ACCOUNTS,
  SERVICE_MONITORS,
  SERVICES,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { chainOf } from '../support/network/certificate-chains.ts';
import { FakeClock } from '../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { stepUntilSettled } from '../support/operator/settling.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const CLUSTER = { namespace: 'demo', name: 'c0' };

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator | undefined;

beforeEach(() => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
});

afterEach(async () => {
  await operator?.stop();
  operator = undefined;
});

function start(api: KubernetesApi = kubernetes.api): void {
  operator = new RunningOperator({ api, clock, connect: kubernetes.members.connect });
}

async function settle(): Promise<void> {
  expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
}

type Changed<T> = T & { readonly spec?: object };

/** Removes the labels, which hides the object from the operator's watches. */
function withoutLabels(object: KubernetesObject): KubernetesObject {
  return { ...object, metadata: { ...object.metadata, labels: {} } };
}

describe('the ownership of an object', () => {
  const owner: OwnerReference = {
    apiVersion: 'atomicraft.dev/v1alpha1',
    kind: 'AtomicCluster',
    name: 'c0',
    uid: 'mine',
    controller: true,
  };
  const labels = commonLabels('c0');
  const other = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web', uid: 'other' };
  const deletionTimestamp = '2030-01-01T00:00:00Z';

  it.each([
    ['ours', 'we control it', { ownerReferences: [owner] }],
    ['ours', 'it has another owner too', { ownerReferences: [other, owner] }],
    ['adoptable', 'it has no controller and has our labels', { labels }],
    ['adoptable', 'its other owner does not control it', { labels, ownerReferences: [other] }],
    ['foreign', 'it has no controller and no labels', {}],
    ['foreign', 'it has the labels of another cluster', { labels: commonLabels('c1') }],
    ['foreign', 'it has only one of our labels', { labels: { [LABELS.cluster]: 'c0' } }],
    [
      'foreign',
      'it has another controller, whatever its labels',
      { labels, ownerReferences: [{ ...other, controller: true }] },
    ],
    [
      'terminating',
      'a former cluster of the same name controls it',
      { labels, ownerReferences: [{ ...owner, uid: 'former' }] },
    ],
    ['terminating', 'it is being deleted', { ownerReferences: [owner], deletionTimestamp }],
  ] as const)('is %s when %s', (ownership, _, metadata) => {
    expect(ownershipOf({ metadata: { ...CLUSTER, ...metadata } }, owner)).toBe(ownership);
  });
});

const FOREIGN: readonly (readonly [string, ResourceType, Changed<KubernetesObject>])[] = [
  ['Service', SERVICES, { metadata: CLUSTER, spec: { selector: { app: 'web' } } }],
  ['ServiceAccount', SERVICE_ACCOUNTS, { metadata: CLUSTER }],
  ['PodDisruptionBudget', DISRUPTION_BUDGETS, { metadata: CLUSTER, spec: { maxUnavailable: 1 } }],
  ['NetworkPolicy', NETWORK_POLICIES, { metadata: CLUSTER, spec: { podSelector: {} } }],
];

it('starts no pod with a foreign Secret that has the name of the issued one', async () => {
  kubernetes.api.put(SECRETS, { metadata: { ...CLUSTER, name: 'c0-issued-tls' } });
  start();
  kubernetes.applyClusters(1, { tls: {} });
  await untilIssuingFails();
  expect(kubernetes.api.peek(STATEFUL_SETS, CLUSTER)).toBeUndefined();
});

it.each([
  ['of another type', undefined, []],
  [
    'of another owner',
    USERS_SECRET_TYPE,
    [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'other', uid: 'other', controller: true }],
  ],
])(
  'gives the certificate in such a Secret %s neither to members nor to users',
  async (_, type, ownerReferences) => {
    const { cert, key, ca } = await chainOf(['*.c0-peer.demo.svc'], [{}, {}]);
    const data = { 'tls.crt': btoa(cert), 'tls.key': btoa(key), 'ca.crt': btoa(ca) };
    const secret = { metadata: { ...CLUSTER, name: 'c0-issued-tls', ownerReferences }, type, data };
    kubernetes.api.put(SECRETS, secret);
    start();
    kubernetes.applyClusters(1);
    await settle();
    kubernetes.applyClusters(1, { tls: {}, paused: true });
    await clock.advance(MINUTE_MS);
    kubernetes.applyClusters(1, { tls: {}, paused: false });
    await untilIssuingFails();
    expect(JSON.stringify(kubernetes.api.peek(STATEFUL_SETS, CLUSTER))).not.toContain('issued-tls');
    expect(kubernetes.secret('c0-user-default')).not.toHaveProperty(['ca.crt']);
  },
);

/** The operator creates its CA in real time. */
async function untilIssuingFails(): Promise<void> {
  await until(
    async () => {
      await clock.advance(SECOND_MS);
      return JSON.stringify(kubernetes.condition('Stalled') ?? {}).includes('c0-issued-tls');
    },
    'the Secret is reported',
    OTHER_PROCESSES,
  );
  await clock.advance(MINUTE_MS);
  expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignObject');
}

describe.each(FOREIGN)('a foreign %s', (kind, type, object) => {
  it('is reported, left unchanged, and not deleted with the cluster', async () => {
    const before = kubernetes.api.put(type, object);
    start();
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    await clock.advance(MINUTE_MS);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      status: 'True',
      reason: 'ForeignObject',
    });
    expect(kubernetes.condition('Stalled')?.message).toContain(`${kind} demo/c0`);
    // No pod may run under a foreign ServiceAccount, or start without its own NetworkPolicy.
    const isNeeded = type === SERVICE_ACCOUNTS || type === NETWORK_POLICIES;
    expect(kubernetes.cluster(0)?.status?.voters).toBe(isNeeded ? undefined : 3);
    kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER);
    await clock.advance(10 * SECOND_MS);
    expect(kubernetes.api.peek(type, CLUSTER)).toEqual(before);
  });

  it('no longer stalls the cluster once it is deleted', async () => {
    kubernetes.api.put(type, object);
    start();
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    await clock.advance(MINUTE_MS);
    kubernetes.api.remove(type, CLUSTER);
    await settle();
    expect(kubernetes.api.peek(type, CLUSTER)?.metadata.ownerReferences).toHaveLength(1);
    expect(kubernetes.condition('Stalled')?.status).toBe('False');
  });

  it('is left unchanged if it is created just before ours', async () => {
    let isFirst = true;
    const api = new Proxy(kubernetes.api, {
      get: (target, name: keyof KubernetesApi) => {
        if (name !== 'apply') return target[name].bind(target);
        return (...args: Parameters<KubernetesApi['apply']>) => {
          const [applied, { metadata }] = args;
          if (isFirst && applied === type && metadata.name === CLUSTER.name) {
            isFirst = false;
            kubernetes.api.put(type, object);
          }
          return target.apply(...args);
        };
      },
    });
    start(api);
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    await clock.advance(MINUTE_MS);
    expect(isFirst).toBe(false);
    expect(kubernetes.api.peek(type, CLUSTER)?.metadata.ownerReferences).toBeUndefined();
    expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignObject');
  });

  it('is reported in one event and polled rarely', async () => {
    kubernetes.api.put(type, object);
    start();
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    await clock.advance(MINUTE_MS);
    const { length } = kubernetes.api.requests;
    await clock.advance(MINUTE_MS);
    const requests = kubernetes.api.requests
      .slice(length)
      .filter(({ verb, key }) => verb !== 'watch' && key?.name !== 'c0-auth');
    expect(requests.length).toBeLessThanOrEqual(14);
    expect(kubernetes.events('ForeignObject').map(({ series }) => series)).toEqual([undefined]);
  });
});

describe('an owned object', () => {
  it('that lost its labels gets them back', async () => {
    start();
    kubernetes.applyClusters(1, {});
    await settle();
    const live = kubernetes.api.peek(SERVICES, CLUSTER) ?? { metadata: CLUSTER };
    kubernetes.api.put(SERVICES, withoutLabels(live));
    await clock.advance(10 * SECOND_MS);
    expect(kubernetes.api.peek(SERVICES, CLUSTER)?.metadata.labels).toEqual(commonLabels('c0'));
    await settle();
  });

  it('may have additional owners', async () => {
    start();
    kubernetes.applyClusters(1, {});
    await settle();
    const live = kubernetes.api.peek(SERVICES, CLUSTER) ?? { metadata: CLUSTER };
    const metadata: ObjectMeta = live.metadata;
    const more = { apiVersion: 'v1', kind: 'ConfigMap', name: 'other', uid: 'other' };
    const owners = [...(metadata.ownerReferences ?? []), more];
    kubernetes.api.put(SERVICES, { ...live, metadata: { ...metadata, ownerReferences: owners } });
    await clock.advance(MINUTE_MS);
    expect(kubernetes.api.peek(SERVICES, CLUSTER)?.metadata.ownerReferences).toEqual(owners);
  });

  it('loses an annotation that was removed from the spec', async () => {
    start();
    kubernetes.applyClusters(1, { service: { annotations: { zone: 'a' } } });
    await settle();
    kubernetes.applyClusters(1, { service: { annotations: { colour: 'red' } } });
    await clock.advance(10 * SECOND_MS);
    const { annotations } = kubernetes.api.peek(SERVICES, CLUSTER)?.metadata ?? {};
    expect(annotations).toEqual({ colour: 'red', [ANNOTATIONS.applied]: expect.any(String) });
  });
});

describe('a foreign ServiceMonitor', () => {
  it('is reported and left unchanged', async () => {
    const before = kubernetes.api.put(SERVICE_MONITORS, { metadata: CLUSTER });
    start();
    kubernetes.applyClusters(1, { monitoring: { serviceMonitor: 'Enabled' } });
    await clock.advance(60 * SECOND_MS);
    expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignObject');
    expect(kubernetes.condition('Available')?.status).toBe('True');
    expect(kubernetes.problem('ServiceMonitorForeignObject')).not.toBe('');
    kubernetes.applyClusters(1, {});
    await settle();
    kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER);
    await clock.advance(10 * SECOND_MS);
    expect(kubernetes.api.peek(SERVICE_MONITORS, CLUSTER)).toEqual(before);
  });
});

describe('a StatefulSet without our labels', () => {
  type SetObject = KubernetesObject & { readonly spec?: { readonly replicas?: number } };

  it('is left unchanged and reported once if it is foreign', async () => {
    const foreign: SetObject = { metadata: CLUSTER, spec: { replicas: 0 } };
    const before = kubernetes.api.put(STATEFUL_SETS, foreign);
    start();
    kubernetes.applyClusters(1, {});
    await clock.advance(10 * MINUTE_MS);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      status: 'True',
      reason: 'ForeignObject',
    });
    expect(kubernetes.condition('Stalled')?.message).toContain('StatefulSet demo/c0');
    expect(kubernetes.events('ForeignObject').map(({ series }) => series)).toEqual([undefined]);
    expect(kubernetes.api.peek(STATEFUL_SETS, CLUSTER)).toEqual(before);
    kubernetes.api.remove(STATEFUL_SETS, CLUSTER);
    await settle();
  });

  it('gets them back when it is ours', async () => {
    start();
    kubernetes.applyClusters(1, {});
    await settle();
    const live = kubernetes.api.peek(STATEFUL_SETS, CLUSTER);
    kubernetes.api.put(STATEFUL_SETS, withoutLabels(live ?? { metadata: CLUSTER }));
    kubernetes.applyClusters(1, { replicas: 5 });
    await settle();
    expect(kubernetes.cluster(0)?.status?.voters).toBe(5);
    expect(kubernetes.api.peek(STATEFUL_SETS, CLUSTER)?.metadata.uid).toBe(live?.metadata.uid);
  });
});

describe('objects left by a deleted cluster', () => {
  async function recreateCluster(spec: object = {}): Promise<void> {
    start();
    kubernetes.applyClusters(1, {});
    await settle();
    const pods = kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid);
    kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER, 'Orphan');
    await clock.advance(5 * SECOND_MS);
    kubernetes.applyClusters(1, spec);
    await settle();
    expect(kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid)).toEqual(pods);
  }

  it.each([
    ['StatefulSet', STATEFUL_SETS, CLUSTER],
    ['Service', SERVICES, CLUSTER],
  ] as const)('are adopted: %s', async (_, type, key) => {
    await recreateCluster();
    const owners = kubernetes.api.peek(type, key)?.metadata.ownerReferences;
    expect(owners?.map(({ uid }) => uid)).toEqual([kubernetes.cluster(0)?.metadata.uid]);
  });

  it('are deleted with the new cluster and its claims, except the shared secret, which is not adopted', async () => {
    await recreateCluster();
    kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER);
    await clock.advance(10 * SECOND_MS);
    for (const type of [STATEFUL_SETS, SERVICES, SERVICE_ACCOUNTS]) {
      expect(kubernetes.api.peekAll(type)).toEqual([]);
    }
    for (const { metadata } of kubernetes.api.peekAll(CLAIMS)) {
      kubernetes.api.remove(CLAIMS, metadata);
    }
    expect(kubernetes.api.peekAll(SECRETS)).toHaveLength(1);
  });

  it('are not adopted while the new cluster is paused', async () => {
    start();
    kubernetes.applyClusters(1, {});
    await settle();
    kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER, 'Orphan');
    kubernetes.applyClusters(1, { paused: true });
    await clock.advance(MINUTE_MS);
    expect(kubernetes.api.peek(SERVICES, CLUSTER)?.metadata.ownerReferences).toBeUndefined();
    kubernetes.applyClusters(1, {});
    await clock.advance(MINUTE_MS);
    expect(kubernetes.api.peek(SERVICES, CLUSTER)?.metadata.ownerReferences).toHaveLength(1);
  });

  it('are waited for without stalling while they await garbage collection', async () => {
    const former = {
      apiVersion: 'atomicraft.dev/v1alpha1',
      kind: 'AtomicCluster',
      name: 'c0',
      uid: 'former',
      controller: true,
    };
    const metadata = { ...CLUSTER, labels: commonLabels('c0'), ownerReferences: [former] };
    kubernetes.api.put(SERVICES, { metadata });
    start();
    kubernetes.applyClusters(1, {});
    await clock.advance(MINUTE_MS);
    expect(kubernetes.condition('Stalled')?.status).toBe('False');
    expect(kubernetes.condition('Reconciling')?.message).toContain('a former Service demo/c0');
    kubernetes.api.remove(SERVICES, CLUSTER);
    await settle();
  });

  function ownedBy(owner: string | undefined) {
    return [STATEFUL_SETS, CLAIMS, SERVICES, SERVICE_ACCOUNTS].flatMap((type) =>
      kubernetes.api
        .peekAll(type)
        .filter(({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === owner))
        .map((object) => ({ type, object })),
    );
  }

  it.each(['Retain', 'Delete'] as const)(
    'are not adopted before garbage collection (%s)',
    async (whenDeleted) => {
      start();
      kubernetes.applyClusters(1, { storage: { retention: { whenDeleted } } });
      await settle();
      const former = ownedBy(kubernetes.cluster(0)?.metadata.uid);
      kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER, 'Orphan');
      // Simulate that the garbage collector has not run yet.
      for (const { type, object } of former) {
        const { ownerReferences = [] } = object.metadata;
        const live = kubernetes.api.peek(type, object.metadata) ?? object;
        kubernetes.api.put(type, { ...live, metadata: { ...live.metadata, ownerReferences } });
      }
      const { length } = kubernetes.api.writes;
      kubernetes.applyClusters(1, { replicas: 1, raft: { electionTimeout: '3s' } });
      await clock.advance(5 * SECOND_MS);
      const written = kubernetes.api.writes.slice(length).map(({ type }) => type.kind);
      expect(new Set(written)).toEqual(new Set(['AtomicCluster']));
      const { clusterID, lineage } = kubernetes.cluster(0)?.status ?? {};
      expect({ clusterID, lineage }).toEqual({});
      expect(kubernetes.condition('Ready')?.message).toContain('a former StatefulSet demo/c0');
      for (const { type, object } of former) kubernetes.api.remove(type, object.metadata);
      await clock.advance(MINUTE_MS);
      expect(kubernetes.condition('Ready')?.message).not.toContain('a former StatefulSet');
    },
  );
});
