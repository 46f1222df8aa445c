import { isDeepStrictEqual } from 'node:util';
import { ATOMIC_BACKUP } from '../../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../../operator/api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import { conditionOf } from '../../../operator/api/conditions/condition.ts';
import type { ConditionType } from '../../../operator/api/conditions/condition-reasons.ts';
import type { AtomicClusterObject } from '../../../operator/observation/kubernetes-objects.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import type { Clock } from '../../../operator/controller/clock.ts';
import { EVENTS, type EventObject } from '../../../operator/controller/event-recorder.ts';
import { LEASES } from '../../../operator/controller/lease.ts';
import * as types from '../../../operator/resources/resource-types.ts';
import { USERS_FILE, usersSecretName } from '../../../operator/api/names.ts';
import { textIn, type SecretObject } from '../../../operator/resources/secret-content.ts';
import { FakeApiServer, type FakeKind, type FakeRequest } from '../kubernetes/fake-api-server.ts';
import { contradictionIn } from './contradictions.ts';
import { FakeDisruptions } from './fake-disruptions.ts';
import { FakeMembers } from './fake-members.ts';
import { FakeWorkloads } from './fake-workloads.ts';
import { problemText } from './problems.ts';
import type { ClusterProblemKind } from '../../../operator/api/conditions/problem-kinds.ts';

type Spec = { readonly volumeClaimTemplates?: unknown };

function specOf(object: unknown): Spec | undefined {
  return (object as { readonly spec?: Spec } | undefined)?.spec;
}

const NAMESPACE = 'demo';
const WITH_STATUS = [
  ATOMIC_BACKUP.plural,
  ATOMIC_CLUSTER.plural,
  ATOMIC_CLUSTER_RECOVERY.plural,
  types.STATEFUL_SETS.plural,
  types.PODS.plural,
  types.DISRUPTION_BUDGETS.plural,
];

const KINDS: readonly FakeKind[] = [
  ATOMIC_BACKUP,
  ATOMIC_CLUSTER,
  ATOMIC_CLUSTER_RECOVERY,
  LEASES,
  EVENTS,
  ...Object.values(types),
].map((type) => ({ ...type, hasStatus: WITH_STATUS.includes(type.plural) }));

/** An in-memory API server whose pods start immediately, with a fake server in each pod. */
export class FakeKubernetes {
  readonly api: FakeApiServer;
  readonly disruptions: FakeDisruptions;
  readonly members = new FakeMembers();
  readonly #workloads = new FakeWorkloads(this.members);
  /** Whether the storage class allows volume expansion. */
  volumesMayGrow = true;
  /** Whether the Prometheus operator is installed. */
  servesServiceMonitors = true;
  /** Whether the AtomicCluster CRD is installed. */
  servesAtomicClusters = true;
  /** Whether each status must be free of contradictions. An earlier release has other conditions. */
  checksConditions = true;
  /**
   * The fields that `applyClusters` adds. Certificates take real time, for which a fake clock does not
   * wait. Releases before 0.8.0 do not know this mode.
   */
  defaults: AtomicClusterObject['spec'] = { tls: { mode: 'Disable' } };
  /** The users files of the pods whose kubelet does not deliver changes, by pod name. */
  readonly staleUsersFiles = new Map<string, string>();
  /** Can fail a request before it takes effect. */
  beforeRequest: (request: FakeRequest) => ApiError | undefined = () => undefined;
  /** Can fail a request after it took effect. */
  afterRequest: (request: FakeRequest) => ApiError | undefined = () => undefined;

  constructor(clock: Clock) {
    this.api = new FakeApiServer({
      clock,
      kinds: KINDS,
      before: (request) => this.beforeRequest(request) ?? this.#rejection(request) ?? 'proceed',
      after: (request) => {
        if (this.checksConditions) this.#checkConditions(request);
        this.#workloads.react(this.api, request);
        return this.afterRequest(request) ?? 'proceed';
      },
      mayEvict: (pod, options) => this.disruptions.grants(pod, options),
      onChange: (change) => {
        this.disruptions.changed(change);
      },
    });
    this.disruptions = new FakeDisruptions(this.api, clock);
    this.members.onChange = (peer) => {
      this.#workloads.probe(this.api, peer);
    };
    this.members.usersFileOf = (pod) =>
      this.staleUsersFiles.get(pod) ??
      this.secret(usersSecretName(pod.replace(/-\d+$/, '')))?.[USERS_FILE] ??
      '';
  }

  /** Returns the decoded values of a Secret. */
  secret(name: string): Readonly<Record<string, string>> | undefined {
    const secret = this.api.peek<SecretObject>(types.SECRETS, { namespace: NAMESPACE, name });
    const keys = Object.keys(secret?.data ?? {});
    return secret && Object.fromEntries(keys.map((key) => [key, textIn(secret, key)]));
  }

  /** Applies AtomicClusters `c0`, `c1` and so on. */
  applyClusters(count: number, spec: AtomicClusterObject['spec'] = {}): void {
    for (let number = 0; number < count; number++) {
      const metadata = { namespace: NAMESPACE, name: `c${String(number)}` };
      const { status } = this.cluster(number) ?? {};
      const object: AtomicClusterObject = {
        metadata,
        spec: { ...this.defaults, ...spec },
        ...(status && { status }),
      };
      this.api.put(ATOMIC_CLUSTER, object, 'user');
    }
  }

