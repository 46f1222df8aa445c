import type { BackupLocation, RestoreSource } from '../../../api/backup-spec.ts';
import { podOf, podsOfClaims } from '../../../observation/membership.ts';
import type { ClaimView, Observed } from '../../../observation/observed.ts';
import { pendingRestore } from '../../../observation/restore.ts';
import { locationRejection } from '../../../resources/backup-location.ts';
import { podName } from '../../../api/names.ts';
import type { Plan } from '../action.ts';
import { planFirstPods } from '../bootstrap.ts';
import { planCopiedVolumes } from '../copied-volumes.ts';
import { planTemplateFix } from '../pod-repair.ts';
import { gate, waiting } from '../waiting.ts';
import { planFromVolumes } from './from-volumes.ts';
import { planStaging } from './staging.ts';
import { failure, planOtherJobs, RECREATE, step, type Restoring } from './steps.ts';

/**
 * Plans `spec.bootstrap.restoreFrom`: Jobs stage the data on one volume, its claim gets the new
 * cluster ID, and only then the StatefulSet is created. That member starts as the only voter, and
 * the group scales up as usual.
 *
 * The cluster ID is the UID of the AtomicCluster, so a lost status changes no decision. Nothing is
 * restored once a claim has that ID, the StatefulSet exists or the status has a lineage.
 */
export function planRestore(observed: Observed): Plan | undefined {
  const source = pendingRestore(observed);
  if (source === undefined) return planFirstStart(observed);
  const { restore, uid, status } = observed;
  if (restore === undefined || uid === undefined) {
    return gate('Restore', status.operation?.message ?? 'the operator is restoring the data');
  }
  return planPending({ ...observed, restore, uid }, source);
}

function planPending(observed: Restoring, source: RestoreSource): Plan {
  const { uid, status } = observed;
  const { claims } = observed.restore;
  const isStaged = claims.some(({ clusterId }) => clusterId === uid);
  if (!isStaged && claims.some((claim) => holdsOtherGroup(observed, source, claim))) {
    const existing = { ...observed, claims };
    return planCopiedVolumes(existing) ?? planFirstPods(existing);
  }
  if (status.clusterID !== uid) {
    return step({ type: 'recordClusterId', clusterId: uid }, 'recording the cluster ID');
  }
  if (isStaged) return planOtherJobs(observed, []) ?? planStatefulSet(observed);
  const [pod] = observed.pods;
  if (pod !== undefined) {
    const name = podName(observed.name, pod.ordinal);
    return gate('Restore', `the pod ${name} of an earlier cluster may use a volume: delete it`);
  }
  return planSource(observed, source);
}

/**
 * Returns whether a claim holds a group that must not be replaced. Only copies are restored in
 * place: the claims that a deleted cluster retained are adopted instead.
 */
function holdsOtherGroup(
  { name }: Observed,
  { volumes }: RestoreSource,
  { clusterId, isOriginal, deleting }: ClaimView,
): boolean {
  if (clusterId === undefined || deleting) return false;
  const isInPlace = volumes !== undefined && (volumes.clusterName ?? name) === name;
  return !isInPlace || isOriginal === true;
}

function planSource(observed: Restoring, { location, volumes, backupName }: RestoreSource): Plan {
  if (volumes !== undefined) return planFromVolumes(observed, volumes);
  if (location !== undefined) return planFromLocation(observed, location);
  const { backup } = observed.restore;
  const name = `the AtomicBackup ${backupName ?? ''}`;
  const remedy = `${RECREATE} with another backup, or with restoreFrom.location`;
  if (backup === undefined) {
    return failure('NotFound', `${name} does not exist in this namespace: ${remedy}`);
  }
  const { phase = 'Pending' } = backup;
  if (phase === 'Failed' || phase === 'Expired') {
    return failure('NotFound', `${name} is ${phase}: ${remedy}`);
  }
  return phase === 'Complete' && backup.location !== undefined
    ? planFromLocation(observed, backup.location)
    : gate('Restore', `waiting for ${name}, which is ${phase}`);
}

function planFromLocation(observed: Restoring, location: BackupLocation): Plan {
  const rejection = locationRejection(location);
  if (rejection !== undefined) return failure('Failed', `${rejection}; ${RECREATE}`);
  return planStaging(observed, { ordinal: 0, from: { location }, occupied: [] });
}

function planStatefulSet({ restore: { claims }, uid }: Restoring): Plan {
  const ours = claims.filter(({ clusterId }) => clusterId === uid);
  const replicas = podsOfClaims({ claims: ours });
  return step({ type: 'createStatefulSet', replicas }, 'starting the first member');
}

/** Waits for the server that loads the staged data. */
function planFirstStart(observed: Observed): Plan | undefined {
  const { spec, status, group, statefulSet, claims, uid, name } = observed;
  if (spec.bootstrap === undefined || (group ?? status.lineage) !== undefined) return undefined;
  const seeds = claims.filter(({ clusterId }) => clusterId !== undefined && clusterId === uid);
  const [seed, ...others] = seeds;
  if (seed === undefined || others.length > 0) return undefined;
  if ((statefulSet?.replicas ?? 0) <= seed.ordinal) return undefined;
  const pod = podOf(observed, seed.ordinal);
  if (pod?.report !== undefined) return undefined;
  return planTemplateFix(observed) ?? waiting('Restore', podName(name, seed.ordinal), pod);
}
