import type { ApiClient } from '../../../operator/controller/api-client.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import { keyText } from '../../../operator/controller/kubernetes-object.ts';
import type { PodObject } from '../../../operator/observation/kubernetes-objects.ts';
import { claimName, CONTAINERS, type ClusterName } from '../../../operator/api/names.ts';
import { PODS } from '../../../operator/resources/resource-types.ts';
import type { JobResult } from '../../../common/backup/job-result.ts';
import { destinationResult, exitWith } from '../../support/operator/fake-restore-jobs.ts';
import type { ClusterView } from './cluster-view.ts';

/** Simulates the kubelet and the commands for the pods of a cluster's restore Jobs. */
export class FakeJobPods {
  /** The newest backup in the destination; undefined if that is empty. */
  newest: string | undefined;
  /** If true, a restore leaves a part of the data on its volume and fails. */
  isCorrupt = false;
  /** By the UID of a claim: the cluster ID of the staged data, or undefined for a part of it. */
  readonly staged = new Map<string, string | undefined>();
  readonly #api: ApiClient;
  readonly #view: ClusterView;
  readonly #cluster: ClusterName;
  readonly #ended = new Set<string>();

  constructor(api: ApiClient, view: ClusterView, cluster: ClusterName) {
    this.#api = api;
    this.#view = view;
    this.#cluster = cluster;
  }

  /** Runs every new pod to its end. */
  async sync(): Promise<void> {
    for (const pod of this.#view.pods.byIndex(this.#cluster.namespace)) {
      const { uid = '' } = pod.metadata;
      const result = this.#ended.has(uid) ? undefined : this.#execute(pod);
      if (result === undefined) continue;
      this.#ended.add(uid);
      await this.#terminate(pod, result);
    }
  }

  /** Returns undefined for a member's pod, and for one whose claim is not in the cache yet. */
  #execute({ spec }: PodObject): JobResult | undefined {
    const args = spec?.containers.find(({ name }) => name === CONTAINERS.job)?.args;
    if (args === undefined) return undefined;
    const listed = destinationResult(args, this.newest);
    if (listed !== undefined) return listed;
    const { namespace, name } = this.#cluster;
    const claim = this.#view.claims.get(keyText({ namespace, name: claimName(name, 0) }));
    if (claim?.metadata.uid === undefined) return undefined;
    const clusterId = args.find((arg) => arg.startsWith('--cluster-id='))?.split('=')[1];
    this.staged.set(claim.metadata.uid, this.isCorrupt ? undefined : clusterId);
    if (this.isCorrupt) return { ok: false, reason: 'Corrupt', message: 'a file is truncated' };
    const location = this.newest ?? '';
    return { ok: true, location, sizeBytes: 100, index: 42, counters: 7, warnings: [] };
  }

  async #terminate({ metadata }: PodObject, result: JobResult): Promise<void> {
    const status = {
      phase: result.ok ? 'Succeeded' : 'Failed',
      containerStatuses: [{ name: CONTAINERS.job, state: { terminated: exitWith(result) } }],
    };
    try {
      await this.#api.patch(PODS, metadata, { body: { status }, subresource: 'status' });
    } catch (error) {
      // The operator has deleted the Job.
      if (!(error instanceof ApiError && error.code === 404)) throw error;
    }
  }
}
