import type { hashPassword } from '../../common/security/users-file.ts';
import { backupReport } from '../backup/backup-report.ts';
import type { CertificateResult } from '../certificates/certificates.ts';
import { awaitsNetworkPolicy } from '../cluster/execute/action-executor.ts';
import { maintain } from '../cluster/objects/maintain.ts';
import { belongsToFormerCluster, TerminatingObject } from '../cluster/objects/ownership.ts';
import type { Writing } from '../cluster/objects/write-attempts.ts';
import { diagnose } from '../cluster/diagnose/diagnose.ts';
import type { Plan } from '../cluster/plan/action.ts';
import {
  recordFirstTlsMode,
  reportInvalidSpec,
  reportUnknown,
  updateStatus,
} from '../cluster/status/update-status.ts';
import { ApiError } from '../controller/api-error.ts';
import type { ReconcileContext, ReconcileResult } from '../controller/controller.ts';
import { controllerOf, keyText } from '../controller/kubernetes-object.ts';
import { endLingeringPods } from '../jobs/job-runner.ts';
import { observeRestore } from '../jobs/observe-restore.ts';
import { observedFacts } from '../observation/evidence.ts';
import type { ConnectReplica } from '../observation/group/replicas.ts';
import { mayRunServer, type ClusterObjects } from '../observation/kubernetes-objects.ts';
import { observe, StaleObservation, type Observation } from '../observation/observe.ts';
import type { Observed } from '../observation/observed.ts';
import type { OperatorDependencies } from '../observation/reconciliation.ts';
import { startsEmpty } from '../observation/template/default-memory.ts';
import { chooseTls, type TlsChoice } from '../observation/tls-choice.ts';
import type { GuardCheck } from '../recovery/guard-check.ts';
import { currentOf, ownerOf, viewOf } from '../recovery/recovery-object.ts';
import { STATEFUL_SETS } from '../resources/resource-types.ts';
import { SEQUENCES_REQUEUE_MS } from '../sequences/cluster-sequences.ts';
import { adoptGeneration, newMemory, type ClusterMemory } from './cluster-memory.ts';
import type { ClusterStores } from './cluster-stores.ts';
import { RollSlots } from './roll-slots.ts';

const STALE_REQUEUE_MS = 200;
const FORMER_CLUSTER_REQUEUE_MS = 1_000;

export type ReconcilerOptions = Omit<OperatorDependencies, 'stores'> & {
  readonly stores: ClusterStores;
  readonly connect: ConnectReplica;
  /** Replaces the thread pool, which a simulated clock does not wait for. */
  readonly hashPassword?: typeof hashPassword;
  /**
   * Maximum number of clusters that roll at once because an operator upgrade changed their
   * template.
   */
  readonly maxConcurrentRolls: number;
  /** Checks that the API server enforces the permission to approve recoveries. */
  readonly guard: Pick<GuardCheck, 'unguarded'>;
};

type Run = ReconcilerOptions & Writing & { readonly tlsChoice: TlsChoice };

