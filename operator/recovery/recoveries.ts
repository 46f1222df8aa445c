import {
  ATOMIC_CLUSTER_RECOVERY,
  recoverySpecSchema,
  recoveryStatusSchema,
  type RecoveryPlan,
  type RecoverySpec,
  type RecoveryStatus,
} from '../api/atomic-cluster-recovery.ts';
import { durationMs } from '../api/duration.ts';
import { invalidSpecText } from '../api/invalid-spec.ts';
import { limiterFor } from '../api/limits.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { ApiError } from '../controller/api-error.ts';
import { byAge } from '../controller/kubernetes-object.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import { writeStatus } from '../controller/status-writer.ts';
import { StaleObservation, type Observation } from '../observation/observe.ts';
import type { ClusterObjects } from '../observation/kubernetes-objects.ts';
import type { Fact, RecoveryView } from '../observation/observed.ts';
import type { Replicas } from '../observation/group/replicas.ts';
import { podsWithoutRules } from '../observation/template/template-state.ts';
import { OPERATOR } from '../api/names.ts';
import { approvalRejection } from './plan/approval.ts';
import { assess } from './plan/assess.ts';
import { backupAlternative } from './plan/backup-alternative.ts';
import { protectionText } from './plan/protected-sequences.ts';
import { collectInventory } from './inventory/collect-inventory.ts';
import { DiskReader } from './inventory/disk-reader.ts';
import type { DiskReport, Inventory } from './inventory/inventory.ts';
import { executeCall } from './recovery-actions.ts';
import { recoveryConditions } from './recovery-conditions.ts';
import type { LastCall, RecoveryObservation, RecoveryStep } from './recovery-observation.ts';
import {
  isFinished,
  newRecovery,
  nextName,
  ownerOf,
  viewOf,
  type RecoveryObject,
} from './recovery-object.ts';
import { recoveryStep } from './phases/recovery-step.ts';
import { hasStarted, wasReopened } from './phases/step-of.ts';
import { readmitCall } from './phases/superseded-members.ts';
import {
  VolumeReaders,
  type ReaderImages,
  type ReadersContext,
} from './inventory/volume-readers.ts';

const REQUEUE_SOON_MS = 500;

/** The inputs for one reconciliation of a cluster's recoveries. */
export type RecoveryContext = {
  readonly observation: Observation;
  readonly objects: ClusterObjects;
  readonly facts: ReadonlyMap<string, Fact>;
  readonly replicas: Replicas;
  readonly recoveries: readonly RecoveryObject[];
  readonly api: KubernetesApi;
  /**
   * Returns why approval permissions were not enforced for a recovery, or undefined if they were.
   */
  readonly unguarded: (recovery: RecoveryObject) => Promise<string | undefined>;
  readonly reportState: (
    recovery: RecoveryObject,
    step: Pick<RecoveryStep, 'state' | 'message'>,
  ) => void;
  /** Images for the Jobs that read volumes whose pods cannot run. */
  readonly images: ReaderImages;
  /** Monotonic time in milliseconds. */
  readonly nowMs: number;
  readonly signal: AbortSignal;
};

const withinLimits = limiterFor(recoveryStatusSchema);

/** The result that the rest of the cluster's reconciliation needs. */
export type RecoveryOutcome = {
  readonly view: RecoveryView | undefined;
  readonly requeueAfterMs: number | undefined;
};

/**
 * Reconciles the recoveries of one cluster. Only the oldest unfinished one proceeds: observe,
 * decide (recovery-step.ts), record the decision in the status, and only then make the call. The
 * in-memory state may be lost at any time, because the disks and the status determine the next
 * step.
 */
export class Recoveries {
  readonly #reader: DiskReader;
  readonly #volumes: VolumeReaders;
  #last: { readonly of: string; readonly call: LastCall } | undefined;

  /** `instance` must be unique to this operator process, also across restarts. */
  constructor(cluster: { readonly namespace: string; readonly name: string }, instance: string) {
    this.#reader = new DiskReader(cluster);
    this.#volumes = new VolumeReaders(instance);
  }

  async reconcile(context: RecoveryContext): Promise<RecoveryOutcome> {
    const all = [...context.recoveries].sort(byAge);
    for (const finished of all.filter(isFinished)) await recordGeneration(finished, context);
    const [current, ...others] = all.filter((one) => !isFinished(one));
    if (current === undefined) return this.#reconcileIdle(context, all);
    const found = await this.#readInventory(context, (...member) => this.#reader.read(...member));
    if (!hasStarted(current.status?.state) && (await readmit(context, all, found))) {
      return { view: viewOf(current), requeueAfterMs: REQUEUE_SOON_MS };
    }
    const inventory = await this.#volumes.read(found, readersContext(context, isPlanning(current)));
    for (const other of others)
      await this.#advance(other, inventory, context, current.metadata.name);
    return this.#advance(current, inventory, context);
  }

