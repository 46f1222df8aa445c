import type { z } from 'zod';
import type { atomicClusterSpecSchema, AtomicClusterStatus } from '../api/atomic-cluster.ts';
import type { KubernetesObject, ObjectMeta } from '../controller/kubernetes-object.ts';
import { CONTAINERS } from '../api/names.ts';

/** This and the following types list the fields that the operator reads. Any may be missing. */
export type AtomicClusterObject = KubernetesObject & {
  readonly spec?: z.input<typeof atomicClusterSpecSchema>;
  readonly status?: AtomicClusterStatus;
};

export type StatefulSetObject = KubernetesObject & {
  readonly spec?: {
    readonly replicas?: number;
    readonly template?: { readonly metadata?: TemplateMeta; readonly spec?: PodSpec };
    readonly volumeClaimTemplates?: readonly {
      readonly metadata?: TemplateMeta;
      readonly spec?: ClaimSpec;
    }[];
  };
  readonly status?: { readonly observedGeneration?: number; readonly updateRevision?: string };
};

type TemplateMeta = Pick<ObjectMeta, 'labels' | 'annotations'>;

export type PodSpec = {
  readonly activeDeadlineSeconds?: number;
  readonly nodeName?: string;
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly affinity?: {
    readonly nodeAffinity?: {
      readonly requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector;
    };
  };
  readonly tolerations?: readonly Toleration[];
  readonly securityContext?: SecurityContext;
  readonly containers?: readonly Container[];
  readonly volumes?: readonly {
    readonly name: string;
    readonly secret?: { readonly secretName?: string };
  }[];
};

export type NodeSelector = {
  readonly nodeSelectorTerms?: readonly {
    readonly matchExpressions?: readonly NodeRequirement[];
    readonly matchFields?: readonly NodeRequirement[];
  }[];
};

export type NodeRequirement = {
  readonly key: string;
  readonly operator: string;
  readonly values?: readonly string[];
};

export type Taint = { readonly key: string; readonly value?: string; readonly effect: string };

export type Toleration = Partial<Taint> & {
  readonly operator?: string;
  readonly tolerationSeconds?: number;
};

type SecurityContext = {
  readonly runAsUser?: number;
  readonly runAsGroup?: number;
  readonly fsGroup?: number;
};

type Container = {
  readonly name: string;
  readonly securityContext?: SecurityContext;
  readonly image?: string;
  readonly args?: readonly string[];
  readonly ports?: readonly { readonly containerPort: number }[];
  readonly resources?: { readonly limits?: { readonly memory?: string } };
};

/** A condition of a pod, a node or a Job. */
export type ObjectCondition = {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
  readonly lastTransitionTime?: string;
};

