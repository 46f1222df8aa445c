import { once } from 'node:events';
import { Gauge, type Registry } from 'prom-client';
import { atomicClusterSpecSchema } from '../api/atomic-cluster.ts';
import type { Worker } from '../controller/manager.ts';
import type { GuardCheck } from '../recovery/guard-check.ts';
import { byAge } from '../recovery/recovery-object.ts';
import type { ClusterStores } from './cluster-stores.ts';
import type { AtomicClusterObject } from '../observation/kubernetes-objects.ts';

const SECONDS = 1_000;
/** However often metrics are read, the API server is asked for them no more than that. */
const GUARD_MAX_AGE_MS = 300 * SECONDS;

/** A value with labels beside those of the cluster; undefined: nothing to say. */
type Sample = {
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number | undefined;
};

type ClusterGauge = {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
  readonly samples: (cluster: AtomicClusterObject) => readonly Sample[];
};

/** What the status of a cluster says. */
const STATUS_GAUGES: readonly ClusterGauge[] = [
  {
    name: 'atomic_cluster_condition',
    help: '1 for the status and reason that each condition has.',
    labelNames: ['type', 'status', 'reason'],
    samples: ({ status }) =>
      (status?.conditions ?? []).map(({ type, status: is, reason }) => ({
        labels: { type, status: is, reason },
        value: 1,
      })),
  },
  {
    name: 'atomic_cluster_desired_members',
    help: 'Members that the spec asks for.',
    samples: ({ spec }) => [
      { value: atomicClusterSpecSchema.shape.replicas.parse(spec?.replicas) },
    ],
  },
  {
    name: 'atomic_cluster_participating_members',
    help: 'Members that take part.',
    samples: ({ status }) => [{ value: status?.readyReplicas }],
  },
  {
    name: 'atomic_cluster_watermark_index',
    help: 'Everything up to here is known to have been committed.',
    samples: ({ status }) => [{ value: status?.watermark?.commitIndex }],
  },
  {
    name: 'atomic_cluster_watermark_timestamp_seconds',
    help: 'When the watermark was noted.',
    samples: ({ status }) => {
      const { observedAt } = status?.watermark ?? {};
      return [{ value: observedAt === undefined ? undefined : Date.parse(observedAt) / SECONDS }];
    },
  },
];

export type ClusterMetricsOptions = {
  readonly registry: Registry;
  readonly stores: Pick<ClusterStores, 'clusters' | 'recoveriesOf'>;
  readonly guard: Pick<GuardCheck, 'problem'>;
};

/**
 * What the operator tells of each cluster, as metrics; read at each scrape, so that nothing is left
 * of a cluster that is gone. Only the operator that works tells: what another one knows may be old.
 */
export class ClusterMetrics implements Worker {
  readonly name = 'cluster metrics';
  readonly #options: ClusterMetricsOptions;
  #isWorking = false;

  constructor(options: ClusterMetricsOptions) {
    this.#options = options;
    for (const gauge of STATUS_GAUGES) this.#addOfClusters(gauge);
    this.#addOfClusters({
      name: 'atomic_recovery_state',
      help: '1 for the state that the newest recovery of a cluster is in.',
      labelNames: ['recovery', 'state'],
      samples: (cluster) => {
        const newest = [...options.stores.recoveriesOf(cluster)].sort(byAge).at(-1);
        const state = newest?.status?.state;
        if (newest === undefined || state === undefined) return [];
        return [{ labels: { recovery: newest.metadata.name, state }, value: 1 }];
      },
    });
    this.#addGuarded();
  }

  async run(stop: AbortSignal, lost: AbortSignal): Promise<void> {
    const end = AbortSignal.any([stop, lost]);
    this.#isWorking = true;
    if (!end.aborted) await once(end, 'abort');
    this.#isWorking = false;
  }

  #addOfClusters({ name, help, labelNames = [], samples }: ClusterGauge): void {
    const { registry, stores } = this.#options;
    const gauge: Gauge = new Gauge({
      name,
      help,
      registers: [registry],
      // Those that the samples of a cluster's members have, too.
      labelNames: ['namespace', 'atomicraft_dev_cluster', ...labelNames],
      collect: () => {
        gauge.reset();
        if (!this.#isWorking) return;
        for (const cluster of stores.clusters.list()) {
          const { namespace = '', name: atomicraft_dev_cluster } = cluster.metadata;
          for (const { labels, value } of samples(cluster)) {
            if (value === undefined) continue;
            gauge.set({ namespace, atomicraft_dev_cluster, ...labels }, value);
          }
        }
      },
    });
  }

  #addGuarded(): void {
    const gauge: Gauge = new Gauge({
      name: 'atomic_recovery_approvals_guarded',
      help: '0 when nothing makes sure that only those approve recoveries who may.',
      registers: [this.#options.registry],
      collect: async () => {
        const isGuarded = this.#isWorking ? await this.#isGuarded() : undefined;
        if (isGuarded === undefined) gauge.remove();
        else gauge.set(Number(isGuarded));
      },
    });
  }

  async #isGuarded(): Promise<boolean | undefined> {
    try {
      return (await this.#options.guard.problem(GUARD_MAX_AGE_MS)) === undefined;
    } catch {
      // The API server does not answer, which other metrics tell.
      return undefined;
    }
  }
}
