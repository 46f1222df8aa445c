import {
  ATOMIC_CLUSTER_RECOVERY,
  recoverySpecSchema,
  recoveryStatusSchema,
  type RecoveryPlan,
  type RecoverySpec,
  type RecoveryStatus,
} from '../api/atomic-cluster-recovery.ts';
import { durationMs } from '../api/fields/duration.ts';
import { invalidSpecText } from '../api/fields/invalid-spec.ts';
import { limiterFor } from '../api/fields/limits.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { byAge, typeMetaOf } from '../controller/kubernetes-object.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import { writeStatus } from '../controller/status-writer.ts';
import { StaleObservation, type Observation } from '../observation/observe.ts';
import type { Fact, RecoveryView } from '../observation/observed.ts';
import type { Reconciliation } from '../observation/reconciliation.ts';
import { imageReference, serverImage } from '../resources/image.ts';
import type { GuardCheck } from './guard-check.ts';
import { isMajorityReady } from '../observation/group/reachability.ts';
import { podsWithoutRules } from '../observation/template/template-state.ts';
import { claimName, OPERATOR } from '../api/names.ts';
import { createIfNeeded } from './create-recovery.ts';
import { recordChoice } from './from-backup/record-choice.ts';
import { withBackup } from './from-backup/with-backup.ts';
import { approvalRejection } from './plan/approval.ts';
import { assess } from './plan/assess.ts';
import { quarantinedText } from './plan/restore-advice.ts';
import { backupAlternative, newerBackup } from './plan/backup-alternative.ts';
import { protectionText } from './plan/protected-sequences.ts';
import { collectInventory } from './inventory/collect-inventory.ts';
import { DiskReader } from './inventory/disk-reader.ts';
import type { DiskReport, Inventory } from './inventory/inventory.ts';
import { executeCall } from './recovery-actions.ts';
import { recoveryConditions } from './recovery-conditions.ts';
import type { LastCall, RecoveryObservation, RecoveryStep } from './recovery-observation.ts';
import { isFinished, isRestored, ownerOf, viewOf, type RecoveryObject } from './recovery-object.ts';
import { recoveryStep } from './phases/recovery-step.ts';
import { hasStarted, wasReopened, isFinal } from './phases/step-of.ts';
import { readmitCall } from './phases/superseded-members.ts';
import {
  VolumeReaders,
  type ReaderImages,
  type ReadersContext,
} from './inventory/volume-readers.ts';
import { JobRunner } from '../jobs/job-runner.ts';

const REQUEUE_SOON_MS = 500;

/** The inputs for one reconciliation of a cluster's recoveries. */
type RecoveryInputs = Reconciliation & {
  readonly observation: Observation;
  readonly facts: ReadonlyMap<string, Fact>;
  readonly recoveries: readonly RecoveryObject[];
  readonly guard: Pick<GuardCheck, 'unguarded'>;
};

