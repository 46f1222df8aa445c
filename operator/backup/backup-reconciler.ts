import {
  ATOMIC_BACKUP,
  backupStatusSchema,
  type AtomicBackupObject,
} from '../api/atomic-backup.ts';
import type { RecoveryProgress } from '../api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../api/atomic-cluster.ts';
import { atomicClusterSpecSchema } from '../api/cluster/cluster-spec.ts';
import { limiterFor } from '../api/fields/limits.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { ApiError } from '../controller/api-error.ts';
import type { Clock } from '../controller/clock.ts';
import type { ReconcileContext, ReconcileResult } from '../controller/controller.ts';
import type { EventRecorder } from '../controller/event-recorder.ts';
import { byAge, referenceTo, typeMetaOf } from '../controller/kubernetes-object.ts';
import type { ObjectStore } from '../controller/object-store.ts';
import { writeStatus } from '../controller/status-writer.ts';
import {
  serverContainerOf,
  type AtomicClusterObject,
  type StatefulSetObject,
} from '../observation/kubernetes-objects.ts';
import { currentTls } from '../observation/pods/pod-tls.ts';
import { StaleObservation } from '../observation/observe.ts';
import { backupJob } from '../jobs/kinds/backup-job.ts';
import { withCustomMetadata } from '../resources/custom-metadata.ts';
import { OPERATOR } from '../api/names.ts';
import { admit, keepOf } from './admission.ts';
import { backupEvent, failed, statusAfter, type Transition } from './backup-status.ts';
import { isOnDemand, isPending, isRunning, jobNameOf } from './backup-object.ts';
import type { BackupView, ClusterBackups, ValidCluster } from './backup-view.ts';
import { historyOf } from './history.ts';
import { dueBackup } from './due-backup.ts';
import { notCreated, progressOf, started, withoutJob, withWarnings } from './progress.ts';
import { annotationsPatch, restoredOutcome } from './restored-object.ts';
import { expiredBackups, obsoleteBackups } from './retention.ts';
import { JobRunner } from '../jobs/job-runner.ts';

const STALE_REQUEUE_MS = 200;
/** Pods are watched, but Jobs and events are not, so a running backup is polled. */
const POLL_MS = 5_000;
/** Limits a wait for a scheduled time, because the wall clock can jump. */
const WAIT_MAX_MS = 60_000;

const withinLimits = limiterFor(backupStatusSchema);

export type BackupReconcilerOptions = {
  readonly api: KubernetesApi;
  readonly stores: {
    readonly clusters: Pick<ObjectStore<AtomicClusterObject>, 'get'>;
    readonly statefulSets: Pick<ObjectStore<StatefulSetObject>, 'get'>;
    backupsOf(clusterKey: string): readonly AtomicBackupObject[];
    recoveriesOf(cluster: AtomicClusterObject): readonly RecoveryProgress[];
  };
  readonly recorder: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
};

/**
 * Reconciles all AtomicBackups that refer to one cluster name, and the cluster's schedule. It keeps
 * no state, and each status update causes the reconciliation that takes the next step.
 */
export class BackupReconciler {
  readonly #options: BackupReconcilerOptions;

  constructor(options: BackupReconcilerOptions) {
    this.#options = options;
  }

