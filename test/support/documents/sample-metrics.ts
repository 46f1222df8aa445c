import { X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { tmpdir } from 'node:os';
import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { ClusterMetrics } from '../../../operator/reconciler/cluster-metrics.ts';
import { ClusterStores } from '../../../operator/reconciler/cluster-stores.ts';
import { createControllerMetrics } from '../../../operator/controller/metrics.ts';
import { STOPPING } from '../../../common/counters/failure.ts';
import { DEFAULT_SETTINGS } from '../../../server/atomic/service/desired-settings.ts';
import { OperationCounts } from '../../../server/atomic/service/operation-counts.ts';
import { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import { Identity } from '../../../server/ports/access/identity.ts';
import { newRespStats } from '../../../server/ports/resp/stats.ts';
import { createServerMetrics } from '../../../server/ports/http/metrics.ts';
import { LEADER_STATUS } from '../raft/leader-status.ts';
import { DONE } from '../../../common/counters/results.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { withoutPauses } from '../counters/without-pauses.ts';
import { Calls } from '../../../server/ports/calls/calls.ts';

const state = new AtomicState();
withoutPauses(
  state.configure(
    { low: 1, high: 2 },
    { ...DEFAULT_SETTINGS, keyspaceLimits: new Map([['shop', 1 << 20]]) },
  ),
);
const rules = [{ keyspace: 'shop', prefix: 'orders', step: 100 }];
withoutPauses(
  state.applyChange({
    type: 'open',
    format: NEWEST_FORMAT,
    lineage: 'l',
    token: 't',
    rules,
    ends: [],
  }),
);

/** Returns the metrics text of a leader that has a sample of every metric. */
export async function serverText(): Promise<string> {
  const groups = [{ name: 'Atomic', dataPath: tmpdir() }];
  const counts = new OperationCounts(() => true);
  counts.recordRejection('shop', STOPPING);
  counts.record('shop', encodeRows([{ type: 'get', key: 'k' }]), Uint8Array.of(DONE));
  const calls = new Calls();
  calls.of('shop');
  const measured = { group: 'Atomic', appliedOperations: 1, lockWaiters: 0, state, counts, calls };
  const rejectedMessages = { lineageMismatch: 1 };
  const resp = { ...newRespStats(), unsupported: new Map([['set', 1]]) };
  const certificate = new X509Certificate(rootCertificates[0] ?? '');
  const metrics = createServerMetrics(
    '1.0.0',
    groups,
    () => [
      {
        ...measured,
        clockSkews: [{ peer: LEADER_STATUS.peer, skewMs: 1 }],
        routing: { forwarded: 1, resent: 1, rejected: 1, held: 1 },
        status: { ...LEADER_STATUS, rejectedMessages: rejectedMessages },
      },
    ],
    {
      resp,
      certificates: { current: () => ({ certificate, authority: certificate }) },
      users: {
        identities: [new Identity({ user: 'shop', keyspace: 'shop', access: 'ReadWrite' })],
      },
    },
  );
  metrics.recordWrite('Atomic', 1);
  metrics.recordRead('Atomic', 1);
  metrics.recordPing('Atomic', 1);
  metrics.recordLogSync('Atomic', 1);
  return (await metrics.text()).body;
}

/** Returns the metrics text of an operator with one cluster and one recovery. */
export async function operatorText(): Promise<string> {
  const stores = new ClusterStores({ clusterWide: false });
  const metadata = { namespace: 'demo', name: 'counters' };
  const condition = { status: 'True', message: '', lastTransitionTime: '' } as const;
  const observedAt = '2026-01-01T00:00:00Z';
  stores.clusters.set({
    metadata,
    status: {
      readyReplicas: 3,
      problems: [
        { kind: 'SyncStalled', severity: 'critical', message: '', remedy: '', since: observedAt },
      ],
      watermark: { term: 1, commitIndex: 1, lineage: 'l', observedAt },
      backup: {
        lastComplete: { name: 'first', location: {}, index: 1, counters: 1, startedAt: observedAt },
      },
      historyConflict: { id: 'c', lineage: 'l', detectedAt: observedAt, disks: [], backup: 'b' },
      conditions: [{ ...condition, type: 'Ready', reason: 'Running' }],
    },
  });
  stores.recoveries.set({
    metadata,
    spec: { clusterName: 'counters' },
    status: { state: 'Planned' },
  });
  const metrics = createControllerMetrics();
  const guard = { problem: () => Promise.resolve(undefined) };
  const namespaces = { isSynced: () => true };
  const clusters = new ClusterMetrics({ registry: metrics.registry, stores, guard, namespaces });
  const queue = metrics.queue('atomiccluster');
  queue.taken(1, 1);
  queue.finished(1);
  const controller = metrics.controller('atomiccluster');
  controller.started();
  controller.finished('success', 1);
  metrics.reflector('pods');
  metrics.election('atomic-operator').leading(true);
  metrics.requests('10.0.0.1')({ method: 'GET', path: '/' }, 200);
  const stop = new AbortController();
  const running = clusters.run(stop.signal, stop.signal);
  const { body } = await metrics.text();
  stop.abort();
  await running;
  return body;
}
