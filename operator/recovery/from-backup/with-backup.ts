// A recovery from a backup has the steps of any other. It waits for three Jobs between them: one
// verifies the backup before the plan, one copies it to the members before they are closed, and one
// records the choice before writes are enabled. Each starts only from a state that is in the status.
import {
  raisesOf,
  type RecoverySpec,
  type RecoveryStatus,
} from '../../api/atomic-cluster-recovery.ts';
import { ordinalOf, peerAddress } from '../../api/names.ts';
import type { Observation } from '../../observation/observe.ts';
import { isPast } from '../phases/restored-step.ts';
import { hasStarted } from '../phases/step-of.ts';
import { mayReopen } from '../phases/verify-step.ts';
import type { RecoveryObject } from '../recovery-object.ts';
import type { RecoveryObservation, Assessment } from '../recovery-observation.ts';
import { assessBackup, steadyReplicas } from './assess-backup.ts';
import { hasExisted, hasOnlyBackups, restoresByPolicy, hasPolicy } from './empty-volumes.ts';
import { runJob, type BackupContext } from './jobs.ts';
import { recordChoice } from './record-choice.ts';
import { LATEST, selectBackup, type Selected } from './select-backup.ts';

/** Runs the Job that is due, and returns the observation with the backup as its source, if it is. */
export async function withBackup(
  base: RecoveryObservation,
  recovery: RecoveryObject,
  context: BackupContext,
): Promise<RecoveryObservation> {
  if (base.olderUnfinished !== undefined) return base;
  const seen = { ...base, spec: withPolicy(base, context.observation) };
  if (isPast(seen)) return seen;
  const selector = selectorOf(seen, context.observation);
  if (selector === undefined) return withNewestBackup(seen, recovery, context);
  const selected = hasExisted(context.observation)
    ? await selectBackup(recovery, selector, context)
    : { failure: 'the cluster has never started, so create it with spec.bootstrap.restoreFrom' };
  const { backup, failure } = selected;
  const { inventory, spec, status } = seen;
  const request = {
    uid: recovery.metadata.uid ?? '',
    survivors: spec.survivors,
    byPolicy: isByPolicy(seen, context.observation),
  };
  const outcome =
    backup === undefined
      ? withoutPlan(selector, selected, context.observation)
      : assessBackup(inventory, { ...request, backup });
  const isReopening = status.state === 'ReadOnly' && mayReopen(spec);
  return {
    ...seen,
    status: { ...status, backup, ...(isReopening && { choiceRequested: true }) },
    assessment: { replicas: steadyReplicas(inventory), outcome },
    fromBackup: {
      ageMs: Date.parse(seen.now) - Date.parse(recovery.metadata.creationTimestamp ?? seen.now),
      isVerifying: (backup ?? failure) === undefined,
      pending: await (isReopening ? pendingChoice : pendingCopy)(recovery, context),
    },
  };
}

/** The operator has no permission to approve, so the policy takes the place of these fields. */
function withPolicy({ spec, status }: RecoveryObservation, cluster: Observation): RecoverySpec {
  const { plan } = status;
  if (plan?.byPolicy !== true) return spec;
  const raises = raisesOf({ spec, status }, cluster.spec.bootstrap);
  return { ...spec, approvedPlanHash: plan.hash, reopen: 'Automatic', ...(raises && { raises }) };
}

/** This is part of the plan's hash, which is compared before each step up to the commit. */
function isByPolicy(
  { spec, status, inventory }: RecoveryObservation,
  cluster: Observation,
): boolean {
  if (spec.fromBackup !== undefined) return false;
  if (status.plan?.byPolicy !== true) return restoresByPolicy(cluster);
  // The steps wait for a member that is missing from the inventory, so one slow response fails no plan.
  const areEmpty = inventory.members.every(
    ({ report, claim }) => report?.lineage === '' && claim?.bound === true,
  );
  return areEmpty && hasPolicy(cluster);
}

