import type { ClaimObject, PodObject } from '../../../operator/observation/kubernetes-objects.ts';
import type { ApiClient } from '../../../operator/controller/api-client.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import { keyText, pathOf } from '../../../operator/controller/kubernetes-object.ts';
import type { ObjectStore } from '../../../operator/controller/object-store.ts';
import { CLAIMS, PODS } from '../../../operator/resources/resource-types.ts';

const NODES = 5;

/** The simulated processes in the pods. */
export type FakeProcesses = {
  /**
   * Tries to start the process and returns whether it runs. Called whenever the process is not
   * running.
   */
  start(pod: PodObject, claimUid: string): boolean;
  stop(podUid: string): void;
  runs(podUid: string): boolean;
  isReady(podUid: string): boolean;
};

export type FakeNodesOptions = {
  readonly api: ApiClient;
  readonly namespace: string;
  /** Must have an index by namespace. */
  readonly pods: ObjectStore<PodObject>;
  readonly claims: ObjectStore<ClaimObject>;
  readonly processes: FakeProcesses;
};

/**
 * Simulates the scheduler, kubelets and volume provisioner for the StatefulSet pods in one
 * namespace.
 */
export class FakeNodes {
  readonly #options: FakeNodesOptions;
  readonly #busy = new Set<string>();
  readonly #started = new Set<string>();
  #addresses = 0;
  /** The first unexpected error. */
  failure: Error | undefined;

  constructor(options: FakeNodesOptions) {
    this.#options = options;
  }

  pods(): readonly PodObject[] {
    return this.#options.pods.byIndex(this.#options.namespace);
  }

  /** Performs the next action for each pod; resolves when all have finished. */
  async sync(): Promise<void> {
    const pods = this.pods();
    const present = new Set(pods.map(({ metadata }) => metadata.uid ?? ''));
    for (const uid of this.#started) {
      if (present.has(uid)) continue;
      this.#options.processes.stop(uid);
      this.#started.delete(uid);
    }
    const actions = pods.flatMap((pod) => {
      const action = this.#next(pod);
      return action === undefined ? [] : [this.#do(pod.metadata.uid ?? '', action)];
    });
    await Promise.all(actions);
  }

  /** Returns the next action for a pod, if there is one. */
  #next(pod: PodObject): (() => Promise<unknown>) | undefined {
    const { processes } = this.#options;
    const { uid = '', deletionTimestamp } = pod.metadata;
    if (this.#busy.has(uid)) return undefined;
    if (deletionTimestamp !== undefined) {
      processes.stop(uid);
      return () => this.#remove(pod);
    }
    const claim = this.#claimOf(pod);
    if (claim === undefined) return undefined;
    if (pod.spec?.nodeName !== undefined) return this.#run(pod, claim);
    const isUsable = claim.metadata.deletionTimestamp === undefined;
    return isUsable ? () => this.#schedule(pod, claim) : undefined;
  }

  #run(pod: PodObject, claim: ClaimObject): (() => Promise<unknown>) | undefined {
    const { processes } = this.#options;
    const { uid = '' } = pod.metadata;
    if (!processes.runs(uid)) {
      if (!processes.start(pod, claim.metadata.uid ?? '')) return undefined;
      this.#started.add(uid);
    }
    const ready = processes.isReady(uid);
    const isReported = pod.status?.phase === 'Running' && isReady(pod) === ready;
    return isReported ? undefined : () => this.#reportStatus(pod, ready);
  }

  async #do(uid: string, action: () => Promise<unknown>): Promise<void> {
    this.#busy.add(uid);
    try {
      await action();
    } catch (error) {
      // The pod or its claim has changed. The next sync sees the new state.
      const outdated = error instanceof ApiError && [404, 409, 422].includes(error.code);
      if (!outdated) this.failure ??= new Error('a fake node failed', { cause: error });
    } finally {
      this.#busy.delete(uid);
    }
  }

  /** Binds the claim, as with WaitForFirstConsumer, and then schedules the pod. */
  async #schedule({ metadata }: PodObject, claim: ClaimObject): Promise<void> {
    const { api, namespace } = this.#options;
    const { name, uid } = claim.metadata;
    if (claim.status?.phase !== 'Bound') {
      const key = { namespace, name };
      // The PersistentVolume need not exist, because only a kubelet would read it.
      const spec = { volumeName: `volume-${uid ?? ''}` };
      await api.patch(CLAIMS, key, { body: { metadata: { uid }, spec } });
      const status = { phase: 'Bound' };
      await api.patch(CLAIMS, key, { body: { metadata: { uid }, status }, subresource: 'status' });
    }
    const ordinal = Number(metadata.name.split('-').at(-1));
    await api.request({
      method: 'POST',
      path: `${pathOf(PODS, namespace, metadata.name)}/binding`,
      body: {
        apiVersion: 'v1',
        kind: 'Binding',
        metadata: { name: metadata.name, uid: metadata.uid },
        target: { apiVersion: 'v1', kind: 'Node', name: `n${String(ordinal % NODES)}` },
      },
    });
  }

  #reportStatus({ metadata, status }: PodObject, ready: boolean): Promise<unknown> {
    const { api, namespace } = this.#options;
    const { uid, name } = metadata;
    const podIP = status?.podIP ?? this.#newAddress();
    const condition = (type: string, holds: boolean): object => ({
      type,
      status: holds ? 'True' : 'False',
      lastTransitionTime: new Date().toISOString(),
    });
    const body = {
      metadata: { uid },
      status: {
        phase: 'Running',
        podIP,
        podIPs: [{ ip: podIP }],
        conditions: [condition('PodScheduled', true), condition('Ready', ready)],
      },
    };
    return api.patch(PODS, { namespace, name }, { body, subresource: 'status' });
  }

  #remove({ metadata }: PodObject): Promise<unknown> {
    const { api, namespace } = this.#options;
    const { uid, name } = metadata;
    return api.request({
      method: 'DELETE',
      path: pathOf(PODS, namespace, name),
      body: {
        apiVersion: 'v1',
        kind: 'DeleteOptions',
        gracePeriodSeconds: 0,
        preconditions: { uid },
      },
    });
  }

  #claimOf({ metadata }: PodObject): ClaimObject | undefined {
    const name = `data-${metadata.name}`;
    return this.#options.claims.get(keyText({ namespace: this.#options.namespace, name }));
  }

  #newAddress(): string {
    const number = ++this.#addresses;
    return `10.1.${String(number >> 8)}.${String(number & 0xff)}`;
  }
}

function isReady({ status }: PodObject): boolean {
  return status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True') ?? false;
}
