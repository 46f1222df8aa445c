import { hash } from 'node:crypto';
import type {
  ClaimObject,
  PodObject,
  StatefulSetObject,
} from '../../../operator/observation/kubernetes-objects.ts';
import {
  keyText,
  type KubernetesObject,
  type ObjectKey,
} from '../../../operator/controller/kubernetes-object.ts';
import {
  claimName,
  commonLabels,
  LABELS,
  ordinalOf,
  peerId,
  podName,
} from '../../../operator/api/names.ts';
import {
  CLAIMS,
  CONTROLLER_REVISIONS,
  PODS,
  SECRETS,
  STATEFUL_SETS,
} from '../../../operator/resources/resource-types.ts';
import type { FakeApiServer, FakeRequest } from '../kubernetes/fake-api-server.ts';
import type { FakeMembers } from './fake-members.ts';

type Set = StatefulSetObject & {
  readonly spec: {
    readonly replicas: number;
    readonly template: { readonly metadata: object; readonly spec: object };
    readonly volumeClaimTemplates: readonly { readonly spec: object }[];
  };
};

/** A pod that the kubelet has started, and the result of its last readiness probe. */
type Probed = { readonly pod: ObjectKey; readonly uid: string | undefined; isReady: boolean };

const CLAIM_PROTECTION = 'kubernetes.io/pvc-protection';
const REVISION_LABEL = 'controller-revision-hash';

/**
 * Simulates the StatefulSet controller and kubelet without delay: pods run and volumes are bound as
 * soon as a StatefulSet requests them. Pods keep the template that they were created from.
 * A pod is ready while its server has a leader with a quorum.
 */
export class FakeWorkloads {
  readonly #members: FakeMembers;
  /** The pods of each cluster, by peer ID. Both maps share their values. */
  readonly #probedByCluster = new Map<string, Map<string, Probed>>();
  readonly #probedByPeer = new Map<string, ReadonlyMap<string, Probed>>();
  #addresses = 0;
  /** Whether each template has its own revision. Otherwise the operator sees no outdated pod. */
  hasRevisions = false;
  /** Whether a new claim outlasts its deletion until `runControllers` finds it without a pod. */
  protectsClaims = false;
  /** The pods whose readiness does not follow their servers, by name. */
  readonly fixedReadiness = new Map<string, boolean>();
  keepsRemovedReady = false;
  /** If set, new pods get no node, and have this message of the scheduler. */
  schedulingFailure: string | undefined;

  constructor(members: FakeMembers) {
    this.#members = members;
  }

  /** Must be called after every request that the API server has executed. */
  react(api: FakeApiServer, { verb, type, key, subresource }: FakeRequest): void {
    const isWrite = ['create', 'apply', 'patch'].includes(verb) && subresource === undefined;
    if (!isWrite || key === undefined) return;
    if (type.plural === SECRETS.plural) encodeSecret(api, key);
    if (type.plural === CLAIMS.plural) grow(api, key);
    if (type.plural !== STATEFUL_SETS.plural) return;
    const set = api.peek<Set>(STATEFUL_SETS, key);
    if (set === undefined) return;
    const updateRevision = this.#revisionOf(api, set);
    const seen = { observedGeneration: set.metadata.generation ?? 0, updateRevision };
    const status = { ...set.status, ...seen };
    api.put(STATEFUL_SETS, { ...set, status }, 'controller');
    this.#runAll(api, set);
    this.#removeExcessPods(api, set);
  }

  /** Simulates the loss of a member's node and disk; its pod restarts with an empty volume. */
  loseNode(api: FakeApiServer, { namespace = '', name }: ObjectKey, ordinal: number): void {
    api.remove(PODS, { namespace, name: podName(name, ordinal) });
    api.remove(CLAIMS, { namespace, name: claimName(name, ordinal) });
    this.#members.loseDisk({ namespace, name }, ordinal);
    this.createMissingPods(api, { namespace, name });
  }

  /**
   * Does what follows a deletion: stops the servers of deleted pods, destroys the disks of deleted
   * claims that no pod uses, and recreates pods. A stopped server stays down until the next call.
   */
  runControllers(api: FakeApiServer, { namespace = '', name }: ObjectKey): void {
    const cluster = { namespace, name };
    const pods = this.#probedByCluster.get(keyText(cluster)) ?? new Map<string, Probed>();
    const deleted = [...pods].filter(([, { pod }]) => api.peek(PODS, pod) === undefined);
    for (const [peer] of deleted) {
      this.#members.stop(peer);
      pods.delete(peer);
    }
    for (const claim of api.peekAll(CLAIMS, { namespace })) {
      const ordinal = ordinalOf(`data-${name}`, claim.metadata.name);
      if (ordinal === undefined || claim.metadata.deletionTimestamp === undefined) continue;
      if (api.peek(PODS, { namespace, name: podName(name, ordinal) }) !== undefined) continue;
      api.put(CLAIMS, { ...claim, metadata: { ...claim.metadata, finalizers: [] } }, 'controller');
      this.#members.loseDisk(cluster, ordinal);
    }
    if (deleted.length === 0) this.createMissingPods(api, cluster);
  }

  createMissingPods(api: FakeApiServer, statefulSet: ObjectKey): void {
    const set = api.peek<Set>(STATEFUL_SETS, statefulSet);
    if (set !== undefined) this.#runAll(api, set);
  }