export type RecoveryContext = RecoveryInputs & {
  /** Images for the Jobs that read volumes whose pods cannot run. */
  readonly images: ReaderImages;
  /** Monotonic time in milliseconds. */
  readonly nowMs: number;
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

  reconcile(inputs: RecoveryInputs): Promise<RecoveryOutcome> {
    const { observation, image, clock } = inputs;
    const server = serverImage(observation.spec, observation.status, image);
    const images = { server, operator: imageReference(image) };
    return this.#reconcile({ ...inputs, images, nowMs: clock.now() });
  }

  async #reconcile(context: RecoveryContext): Promise<RecoveryOutcome> {
    const all = [...context.recoveries].sort(byAge);
    for (const finished of all.filter(isFinished)) await reconcileFinished(finished, context);
    const [current, ...others] = all.filter((one) => !isFinished(one));
    if (current === undefined) return this.#reconcileIdle(context, all);
    // A backup replaces the logs, so they are not verified, which would slow down a serving group.
    const usesLogs = current.spec?.fromBackup === undefined;
    const found = await this.#readInventory(context, (ordinal, replica) =>
      usesLogs ? this.#reader.read(ordinal, replica) : this.#reader.readQuick(replica),
    );
    if (!hasStarted(current.status?.state) && (await readmit(context, all, found))) {
      return { view: viewOf(current), requeueAfterMs: REQUEUE_SOON_MS };
    }
    const inventory = await this.#volumes.read(
      found,
      readersContext(context, usesLogs && isPlanning(current)),
    );
    // A restored recovery usually ends at once, so it must not make the next one fail.
    const mayEnd = isRestored(current) && current.status === undefined;
    for (const other of mayEnd ? others.filter(isRestored) : others)
      await this.#advance(other, inventory, context, current.metadata.name);
    return this.#advance(current, inventory, context);
  }

  async #reconcileIdle(
    context: RecoveryContext,
    all: readonly RecoveryObject[],
  ): Promise<RecoveryOutcome> {
    // Only a recovery starts readers, and a group that has never existed has had none.
    if (all.length > 0 || context.observation.status.lineage !== undefined)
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
    const { observation, replicas, signal } = context;
    const { error } = recoverySpecSchema.safeParse(recovery.spec ?? {});
    if (error !== undefined) return recordInvalidSpec(recovery, invalidSpecText(error), context);
    const { name } = recovery.metadata;
    const lastCall = this.#last?.of === name ? this.#last.call : undefined;
    const base = await observeRecovery(recovery, inventory, {
      ...context,
      olderUnfinished,
      lastCall,
    });
    const seen = await withBackup(base, recovery, context);
    const step = recoveryStep(seen);
    signal.throwIfAborted();
    const written = await recordStep(recovery, step, seen, context);
    if (written.status?.state !== recovery.status?.state) reportState(written, step, context);
    if (olderUnfinished === undefined) this.#last = undefined;
    const outcome = { view: viewOf(written), requeueAfterMs: step.requeueAfterMs };
    if (step.call === undefined) return outcome;
    await requireUnchanged(written, context);
    signal.throwIfAborted();
    const failure = await executeCall(step.call, { observation, replicas });
    this.#recordCall(name, { ...step.call, failure });
    return step.rejected === undefined ? { ...outcome, requeueAfterMs: REQUEUE_SOON_MS } : outcome;
  }

  #recordCall(recovery: string, call: LastCall): void {
    this.#last = { of: recovery, call };
    // A rejected raise says nothing about the disks, and is repeated until it is corrected.
    if (call.failure?.rejected === true && call.type !== 'raise') this.#reader.clearCache();
  }
}

function reportState(recovery: RecoveryObject, step: RecoveryStep, run: Reconciliation): void {
  const { state, message } = step;
  run.logger.info('recovery', { recovery: recovery.metadata.name, state, message });
  const regarding = { ...typeMetaOf(ATOMIC_CLUSTER_RECOVERY), ...recovery };
  const type = state === 'Failed' ? 'Warning' : 'Normal';
  const event = { type, reason: `Recovery${state}`, action: 'Recover', note: message } as const;
  run.recorder.event({ regarding, ...event, isEssential: true });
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

function readersContext(context: RecoveryContext, mayStart: boolean): ReadersContext {
  return { ...context, mayStart, owner: ownerOf(context.objects.cluster) };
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
    isRestored: isRestored(recovery),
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
      isMajorityReady: isMajorityReady(observation),
      replicas: observation.spec.replicas,
      withoutRules: podsWithoutRules(observation).map(({ ordinal }) => ordinal),
    },
    group,
  };
}

async function rejectionOf(
  recovery: RecoveryObject,
  spec: RecoverySpec,
  { guard, observation: { now } }: RecoveryContext,
): Promise<RecoveryObservation['approvalRejection']> {
  const plan = recovery.status?.plan;
  if (spec.approvedPlanHash === '' || plan === undefined) return undefined;
  return approvalRejection({ spec, plan, now, unguarded: await guard.unguarded(recovery) });
}

