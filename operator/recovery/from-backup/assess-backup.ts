import { afterPlan } from '../../../common/model/lineage-path.ts';
import type { RecoveryReplica, VerifiedBackup } from '../../api/atomic-cluster-recovery.ts';
import { locationText } from '../../resources/backup-location.ts';
import { classify } from '../inventory/classify.ts';
import type { Inventory } from '../inventory/inventory.ts';
import { knownVoters } from '../inventory/known-voters.ts';
import type { Readable } from '../inventory/readable.ts';
import { unfencedOf } from '../plan/assess.ts';
import { hashOfFacts } from '../plan/plan-hash.ts';
import type { Assessment, ProposedPlan } from '../recovery-observation.ts';

/** The root for a backup of a braft directory, which has no lineage. */
const UNKNOWN_ROOT = 'restored';

type Request = {
  readonly backup: VerifiedBackup;
  /** UID of the recovery. It gives each attempt its own lineage, and voids a copied approval. */
  readonly uid: string;
  readonly survivors: readonly string[];
  readonly byPolicy: boolean;
};

/** Lists the members without their log positions, which would change the status with every write. */
export function steadyReplicas(inventory: Inventory): readonly RecoveryReplica[] {
  return inventory.members.map((member) => {
    const { name, state, reason, fenced, incarnation, lineage } = classify(inventory, member);
    return { name, state, reason, fenced, incarnation, lineage };
  });
}

/**
 * Plans to replace the data of every usable member with a backup. Pure. The hash covers no log
 * position and no term, so the plan stays valid under load and across elections.
 */
export function assessBackup(inventory: Inventory, request: Request): Assessment['outcome'] {
  const usable = inventory.members.filter((member): member is Readable => {
    const { state } = classify(inventory, member);
    const isMember = member.votes || member.ordinal < inventory.replicas;
    return isMember && member.report !== undefined && (state === 'Read' || state === 'Empty');
  });
  const unusable = request.survivors.find((name) => !usable.some((one) => one.name === name));
  if (unusable !== undefined) {
    const message = `${unusable} is not a running member with an intact or empty disk; list other survivors, or let the operator choose`;
    return { type: 'rejected', message };
  }
  const survivors = usable.filter(
    ({ name }) => request.survivors.length === 0 || request.survivors.includes(name),
  );
  if (survivors.length > 0) return { type: 'planned', plan: planOf(inventory, survivors, request) };
  const message =
    'no running member has an intact or empty disk for the backup. Repair a pod. If you ' +
    "cannot, save a copy of one member's volume, and then delete that member's claim and " +
    'pod';
  return { type: 'incomplete', message, losslessAlternatives: [] };
}

function planOf(
  inventory: Inventory,
  survivors: readonly Readable[],
  { backup, uid, byPolicy }: Request,
): ProposedPlan {
  const { lastLog, digest, counters, startedAt = 'its start', warnings } = backup;
  // A descendant of the lineage that clients have seen, so that they follow it.
  const lineage = inventory.lineage || (backup.lineage ?? UNKNOWN_ROOT);
  const facts = {
    clusterID: inventory.clusterID,
    lineage,
    lastLog,
    backup: locationText(backup.location),
    survivors: survivors.map(({ name }) => name),
    needsAcceptUnfenced: [...unfencedBeside(survivors, inventory)],
    ...(byPolicy && { byPolicy }),
  };
  const disks = survivors.map(({ report }) => report.incarnation);
  const hash = hashOfFacts({ ...facts, uid, digest, disks });
  const loss = `all writes acknowledged after ${startedAt} are lost; the backup has ${counters} ${counters === 1 ? 'key' : 'keys'}`;
  return {
    ...facts,
    hash,
    newLineage: afterPlan(lineage, hash),
    term: Math.max(lastLog.term, ...survivors.map(({ report }) => report.term)) + 1,
    leader: survivors[0]?.name ?? '',
    uncommitted: 0,
    loss: warnings === undefined ? loss : `${loss}; ${warnings}`,
    kept: { what: 'UpTo', index: lastLog.index },
    needsAcceptMissing: [],
    losslessAlternatives: [],
  };
}

function unfencedBeside(survivors: readonly Readable[], inventory: Inventory): readonly string[] {
  const { members, replicas } = inventory;
  const known = knownVoters(inventory, survivors);
  // Without a status and without data, any member may be a voter.
  const configuration =
    known.voters.length > 0
      ? known
      : { voters: members.map(({ ordinal }) => ordinal), outgoing: [] };
  const votes = [...configuration.voters, ...configuration.outgoing];
  const voters = members.filter(
    ({ ordinal }) => votes.includes(ordinal) && !survivors.some((one) => one.ordinal === ordinal),
  );
  return unfencedOf(configuration, replicas, { voters, others: steadyReplicas(inventory) });
}