  /** Replaces the pods and disks of these members of `c0` with empty ones, as after a node loss. */
  loseNodes(...ordinals: readonly number[]): void {
    for (const ordinal of ordinals) {
      this.#workloads.loseNode(this.api, { namespace: NAMESPACE, name: 'c0' }, ordinal);
    }
  }

  /** Fixes the readiness of pods, as when a kubelet lags; undefined lets it follow their servers. */
  fixReadiness(isReady: boolean | undefined, ...pods: readonly string[]): void {
    for (const pod of pods) {
      if (isReady === undefined) this.#workloads.fixedReadiness.delete(pod);
      else this.#workloads.fixedReadiness.set(pod, isReady);
    }
    this.#workloads.probe(this.api);
  }

  /** Keeps the pod of a removed member ready. A real one stays so for several seconds. */
  keepRemovedMembersReady(): void {
    this.#workloads.keepsRemovedReady = true;
  }

  /** Gives new pods no node, and this message of the scheduler; undefined lets them run again. */
  failScheduling(message: string | undefined): void {
    this.#workloads.schedulingFailure = message;
  }

  /** Lets the operator see outdated pods. `replacePods` creates the pods that it then deletes. */
  enableRevisions(): void {
    this.#workloads.hasRevisions = true;
  }

  /** Keeps a deleted claim, and its disk, until `runControllers` finds it without a pod. */
  protectClaims(): void {
    this.#workloads.protectsClaims = true;
  }

  /** Lets Kubernetes act on the deleted pods and claims of `c0`, and the members elect a leader. */
  runControllers(): void {
    this.#workloads.runControllers(this.api, { namespace: NAMESPACE, name: 'c0' });
    this.members.elect();
    this.#workloads.probe(this.api);
  }

  /** Replaces these pods of `c0` with pods of the present template. */
  replacePods(...names: readonly string[]): void {
    for (const name of names) this.api.remove(types.PODS, { namespace: NAMESPACE, name });
    this.#workloads.createMissingPods(this.api, { namespace: NAMESPACE, name: 'c0' });
  }

  cluster(number: number): AtomicClusterObject | undefined {
    return this.api.peek(ATOMIC_CLUSTER, { namespace: NAMESPACE, name: `c${String(number)}` });
  }

  #checkConditions({ verb, type, key }: FakeRequest): void {
    if (verb !== 'patch' || type.plural !== ATOMIC_CLUSTER.plural || key === undefined) return;
    const { status } = this.api.peek<AtomicClusterObject>(ATOMIC_CLUSTER, key) ?? {};
    const contradiction = contradictionIn(status ?? {});
    if (contradiction === undefined) return;
    // An uncaught error fails the test, whereas the operator would retry a failed request.
    queueMicrotask(() => {
      throw new Error(contradiction);
    });
  }

  /** Returns the error with which a real API server would reject the request, if any. */
  #rejection(request: FakeRequest): ApiError | undefined {
    const { plural } = request.type;
    if (plural === types.SERVICE_MONITORS.plural && !this.servesServiceMonitors)
      return unknownKind(request);
    if (plural === ATOMIC_CLUSTER.plural && !this.servesAtomicClusters) return unknownKind(request);
    if (plural === types.CLAIMS.plural) return this.#fixedVolume(request);
    return plural === types.STATEFUL_SETS.plural ? this.#fixedTemplates(request) : undefined;
  }

  #fixedVolume({ body }: FakeRequest): ApiError | undefined {
    if (this.volumesMayGrow || specOf(body) === undefined) return undefined;
    return new ApiError('the storageclass must support resize', { code: 403, reason: 'Forbidden' });
  }

  #fixedTemplates({ verb, type, key, body }: FakeRequest): ApiError | undefined {
    const live = key === undefined ? undefined : specOf(this.api.peek(type, key));
    const asked = specOf(body);
    // An apply without the templates would remove them; a patch without them keeps them.
    const isAsked = verb === 'apply' || (verb === 'patch' && asked?.volumeClaimTemplates);
    if (live === undefined || !isAsked) return undefined;
    if (isDeepStrictEqual(live.volumeClaimTemplates, asked?.volumeClaimTemplates)) return undefined;
    const message = 'updates to volumeClaimTemplates are forbidden';
    return new ApiError(message, { code: 422, reason: 'Invalid' });
  }

  /** Returns a condition of `c0`. */
  condition(type: ConditionType): ReturnType<typeof conditionOf> {
    return conditionOf(this.cluster(0)?.status, type);
  }

  /** Returns the messages and remedies of these problems of `c0`; empty if there is none. */
  problem(...kinds: readonly ClusterProblemKind[]): string {
    return problemText(this.cluster(0)?.status, ...kinds);
  }

  /** Returns the events with this reason, for any object. */
  events(reason: string): readonly EventObject[] {
    return this.api.peekAll<EventObject>(EVENTS).filter((event) => event.reason === reason);
  }

  /** Returns the number of clusters that are Ready and not Reconciling. */
  settled(): number {
    return this.api.peekAll<AtomicClusterObject>(ATOMIC_CLUSTER).filter(({ metadata, status }) => {
      const holds = (type: ConditionType, value: string): boolean => {
        const found = conditionOf(status, type);
        return found?.status === value && found.observedGeneration === metadata.generation;
      };
      return holds('Ready', 'True') && holds('Reconciling', 'False');
    }).length;
  }
}

function unknownKind({ verb }: FakeRequest): ApiError | undefined {
  // For a get, the client does not distinguish an unknown kind from a missing object.
  if (verb === 'get') return undefined;
  return new ApiError('page not found', { code: 404, reason: 'NotFound' });
}
