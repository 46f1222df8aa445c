import { REPLICAS_MAX } from './cluster/voters.ts';
import type { ObjectMeta } from '../controller/kubernetes-object.ts';

/** Name of the single Raft group of a cluster. */
export const GROUP = 'Atomic';

/**
 * Pod ports: `grpc` for clients, peers and admin; `http` for status and metrics; `health` for
 * probes; `resp` for Redis clients, if it is enabled.
 */
export const PORTS = { grpc: 8100, http: 8200, health: 8300, resp: 6379 } as const;

/** Returns the ports on which a server listens. */
export function serverPorts(withResp: boolean): readonly number[] {
  return Object.values(PORTS).filter((port) => withResp || port !== PORTS.resp);
}

/**
 * Names of the containers that the operator defines. Always select a container by name: admission
 * can inject sidecars at any position, and the kubelet sorts container statuses by name.
 */
export const CONTAINERS = { server: 'server', reader: 'reader', job: 'job' } as const;

export const OPERATOR = 'atomicraft-operator';

/** The type of the Secrets that the operator may update and delete. A Secret's type is immutable. */
export const USERS_SECRET_TYPE = 'atomicraft.dev/users';

/** The key of the users file in the Secret that the members mount. */
export const USERS_FILE = 'users.json';

export const LABELS = {
  /** Standard Kubernetes label for the tool that manages an object. */
  managedBy: 'app.kubernetes.io/managed-by',
  cluster: 'atomicraft.dev/cluster',
  /** The pod's last observed role: leader or follower. */
  role: 'atomicraft.dev/role',
  /** "true" on pods that vote or are joining. The disruption budget omits those with "false". */
  voter: 'atomicraft.dev/voter',
  /** Hash of the lineage that clients are routed to, on pods that reported that lineage. */
  lineage: 'atomicraft.dev/lineage',
  /** On volume reader Jobs and their pods: the name of the Job. */
  reader: 'atomicraft.dev/reader',
  /** On backup, restore and range Jobs and their pods: the name of the Job. */
  job: 'atomicraft.dev/job',
  /** "true" on the CRDs and the operator's Namespace, whose deletion needs a confirmation. */
  guarded: 'atomicraft.dev/guarded',
} as const;

/** Standard Kubernetes label by which volumes and spread constraints identify a node. */
export const HOST_LABEL = 'kubernetes.io/hostname';

/** Standard Kubernetes label for the zone of a node. Kubernetes 1.35 copies it to the node's pods. */
export const ZONE_LABEL = 'topology.kubernetes.io/zone';

/** The label in which the StatefulSet controller records the revision of a pod's template. */
export const REVISION_LABEL = 'controller-revision-hash';

/** Returns a node's hostname label, which can differ from its name. */
export function hostOf({ name, labels }: Pick<ObjectMeta, 'name' | 'labels'>): string {
  return labels?.[HOST_LABEL] ?? name;
}