export type PodObject = KubernetesObject & {
  readonly spec?: PodSpec;
  readonly status?: {
    readonly phase?: string;
    /** Why the pod as a whole failed. */
    readonly reason?: string;
    readonly message?: string;
    readonly podIP?: string;
    readonly conditions?: readonly ObjectCondition[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
};

export type ContainerStatus = {
  readonly name: string;
  /** Identifies the content of the image. It is empty until the container has been created. */
  readonly imageID?: string;
  readonly ready?: boolean;
  /** True once the running container has passed its startup probe. */
  readonly started?: boolean;
  readonly state?: {
    readonly waiting?: { readonly reason?: string; readonly message?: string };
    readonly running?: object;
    readonly terminated?: ContainerExit;
  };
  readonly lastState?: { readonly terminated?: ContainerExit };
};

export type ContainerExit = {
  readonly exitCode: number;
  readonly reason?: string;
  readonly message?: string;
  readonly finishedAt?: string | null;
};

type ClaimSpec = {
  readonly volumeName?: string;
  readonly storageClassName?: string;
  readonly selector?: object;
  readonly dataSourceRef?: object;
  readonly resources?: { readonly requests?: { readonly storage?: string } };
};

export type ClaimObject = KubernetesObject & {
  readonly spec?: ClaimSpec;
  readonly status?: {
    readonly phase?: string;
    readonly capacity?: { readonly storage?: string };
    readonly conditions?: readonly { readonly type: string; readonly message?: string }[];
  };
};

export type VolumeObject = KubernetesObject & {
  readonly spec?: {
    readonly hostPath?: object;
    readonly nodeAffinity?: { readonly required?: NodeSelector };
  };
};

export type NodeObject = KubernetesObject & {
  readonly spec?: { readonly unschedulable?: boolean; readonly taints?: readonly Taint[] };
  readonly status?: { readonly conditions?: readonly ObjectCondition[] };
};

/** Returns whether a pod or node has the condition Ready. False if the object does not exist. */
export function isReady(object: PodObject | NodeObject | undefined): boolean {
  const conditions = object?.status?.conditions ?? [];
  return conditions.some(({ type, status }) => type === 'Ready' && status === 'True');
}

/** Returns whether a claim has never had a volume and asks for an empty one, so it has no data. */
export function isBlank({ spec, status }: ClaimObject): boolean {
  const source = spec?.volumeName ?? spec?.selector ?? spec?.dataSourceRef;
  return status?.phase === 'Pending' && source === undefined;
}

export function podConditionOf({ status }: PodObject, type: string): ObjectCondition | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
}

/** Returns the condition that says why Kubernetes is evicting or preempting a pod, if it is. */
export function disruptionOf(pod: PodObject): ObjectCondition | undefined {
  const condition = podConditionOf(pod, 'DisruptionTarget');
  return condition?.status === 'True' ? condition : undefined;
}

/** Returns the server container of a pod or a pod template. */
export function serverContainerOf(spec: PodSpec | undefined): Container | undefined {
  return spec?.containers?.find(({ name }) => name === CONTAINERS.server);
}

/** Returns the value of the server's flag `--NAME=VALUE` in a pod or a pod template. */
export function serverFlagOf(spec: PodSpec | undefined, name: string): string | undefined {
  const start = `--${name}=`;
  const { args = [] } = serverContainerOf(spec) ?? {};
  return args.find((argument) => argument.startsWith(start))?.slice(start.length);
}

/** Returns the status of the pod's container with this name. */
export function containerStatusOf(
  { status }: PodObject,
  name: string,
): ContainerStatus | undefined {
  return status?.containerStatuses?.find((container) => container.name === name);
}

/**
 * Returns whether the pod's server may respond. A pod stays Pending while a sidecar cannot start,
 * even though its server runs.
 */
export function mayRespond(pod: PodObject): boolean {
  const { phase } = pod.status ?? {};
  return phase === 'Running' || (phase === 'Pending' && isServerRunning(pod));
}

export function isServerRunning(pod: PodObject): boolean {
  return containerStatusOf(pod, CONTAINERS.server)?.state?.running !== undefined;
}

/** The hostname labels of the existing nodes, by which volumes refer to them. */
export type HostNames = Pick<ReadonlySet<string>, 'has'>;

export type ClusterObjects = {
  readonly cluster: AtomicClusterObject;
  readonly statefulSet: StatefulSetObject | undefined;
  readonly pods: readonly PodObject[];
  /** Deleted pods that were terminated for lack of resources; the last one of each name. */
  readonly terminatedPods?: readonly PodObject[];
  readonly claims: readonly ClaimObject[];
  /** Volumes by name; undefined in a single-namespace installation, which may not read them. */
  readonly volumes: Pick<ReadonlyMap<string, VolumeObject>, 'get'> | undefined;
  readonly nodes: HostNames | undefined;
  /** Lists the nodes; absent if they may not be read. */
  readonly listNodes?: (() => readonly NodeObject[]) | undefined;
  /** Nodes by object name, by which pods refer to them. */
  readonly nodesByName: Pick<ReadonlyMap<string, NodeObject>, 'get'> | undefined;
};
