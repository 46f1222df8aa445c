import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../api/atomic-cluster.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import type { Clock } from '../controller/clock.ts';
import type { ReconcileContext } from '../controller/controller.ts';
import type { EventRecorder, RecordedEvent } from '../controller/event-recorder.ts';
import { typeMetaOf, type OwnerReference } from '../controller/kubernetes-object.ts';
import type { TypedStore } from '../controller/object-store.ts';
import type { ImageName } from '../resources/image.ts';
import type { Replicas } from './group/replicas.ts';
import type { AtomicClusterObject, ClusterObjects } from './kubernetes-objects.ts';

/** The clients and settings that are the same for all clusters. */
export type OperatorDependencies = {
  readonly api: KubernetesApi;
  readonly stores: {
    readonly derived: readonly TypedStore[];
    backupsOf(clusterKey: string): readonly AtomicBackupObject[];
  };
  readonly recorder: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
  /** Unique ID of this operator process; never reused. */
  readonly instance: string;
  /** The namespace and name of the Lease, which all instances of one installation share. */
  readonly installation: string;
  /** Namespace of the operator's pods, which NetworkPolicies must allow. */
  readonly operatorNamespace: string;
  /** Server image to use when the spec names none. */
  readonly image: ImageName;
};

export type ClusterScope = OperatorDependencies & { readonly cluster: AtomicClusterObject };

/** What is known before the first step of a reconciliation. The results of steps are not in it. */
export type Reconciliation = ClusterScope &
  ReconcileContext & {
    readonly objects: ClusterObjects;
    readonly owner: OwnerReference;
    readonly replicas: Replicas;
  };

/** Records an event about the cluster. */
export function recordEvent(scope: ClusterScope, event: Omit<RecordedEvent, 'regarding'>): void {
  const regarding = { ...typeMetaOf(ATOMIC_CLUSTER), ...scope.cluster };
  scope.recorder.event({ regarding, ...event });
}