export const ANNOTATIONS = {
  /** On the StatefulSet: hash of the pod template that was applied. */
  template: 'atomicraft.dev/template',
  /** On claims: the image with which the cluster was last rolled out. */
  image: 'atomicraft.dev/image',
  /** On a pod template and claims: the memory request and limit that the operator chose for a new cluster. */
  defaultMemory: 'atomicraft.dev/default-memory',
  /** On claims: the value of `status.tlsMode`. */
  tlsMode: 'atomicraft.dev/tls-mode',
  /** On objects that the operator applies: hash of the fields that it applied. */
  applied: 'atomicraft.dev/applied',
  /** The keys of the labels and annotations that the spec added to an object. */
  customKeys: 'atomicraft.dev/custom-keys',
  /** On claims: the storage class that the spec named, which tells it from a default class. */
  storageClass: 'atomicraft.dev/storage-class',
  /** On claims: ID of the cluster whose data they hold. */
  clusterId: 'atomicraft.dev/cluster-id',
  /** On claims: `NAMESPACE/UID` of the claim itself. In a copy, it still names the original. */
  original: 'atomicraft.dev/original',
  /** On claims: hash of the lineage that their data belongs to, or `removed` (see routing.ts). */
  lineage: 'atomicraft.dev/lineage',
  /** On claims: the path to which a restore moved their data. Such a claim outlasts its quarantine. */
  previousData: 'atomicraft.dev/previous-data',
  /** On a claim that was created for a restore, until a server may use it: hash of that restore. */
  staging: 'atomicraft.dev/staging',
  /** On claims: the time at which they were quarantined after a scale-down. */
  quarantinedAt: 'atomicraft.dev/quarantined-at',
  /**
   * Set by an administrator on an AtomicCluster to adopt the retained volumes of this cluster ID.
   */
  adoptClusterId: 'atomicraft.dev/adopt-cluster-id',
  /** Set by an administrator to the ID of a history conflict, to keep the leader's history. */
  acceptHistory: 'atomicraft.dev/accept-history',
  /** Set by an administrator to "true" on a CRD or the operator's Namespace, to allow its deletion. */
  confirmDeletion: 'atomicraft.dev/confirm-deletion',
  /** Set by an administrator to the present destination of the sequences, to allow a change of it. */
  leaveDestination: 'atomicraft.dev/leave-destination',
  /** Set by an administrator on an AtomicCluster to a fresh value, to replace the issued CA. */
  renewCa: 'atomicraft.dev/renew-ca',
  /** Set by an administrator on an AtomicCluster to a fresh value, to replace the generated passwords. */
  renewPasswords: 'atomicraft.dev/renew-passwords',
  /** On the AtomicBackup that records a recovery: the chosen lineage. */
  choice: 'atomicraft.dev/choice',
  /** On an AtomicBackup: its own `NAME/UID`. In a restored object, it still has the original UID. */
  request: 'atomicraft.dev/request',
  /** On an AtomicBackup that was complete: the name of its folder in the destination. */
  storedAs: 'atomicraft.dev/stored-as',
  /** On a range Job: the destination in which it records ranges. */
  destination: 'atomicraft.dev/destination',
  /** On a Job: the generation of the AtomicCluster from which it was built. */
  generation: 'atomicraft.dev/generation',
  /** On a Job: how many Jobs before it have timed out since the last success. */
  timeouts: 'atomicraft.dev/timeouts',
  /** On a Job: why the Job that it replaces failed, as JSON. */
  lastFailure: 'atomicraft.dev/last-failure',
  /** On a Job: its phase, and its result or the cause of its failure, as JSON. */
  jobState: 'atomicraft.dev/job-state',
  /** On the AtomicBackups that the operator created: the time at which they were due. */
  scheduledAt: 'atomicraft.dev/scheduled-at',
} as const;

/** Namespace and name of a cluster, from which the names of its objects are derived. */
export type ClusterName = { readonly namespace: string; readonly name: string };

export const peerServiceName = (name: string): string => `${name}-peer`;
export const leaderServiceName = (name: string): string => `${name}-leader`;
export const connectionName = (name: string): string => `${name}-connection`;
export const authSecretName = (name: string): string => `${name}-auth`;
/** The Secret with the users file, which the members mount. It holds only hashes. */
export const usersSecretName = (name: string): string => `${name}-users`;
/** The Secret in which the operator keeps the passwords of that file. No pod mounts it. */
export const usersStateSecretName = (name: string): string => `${name}-users-state`;
/** The Secret with the credentials of one user, for its applications. */
export const userSecretName = (name: string, user: string): string => `${name}-user-${user}`;
/** The Secret with the certificate that the operator has issued, which the members mount. */
export const issuedSecretName = (name: string): string => `${name}-issued-tls`;
/** The Secret with the keys of the operator's CAs. No pod mounts it. */
export const issuedAuthoritySecretName = (name: string): string => `${name}-issued-ca`;
export const podName = (name: string, ordinal: number): string => `${name}-${ordinal}`;
export const claimName = (name: string, ordinal: number): string => `data-${name}-${ordinal}`;