  async #reconcileIdle(
    context: RecoveryContext,
    all: readonly RecoveryObject[],
  ): Promise<RecoveryOutcome> {
    await this.#volumes.deleteAll(readersContext(context, false));
    await createIfNeeded(context, all);
    const view = viewOf(all.at(-1));
    const { group } = context.observation;
    const allParticipate = group?.voters.every(({ participating }) => participating) ?? false;
    if (allParticipate || all.length === 0) return { view, requeueAfterMs: undefined };
    const seen = await this.#readInventory(context, (_, replica) =>
      this.#reader.readQuick(replica),
    );
    return {
      view,
      requeueAfterMs: (await readmit(context, all, seen)) ? REQUEUE_SOON_MS : undefined,
    };
  }

  async #readInventory(
    { observation, objects, replicas }: RecoveryContext,
    read: DiskReader['read'],
  ): Promise<Inventory> {
    const reports = new Map<number, DiskReport>();
    await Promise.all(
      [...observation.addresses].map(async ([ordinal, ip]) => {
        const report = await read(ordinal, replicas.diskAt(ip));
        if (report !== undefined) reports.set(ordinal, report);
      }),
    );
    return collectInventory(observation, objects, reports);
  }

  async #advance(
    recovery: RecoveryObject,
    inventory: Inventory,
    context: RecoveryContext,
    olderUnfinished?: string,
  ): Promise<RecoveryOutcome> {
    const { observation, replicas, reportState, signal } = context;
    const { error } = recoverySpecSchema.safeParse(recovery.spec ?? {});
    if (error !== undefined) return recordInvalidSpec(recovery, invalidSpecText(error), context);
    const { name } = recovery.metadata;
    const lastCall = this.#last?.of === name ? this.#last.call : undefined;
    const recoveryObservation = await observeRecovery(recovery, inventory, {
      ...context,
      olderUnfinished,
      lastCall,
    });
    const step = recoveryStep(recoveryObservation);
    signal.throwIfAborted();
    const written = await recordStep(recovery, step, context);
    if (written.status?.state !== recovery.status?.state) reportState(written, step);
    if (olderUnfinished === undefined) this.#last = undefined;
    const outcome = { view: viewOf(written), requeueAfterMs: step.requeueAfterMs };
    if (step.call === undefined) return outcome;
    await requireUnchanged(written, context);
    signal.throwIfAborted();
    const failure = await executeCall(step.call, { observation, replicas });
    this.#last = { of: name, call: { ...step.call, failure } };
    if (failure?.rejected === true) this.#reader.clearCache();
    return { ...outcome, requeueAfterMs: REQUEUE_SOON_MS };
  }
}

/** Readmits members that a rolled-back plan superseded. Returns false if none was readmitted. */
async function readmit(
  { observation, replicas }: RecoveryContext,
  all: readonly RecoveryObject[],
  inventory: Inventory,
): Promise<boolean> {
  const { paused, hibernate } = observation.spec;
  const call = paused || hibernate ? undefined : readmitCall(all, inventory);
  return call !== undefined && (await executeCall(call, { observation, replicas })) === undefined;
}

function readersContext(
  { observation, objects, api, images, nowMs }: RecoveryContext,
  mayStart: boolean,
): ReadersContext {
  const { cluster, pods } = objects;
  return { observation, pods, api, images, nowMs, mayStart, owner: ownerOf(cluster) };
}

/** Whether the recovery is past its grace period and has no approved plan yet. */
function isPlanning({ spec, status }: RecoveryObject): boolean {
  const { state = 'Detected' } = status ?? {};
  return state !== 'Detected' && !hasStarted(state) && (spec?.approvedPlanHash ?? '') === '';
}

async function observeRecovery(
  recovery: RecoveryObject,
  inventory: Inventory,
  context: RecoveryContext & {
    readonly olderUnfinished: string | undefined;
    readonly lastCall: LastCall | undefined;
  },
): Promise<RecoveryObservation> {
  const { observation, facts, olderUnfinished, lastCall } = context;
  const spec = recoverySpecSchema.parse(recovery.spec ?? {});
  const { group, now, deleting } = observation;
  // A plan can be created again after a rollback, and its survivors still have the earlier raises.
  const hadRaises = context.recoveries.some((one) => one.spec?.raises !== undefined);
  return {
    spec: hadRaises ? { raises: [], ...spec } : spec,
    status: recovery.status ?? {},
    olderUnfinished,
    lastCall,
    inventory,
    now,
    assessment: assess(inventory, spec),
    name: recovery.metadata.name,
    approvalRejection: await rejectionOf(recovery, spec, context),
    cluster: {
      deleting,
      paused: observation.spec.paused,
      hibernate: observation.spec.hibernate,
      graceMs: durationMs(observation.spec.disasterRecovery.quorumLossGracePeriod),
      noLeaderForMs: facts.get('noLeader')?.heldMs ?? 0,
      replicas: observation.spec.replicas,
      withoutRules: podsWithoutRules(observation).map(({ ordinal }) => ordinal),
    },
    group,
  };
}