  /** Reconciles the backups of the cluster with the key `namespace/name` once. */
  async reconcile(key: string, context: ReconcileContext): Promise<ReconcileResult> {
    const { stores, clock } = this.#options;
    const cluster = stores.clusters.get(key);
    const view = {
      cluster: validated(cluster),
      recoveries: cluster === undefined ? [] : stores.recoveriesOf(cluster),
      backups: stores.backupsOf(key).toSorted(byAge),
      nowMs: clock.wallTime().getTime(),
    };
    try {
      if (await this.#finishRestored(view.backups, context)) return {};
      const backups: AtomicBackupObject[] = [];
      for (const backup of view.backups) backups.push(await this.#annotate(backup, context));
      return await this.#reconciliation(key, { ...view, backups }, context);
    } catch (error) {
      if (error instanceof StaleObservation || (error instanceof ApiError && error.isConflict)) {
        context.logger.debug('observation is stale, reconciling again', { reason: error.message });
        return { requeueAfterMs: STALE_REQUEUE_MS };
      }
      throw error;
    }
  }

  /** Records the outcomes of restored objects before they could run. Returns whether it wrote any. */
  async #finishRestored(
    backups: readonly AtomicBackupObject[],
    context: ReconcileContext,
  ): Promise<boolean> {
    let hasWritten = false;
    for (const backup of backups) {
      const outcome = restoredOutcome(backup);
      if (outcome === undefined) continue;
      await this.#write(backup, outcome, context);
      hasWritten = true;
    }
    return hasWritten;
  }

  /** Returns the backup with the annotations that outlast a restore of the namespace. */
  async #annotate(
    backup: AtomicBackupObject,
    { signal, logger }: ReconcileContext,
  ): Promise<AtomicBackupObject> {
    const annotations = annotationsPatch(backup);
    if (annotations === undefined) return backup;
    signal.throwIfAborted();
    const { name, uid, resourceVersion } = backup.metadata;
    const body = { metadata: { uid, resourceVersion, annotations } };
    try {
      return await this.#options.api.patch<AtomicBackupObject>(ATOMIC_BACKUP, backup.metadata, {
        body,
        fieldManager: OPERATOR,
      });
    } catch (error) {
      // A policy that rejects one object must not stop all backups.
      if (!(error instanceof ApiError) || !error.isRejection) throw error;
      logger.warn('cannot annotate the backup', { backup: name, reason: error.message });
      return backup;
    }
  }

  async #reconciliation(
    key: string,
    view: BackupView,
    context: ReconcileContext,
  ): Promise<ReconcileResult> {
    const { cluster, backups, nowMs } = view;
    for (const backup of backups.filter(isRunning)) {
      const transition = await this.#follow(backup, { key, view }, context);
      if (transition !== undefined) await this.#write(backup, transition, context);
    }
    for (const backup of backups.filter(isPending)) {
      const transition = admit(backup, view);
      if (transition.phase === 'Running') await this.#confirmNoneRuns(backup);
      await this.#write(backup, transition, context);
    }
    for (const { backup, transition } of expiredBackups(backups)) {
      await this.#write(backup, transition, context);
    }
    const nextMs =
      typeof cluster === 'string' ? undefined : await this.#schedule({ ...view, cluster }, context);
    const waitsMs = [
      ...(backups.some(isRunning) ? [POLL_MS] : []),
      ...(nextMs === undefined ? [] : [nextMs - nowMs, WAIT_MAX_MS]),
    ];
    return waitsMs.length === 0 ? {} : { requeueAfterMs: Math.min(...waitsMs) };
  }

  /** Returns the next state of a running backup, or undefined if it has not changed. */
  async #follow(
    backup: AtomicBackupObject,
    { key, view }: { readonly key: string; readonly view: BackupView },
    { signal }: ReconcileContext,
  ): Promise<Transition | undefined> {
    const { api } = this.#options;
    const observation = {
      namespace: backup.metadata.namespace ?? '',
      name: backup.spec?.clusterName ?? '',
      uid: typeof view.cluster === 'string' ? undefined : view.cluster.metadata.uid,
      now: new Date(view.nowMs).toISOString(),
    };
    const runner = new JobRunner('backup', { api, observation, signal });
    const job = await runner.find(jobNameOf(backup));
    if (job === undefined) {
      const wasCreated = backup.status?.jobName !== undefined;
      return wasCreated ? withoutJob(backup) : this.#createJob(backup, key, view, runner);
    }
    await runner.advance(job, () => undefined);
    return withWarnings(progressOf(backup, job, view.nowMs), view);
  }

  async #createJob(
    backup: AtomicBackupObject,
    key: string,
    view: BackupView,
    runner: JobRunner,
  ): Promise<Transition | undefined> {
    const { cluster } = view;
    const { api, stores } = this.#options;
    if (cluster === 'invalid') return undefined;
    if (cluster === 'missing' || cluster.status.clusterID !== backup.status?.clusterID) {
      return failed('ClusterUnavailable', 'the cluster was deleted before the backup started');
    }
    // The StatefulSet is absent for a moment while the operator recreates it.
    const desired = jobFor(backup, { ...view, cluster }, stores.statefulSets.get(key));
    if (desired === undefined) return undefined;
    // A cache could still show a backup as starting after it has failed and its Job is gone.
    const live = await api.get(ATOMIC_BACKUP, backup.metadata);
    if (live?.metadata.resourceVersion !== backup.metadata.resourceVersion) {
      throw new StaleObservation(`the backup ${backup.metadata.name} has changed`);
    }
    const failure = await runner.advance(undefined, () => desired);
    return failure === undefined ? started(backup) : notCreated(failure);
  }

  /** The cache may not show yet that the previous reconciliation has started another backup. */
  async #confirmNoneRuns({ metadata: { namespace }, spec }: AtomicBackupObject): Promise<void> {
    const { api } = this.#options;
    const { items } = await api.list<AtomicBackupObject>(ATOMIC_BACKUP, { namespace });
    const other = items.find(
      (one) => one.spec?.clusterName === spec?.clusterName && isRunning(one),
    );
    if (other !== undefined) throw new StaleObservation(`${other.metadata.name} is running`);
  }

  /** Creates the due backup and deletes obsolete ones. Returns when the next one may be due. */
  async #schedule(view: ClusterBackups, context: ReconcileContext): Promise<number | undefined> {
    if (view.cluster.spec.paused) return undefined;
    const { backup, nextMs } = dueBackup(view);
    if (backup !== undefined) await this.#create(backup, view.cluster, context);
    for (const { metadata } of obsoleteBackups(view)) {
      context.signal.throwIfAborted();
      const preconditions = { uid: metadata.uid ?? '' };
      const options = { preconditions, propagationPolicy: 'Background' } as const;
      await this.#options.api.delete(ATOMIC_BACKUP, metadata, options);
    }
    return nextMs;
  }

  async #create(
    backup: AtomicBackupObject,
    { metadata, spec }: ValidCluster,
    { signal }: ReconcileContext,
  ): Promise<void> {
    signal.throwIfAborted();
    try {
      const labelled = withCustomMetadata(backup.metadata, spec.commonMetadata);
      await this.#options.api.create(ATOMIC_BACKUP, { ...backup, metadata: labelled });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // The backup exists, but the cache does not show it yet.
      if (error.isConflict) return;
      this.#options.recorder.event({
        regarding: { ...typeMetaOf(ATOMIC_CLUSTER), metadata },
        type: 'Warning',
        reason: 'BackupNotCreated',
        action: 'Schedule',
        note: `cannot create the AtomicBackup ${backup.metadata.name}: ${error.message}`,
      });
      throw error;
    }
  }

  async #write(
    backup: AtomicBackupObject,
    transition: Transition,
    { signal, logger }: ReconcileContext,
  ): Promise<void> {
    const { api, clock, recorder } = this.#options;
    signal.throwIfAborted();
    await writeStatus(api, {
      type: ATOMIC_BACKUP,
      object: backup,
      status: withinLimits(statusAfter(backup, transition, clock.wallTime().getTime())),
      fieldManager: `${OPERATOR}-status`,
    });
    const event = backupEvent(backup, transition);
    if (event === undefined) return;
    const { phase, reason, message } = transition;
    logger.info('backup', { backup: backup.metadata.name, phase, reason, message });
    recorder.event(event);
  }
}

