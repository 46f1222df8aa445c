import { randomUUID } from 'node:crypto';
import type { Logger } from '../common/logging/logger.ts';
import { ATOMIC_BACKUP } from './api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from './api/atomic-cluster.ts';
import { ATOMIC_CLUSTER_RECOVERY } from './api/atomic-cluster-recovery.ts';
import { BackupReconciler } from './backup/backup-reconciler.ts';
import { ClusterMetrics } from './reconciler/cluster-metrics.ts';
import { ClusterStores, clusterKeyOf, clusterKeyInSpec } from './reconciler/cluster-stores.ts';
import { ClusterReconciler, type ReconcilerOptions } from './reconciler/reconcile.ts';
import type { ConnectReplica } from './observation/group/replicas.ts';
import type { KubernetesApi } from './controller/api-client.ts';
import type { Clock } from './controller/clock.ts';
import { Controller, type Reconcile } from './controller/controller.ts';
import { EventRecorder } from './controller/event-recorder.ts';
import {
  keyText,
  type KubernetesObject,
  type ResourceType,
} from './controller/kubernetes-object.ts';
import { LeaderElection } from './controller/leader-election.ts';
import { Manager, type Source } from './controller/manager.ts';
import type { ControllerMetrics } from './controller/metrics.ts';
import type { Change, ObjectStore } from './controller/object-store.ts';
import { Reflector, type ReflectorOptions } from './controller/reflector.ts';
import { WatchedNamespaces, type WatchScope } from './controller/watched-namespaces.ts';
import { WorkQueue } from './controller/work-queue.ts';
import type { OperatorOptions } from './flags.ts';
import { GuardCheck } from './recovery/guard-check.ts';
import { LABELS, OPERATOR } from './api/names.ts';
import { NODES, PODS } from './resources/resource-types.ts';

const CLUSTER_CONTROLLER = 'atomiccluster';
const BACKUP_CONTROLLER = 'atomicbackup';
/** Maximum backoff for a cluster whose reconciliation keeps failing. */
const RETRY_MAX_MS = 30_000;
/** The share of the workers that one namespace may use, because its pods can respond slowly. */
const NAMESPACE_SHARE = 3 / 4;
/** How often a cluster checks whether the caches of its namespace have synced. */
const UNSYNCED_REQUEUE_MS = 2_000;
const MANAGED = `${LABELS.managedBy}=${OPERATOR}`;

/** The operator's external dependencies, which tests replace. */
export type OperatorDependencies = Pick<ReconcilerOptions, 'hashPassword'> & {
  readonly api: KubernetesApi;
  readonly clock: Clock;
  readonly connect: ConnectReplica;
  readonly metrics: ControllerMetrics;
  readonly logger: Logger;
  readonly schemaCheck?: Source;
};

/** Wires up the operator's components. Nothing starts until the manager runs. */
export function assembleOperator(
  options: OperatorOptions,
  deps: OperatorDependencies,
): {
  readonly manager: Manager;
  readonly namespaces: WatchedNamespaces;
  readonly recorder: EventRecorder;
} {
  const { api, clock, metrics, logger, schemaCheck } = deps;
  const clusterWide = options.namespace.length === 0;
  const share = Math.max(1, Math.floor(options.workers * NAMESPACE_SHARE));
  const queueOf = (controller: string): WorkQueue =>
    new WorkQueue({
      clock,
      maxDelayMs: RETRY_MAX_MS,
      perNamespaceMax: options.namespace.length === 1 ? undefined : share,
      metrics: metrics.queue(controller),
    });
  const queues = { queue: queueOf(CLUSTER_CONTROLLER), backupQueue: queueOf(BACKUP_CONTROLLER) };
  const stores = new ClusterStores({ clusterWide });
  const recorder = new EventRecorder({
    api,
    clock,
    logger,
    metrics: metrics.events,
    reportingController: `atomicraft.dev/${OPERATOR}`,
    reportingInstance: options.podName,
    newSuffix: () => randomUUID().slice(0, 13),
  });
  const instance = `${options.podName}_${randomUUID()}`;
  const guard = new GuardCheck({
    api,
    clock,
    guardedElsewhere: options.approvalsGuardedElsewhere,
  });
  const components = { ...deps, ...queues, options, stores, recorder, guard, instance };
  const namespaces = new WatchedNamespaces({
    names: options.namespace,
    reflectorsOf: (scope) => reflectorsOf(components, scope),
    clock,
    logger,
  });
  const manager = new Manager({
    sources: schemaCheck === undefined ? [namespaces] : [schemaCheck, namespaces],
    workers: [
      ...controllersOf(components, namespaces),
      new ClusterMetrics({ registry: metrics.registry, stores, guard, namespaces }),
    ],
    ...(options.leaderElect && { election: electionOf(components) }),
    logger,
  });
  return { manager, namespaces, recorder };
}

type Reconciler = { readonly reconcile: Reconcile };

type Components = OperatorDependencies & {
  readonly options: OperatorOptions;
  readonly stores: ClusterStores;
  /** Both queues hold the keys of clusters. Backups and clusters never wait for each other. */
  readonly queue: WorkQueue;
  readonly backupQueue: WorkQueue;
  readonly recorder: EventRecorder;
  readonly guard: GuardCheck;
  /** Unique ID of this operator process; never reused. */
  readonly instance: string;
};

