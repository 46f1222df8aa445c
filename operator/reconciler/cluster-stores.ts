import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../api/atomic-cluster.ts';
import {
  keyText,
  type KubernetesObject,
  type OwnerReference,
  type ResourceType,
} from '../controller/kubernetes-object.ts';
import { ObjectStore, type TypedStore } from '../controller/object-store.ts';
import { hostOf, LABELS } from '../api/names.ts';
import {
  CLAIMS,
  CONFIG_MAPS,
  DISRUPTION_BUDGETS,
  NETWORK_POLICIES,
  NODES,
  PODS,
  SERVICE_ACCOUNTS,
  SERVICES,
  STATEFUL_SETS,
  VOLUMES,
} from '../resources/resource-types.ts';
import type { RecoveryObject } from '../recovery/recovery-object.ts';
import type {
  AtomicClusterObject,
  ClaimObject,
  ClusterObjects,
  NodeObject,
  PodObject,
  StatefulSetObject,
  VolumeObject,
} from '../observation/kubernetes-objects.ts';
import { isPodOf } from '../observation/pods/cluster-pod.ts';
import { terminationOf } from '../observation/pods/pod-causes.ts';

/** Returns `namespace/name` of the cluster in an object's label. */
export function clusterKeyOf({ metadata }: KubernetesObject): string | undefined {
  const name = metadata.labels?.[LABELS.cluster];
  return name === undefined ? undefined : keyText({ ...metadata, name });
}

/** Returns `namespace/name` of the cluster that a backup or a recovery refers to. */
export function clusterKeyInSpec(object: AtomicBackupObject | RecoveryObject): string | undefined {
  const { metadata, spec } = object;
  return spec === undefined ? undefined : keyText({ ...metadata, name: spec.clusterName });
}

/** The operator's caches of Kubernetes objects. Reflectors keep them up to date. */
export class ClusterStores {
  readonly clusters = new ObjectStore<AtomicClusterObject>();
  readonly recoveries = new ObjectStore<RecoveryObject>(clusterKeyInSpec);
  readonly backups = new ObjectStore<AtomicBackupObject>(clusterKeyInSpec);
  readonly statefulSets = new ObjectStore<StatefulSetObject>(clusterKeyOf, {
    keepsManagedFields: true,
  });
  readonly pods = new ObjectStore<PodObject>(clusterKeyOf);
  readonly #terminatedPods = new ObjectStore<PodObject>(clusterKeyOf);
  readonly claims = new ObjectStore<ClaimObject>(clusterKeyOf);
  /** Undefined unless the operator watches all namespaces: only then may it read cluster-scoped objects. */
  readonly nodes: ObjectStore<NodeObject> | undefined;
  readonly volumes: ObjectStore<VolumeObject> | undefined;
  /** Stores of the kinds that are derived from the spec alone. */
  readonly derived: readonly TypedStore[] = DERIVED_TYPES.map((type) => ({
    type,
    store: new ObjectStore(clusterKeyOf),
  }));

  constructor({ clusterWide }: { readonly clusterWide: boolean }) {
    this.nodes = clusterWide ? new ObjectStore(({ metadata }) => hostOf(metadata)) : undefined;
    this.volumes = clusterWide ? new ObjectStore() : undefined;
  }

  /** Returns the namespaced kinds that belong to clusters, each with its store. */
  owned(): readonly TypedStore[] {
    return [
      { type: STATEFUL_SETS, store: this.statefulSets },
      { type: PODS, store: this.pods },
      { type: CLAIMS, store: this.claims },
      ...this.derived,
    ];
  }

  /** Returns the cluster-scoped kinds that the operator may read, each with its store. */
  clusterWide(): readonly TypedStore[] {
    return [
      ...(this.nodes === undefined ? [] : [{ type: NODES, store: this.nodes }]),
      ...(this.volumes === undefined ? [] : [{ type: VOLUMES, store: this.volumes }]),
    ];
  }

  /** Returns the cached objects of one cluster. */
  objectsOf(cluster: AtomicClusterObject): ClusterObjects {
    const key = keyText(cluster.metadata);
    const { name } = cluster.metadata;
    const { nodes } = this;
    return {
      cluster,
      statefulSet: this.statefulSets.get(key),
      pods: this.pods.byIndex(key).filter((pod) => isPodOf(name, pod)),
      terminatedPods: this.#terminatedPods.byIndex(key),
      claims: this.claims.byIndex(key),
      budget: this.derived.find(({ type }) => type === DISRUPTION_BUDGETS)?.store.get(key),
      nodes: nodes && { has: (host) => nodes.byIndex(host).length > 0 },
      listNodes: nodes && (() => nodes.list()),
      nodesByName: nodes,
      volumes: this.volumes,
    };
  }

  /** Returns a text that changes with the cluster's spec, StatefulSet, claims, recoveries and any of its pods. */
  versionOf({ metadata }: AtomicClusterObject): string {
    const key = keyText(metadata);
    const stores = [this.statefulSets, this.pods, this.claims, this.recoveries];
    const objects = stores.flatMap((store): readonly KubernetesObject[] => store.byIndex(key));
    return [metadata.generation, ...objects.map((one) => one.metadata.resourceVersion)].join();
  }

  /**
   * Keeps a deleted pod if it was terminated for lack of resources. The StatefulSet controller
   * deletes an evicted pod at once, usually before a reconciliation can observe it.
   */
  podDeleted(pod: PodObject): void {
    const cluster = this.clusters.get(clusterKeyOf(pod) ?? '');
    if (cluster === undefined || !isPodOf(cluster.metadata.name, pod)) return;
    if (terminationOf(pod) !== undefined) this.#terminatedPods.set(pod);
  }

  clusterDeleted(key: string): void {
    for (const { metadata } of this.#terminatedPods.byIndex(key)) {
      this.#terminatedPods.delete(keyText(metadata));
    }
  }

  /** Returns the cluster's recoveries, excluding those of a former cluster of the same name. */
  recoveriesOf({ metadata }: AtomicClusterObject): readonly RecoveryObject[] {
    const isOwn = (owner: OwnerReference): boolean =>
      owner.kind !== ATOMIC_CLUSTER.kind || owner.uid === metadata.uid;
    return this.recoveries
      .byIndex(keyText(metadata))
      .filter((one) => one.metadata.ownerReferences?.every(isOwn) ?? true);
  }

  /** Returns the backups that refer to the cluster `namespace/name`, which may not exist. */
  backupsOf(clusterKey: string): readonly AtomicBackupObject[] {
    return this.backups.byIndex(clusterKey);
  }
}

const DERIVED_TYPES: readonly ResourceType[] = [
  SERVICES,
  SERVICE_ACCOUNTS,
  CONFIG_MAPS,
  DISRUPTION_BUDGETS,
  NETWORK_POLICIES,
];