function validated(cluster: AtomicClusterObject | undefined): BackupView['cluster'] {
  if (cluster === undefined) return 'missing';
  const { metadata, status = {} } = cluster;
  const { data: spec } = atomicClusterSpecSchema.safeParse(cluster.spec ?? {});
  return spec === undefined ? 'invalid' : { metadata, spec, status };
}

/**
 * Returns the Job of a running backup. Its image and TLS settings are those that the members have,
 * which can differ from the spec during a migration or after a rollback.
 */
function jobFor(
  backup: AtomicBackupObject,
  view: ClusterBackups,
  statefulSet: StatefulSetObject | undefined,
): ReturnType<typeof backupJob> | undefined {
  const { cluster } = view;
  const { metadata = {}, spec: members } = statefulSet?.spec?.template ?? {};
  const image = serverContainerOf(members)?.image;
  const { clusterID: clusterId = '', destination = {} } = backup.status ?? {};
  if (members === undefined || image === undefined) return undefined;
  const { namespace = '', name } = cluster.metadata;
  const owner = { ...referenceTo(ATOMIC_BACKUP, backup.metadata), controller: true };
  return backupJob(
    { namespace, name, spec: cluster.spec, template: { metadata, spec: members } },
    {
      job: jobNameOf(backup),
      owner,
      image,
      tls: currentTls(members),
      clusterId,
      destination,
      writerId: cluster.metadata.uid,
      keep: keepOf(backup, view),
      isOnDemand: isOnDemand(backup),
      history: historyOf(backup, view),
    },
  );
}
