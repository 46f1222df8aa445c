import type { V1Pod, V1PodTemplateSpec } from '@kubernetes/client-node';
import { isDeepStrictEqual } from 'node:util';
import { movablePods } from '../../observation/pods/restarts.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { ApiError } from '../../controller/api-error.ts';
import { referenceTo, type Json, type Resource } from '../../controller/kubernetes-object.ts';
import { claimsOfOtherClass, isClaimTemplateOutdated } from '../../observation/pods/claim-state.ts';
import type { StatefulSetObject } from '../../observation/kubernetes-objects.ts';
import type { Observation } from '../../observation/observe.ts';
import type { ClaimView, PodRejection, PodView } from '../../observation/observed.ts';
import {
  isTemplatePending,
  missingPods,
  outdatedPods,
} from '../../observation/template/template-state.ts';
import { latestWarning } from '../../observation/pods/warning-events.ts';
import { newClaimMetadata } from '../../resources/custom-metadata.ts';
import { claimName, peerServiceName, podName } from '../../api/names.ts';
import { PODS, STATEFUL_SETS } from '../../resources/resource-types.ts';

/** How long a result is reused. The cause may be fixed outside the spec, as a quota is. */
const RECHECK_MS = 10_000;
/** Events are read only after this delay, so that a normal start causes no requests. */
const EVENTS_DELAY_MS = 5_000;
/** How long events are reused while the operator backs off. They only add detail to a message. */
const EVENTS_BACK_OFF_MS = 120_000;
const MESSAGE_LENGTH_MAX = 600;
/** HTTP statuses of validation and admission failures. An unreachable webhook causes a 500. */
const REJECTION_CODES = [400, 403, 422, 500];

type Template = Json<V1PodTemplateSpec>;

type Result = { readonly message: string | undefined; readonly checkedAtMs: number };

/**
 * Finds the reasons that no object's status shows: why Kubernetes rejects a pod, from a server-side
 * dry run, and why a volume is not provisioned or mounted, from warning events. One instance serves
 * one cluster, and sends no requests while that cluster is healthy and up to date.
 */
export class PodDiagnosis {
  readonly #api: KubernetesApi;
  /** Results of the previous and of the current diagnosis, by subject. */
  #previous = new Map<string, Result>();
  #current = new Map<string, Result>();
  #nowMs = 0;
  #backsOff = false;

  constructor(api: KubernetesApi) {
    this.#api = api;
  }

  /** Returns the observation with these reasons added. `nowMs` is monotonic. */
  async diagnose(
    observation: Observation,
    statefulSet: StatefulSetObject | undefined,
    nowMs: number,
    backsOff = false,
  ): Promise<Observation> {
    this.#previous = this.#current;
    this.#current = new Map();
    this.#nowMs = nowMs;
    this.#backsOff = backsOff;
    const { namespace, spec, deleting, pods, claims } = observation;
    if (statefulSet === undefined || deleting || spec.hibernate) return observation;
    return {
      ...observation,
      templateRejection: await this.#templateRejection(observation),
      podRejection: await this.#podRejection(observation, statefulSet),
      pods: await Promise.all(pods.map((pod) => this.#diagnosePod(namespace, pod))),
      claims: await Promise.all(claims.map((claim) => this.#diagnoseClaim(namespace, claim))),
    };
  }

  /** Forgets all results. */
  invalidate(): void {
    this.#current.clear();
  }

  /** Records that the API server rejected the StatefulSet with this template. */
  recordRejection(templateHash: string, error: ApiError): void {
    const result = { message: reasonOf(error), checkedAtMs: this.#nowMs };
    this.#current.set(`template ${templateHash}`, result);
  }

  async #templateRejection(observation: Observation): Promise<string | undefined> {
    const { templateRejection, templateHash, template } = observation;
    if (!isTemplatePending(observation)) return templateRejection;
    const message = await this.#cached(`template ${templateHash}`, () =>
      this.#dryRun(observation, template, 0),
    );
    // The dry run counts as an additional pod, whereas a roll frees the old pod's quota first.
    return message !== undefined && exceedsQuota(message) ? undefined : message;
  }

  async #podRejection(
    observation: Observation,
    statefulSet: StatefulSetObject,
  ): Promise<PodRejection | undefined> {
    const revision = observation.statefulSet?.updateRevision;
    const [missing] = missingPods(observation);
    const ordinal = missing ?? ordinalToRestart(observation);
    if (revision === undefined || ordinal === undefined) return undefined;
    const message = await this.#cached(`revision ${revision} ${missing ?? 'complete'}`, () =>
      this.#dryRun(observation, statefulSet.spec?.template ?? {}, ordinal),
    );
    if (message !== undefined && !exceedsQuota(message)) return { cause: 'template', message };
    if (missing === undefined) return undefined;
    if (message !== undefined) return { cause: 'quota', message };
    return this.#claimRejection(observation, statefulSet, missing);
  }

  /** The StatefulSet controller creates a pod's claim first, and reports a failure in an event. */
  async #claimRejection(
    observation: Observation,
    statefulSet: StatefulSetObject,
    ordinal: number,
  ): Promise<PodRejection | undefined> {
    const { namespace, name, claims } = observation;
    if (claims.some((claim) => claim.ordinal === ordinal)) return undefined;
    const message = await this.#warning(namespace, observation.statefulSet?.uid ?? '');
    if (message?.includes(claimName(name, ordinal)) !== true) return undefined;
    const isOutdated =
      isClaimTemplateOutdated(observation) || !hasDesiredClaimMetadata(observation, statefulSet);
    return { cause: 'claim', message, isClaimTemplateOutdated: isOutdated };
  }