/** Returns the labels that select the pods of a cluster. They must never change. */
export function selectorLabels(name: string): Readonly<Record<string, string>> {
  return {
    'app.kubernetes.io/name': 'atomicraft',
    'app.kubernetes.io/instance': name,
    [LABELS.cluster]: name,
  };
}

/** Returns the labels of all objects that belong to a cluster. */
export function commonLabels(name: string): Readonly<Record<string, string>> {
  return {
    ...selectorLabels(name),
    'app.kubernetes.io/component': 'server',
    'app.kubernetes.io/part-of': 'atomicraft',
    [LABELS.managedBy]: OPERATOR,
  };
}

/** The values of the label app.kubernetes.io/component on Jobs and their pods. */
export const JOB_KINDS = ['backup', 'restore', 'recovery', 'ranges', 'reader'] as const;
export type JobKind = (typeof JOB_KINDS)[number];

/** Returns the label that holds the name of a Job, and the name of its container. */
export function jobIdentity(kind: JobKind): { readonly label: string; readonly container: string } {
  const key = kind === 'reader' ? 'reader' : 'job';
  return { label: LABELS[key], container: CONTAINERS[key] };
}

/** Returns the labels of a Job and its pods. Their name keeps them out of `selectorLabels`. */
export function jobLabels(
  name: string,
  kind: JobKind,
  job: string,
): Readonly<Record<string, string>> {
  return {
    ...commonLabels(name),
    'app.kubernetes.io/name': 'atomicraft-job',
    'app.kubernetes.io/component': kind,
    [jobIdentity(kind).label]: job,
  };
}

/**
 * Returns the name of a member's Service, which gives it a stable address. It equals the pod name.
 */
export function memberServiceName(name: string, ordinal: number): string {
  return podName(name, ordinal);
}

/**
 * Returns `host:port` of a member. The host is a per-member Service, because DNS caches keep
 * resolving a pod's name to its previous IP address after a restart.
 */
export function peerAddress({ namespace, name }: ClusterName, ordinal: number): string {
  return `${memberServiceName(name, ordinal)}.${namespace}.svc:${PORTS.grpc}`;
}

/** Returns the host name of the cluster's client Service. */
export function clientHost({ namespace, name }: ClusterName): string {
  return `${name}.${namespace}.svc`;
}

/** Returns `host:port` of the cluster's client Service. */
export function clientAddress(cluster: ClusterName): string {
  return `${clientHost(cluster)}:${PORTS.grpc}`;
}

/** Returns the peer ID of an ordinal, in the form that servers report. */
export function peerId(cluster: ClusterName, ordinal: number): string {
  return `${peerAddress(cluster, ordinal)}:0:0`;
}

/**
 * Returns the ordinal in a pod or claim name, or undefined if the name is not `prefix-N` or no member
 * can have that ordinal. Names are not trusted, and ordinals decide how many objects are created.
 */
export function ordinalOf(prefix: string, text: string): number | undefined {
  if (!text.startsWith(`${prefix}-`)) return undefined;
  const digits = text.slice(prefix.length + 1);
  return /^(0|[1-9]\d*)$/.test(digits) && Number(digits) < REPLICAS_MAX
    ? Number(digits)
    : undefined;
}

/** Returns the ordinal of a peer ID, or undefined if it is not a pod of this cluster. */
export function ordinalOfPeer(cluster: ClusterName, peer: string): number | undefined {
  const [host = '', port] = peer.split(':');
  const [pod = ''] = host.split('.');
  const ordinal = ordinalOf(cluster.name, pod);
  const expected = ordinal === undefined ? undefined : peerAddress(cluster, ordinal);
  return expected === `${host}:${port ?? ''}` ? ordinal : undefined;
}

/** Returns whether these labels mark an object as one that the operator made for the cluster. */
export function hasOwnershipLabels(
  labels: Readonly<Record<string, string>> | undefined,
  cluster: string,
): boolean {
  return labels?.[LABELS.managedBy] === OPERATOR && labels[LABELS.cluster] === cluster;
}
