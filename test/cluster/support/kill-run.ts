import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import type { ApiClient } from '../../../operator/controller/api-client.ts';
import { keyText } from '../../../operator/controller/kubernetes-object.ts';
import type { ControllerMetrics } from '../../../operator/controller/metrics.ts';
import { ANNOTATIONS, ordinalOf, type ClusterName } from '../../../operator/api/names.ts';
import { choiceAnnotations } from '../../../operator/observation/template/recorded-choices.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import type { ClusterView } from './cluster-view.ts';
import { KillableOperator } from './killable-operator.ts';
import { FakeServerProcesses } from './fake-server-processes.ts';
import type { AcceleratedTime } from './accelerated-time.ts';
import { restoreState } from '../../support/operator/problems.ts';

const NAME = 'c';
/** The cluster has converged when it matches its spec for this many consecutive steps. */
const STABLE_STEPS = 3;
/** Limit on the time to converge, in accelerated time. */
const CONVERGENCE_MS = 1_800_000;
const TRACE_LINES_MAX = 400;

/** Identifies a call as the nth (from 1) with the same text. */
export type CallName = { readonly call: string; readonly nth: number };

export type KillRunOptions = {
  readonly api: ApiClient;
  readonly view: ClusterView;
  readonly time: AcceleratedTime;
  readonly metrics: ControllerMetrics;
  readonly namespace: string;
  readonly seed: number;
};

/** The result of one stage. */
export type Stage = {
  readonly calls: readonly CallName[];
  readonly wasKilled: boolean;
  /** The trace followed by the violations, or an empty string if there were none. */
  readonly failure: string;
};

/** A sequence of user actions or faults. The cluster must converge after each. */
export type Steps = readonly ((run: KillRun) => Promise<void>)[];

/** One AtomicCluster with its own namespace and operator, which is killed at chosen calls. */
export class KillRun {
  readonly world: FakeServerProcesses;
  /** The calls of the current stage. */
  #calls: CallName[] = [];
  #killedAfter: CallName | undefined;
  #wasKilled = false;
  readonly #trace: string[] = [];
  readonly #options: KillRunOptions;
  readonly #cluster: ClusterName;
  readonly #logger: Logger;
  #operator: KillableOperator | undefined;

