import { once } from 'node:events';
import { Gauge, type Registry } from '@prometheus-io/client';
import { atomicClusterSpecSchema } from '../api/cluster/cluster-spec.ts';
import { recordedProblems } from '../api/conditions/recorded-problems.ts';
import { byAge } from '../controller/kubernetes-object.ts';
import type { Worker } from '../controller/manager.ts';
import type { WatchedNamespaces } from '../controller/watched-namespaces.ts';
import type { GuardCheck } from '../recovery/guard-check.ts';
import type { ClusterStores } from './cluster-stores.ts';
import type { AtomicClusterObject } from '../observation/kubernetes-objects.ts';

const SECONDS = 1_000;
/** Scrapes query the API server for the guard policies at most once in this interval. */
const GUARD_MAX_AGE_MS = 300 * SECONDS;

/** A value with labels in addition to the cluster's. An undefined value is not exported. */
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

/** Gauges derived from the spec and status of a cluster. */
const STATUS_GAUGES: readonly ClusterGauge[] = [
  {
    name: 'atomic_cluster_condition',
    help: '1 for the current status and reason of each condition.',
    labelNames: ['type', 'status', 'reason'],
    samples: ({ status }) =>
      (status?.conditions ?? []).map(({ type, status: is, reason }) => ({
        labels: { type, status: is, reason },
        value: 1,
      })),
  },
  {
    name: 'atomic_cluster_problems',
    help: '1 for each kind in status.problems. The state is active, or resolved in the last 15 minutes.',
    labelNames: ['kind', 'state', 'severity'],
    samples: ({ status }) =>
      recordedProblems(status).map(({ kind, resolved, severity }) => ({
        labels: { kind, state: resolved === true ? 'resolved' : 'active', severity },
        value: 1,
      })),
  },
  {
    name: 'atomic_cluster_desired_members',
    help: 'Desired number of members.',
    samples: ({ spec }) => [
      { value: atomicClusterSpecSchema.shape.replicas.safeParse(spec?.replicas).data },
    ],
  },
  {
    name: 'atomic_cluster_participating_members',
    help: 'Number of participating members.',
    samples: ({ status }) => [{ value: status?.readyReplicas }],
  },
  {
    name: 'atomic_cluster_watermark_index',
    help: 'Highest log index that the operator has recorded as committed.',
    samples: ({ status }) => [{ value: status?.watermark?.commitIndex }],
  },
  {
    name: 'atomic_cluster_watermark_timestamp_seconds',
    help: 'Time at which the watermark was recorded.',
    samples: ({ status }) => {
      const { observedAt } = status?.watermark ?? {};
      return [{ value: observedAt === undefined ? undefined : Date.parse(observedAt) / SECONDS }];
    },
  },
  {
    name: 'atomic_cluster_backup_timestamp_seconds',
    help: 'Start time of the newest complete backup. Subtract it from time() for its age.',
    samples: ({ status }) => {
      const { startedAt } = status?.backup?.lastComplete ?? {};
      return [{ value: startedAt === undefined ? undefined : Date.parse(startedAt) / SECONDS }];
    },
  },
  {
    name: 'atomic_cluster_missing_backup',
    help: '1 for the backup whose writes the group lacks, until a history is chosen.',
    labelNames: ['backup'],
    samples: ({ status }) => {
      const { backup, acceptedAt } = status?.historyConflict ?? {};
      const isOpen = backup !== undefined && acceptedAt === undefined;
      return isOpen ? [{ labels: { backup }, value: 1 }] : [];
    },
  },
];

export type ClusterMetricsOptions = {
  readonly registry: Registry;
  readonly stores: Pick<ClusterStores, 'clusters' | 'recoveriesOf'>;
  readonly guard: Pick<GuardCheck, 'problem'>;
  readonly namespaces: Pick<WatchedNamespaces, 'isSynced'>;
};

/**
 * Exports per-cluster metrics. They are computed at each scrape, so a deleted cluster leaves no
 * series behind. Only the leading operator exports them, because a standby's data may be stale.
 */
export class ClusterMetrics implements Worker {
  readonly name = 'cluster metrics';
  readonly #options: ClusterMetricsOptions;
  #isLeading = false;

  constructor(options: ClusterMetricsOptions) {
    this.#options = options;
    for (const gauge of STATUS_GAUGES) this.#addClusterGauge(gauge);
    this.#addClusterGauge({
      name: 'atomic_recovery_state',
      help: '1 for the current state of the newest recovery of a cluster.',
      labelNames: ['recovery', 'state'],
      samples: (cluster) => {
        const newest = [...options.stores.recoveriesOf(cluster)].sort(byAge).at(-1);
        const state = newest?.status?.state;
        if (newest === undefined || state === undefined) return [];
        return [{ labels: { recovery: newest.metadata.name, state }, value: 1 }];
      },
    });
    this.#addGuarded();
    new Gauge({
      name: 'atomicraft_operator_info',
      help: "Always 1. Join with it to select this operator's series of metrics that other controllers export too.",
      registers: [options.registry],
    }).set(1);
  }

  async run(stop: AbortSignal, lost: AbortSignal): Promise<void> {
    const end = AbortSignal.any([stop, lost]);
    this.#isLeading = true;
    if (!end.aborted) await once(end, 'abort');
    this.#isLeading = false;
  }

  #addClusterGauge({ name, help, labelNames = [], samples }: ClusterGauge): void {
    const { registry, stores, namespaces } = this.#options;
    const gauge: Gauge<string> = new Gauge({
      name,
      help,
      registers: [registry],
      // The same labels as on the metrics of the cluster's members.
      labelNames: ['namespace', 'atomicraft_dev_cluster', ...labelNames],
      collect: () => {
        gauge.reset();
        if (!this.#isLeading) return;
        for (const cluster of stores.clusters.list()) {
          const { namespace = '', name: atomicraft_dev_cluster } = cluster.metadata;
          if (!namespaces.isSynced(namespace)) continue;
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
      help: '0 if recovery approval permissions are not enforced, otherwise 1.',
      registers: [this.#options.registry],
      collect: async () => {
        const isGuarded = this.#isLeading ? await this.#isGuarded() : undefined;
        if (isGuarded === undefined) gauge.remove();
        else gauge.set(Number(isGuarded));
      },
    });
  }

  async #isGuarded(): Promise<boolean | undefined> {
    try {
      return (await this.#options.guard.problem(GUARD_MAX_AGE_MS)) === undefined;
    } catch {
      // Other metrics report an unreachable API server.
      return undefined;
    }
  }
}