/** Writes the step to the status. Must complete before the step's call is made. */
async function recordStep(
  recovery: RecoveryObject,
  step: RecoveryStep,
  { status: before, fromBackup, uncheckedBackups }: RecoveryObservation,
  context: RecoveryContext,
): Promise<RecoveryObject> {
  const { api, observation } = context;
  const { backup, choiceRequested } = before;
  if (step.finished && (fromBackup ?? backup ?? step.plan?.newerBackup) !== undefined)
    await new JobRunner('recovery', context).deleteAllExcept([]);
  const now = timestamp(new Date(observation.now));

  const status: RecoveryStatus = {
    observedGeneration: recovery.metadata.generation ?? 0,
    state: step.state,
    message: step.message,
    since: before.state === step.state && before.since !== undefined ? before.since : now,
    replicas: [...step.replicas],
    losslessAlternatives: step.losslessAlternatives,
    missing: step.missing,
    ...(step.plan !== undefined && { plan: withNotes(step.plan, before, observation) }),
    backup,
    choiceRequested,
    conditions: [...recoveryConditions(recovery, step, now)],
  };
  const described =
    fromBackup === undefined ? withAlternative(status, observation, uncheckedBackups) : status;
  return recordStatus(api, recovery, withinLimits(described));
}

/** Until the approval, compares the survivors with the newest backup. */
function withAlternative(
  status: RecoveryStatus,
  observation: Observation,
  uncheckedBackups: string | undefined,
): RecoveryStatus {
  const { state, plan, backup } = status;
  if (hasStarted(state) || isFinal(state)) return status;
  return {
    ...status,
    backupAlternative: backupAlternative(observation.status, plan),
    plan: plan && {
      ...plan,
      newerBackup: newerBackup(observation, backup, plan) ?? uncheckedBackups,
    },
  };
}

function recordStatus(api: KubernetesApi, object: RecoveryObject, status: RecoveryStatus) {
  const fieldManager = `${OPERATOR}-status`;
  return writeStatus(api, { type: ATOMIC_CLUSTER_RECOVERY, object, status, fieldManager });
}

/** Adds what the plan's hash does not cover. */
function withNotes(
  plan: RecoveryPlan,
  { state }: RecoveryStatus,
  observation: Observation,
): RecoveryPlan {
  // A grant after the reopening does not protect the numbers that were lost.
  if (wasReopened(state)) return plan;
  const warnings = [deletedClaimsWarning(observation), quarantineWarning(plan, observation)];
  const deletedClaims = warnings.filter((one) => one !== undefined).join('. Also, ') || undefined;
  return { ...plan, sequences: protectionText(observation), deletedClaims };
}

/** Once the cluster runs from the backup, the operator deletes these claims after their quarantine. */
function quarantineWarning(plan: RecoveryPlan, observation: Observation): string | undefined {
  const { name, claims, group } = observation;
  if (plan.backup === undefined || group !== undefined) return undefined;
  const removed = claims.filter(({ quarantinedAt, lost }) => quarantinedAt !== undefined && !lost);
  return quarantinedText(name, removed);
}

function deletedClaimsWarning({ name, claims }: Observation): string | undefined {
  const names = claims
    .filter(({ deleting }) => deleting)
    .map(({ ordinal }) => claimName(name, ordinal));
  if (names.length === 0) return undefined;
  return (
    `Kubernetes is deleting ${names.join(', ')}, and destroys each volume as soon as its pod ` +
    'stops, which the recovery may cause. Copy these volumes first'
  );
}

/** A rollback does not wait for the destination, so a choice that was recorded is reversed after it. */
async function reconcileFinished(
  recovery: RecoveryObject,
  context: RecoveryContext,
): Promise<void> {
  const { state, plan, choiceRequested = false } = recovery.status ?? {};
  const lineage = context.observation.group?.lineage;
  const mustReverse =
    state === 'RolledBack' && choiceRequested && lineage !== undefined && lineage === plan?.lineage;
  if (mustReverse && (await recordChoice(recovery, lineage, context)) === undefined) {
    await recordStatus(context.api, recovery, { ...recovery.status, choiceRequested: false });
  } else {
    await recordGeneration(recovery, context);
  }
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