async function rejectionOf(
  recovery: RecoveryObject,
  spec: RecoverySpec,
  { unguarded, observation: { now } }: RecoveryContext,
): Promise<RecoveryObservation['approvalRejection']> {
  const plan = recovery.status?.plan;
  if (spec.approvedPlanHash === '' || plan === undefined) return undefined;
  return approvalRejection({ spec, plan, now, unguarded: await unguarded(recovery) });
}

/** Writes the step to the status. Must complete before the step's call is made. */
async function recordStep(
  recovery: RecoveryObject,
  step: RecoveryStep,
  { api, observation }: RecoveryContext,
): Promise<RecoveryObject> {
  const before = recovery.status ?? {};
  const now = timestamp(new Date(observation.now));
  const isUndecided = !hasStarted(step.state) && !step.finished;
  const alternative = isUndecided ? backupAlternative(observation.status, step.plan) : undefined;
  const status: RecoveryStatus = {
    observedGeneration: recovery.metadata.generation ?? 0,
    state: step.state,
    message: step.message,
    since: before.state === step.state && before.since !== undefined ? before.since : now,
    replicas: [...step.replicas],
    ...(step.plan !== undefined && { plan: withSequences(step.plan, before, observation) }),
    ...(alternative !== undefined && { backupAlternative: alternative }),
    conditions: [...recoveryConditions(recovery, step, now)],
  };
  return recordStatus(api, recovery, withinLimits(status));
}

function recordStatus(api: KubernetesApi, object: RecoveryObject, status: RecoveryStatus) {
  const fieldManager = `${OPERATOR}-status`;
  return writeStatus(api, { type: ATOMIC_CLUSTER_RECOVERY, object, status, fieldManager });
}

/** A grant after the reopening does not protect the numbers that were lost. */
function withSequences(
  plan: RecoveryPlan,
  { state }: RecoveryStatus,
  observation: Observation,
): RecoveryPlan {
  return wasReopened(state) ? plan : { ...plan, sequences: protectionText(observation) };
}

/** An edit of a finished recovery has no effect, but deployment tools wait until it is observed. */
async function recordGeneration(recovery: RecoveryObject, { api }: RecoveryContext): Promise<void> {
  const { generation: observedGeneration = 0 } = recovery.metadata;
  if (recovery.status?.observedGeneration === observedGeneration) return;
  const conditions = recovery.status?.conditions?.map((one) => ({ ...one, observedGeneration }));
  await recordStatus(api, recovery, { ...recovery.status, observedGeneration, conditions });
}

/** Leaves a recovery in its state until its spec is corrected; the cluster is still reconciled. */
async function recordInvalidSpec(
  recovery: RecoveryObject,
  message: string,
  { api }: RecoveryContext,
): Promise<RecoveryOutcome> {
  const { generation: observedGeneration = 0 } = recovery.metadata;
  const status = withinLimits({ ...recovery.status, observedGeneration, message });
  const written = await recordStatus(api, recovery, status);
  return { view: viewOf(written), requeueAfterMs: undefined };
}

/** @throws StaleObservation if the recovery's spec changed since this reconciliation began. */
async function requireUnchanged(
  { metadata }: RecoveryObject,
  { api }: RecoveryContext,
): Promise<void> {
  const { namespace = '', name, generation, uid } = metadata;
  const live = await api.get(ATOMIC_CLUSTER_RECOVERY, { namespace, name });
  if (live?.metadata.uid === uid && live?.metadata.generation === generation) return;
  throw new StaleObservation('the recovery changed during this reconciliation');
}

/** Creates a recovery after the majority is lost. It only plans until an administrator approves. */
async function createIfNeeded(
  context: RecoveryContext,
  all: readonly RecoveryObject[],
): Promise<void> {
  if (!isLost(context) || wasAborted(context, all.at(-1))) return;
  const { observation, api, objects } = context;
  const { name } = observation;
  const object = newRecovery(objects.cluster, {
    name: nextName(name, all),
    spec: { clusterName: name },
  });
  try {
    await api.create(ATOMIC_CLUSTER_RECOVERY, object);
  } catch (error) {
    // A conflict means that the recovery was created concurrently.
    if (!(error instanceof ApiError && error.isConflict)) throw error;
  }
}

function isLost({ observation, facts }: RecoveryContext): boolean {
  const { spec, status, deleting, group } = observation;
  const { mode, quorumLossGracePeriod } = spec.disasterRecovery;
  const isOff = deleting || spec.paused || spec.hibernate || mode !== 'PlanOnly';
  const heldMs = facts.get('noLeader')?.heldMs ?? 0;
  const isPast = group === undefined && heldMs >= durationMs(quorumLossGracePeriod);
  return !isOff && isPast && status.lineage !== undefined;
}

/**
 * Whether an administrator aborted the last recovery and the cluster has not been healthy since.
 */
function wasAborted({ observation }: RecoveryContext, newest: RecoveryObject | undefined): boolean {
  if (newest?.spec?.resolution !== 'Abort') return false;
  const { since = '' } = newest.status ?? {};
  const { observedAt = '' } = observation.status.watermark ?? {};
  return !(Date.parse(observedAt) > Date.parse(since));
}
