import { describe, expect, it } from '@jest/globals';
import type { RecoveryState } from '../../../../operator/api/atomic-cluster-recovery.ts';
import { ClusterMetrics } from '../../../../operator/reconciler/cluster-metrics.ts';
import { ClusterStores } from '../../../../operator/reconciler/cluster-stores.ts';
import type { AtomicClusterObject } from '../../../../operator/observation/kubernetes-objects.ts';
import { createControllerMetrics } from '../../../../operator/controller/metrics.ts';

const CLUSTER = 'namespace="demo",atomicraft_dev_cluster="counters"';
const COUNTERS: AtomicClusterObject = {
  metadata: { namespace: 'demo', name: 'counters' },
  spec: { replicas: 5 },
  status: {
    readyReplicas: 4,
    watermark: { term: 3, commitIndex: 90, lineage: 'l', observedAt: '2026-01-01T00:00:10Z' },
    backup: {
      lastComplete: {
        name: 'first',
        location: {},
        index: 80,
        counters: 1,
        startedAt: '2026-01-01T00:00:05Z',
      },
    },
    conditions: [
      {
        type: 'Ready',
        status: 'False',
        reason: 'MembersMissing',
        message: '4 of 5',
        lastTransitionTime: '2026-01-01T00:00:00Z',
      },
    ],
  },
};

/** Starts the metrics of a leading operator. `problem` is the result of the guard check. */
function setUp(problem: () => Promise<string | undefined> = () => Promise.resolve(undefined)) {
  const stores = new ClusterStores({ clusterWide: false });
  const { registry, text } = createControllerMetrics();
  const namespaces = { isSynced: () => true };
  const metrics = new ClusterMetrics({ registry, stores, guard: { problem }, namespaces });
  const stop = new AbortController();
  const running = metrics.run(stop.signal, new AbortController().signal);
  const lines = async (): Promise<readonly string[]> =>
    (await text()).body.split('\n').filter((line) => line.startsWith('atomic_'));
  const end = async (): Promise<void> => {
    stop.abort();
    await running;
  };
  return { stores, lines, end };
}

describe('the metrics of clusters', () => {
  it('export the status with the same labels as the metrics of the members', async () => {
    const { stores, lines, end } = setUp();
    stores.clusters.set(COUNTERS);
    expect(await lines()).toEqual([
      `atomic_cluster_condition{${CLUSTER},type="Ready",status="False",reason="MembersMissing"} 1`,
      `atomic_cluster_desired_members{${CLUSTER}} 5`,
      `atomic_cluster_participating_members{${CLUSTER}} 4`,
      `atomic_cluster_watermark_index{${CLUSTER}} 90`,
      `atomic_cluster_watermark_timestamp_seconds{${CLUSTER}} 1767225610`,
      `atomic_cluster_backup_timestamp_seconds{${CLUSTER}} 1767225605`,
      'atomic_recovery_approvals_guarded 1',
    ]);
    await end();
  });

  it('export every problem of the status', async () => {
    const { stores, lines, end } = setUp();
    const problem = { severity: 'warning', message: '', remedy: '', since: '' } as const;
    const problems = [
      { ...problem, kind: 'ConnectionLimit', subject: 'c-0' },
      { ...problem, kind: 'ConnectionLimit', subject: 'c-1' },
      { ...problem, kind: 'LogLinesDropped', resolved: true },
    ];
    const exported = async (status: { problems?: typeof problems }) => {
      stores.clusters.set({ ...COUNTERS, status });
      return (await lines()).filter((line) => line.startsWith('atomic_cluster_problems'));
    };
    expect(await exported({ problems })).toEqual([
      `atomic_cluster_problems{${CLUSTER},kind="ConnectionLimit",state="active",severity="warning"} 1`,
      `atomic_cluster_problems{${CLUSTER},kind="LogLinesDropped",state="resolved",severity="warning"} 1`,
    ]);
    expect(await exported({})).toEqual([]);
    await end();
  });

  it('drop the series of a deleted cluster', async () => {
    const { stores, lines, end } = setUp();
    stores.clusters.set(COUNTERS);
    await lines();
    stores.clusters.delete('demo/counters');
    expect(await lines()).toEqual(['atomic_recovery_approvals_guarded 1']);
    await end();
  });

  it('export the state of the newest recovery only', async () => {
    const { stores, lines, end } = setUp();
    stores.clusters.set({ metadata: COUNTERS.metadata });
    const recover = (name: string, creationTimestamp: string, state: RecoveryState): void => {
      stores.recoveries.set({
        metadata: { namespace: 'demo', name, creationTimestamp },
        spec: { clusterName: 'counters' },
        status: { state },
      });
    };
    recover('counters-recovery-2', '2026-01-02T00:00:00Z', 'Planned');
    recover('counters-recovery-1', '2026-01-01T00:00:00Z', 'Failed');
    const found = (await lines()).filter((line) => line.startsWith('atomic_recovery_state'));
    const labels = `${CLUSTER},recovery="counters-recovery-2",state="Planned"`;
    expect(found).toEqual([`atomic_recovery_state{${labels}} 1`]);
    await end();
  });

  it('are exported only while the operator is the leader', async () => {
    const { stores, lines, end } = setUp();
    stores.clusters.set(COUNTERS);
    await end();
    expect(await lines()).toEqual([]);
  });

  it('report unguarded approvals, and omit the gauge when the check fails', async () => {
    const unguarded = setUp(() => Promise.resolve('there is no policy'));
    expect(await unguarded.lines()).toEqual(['atomic_recovery_approvals_guarded 0']);
    await unguarded.end();
    const silent = setUp(() => Promise.reject(new Error('no response')));
    expect(await silent.lines()).toEqual([]);
    await silent.end();
  });
});