function reflectorsOf(
  components: Components,
  scope: WatchScope,
): readonly Reflector<KubernetesObject>[] {
  const { api, clock, stores, queue, backupQueue, metrics, logger } = components;
  const reflect = (
    type: ResourceType,
    store: ObjectStore<KubernetesObject>,
    options: Pick<ReflectorOptions<KubernetesObject>, 'labelSelector' | 'onChange'>,
  ): Reflector<KubernetesObject> => {
    const deps = {
      api,
      clock,
      random: Math.random,
      logger,
      metrics: metrics.reflector(type.plural),
    };
    return new Reflector({ ...deps, type, store, ...scope, ...options });
  };
  const enqueueOwner = (_: string, { old, current = old }: Change<KubernetesObject>): void => {
    const key = current && clusterKeyOf(current);
    if (key !== undefined) queue.add(key);
  };
  const onPodChange = (_: string, { old, current }: Change<KubernetesObject>): void => {
    if (old !== undefined && old.metadata.uid !== current?.metadata.uid) stores.podDeleted(old);
    const pod = current ?? old;
    const key = pod && clusterKeyOf(pod);
    if (key === undefined) return;
    queue.add(key);
    if (pod?.metadata.labels?.[LABELS.job] !== undefined) backupQueue.add(key);
  };
  // A member whose volume is bound to a deleted node has lost its data, even if its pod is unchanged.
  const onNodeChange = (_: string, { current }: Change<KubernetesObject>): void => {
    if (current !== undefined) return;
    for (const { metadata } of stores.clusters.list()) queue.add(keyText(metadata));
  };
  return [
    reflect(ATOMIC_CLUSTER, stores.clusters, {
      onChange: (key, change) => {
        if (change.current === undefined) stores.clusterDeleted(key);
        if (needsReconcile(change)) queue.add(key);
        // Backups also depend on the status, which gives the cluster ID and the leader.
        if (hasBackups(stores, key)) backupQueue.add(key);
      },
    }),
    reflect(ATOMIC_CLUSTER_RECOVERY, stores.recoveries, {
      onChange: (_, change) => {
        const recovery = change.current ?? change.old;
        const key = recovery === undefined ? undefined : clusterKeyInSpec(recovery);
        if (key !== undefined && needsReconcile(change)) queue.add(key);
      },
    }),
    reflect(ATOMIC_BACKUP, stores.backups, {
      onChange: (_, { old, current = old }) => {
        const key = current && clusterKeyInSpec(current);
        if (key === undefined) return;
        backupQueue.add(key);
        // The cluster's status summarizes its backups.
        queue.add(key);
      },
    }),
    ...stores.owned().map(({ type, store }) =>
      reflect(type, store, {
        labelSelector: MANAGED,
        onChange: type === PODS ? onPodChange : enqueueOwner,
      }),
    ),
    ...stores
      .clusterWide()
      .map(({ type, store }) =>
        reflect(type, store, type === NODES ? { onChange: onNodeChange } : {}),
      ),
  ];
}

function hasBackups(stores: ClusterStores, key: string): boolean {
  return stores.clusters.get(key)?.spec?.backup !== undefined || stores.backupsOf(key).length > 0;
}

/** Returns whether a change needs reconciling. The operator's own status updates do not. */
function needsReconcile({ old, current }: Change<KubernetesObject>): boolean {
  if (old === undefined || current === undefined) return true;
  const inputsOf = ({ metadata }: KubernetesObject): string =>
    JSON.stringify([metadata.generation, metadata.annotations, metadata.deletionTimestamp]);
  return inputsOf(old) !== inputsOf(current);
}

function controllersOf(
  components: Components,
  namespaces: WatchedNamespaces,
): readonly Controller[] {
  const { options, clock, metrics, logger } = components;
  const controller = (name: string, queue: WorkQueue, reconciler: Reconciler): Controller =>
    new Controller({
      name,
      queue,
      workers: options.workers,
      clock,
      logger,
      // An object that is absent from a cache that has not synced may well exist.
      reconcile: (key, context) =>
        namespaces.isSynced(key.split('/')[0])
          ? reconciler.reconcile(key, context)
          : Promise.resolve({ requeueAfterMs: UNSYNCED_REQUEUE_MS }),
      newReconcileId: () => randomUUID().slice(0, 8),
      metrics: metrics.controller(name),
    });
  const clusters = new ClusterReconciler({
    ...components,
    installation: `${options.leaseNamespace}/${options.leaseName}`,
    operatorNamespace: options.podNamespace ?? options.leaseNamespace,
    image: options.image,
    maxConcurrentRolls: options.maxConcurrentRolls,
  });
  return [
    controller(CLUSTER_CONTROLLER, components.queue, clusters),
    controller(BACKUP_CONTROLLER, components.backupQueue, new BackupReconciler(components)),
  ];
}

function electionOf(components: Components): LeaderElection {
  const { api, clock, options, metrics, logger, instance } = components;
  return new LeaderElection({
    api,
    clock,
    random: Math.random,
    logger,
    identity: instance,
    lease: { namespace: options.leaseNamespace, name: options.leaseName },
    metrics: metrics.election(options.leaseName),
  });
}