/** Reconciles AtomicClusters with their specs. `#steps` lists the whole reconciliation. */
export class ClusterReconciler {
  readonly #options: ReconcilerOptions;
  readonly #memories = new Map<string, ClusterMemory>();
  readonly #rollSlots: RollSlots;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.#rollSlots = new RollSlots(options.maxConcurrentRolls);
  }

  /** Reconciles the cluster with the key `namespace/name` once. */
  async reconcile(key: string, { signal, logger }: ReconcileContext): Promise<ReconcileResult> {
    const { stores, clock, connect } = this.#options;
    const cluster = stores.clusters.get(key);
    if (cluster === undefined) {
      this.#forget(key);
      return {};
    }
    const scope = { ...this.#options, cluster, signal, logger };
    try {
      if (await reportInvalidSpec(scope)) return {};
      if (this.#memories.get(key)?.uid !== cluster.metadata.uid) this.#forget(key);
      const memory = this.#memories.get(key) ?? newMemory(scope, connect);
      this.#memories.set(key, memory);
      adoptGeneration(memory, cluster.metadata.generation);
      const objects = withoutFormerPods(stores.objectsOf(cluster));
      const owner = { ...ownerOf(cluster), controller: true, blockOwnerDeletion: true };
      // Wait for garbage collection: a new cluster may inherit only a deleted one's retained objects.
      if (objects.statefulSet && belongsToFormerCluster(objects.statefulSet, owner)) {
        await reportUnknown(new TerminatingObject(STATEFUL_SETS, objects.statefulSet), scope);
        return { requeueAfterMs: FORMER_CLUSTER_REQUEUE_MS };
      }
      const tlsChoice = await chooseTls(objects, scope.api);
      scope.cluster = await recordFirstTlsMode(tlsChoice.record, objects, scope.api);
      const run = {
        ...scope,
        objects: { ...objects, cluster: scope.cluster },
        owner,
        tlsChoice,
        attempts: memory.writes.begin(clock.now()),
        replicas: memory.replicas,
      };
      return await this.#steps(memory, run);
    } catch (error) {
      if (error instanceof StaleObservation || (error instanceof ApiError && error.isConflict)) {
        logger.debug('observation is stale, reconciling again', { reason: error.message });
        return { requeueAfterMs: STALE_REQUEUE_MS };
      }
      await reportUnknown(error, scope);
      throw error;
    }
  }

  async #steps(memory: ClusterMemory, run: Run): Promise<ReconcileResult> {
    const { api, stores, clock, cluster, objects, signal, installation } = run;
    const { backOff } = memory;
    const key = keyText(cluster.metadata);
    const version = stores.versionOf(cluster);

    // Load the credentials with which the operator calls the members.
    await memory.secret.read(run);
    const certificate = await memory.certificates.reconcile(
      run.tlsChoice.settings,
      memory.users.publishedAuthority,
      run,
    );

    // Observe. The sequences come before any step that can wait, because they stop without ranges.
    const seen = await observeCluster(certificate, memory, run);
    const observation = await memory.sequences.reconcile(seen, { ...run, nowMs: clock.now() });
    await endLingeringPods(stores.pods.byIndex(key), { api, observation, signal });
    const facts = memory.facts.record(observedFacts(observation), clock.now(), backOff.pauseMs);
    const isActive = !observation.deleting && !observation.spec.paused;
    const mayRecover = isActive && !awaitsNetworkPolicy(observation, memory.writes.failures);
    const recoveries = stores.recoveriesOf(cluster);
    const recovery = mayRecover
      ? await memory.recoveries.reconcile({ ...run, observation, facts, recoveries })
      : { view: viewOf(currentOf(recoveries)), requeueAfterMs: undefined };
    const restore = await observeRestore(observation, objects, api);
    const backup = backupReport({
      cluster: { metadata: cluster.metadata, spec: observation.spec, status: observation.status },
      backups: stores.backupsOf(key),
      nowMs: Date.parse(observation.now),
    });
    const observed = {
      ...observation,
      facts,
      recovery: recovery.view,
      restore,
      backup,
      installation,
      lacksAuthSecret: memory.secret.isMissing,
    };

    // Diagnose, plan at most one action, and act.
    const problems = diagnose(observed);
    const plan = this.#rollSlots.plan(key, observed, problems);
    signal.throwIfAborted();
    const { next, users } = isActive
      ? await write({ observed, certificate, plan }, memory, run)
      : { next: plan, users: undefined };

    // Report, and choose when to reconcile again.
    memory.secrets.report(run);
    const status = memory.secrets.withRenewals(observed.name, observed.status);
    await updateStatus(
      { ...observed, status, users, monitored: memory.monitor.view },
      next,
      problems,
      run,
    );
    const requeueAfterMs = Math.min(
      next.requeueAfterMs,
      recovery.requeueAfterMs ?? Infinity,
      observed.status.sequences === undefined ? Infinity : SEQUENCES_REQUEUE_MS,
    );
    const hasRunningServer = objects.pods.some(mayRunServer);
    const state = { version, hasRunningServer, nowMs: clock.now() };
    return { requeueAfterMs: backOff.delayMs(observed, { ...next, requeueAfterMs }, state) };
  }

  #forget(key: string): void {
    this.#memories.get(key)?.replicas[Symbol.dispose]();
    this.#memories.delete(key);
    this.#rollSlots.forget(key);
  }
}

/** Queries the members, and asks Kubernetes why pods or volumes are missing. */
async function observeCluster(
  certificate: CertificateResult,
  { executor, monitor, diagnosis, backOff }: ClusterMemory,
  { api, stores, clock, cluster, objects, replicas, image, tlsChoice }: Run,
): Promise<Observation> {
  const observation = await observe(objects, {
    replicas,
    tlsChoice,
    certificate: certificate.view,
    fence: executor.fence,
    expansionRejection: (size) => executor.expansionRejection(size, clock.now()),
    monitored: monitor.view,
    recovery: viewOf(currentOf(stores.recoveriesOf(cluster))),
    operatorImage: image,
    isEmpty: await startsEmpty(objects, api),
    now: clock.wallTime(),
  });
  return diagnosis.diagnose(observation, objects.statefulSet, clock.now(), backOff.pauseMs > 0);
}

type Planned = {
  readonly observed: Observed & Observation;
  readonly certificate: CertificateResult;
  readonly plan: Plan;
};

/** Writes the cluster's objects, and then executes the plan's action if they allow it. */
async function write({ observed, certificate, plan }: Planned, memory: ClusterMemory, run: Run) {
  await maintain(observed, plan.action, run);
  memory.warnings.report(observed, run);
  await memory.labels.reconcile(observed, run);
  // Secrets are often deleted together, and this one is read most often.
  if (memory.secret.isMissing) memory.users.invalidate();
  await memory.secret.recreateIfMissing(run);
  const users = await memory.users.reconcile(observed, certificate.authority, run);
  await memory.monitor.reconcile(observed, run);
  const confirmed = memory.certificates.confirm(plan, observed);
  const executed = await memory.executor.act(confirmed, { observed, certificate, users }, run);
  return { next: memory.writes.report(executed, run), users };
}

/** Hides the pods of a former cluster's deleted StatefulSet, which garbage collection will remove. */
function withoutFormerPods(objects: ClusterObjects): ClusterObjects {
  const { cluster, statefulSet, pods } = objects;
  const isNew = statefulSet === undefined && cluster.status?.clusterID === undefined;
  return isNew
    ? { ...objects, pods: pods.filter((pod) => controllerOf(pod) === undefined) }
    : objects;
}