  constructor(options: KillRunOptions) {
    const { api, view, namespace, seed } = options;
    this.#options = options;
    this.#cluster = { namespace, name: NAME };
    this.world = new FakeServerProcesses({ api, view, cluster: this.#cluster, seed });
    const log: Logger['info'] = (message, fields) => {
      this.#log(`  ${message} ${JSON.stringify(fields)}`);
    };
    this.#logger = { debug: () => undefined, info: log, warn: log, error: log };
  }

  /** Creates the cluster and starts an operator. */
  async create(replicas: number, settings: object = {}): Promise<void> {
    const { namespace } = this.#cluster;
    const namespaces = { group: '', version: 'v1', plural: 'namespaces', kind: 'Namespace' };
    await this.#options.api.create(namespaces, { metadata: { name: namespace } });
    // Long deadlines keep a slow machine from triggering a rollback or a recovery.
    const updateStrategy = { canaryDeadline: '1h' };
    const disasterRecovery = { quorumLossGracePeriod: '1h' };
    const tls = { mode: 'Disable' };
    const spec = { replicas, version: 'v1', tls, updateStrategy, disasterRecovery, ...settings };
    const object = { metadata: { ...this.#cluster }, spec };
    await this.#options.api.create(ATOMIC_CLUSTER, object);
    this.#startOperator();
  }

  /** Runs the steps. After the call `killedAfter`, the operator is killed and a new one starts. */
  async stage(steps: Steps, killedAfter?: CallName): Promise<Stage> {
    this.#calls = [];
    this.#killedAfter = killedAfter;
    this.#wasKilled = false;
    let why: string | undefined;
    for (const step of steps) {
      await step(this);
      why ??= await this.#settle();
    }
    const { violations } = this.world.checker;
    const problems = [...violations, ...(why === undefined ? [] : [`not converged: ${why}`])];
    const failure = problems.length === 0 ? '' : [...this.#trace, ...problems].join('\n');
    return { calls: this.#calls, wasKilled: this.#wasKilled, failure };
  }

  async changeSpec(spec: Readonly<Record<string, unknown>>): Promise<void> {
    await this.#options.api.patch(ATOMIC_CLUSTER, this.#cluster, { body: { spec } });
  }

  /** Waits until `restoreState` returns this, and returns the cluster's UID. */
  async untilRestoredIs(reason: string): Promise<string> {
    const { view, time } = this.#options;
    const end = time.now() + CONVERGENCE_MS;
    const cluster = () => view.clusters.get(keyText(this.#cluster));
    const holds = () => restoreState(cluster()?.status) === reason;
    await this.#until(() => holds() || time.now() > end);
    if (!holds()) this.world.checker.violations.push(`the restore never was ${reason}`);
    return cluster()?.metadata.uid ?? '';
  }

  /** Wipes a member's volume as soon as the group can tolerate the loss. */
  loseDiskOf(ordinal: number): Promise<void> {
    return this.#until(() => this.world.loseDiskOf(ordinal));
  }

  /** Makes a member the leader without involving the operator. */
  transferLeadership(ordinal: number): Promise<void> {
    return this.#until(() => this.world.transferLeadership(ordinal));
  }

  async #until(succeeds: () => boolean): Promise<void> {
    while (!succeeds()) await this.world.stepped();
  }

  /**
   * Waits for the cluster to converge. Returns undefined if it does, otherwise the remaining
   * difference.
   */
  async #settle(): Promise<string | undefined> {
    const { time } = this.#options;
    const end = time.now() + CONVERGENCE_MS;
    const { generation } =
      (await this.#options.api.get(ATOMIC_CLUSTER, this.#cluster))?.metadata ?? {};
    let why: string | undefined = 'not checked yet';
    for (let quiet = 0; quiet < STABLE_STEPS && time.now() < end;) {
      await this.world.stepped();
      why = this.#unsettled(generation);
      quiet = why === undefined ? quiet + 1 : 0;
      if (this.world.checker.violations.length > 0) break;
    }
    return why;
  }

  end(): void {
    this.#operator?.kill();
  }

  #startOperator(): void {
    const [world, cluster, logger] = [this.world, this.#cluster, this.#logger];
    const called = (call: string): boolean => this.#called(call);
    this.#operator = new KillableOperator({
      ...this.#options,
      world,
      cluster,
      logger,
      onCall: called,
    });
  }

  #called(call: string): boolean {
    this.#log(call);
    const nth = this.#calls.filter((one) => one.call === call).length + 1;
    this.#calls.push({ call, nth });
    const last = this.#killedAfter;
    if (this.#wasKilled || last?.call !== call || last.nth !== nth) return false;
    this.#log('-- killed --');
    this.#wasKilled = true;
    // Returning true makes the old operator stop.
    this.#startOperator();
    return true;
  }

  #log(line: string): void {
    if (this.#trace.length >= TRACE_LINES_MAX) this.#trace.shift();
    this.#trace.push(`${String(this.world.nowMs / 1_000)}s ${line}`);
  }

  #unsettled(generation: number | undefined): string | undefined {
    const { failure } = this.world.nodes;
    if (failure !== undefined) throw failure;
    const { spec } = this.#options.view.clusters.get(keyText(this.#cluster)) ?? {};
    const desired = spec?.replicas ?? 0;
    return (
      this.#statusDiffers(desired, generation) ??
      this.#podsDiffer(desired) ??
      this.#votersDiffer(desired) ??
      this.#claimsDiffer(desired) ??
      this.#choicesDiffer()
    );
  }

  #statusDiffers(desired: number, generation: number | undefined): string | undefined {
    const { status } = this.#options.view.clusters.get(keyText(this.#cluster)) ?? {};
    const { conditions, operation, voters, readyReplicas } = status ?? {};
    const ready = conditions?.find(({ type }) => type === 'Ready');
    if (ready?.status !== 'True' || ready.observedGeneration !== generation)
      return `Ready is ${JSON.stringify(ready)} at generation ${String(generation)}`;
    if (operation !== undefined) return `${operation.type} is in progress`;
    if (voters === desired && readyReplicas === desired) return undefined;
    return `${String(voters)} voters, ${String(readyReplicas)} ready, not ${String(desired)}`;
  }

  #podsDiffer(desired: number): string | undefined {
    const set = this.#options.view.sets.get(keyText(this.#cluster));
    if (set?.spec?.replicas !== desired) return `replicas: ${String(set?.spec?.replicas)}`;
    const pods = this.world.nodes.pods();
    const names = pods.map(({ metadata }) => metadata.name).sort();
    const expected = ordinals(desired).map((ordinal) => `${NAME}-${String(ordinal)}`);
    if (names.join() !== expected.join()) return `pods ${names.join()}`;
    const revision = set.status?.updateRevision;
    const outdated = pods.find(
      ({ metadata }) => metadata.labels?.['controller-revision-hash'] !== revision,
    );
    return outdated && `${outdated.metadata.name} is not of revision ${String(revision)}`;
  }

  #votersDiffer(desired: number): string | undefined {
    const voters = [...this.world.group.voters()];
    const present = voters.map(([ordinal]) => ordinal).sort((a, b) => a - b);
    if (present.join() !== ordinals(desired).join()) return `voters ${present.join()}`;
    const lost = voters.find(([, bound]) => !this.world.isIntact(bound));
    return lost && `the disk of voter ${String(lost[0])} is lost`;
  }

  /** Checks that exactly the claims of removed members have the quarantine annotation. */
  #claimsDiffer(desired: number): string | undefined {
    const { claims } = this.#options.view;
    const all = claims.byIndex(this.#cluster.namespace);
    const marked = all.map(({ metadata }) => {
      const ordinal = ordinalOf(`data-${NAME}`, metadata.name) ?? Infinity;
      return { ordinal, isMarked: metadata.annotations?.[ANNOTATIONS.quarantinedAt] !== undefined };
    });
    if (marked.filter(({ ordinal }) => ordinal < desired).length !== desired)
      return 'claims missing';
    const mismatch = marked.find(({ ordinal, isMarked }) => isMarked !== ordinal >= desired);
    return mismatch && `claim ${String(mismatch.ordinal)}: marked ${String(mismatch.isMarked)}`;
  }

  /** The operator records a new image on the claims only after the cluster is ready again. */
  #choicesDiffer(): string | undefined {
    const { clusters, claims } = this.#options.view;
    const { status = {} } = clusters.get(keyText(this.#cluster)) ?? {};
    const choices = Object.entries(choiceAnnotations(status));
    const outdated = claims
      .byIndex(this.#cluster.namespace)
      .find(
        ({ metadata: { annotations = {} } }) =>
          annotations[ANNOTATIONS.quarantinedAt] === undefined &&
          choices.some(([key, value]) => (annotations[key] ?? null) !== value),
      );
    return outdated && `${outdated.metadata.name} does not record the cluster's choices`;
  }
}

function ordinals(count: number): readonly number[] {
  return Array.from({ length: count }, (_, ordinal) => ordinal);
}