  async #diagnosePod(namespace: string, pod: PodView): Promise<PodView> {
    if (pod.creating !== true || pod.problem !== undefined || pod.deleting) return pod;
    return { ...pod, problem: await this.#warning(namespace, pod.uid) };
  }

  async #diagnoseClaim(namespace: string, claim: ClaimView): Promise<ClaimView> {
    if (claim.bound || claim.lost || claim.quarantinedAt !== undefined) return claim;
    return { ...claim, problem: await this.#warning(namespace, claim.uid) };
  }

  /** Returns why the API server would reject a pod of this template, if it would. */
  async #dryRun(
    observation: Observation,
    template: Template,
    ordinal: number,
  ): Promise<string | undefined> {
    try {
      await this.#api.create(PODS, podFrom(observation, template, ordinal), { dryRun: true });
      return undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // An existing pod causes a conflict, but only after validation and admission have passed.
      const isRejected = REJECTION_CODES.includes(error.code);
      const lacksPermission = error.message.includes('cannot create resource "pods"');
      return isRejected && !lacksPermission ? reasonOf(error) : undefined;
    }
  }

  /** Returns the latest warning event of the object with this UID. */
  #warning(namespace: string, uid: string): Promise<string | undefined> {
    const subject = `events ${uid}`;
    if (!this.#previous.has(subject)) {
      const checkedAtMs = this.#nowMs + EVENTS_DELAY_MS - RECHECK_MS;
      this.#previous.set(subject, { message: undefined, checkedAtMs });
    }
    const ageMaxMs = this.#backsOff ? EVENTS_BACK_OFF_MS : RECHECK_MS;
    return this.#cached(subject, () => latestWarning(this.#api, namespace, uid), ageMaxMs);
  }

  async #cached(
    subject: string,
    check: () => Promise<string | undefined>,
    ageMaxMs = RECHECK_MS,
  ): Promise<string | undefined> {
    let result = this.#previous.get(subject);
    if (result === undefined || this.#nowMs - result.checkedAtMs >= ageMaxMs) {
      result = { message: await check(), checkedAtMs: this.#nowMs };
    }
    this.#current.set(subject, result);
    return result.message;
  }
}

/** Returns a member that needs a new pod: for its template, its storage class or a free node. */
function ordinalToRestart(observation: Observation): number | undefined {
  const members = [outdatedPods, claimsOfOtherClass, movablePods].map((of) => of(observation));
  return members.find((some) => some.length > 0)?.[0]?.ordinal;
}

function hasDesiredClaimMetadata(observation: Observation, { spec }: StatefulSetObject): boolean {
  const { labels, annotations } = spec?.volumeClaimTemplates?.[0]?.metadata ?? {};
  const desired = newClaimMetadata(observation.name, observation.spec);
  return isDeepStrictEqual([labels, annotations], [desired.labels, desired.annotations]);
}

/** Returns a pod like the one that the StatefulSet controller creates from this template. */
function podFrom(
  { namespace, name, statefulSet }: Observation,
  template: Template,
  ordinal: number,
): Resource<V1Pod> {
  const pod = podName(name, ordinal);
  const owner = referenceTo(STATEFUL_SETS, { name, uid: statefulSet?.uid ?? '' });
  const { labels } = template.metadata ?? {};
  const { spec = { containers: [] } } = template;
  const data = { name: 'data', persistentVolumeClaim: { claimName: claimName(name, ordinal) } };
  return {
    metadata: {
      ...template.metadata,
      namespace,
      name: pod,
      labels: {
        ...labels,
        'statefulset.kubernetes.io/pod-name': pod,
        'apps.kubernetes.io/pod-index': String(ordinal),
      },
      ownerReferences: [{ ...owner, controller: true }],
    },
    spec: {
      ...spec,
      hostname: pod,
      subdomain: peerServiceName(name),
      volumes: [data, ...(spec.volumes ?? [])],
    },
  };
}

function exceedsQuota(message: string): boolean {
  return message.includes('exceeded quota');
}

/** Returns the API server's message without the request that the client puts in front of it. */
function reasonOf({ message }: ApiError): string {
  return message.replace(/^[A-Z]+ \/\S*: /, '').slice(0, MESSAGE_LENGTH_MAX);
}