function selectorOf(
  { spec, status }: RecoveryObservation,
  cluster: Observation,
): string | undefined {
  const pinned = status.plan?.backup === undefined ? undefined : status.backup?.selector;
  if (hasStarted(status.state)) return pinned ?? spec.fromBackup;
  if (spec.approvedPlanHash !== '') return spec.fromBackup ?? pinned;
  return spec.fromBackup ?? (hasOnlyBackups(cluster) ? LATEST : undefined);
}

/** After the loss of the cluster's status, only the destination can show a backup that is newer than the plan. */
async function withNewestBackup(
  seen: RecoveryObservation,
  recovery: RecoveryObject,
  context: BackupContext,
): Promise<RecoveryObservation> {
  const { spec, status } = context.observation;
  const isUnknown =
    spec.backup !== undefined && (status.watermark ?? status.backup?.lastComplete) === undefined;
  if (!isUnknown || seen.spec.approvedPlanHash !== '') return seen;
  const { backup, failure = 'the Job is still running' } = await selectBackup(
    recovery,
    LATEST,
    context,
  );
  if (backup !== undefined) return { ...seen, status: { ...seen.status, backup } };
  // Only a warning, because the survivors must be usable while the destination is down.
  const uncheckedBackups = `a backup may be newer than the survivors, because the operator has not been able to check the destination: ${failure}`;
  return { ...seen, status: { ...seen.status, backup }, uncheckedBackups };
}

function withoutPlan(
  selector: string,
  { failure }: Selected,
  cluster: Observation,
): Assessment['outcome'] {
  const { name, namespace } = cluster;
  const parts =
    failure === undefined
      ? [`verifying the backup ${selector}`]
      : [
          `cannot use the backup ${selector}: ${failure}`,
          'The operator keeps retrying',
          `To select another backup, run kubectl atomic recover plan ${name} -n ${namespace} ` +
            '--from-backup NAME',
          ...(hasOnlyBackups(cluster)
            ? [
                `To start empty, delete the AtomicCluster and the claims data-${name}-*, and create ` +
                  'the AtomicCluster again. Then set spec.bootstrap.ignoreBackupsFor if its status asks ' +
                  'for that',
              ]
            : []),
        ];
  return { type: 'incomplete', message: parts.join('. '), losslessAlternatives: [] };
}

async function pendingCopy(
  recovery: RecoveryObject,
  context: BackupContext,
): Promise<string | undefined> {
  const { state, plan, backup }: RecoveryStatus = recovery.status ?? {};
  if (state !== 'Approved' || plan === undefined || backup === undefined) return undefined;
  const { name, namespace } = context.observation;
  const peers = plan.survivors
    .flatMap((member) => ordinalOf(name, member) ?? [])
    .map((ordinal) => peerAddress({ namespace, name }, ordinal));
  const flags = [
    `--digest=${backup.digest}`,
    `--plan=${plan.hash}`,
    `--new-peers=${peers.join(',')}`,
    `--cluster-id=${plan.clusterID}`,
  ];
  const task = { command: 'stage_backup', from: backup.location, flags } as const;
  const { result, failure } = await runJob(recovery, task, context);
  if (result !== undefined) return undefined;
  if (failure === undefined) return `copying the backup to ${plan.survivors.join(', ')}`;
  return (
    `cannot copy the backup to the members: ${failure}. Nothing was changed, and the ` +
    `operator keeps retrying. To cancel, run kubectl atomic recover abort ${name} -n ` +
    namespace
  );
}

async function pendingChoice(
  recovery: RecoveryObject,
  context: BackupContext,
): Promise<string | undefined> {
  const { plan, choiceRequested = false } = recovery.status ?? {};
  if (!choiceRequested || plan === undefined)
    return 'recording in the backup destination that the cluster continues from this backup';
  return recordChoice(recovery, plan.newLineage, context);
}
