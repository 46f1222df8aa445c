import type { RestoreSource } from '../../../operator/api/cluster/backup-spec.ts';
import type { KubernetesApi } from '../../../operator/controller/api-client.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import type { AtomicClusterObject } from '../../../operator/observation/kubernetes-objects.ts';
import type { CopiedDisk } from '../../../operator/observation/jobs/restore-jobs.ts';
import { ANNOTATIONS, claimName, commonLabels } from '../../../operator/api/names.ts';
import { CLAIMS } from '../../../operator/resources/resource-types.ts';
import type { FakeRequest } from '../kubernetes/fake-api-server.ts';
import { FakeClock } from '../kubernetes/fake-clock.ts';
import { FakeKubernetes } from './fake-kubernetes.ts';
import { FakeRestoreJobs, RESTORED_CLUSTER } from './fake-restore-jobs.ts';
import { RunningOperator } from './running-operator.ts';
import { problemText, restoreState } from './problems.ts';
import { restoredText } from '../../../operator/api/cluster/restore-states.ts';

const STEP_MS = 1_000;
/** Only guards against a hang. */
const STEPS_MAX = 300;

/** The real operator and a cluster `c0` that is restored, on an in-memory Kubernetes. */
export class RestoreRun implements AsyncDisposable {
  readonly clock = new FakeClock();
  readonly kubernetes = new FakeKubernetes(this.clock);
  readonly jobs = new FakeRestoreJobs(this.kubernetes);
  /** The operator is killed after this request, counted from 1, and another one starts. */
  killAfter = Infinity;
  /** It is also killed after each request for which this returns true. */
  isFatal: (request: FakeRequest | undefined) => boolean = () => false;
  kills = 0;
  #isKilled = false;
  #operator: RunningOperator;

  /** `first` is the operator that runs until the first kill. */
  constructor(first = RunningOperator) {
    this.#operator = this.#start(first);
    this.kubernetes.afterRequest = ({ verb, type, key }) => {
      if (verb === 'delete' && type.plural === CLAIMS.plural) this.jobs.forget(key?.name ?? '');
      return undefined;
    };
  }

  create(restoreFrom: RestoreSource, spec: AtomicClusterObject['spec'] = {}): void {
    this.kubernetes.applyClusters(1, { ...spec, bootstrap: { restoreFrom } });
  }

  /** Creates the claims `data-NAME-N` as a backup tool copies them from another namespace. */
  copyVolumes(name: string, disks: readonly (CopiedDisk | undefined)[]): void {
    for (const [ordinal, disk] of disks.entries()) {
      const key = { namespace: RESTORED_CLUSTER.namespace, name: claimName(name, ordinal) };
      const annotations = {
        [ANNOTATIONS.clusterId]: 'old-id',
        [ANNOTATIONS.original]: `elsewhere/uid-of-${key.name}`,
      };
      const metadata = { ...key, labels: commonLabels(name), annotations };
      this.kubernetes.api.put(CLAIMS, { metadata, status: { phase: 'Bound' } }, 'copier');
      if (disk !== undefined) this.jobs.copies.set(key.name, disk);
    }
  }

  /** Lets one second pass. */
  async step(): Promise<void> {
    await this.clock.advance(STEP_MS);
    this.jobs.run();
    if (!this.#isKilled) return;
    await this.#operator.stop();
    this.#isKilled = false;
    this.#operator = this.#start();
  }

  /** Stops the operator, calls `meanwhile`, and starts another one. */
  async replaceOperator(Operator = RunningOperator, meanwhile?: () => void): Promise<void> {
    await this.#operator.stop();
    meanwhile?.();
    this.#operator = this.#start(Operator);
  }

  /** @throws Error with the conditions if `holds` never becomes true. */
  async until(holds: () => boolean): Promise<void> {
    for (let step = 0; step < STEPS_MAX; step++) {
      await this.step();
      if (holds()) return;
    }
    throw new Error(`never reached: ${JSON.stringify(this.kubernetes.condition('Ready'))}`);
  }

  untilReady(): Promise<void> {
    return this.until(() => this.kubernetes.settled() === 1);
  }

  /** Returns the state of the restore, with its result or the message of its failure. */
  restored(): { readonly state: string | undefined; readonly message: string } {
    const { status } = this.kubernetes.cluster(0) ?? {};
    const state = restoreState(status);
    const failure = problemText(
      status,
      'RestoreFailed',
      'DestinationCheckFailed',
      'DestinationOwned',
      'ForeignDisks',
    );
    return { state, message: state === 'Restored' ? restoredText(status?.restore ?? {}) : failure };
  }

  untilStalled(): Promise<void> {
    return this.until(() => this.kubernetes.condition('Stalled')?.status === 'True');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#operator.stop();
  }

  #start(Operator = RunningOperator): RunningOperator {
    const { api, members } = this.kubernetes;
    this.kubernetes.checksConditions = Operator === RunningOperator;
    const call = async <T>(request: () => Promise<T>): Promise<T> => {
      if (this.#isKilled) throw killed();
      const response = request();
      if (api.requests.length < this.killAfter && !this.isFatal(api.requests.at(-1)))
        return response;
      this.killAfter = Infinity;
      this.#isKilled = true;
      this.kills++;
      await response.catch(() => undefined);
      throw killed();
    };
    const killable: KubernetesApi = {
      get: (...args) => call(() => api.get(...args)),
      list: (...args) => call(() => api.list(...args)),
      create: (...args) => call(() => api.create(...args)),
      apply: (...args) => call(() => api.apply(...args)),
      patch: (...args) => call(() => api.patch(...args)),
      delete: (...args) => call(() => api.delete(...args)),
      evict: (...args) => call(() => api.evict(...args)),
      watch: (...args) => api.watch(...args),
    };
    return new Operator({ api: killable, clock: this.clock, connect: members.connect });
  }
}

function killed(): ApiError {
  return new ApiError('the operator was killed', { code: 0, reason: 'Killed' });
}
