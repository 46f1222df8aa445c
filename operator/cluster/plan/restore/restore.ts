import type { BackupLocation, RestoreSource } from '../../../api/cluster/backup-spec.ts';
import { podOf, podsOfClaims } from '../../../observation/group/membership.ts';
import type { ClaimView, Observed } from '../../../observation/observed.ts';
import { isRestorePending } from '../../../jobs/observe-restore.ts';
import { locationRejection } from '../../../resources/backup-location.ts';
import { podName } from '../../../api/names.ts';
import type { Plan } from '../action.ts';
import { planFirstPods } from '../bootstrap.ts';
import { planCopiedVolumes } from '../copied-volumes.ts';
import { planRules, planTemplateFix } from '../pod-repair.ts';
import { gate, waiting } from '../waiting.ts';
import { ignoresBackups, planDestinationCheck, uncheckedDestination } from './destination.ts';
import { planFromVolumes } from './from-volumes.ts';
import { planAbandonedClaims, planStaging } from './staging.ts';
import {
  failure,
  planOtherJobs,
  RECREATE,
  reportedStep,
  restoringOf,
  step,
  type Restoring,
} from './steps.ts';

/**
 * Plans how a new cluster with `spec.backup` or `spec.bootstrap` gets its first data. In a restore,
 * Jobs stage the data on one volume, its claim gets the new cluster ID, and only then the
 * StatefulSet is created. That member starts as the only voter, and the group scales up as usual.
 *
 * The ID of a restored cluster is the UID of the AtomicCluster, so a lost status changes no
 * decision. The spec no longer matters once a claim has a cluster ID, the StatefulSet exists or the
 * status has a lineage.
 */
export function planRestore(observed: Observed): Plan | undefined {
  if (!isRestorePending(observed)) return planFirstStart(observed);
  const restoring = restoringOf(observed);
  return restoring === undefined ? reportedStep(observed) : planPending(restoring);
}

function planPending(observed: Restoring): Plan {
  const { uid } = observed;
  const { claims } = observed.restore;
  if (claims.some(({ clusterId }) => clusterId === uid)) {
    return planClusterId(observed) ?? planOtherJobs(observed, []) ?? planStatefulSet(observed);
  }
  if (claims.some((claim) => holdsOtherGroup(observed, claim))) {
    const existing = { ...observed, claims };
    return planCopiedVolumes(existing) ?? planFirstPods(existing);
  }
  return planFirstData(observed);
}

function planFirstData(observed: Restoring): Plan {
  const destination = uncheckedDestination(observed);
  if (destination !== undefined) {
    return planClusterId(observed) ?? planDestination(observed, destination);
  }
  const source = observed.spec.bootstrap?.restoreFrom;
  if (source === undefined) {
    return planOtherJobs(observed, []) ?? planAbandonedClaims(observed) ?? planFirstPods(observed);
  }
  return planClusterId(observed) ?? planEarlierPods(observed) ?? planSource(observed, source);
}

function planClusterId({ uid, status }: Restoring): Plan | undefined {
  if (status.clusterID === uid) return undefined;
  return step({ type: 'recordClusterId', clusterId: uid }, 'recording the cluster ID');
}

function planEarlierPods({ name, pods: [pod] }: Restoring): Plan | undefined {
  if (pod === undefined) return undefined;
  const earlier = `the pod ${podName(name, pod.ordinal)} of an earlier cluster`;
  return gate('Restore', `${earlier} may use a volume: delete it`);
}

function planDestination(observed: Restoring, destination: BackupLocation): Plan {
  const { policy, restoreFrom } = observed.spec.bootstrap ?? {};
  if (policy !== 'RestoreIfPresent' || restoreFrom !== undefined || ignoresBackups(observed)) {
    return planDestinationCheck(observed, destination);
  }
  const from = { location: destination, ifPresent: true } as const;
  return planEarlierPods(observed) ?? planStaging(observed, { ordinal: 0, from, occupied: [] });
}

/**
 * Returns whether a claim holds a group that must not be replaced. Only copies are restored in
 * place: the claims that a deleted cluster retained are adopted instead.
 */
function holdsOtherGroup(
  { name, spec }: Observed,
  { clusterId, isOriginal, deleting }: ClaimView,
): boolean {
  if (clusterId === undefined || deleting) return false;
  const volumes = spec.bootstrap?.restoreFrom?.volumes;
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
  if (phase === 'Pending' || phase === 'Running') {
    return gate('Restore', `waiting for ${name}, which is ${phase}`);
  }
  if (phase !== 'Complete') return failure('NotFound', `${name} is ${phase}: ${remedy}`);
  return backup.location === undefined
    ? failure('NotFound', `${name} was restored without its location: ${remedy}`)
    : planFromLocation(observed, backup.location);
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
  const { status, group, statefulSet, claims, uid, name } = observed;
  if ((group ?? status.lineage) !== undefined) return undefined;
  const seeds = claims.filter(({ clusterId }) => clusterId !== undefined && clusterId === uid);
  const [seed, ...others] = seeds;
  if (seed === undefined || others.length > 0) return undefined;
  if ((statefulSet?.replicas ?? 0) <= seed.ordinal) return undefined;
  const pod = podOf(observed, seed.ordinal);
  if (pod?.report !== undefined) return undefined;
  return (
    planRules(observed) ??
    planTemplateFix(observed) ??
    waiting('Restore', podName(name, seed.ordinal), pod)
  );
}