  /**
   * Probes the pods in the cluster of `peer`, or all pods. Only a changed result is written, so a
   * status that a test has set stays until then.
   */
  probe(api: FakeApiServer, peer?: string): void {
    const clusters =
      peer === undefined ? [...this.#probedByCluster.values()] : [this.#probedByPeer.get(peer)];
    for (const [one, probed] of clusters.flatMap((pods) => [...(pods ?? [])])) {
      const isReady = this.fixedReadiness.get(probed.pod.name) ?? this.#isReady(one, probed);
      if (isReady === probed.isReady) continue;
      probed.isReady = isReady;
      const pod = api.peek<PodObject>(PODS, probed.pod);
      if (pod?.status?.conditions === undefined || pod.metadata.uid !== probed.uid) continue;
      const conditions = pod.status.conditions.map((condition) =>
        condition.type === 'Ready'
          ? { ...condition, status: isReady ? 'True' : 'False' }
          : condition,
      );
      api.put(PODS, { ...pod, status: { ...pod.status, conditions } }, 'kubelet');
    }
  }

  #isReady(peer: string, { isReady }: Probed): boolean {
    return this.keepsRemovedReady && this.#members.isRemoved(peer)
      ? isReady
      : this.#members.isReady(peer);
  }

  #revisionOf(api: FakeApiServer, { metadata, spec: { template } }: Set): string {
    if (!this.hasRevisions) return 'r1';
    const name = hash('sha1', JSON.stringify(template));
    const key = { namespace: metadata.namespace ?? '', name };
    const revision = { metadata: key, data: { spec: { template } } };
    api.put(CONTROLLER_REVISIONS, revision, 'controller');
    return name;
  }

  #runAll(api: FakeApiServer, set: Set): void {
    for (let ordinal = 0; ordinal < set.spec.replicas; ordinal++) this.#run(api, set, ordinal);
  }

  #run(api: FakeApiServer, set: Set, ordinal: number): void {
    const { metadata, spec } = set;
    const { name, namespace = '' } = metadata;
    const pod = { namespace, name: podName(name, ordinal) };
    const claim = { namespace, name: claimName(name, ordinal) };
    const labels = commonLabels(name);
    if (api.peek(CLAIMS, claim) === undefined) {
      const bound = { ...spec.volumeClaimTemplates[0]?.spec, volumeName: `volume-${claim.name}` };
      const protection = this.protectsClaims && { finalizers: [CLAIM_PROTECTION] };
      const object = {
        metadata: { ...claim, labels, ...protection },
        spec: bound,
        status: { phase: 'Bound' },
      };
      api.put(CLAIMS, object, 'controller');
      grow(api, claim);
    }
    if (api.peek(PODS, pod) !== undefined) return;
    if (api.peek(CLAIMS, claim)?.metadata.deletionTimestamp !== undefined) return;
    const revision = this.#revisionOf(api, set);
    const podMetadata = {
      ...spec.template.metadata,
      ...pod,
      labels: { ...labels, [REVISION_LABEL]: revision },
    };
    if (this.schedulingFailure !== undefined) {
      const conditions = [
        { type: 'PodScheduled', status: 'False', message: this.schedulingFailure },
      ];
      const pending = {
        metadata: podMetadata,
        spec: spec.template.spec,
        status: { phase: 'Pending', conditions },
      };
      api.put(PODS, pending, 'scheduler');
      return;
    }
    const number = this.#addresses++;
    const podIP = `127.1.${String(number >> 8)}.${String(number & 255)}`;
    this.#members.start(podIP, { namespace, name }, ordinal);
    const object = {
      metadata: podMetadata,
      spec: { ...spec.template.spec, nodeName: `node-${String(ordinal)}` },
      status: { phase: 'Running', podIP, conditions: [{ type: 'Ready', status: 'False' }] },
    };
    const { uid } = api.put(PODS, object, 'kubelet').metadata;
    const peer = peerId({ namespace, name }, ordinal);
    const pods = this.#probedByCluster.get(keyText(metadata)) ?? new Map<string, Probed>();
    this.#probedByCluster.set(keyText(metadata), pods.set(peer, { pod, uid, isReady: false }));
    this.#probedByPeer.set(peer, pods);
    this.probe(api, peer);
  }

  #removeExcessPods(api: FakeApiServer, { metadata, spec }: Set): void {
    const { name, namespace = '' } = metadata;
    const labelSelector = `${LABELS.cluster}=${name}`;
    for (const pod of api.peekAll(PODS, { namespace, labelSelector })) {
      const ordinal = Number(pod.metadata.name.slice(name.length + 1));
      if (Number.isNaN(ordinal) || ordinal < spec.replicas) continue;
      api.remove(PODS, pod.metadata);
      if (spec.persistentVolumeClaimRetentionPolicy?.whenScaled !== 'Delete') continue;
      api.remove(CLAIMS, { namespace, name: claimName(name, ordinal) });
    }
  }
}

/** Sets the capacity of a claim to its requested size. */
function grow(api: FakeApiServer, key: ObjectKey): void {
  const claim = api.peek<ClaimObject>(CLAIMS, key);
  if (claim === undefined) return;
  const capacity = claim.spec?.resources?.requests ?? {};
  const grown: ClaimObject = { ...claim, status: { phase: 'Bound', capacity } };
  api.put(CLAIMS, grown, 'controller');
}

/** Converts `stringData` to base64 `data`, as the API server does. */
function encodeSecret(api: FakeApiServer, key: ObjectKey): void {
  type Entries = Readonly<Record<string, string>>;
  type Secret = KubernetesObject & { readonly stringData?: Entries; readonly data?: Entries };
  const { stringData = {}, ...secret }: Secret = api.peek<Secret>(SECRETS, key) ?? {
    metadata: key,
  };
  const data = Object.entries(stringData).map(([name, text]) => [name, btoa(text)] as const);
  const encoded: Secret = { ...secret, data: { ...secret.data, ...Object.fromEntries(data) } };
  api.put(SECRETS, encoded, 'server');
}
