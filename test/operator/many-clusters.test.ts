import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { commonLabels } from '../../operator/api/names.ts';
import {
  CLAIMS,
  NETWORK_POLICIES,
  PODS,
  SERVICE_MONITORS,
  SERVICES,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import type {
  ClaimObject,
  StatefulSetObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { EVENTS, type EventObject } from '../../operator/controller/event-recorder.ts';
import type { KubernetesObject } from '../../operator/controller/kubernetes-object.ts';
import { createControllerMetrics } from '../../operator/controller/metrics.ts';
import { FakeClock } from '../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { stepUntilSettled } from '../support/operator/settling.ts';

type ServiceObject = KubernetesObject & {
  readonly spec?: { readonly selector?: Readonly<Record<string, string>> };
};

const CLUSTERS = 10;
const SECONDS = 1_000;
const MINUTES = 60 * SECONDS;
/** Time after which all writes, including the last watermark update, have happened. */
const QUIET_MS = 40 * SECONDS;

describe('an operator with many clusters', () => {
  const clock = new FakeClock();
  let kubernetes: FakeKubernetes;
  let operator: RunningOperator;
  /** Number of API calls in each reconciliation of the first cluster. */
  let calls: number[];

  beforeEach(async () => {
    calls = [];
    let before = 0;
    const counted = {
      started: () => {
        before = kubernetes.api.requests.length;
      },
      finished: () => {
        calls.push(kubernetes.api.requests.length - before);
      },
    };
    const metrics = { ...createControllerMetrics(), controller: () => counted };
    kubernetes = new FakeKubernetes(clock);
    const { api, members } = kubernetes;
    operator = new RunningOperator({ api, clock, metrics, connect: members.connect });
    await created(1);
  });

  afterEach(() => operator.stop());

  async function created(count: number): Promise<void> {
    kubernetes.applyClusters(count);
    expect(await stepUntilSettled(kubernetes, clock, count)).toBe(count);
  }

  it('writes nothing while the clusters are healthy', async () => {
    await created(CLUSTERS);
    await clock.advance(QUIET_MS);
    const { length } = kubernetes.api.requests;
    const asked = kubernetes.members.calls;
    await clock.advance(5 * MINUTES);
    expect(kubernetes.members.calls).toBeGreaterThan(asked + CLUSTERS * 50);
    // The operator reopens the watches that the server closes periodically.
    const requests = kubernetes.api.requests.slice(length).filter(({ verb }) => verb !== 'watch');
    // It cannot watch Secrets. It reads those of the users once, and the shared one every 10 s.
    expect(requests.map(({ verb, type }) => `${verb} ${type.kind}`)).toEqual(
      Array.from({ length: CLUSTERS * (3 + 30) }, () => 'get Secret'),
    );
  });

  it('writes nothing after a relist', async () => {
    await created(CLUSTERS);
    await clock.advance(QUIET_MS);
    const { length } = kubernetes.api.writes;
    kubernetes.api.compact();
    for (const type of [ATOMIC_CLUSTER, PODS, SERVICES]) {
      kubernetes.api.failWatches(type, { code: 410, reason: 'Expired' });
    }
    await clock.advance(MINUTES);
    expect(kubernetes.api.requests.filter(({ verb }) => verb === 'list').length).toBeGreaterThan(
      10,
    );
    expect(kubernetes.api.writes).toHaveLength(length);
  });

  it('makes few API calls per reconciliation', () => {
    const [first = 0, ...others] = calls;
    // The first reconciliation creates fourteen objects in addition to the pods, and reads the
    // Jobs and the shared secret for their labels.
    expect(first).toBeLessThanOrEqual(25);
    const [most = 0, ...rest] = others.toSorted((a, b) => b - a);
    // Before the membership call, it labels two pods, closes the budget, and reads both again.
    expect(most).toBeLessThanOrEqual(17);
    // A new claim becomes an owner of the three Secrets of the users.
    expect(Math.max(...rest)).toBeLessThanOrEqual(12);
  });

  it('records every change of membership, however many events precede it', async () => {
    for (let round = 0; round < 5; round++) {
      for (const replicas of [4, 3]) {
        kubernetes.applyClusters(1, { replicas });
        expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
      }
    }
    const counts = ['AddPeer', 'RemovePeer'].map((reason) =>
      kubernetes.events(reason).reduce((sum, { series }) => sum + (series?.count ?? 1), 0),
    );
    expect(counts).toEqual([5, 5]);
  });

  it('reconciles a changed cluster while the others are idle', async () => {
    await created(CLUSTERS);
    kubernetes.applyClusters(1, { replicas: 5 });
    await clock.advance(30 * SECONDS);
    expect(kubernetes.cluster(0)?.status?.voters).toBe(5);
  });

  it('deletes disabled objects and the Services of removed members', async () => {
    const services = () => kubernetes.api.peekAll(SERVICES).map(({ metadata }) => metadata.name);
    expect(services()).toContain('c0-2');
    kubernetes.applyClusters(1, { networkPolicy: { enabled: true } });
    await clock.advance(SECONDS);
    expect(kubernetes.api.peekAll(NETWORK_POLICIES)).toHaveLength(1);
    const foreign = {
      metadata: { namespace: 'demo', name: 'c0-by-hand', labels: commonLabels('c0') },
    };
    kubernetes.api.put(SERVICES, foreign);
    kubernetes.applyClusters(1, { replicas: 1, networkPolicy: { enabled: false } });
    await clock.advance(MINUTES);
    expect(services()).toEqual(['c0', 'c0-0', 'c0-by-hand', 'c0-leader', 'c0-peer']);
    expect(kubernetes.api.peekAll(NETWORK_POLICIES)).toEqual([]);
  });

  it('points the client and leader Services at the right pods', async () => {
    const found = async (name: string): Promise<readonly string[]> => {
      const service = await kubernetes.api.get<ServiceObject>(SERVICES, {
        namespace: 'demo',
        name,
      });
      const labelSelector = Object.entries(service?.spec?.selector ?? {})
        .map(([label, value]) => `${label}=${value}`)
        .join(',');
      return kubernetes.api.peekAll(PODS, { labelSelector }).map(({ metadata }) => metadata.name);
    };
    await clock.advance(10 * SECONDS);
    expect(await found('c0')).toEqual(['c0-0', 'c0-1', 'c0-2']);
    expect(await found('c0-leader')).toEqual(['c0-0']);
    kubernetes.members.lead({ namespace: 'demo', name: 'c0' }, 2);
    await clock.advance(10 * SECONDS);
    expect(await found('c0-leader')).toEqual(['c0-2']);
  });

  describe('with monitoring enabled', () => {
    const enabled = { monitoring: { serviceMonitor: 'Enabled' } } as const;
    const isRecorded = () => kubernetes.cluster(0)?.status?.hasServiceMonitor;
    const monitors = () => kubernetes.api.peekAll(SERVICE_MONITORS);

    it('keeps the labels of the ServiceMonitor as the spec has them', async () => {
      for (const release of ['first', 'second']) {
        kubernetes.applyClusters(1, { monitoring: { ...enabled.monitoring, labels: { release } } });
        await clock.advance(10 * SECONDS);
        expect(monitors()).toMatchObject([{ metadata: { labels: { release } } }]);
      }
    });

    it('creates a ServiceMonitor, recreates it after deletion, and deletes it when disabled', async () => {
      kubernetes.applyClusters(1, enabled);
      await clock.advance(10 * SECONDS);
      expect(monitors()).toHaveLength(1);
      expect(isRecorded()).toBe(true);
      kubernetes.api.remove(SERVICE_MONITORS, { namespace: 'demo', name: 'c0' });
      await clock.advance(6 * MINUTES);
      expect(monitors()).toHaveLength(1);
      kubernetes.applyClusters(1, {});
      await clock.advance(10 * SECONDS);
      expect(monitors()).toEqual([]);
      expect(isRecorded()).toBeUndefined();
    });

    it('keeps serving, stalls and emits one event when the ServiceMonitor CRD is missing', async () => {
      kubernetes.servesServiceMonitors = false;
      kubernetes.applyClusters(1, enabled);
      await clock.advance(14 * MINUTES);
      expect(kubernetes.problem('ServiceMonitorCRDMissing')).toContain('Prometheus operator');
      expect(kubernetes.settled()).toBe(1);
      await clock.advance(16 * MINUTES);
      expect(kubernetes.condition('Stalled')?.message).toContain('install the Prometheus operator');
      expect(kubernetes.condition('Available')?.status).toBe('True');
      const events = kubernetes.api
        .peekAll<EventObject>(EVENTS)
        .filter(({ reason }) => reason === 'ServiceMonitorCRDMissing');
      expect(events).toHaveLength(1);
      expect(events[0]?.series).toBeUndefined();
      kubernetes.servesServiceMonitors = true;
      await clock.advance(6 * MINUTES);
      expect(kubernetes.settled()).toBe(1);
      expect(monitors()).toHaveLength(1);
    });
  });

  describe('with a larger storage size', () => {
    const size = '2Gi';
    const sizes = () => {
      const claims = kubernetes.api.peekAll<ClaimObject>(CLAIMS);
      return claims.map(({ spec }) => spec?.resources?.requests?.['storage']);
    };
    const pods = () => kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid);
    const claimSize = () => {
      const [set] = kubernetes.api.peekAll<StatefulSetObject>(STATEFUL_SETS);
      return set?.spec?.volumeClaimTemplates?.[0]?.spec?.resources?.requests?.['storage'];
    };

    it('expands the volumes and recreates the StatefulSet without restarting pods', async () => {
      const before = pods();
      // A simultaneous template update must not include the size, which Kubernetes would reject.
      kubernetes.applyClusters(1, { storage: { size }, raft: { electionTimeout: '2s' } });
      await clock.advance(MINUTES);
      expect(sizes()).toEqual([size, size, size]);
      expect(claimSize()).toBe(size);
      expect(pods()).toEqual(before);
      expect(kubernetes.problem('VolumeOutdated')).toBe('');
    });

    it('reports a rejected expansion, retries rarely, and still scales', async () => {
      kubernetes.volumesMayGrow = false;
      kubernetes.applyClusters(1, { storage: { size } });
      await clock.advance(MINUTES);
      const asked = () =>
        kubernetes.api.writes.filter(
          ({ type, body }) => type === CLAIMS && JSON.stringify(body).includes(size),
        );
      expect(asked()).toHaveLength(1);
      expect(kubernetes.problem('ExpansionRejected')).toContain('must support resize');
      expect(kubernetes.condition('Stalled')?.message).toContain('must support resize');
      kubernetes.applyClusters(1, { replicas: 1, storage: { size } });
      await clock.advance(MINUTES);
      expect(kubernetes.cluster(0)?.status?.voters).toBe(1);
      kubernetes.volumesMayGrow = true;
      await clock.advance(10 * MINUTES);
      expect(sizes()[0]).toBe(size);
    });
  });
});
