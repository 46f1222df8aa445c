// Raft assumes that a disk never goes back in time. If older copies of volumes form a majority, the
// group continues without writes that it had acknowledged, and the member that differs from the
// majority is the intact one. The evidence can disappear as logs grow and members stop, so
// the operator records it in the status and keeps it until an administrator decides.
import { createHash } from 'node:crypto';
import { changeCommand } from '../../api/field-manager.ts';
import type { HistoryConflict } from '../../api/cluster/cluster-status.ts';
import { ANNOTATIONS, podName } from '../../api/names.ts';
import { lineageOf } from './lineage.ts';
import type { GroupView, MemberReport, Observed, PodView } from '../observed.ts';
import { isInConflict } from './problems.ts';

type Disk = HistoryConflict['disks'][number];
type DiskPosition = Pick<MemberReport, 'incarnation'> &
  Partial<Pick<MemberReport, 'lineage' | 'committedIndex'>>;

const ID_LENGTH = 8;

/**
 * Returns the conflict to record in the status: the recorded one plus the evidence of this
 * observation. A new lineage ends a conflict, because only an approved recovery starts one.
 */
export function historyConflictOf(observed: Observed): HistoryConflict | undefined {
  const lineage = lineageOf(observed);
  const before = observed.status.historyConflict;
  if (lineage === undefined) return before;
  const recorded = before?.lineage === lineage ? before : undefined;
  return withEvidence(observed, lineage, recorded) ?? withDecision(observed, recorded);
}

/**
 * Returns the conflict that awaits a decision. A decision takes effect once it is in the status,
 * together with the new watermark.
 */
export function openConflict(observed: Observed): HistoryConflict | undefined {
  const conflict = historyConflictOf(observed);
  const recorded = observed.status.historyConflict;
  const isDecided = conflict?.acceptedAt !== undefined && recorded?.acceptedAt !== undefined;
  return isDecided ? undefined : conflict;
}

/** Describes a conflict and the administrator's options. */
export function conflictText({ name, namespace }: Observed, conflict: HistoryConflict): string {
  const { id, disks, regression, backup } = conflict;
  const names = disks.map(({ member }) => member).join(', ');
  const recovery =
    backup === undefined
      ? ''
      : 'To keep the backup and lose the writes that it lacks, run kubectl atomic recover plan ' +
        `${name} -n ${namespace} --from-backup ${backup} and approve the plan. `;
  const evidence = [
    ...(backup === undefined ? [] : [`the group lacks writes of the backup ${backup}`]),
    ...(regression === undefined ? [] : [regression]),
    ...(names === '' ? [] : [`committed entries on ${names} are missing from the group's log`]),
  ];
  const precaution =
    backup !== undefined && evidence.length === 1
      ? 'Both histories have a backup'
      : 'Delete no volume, because it may hold the only copy of the missing writes. Back up ' +
        'both histories first';
  return (
    `acknowledged writes may be lost: ${evidence.join('; ')}. Stop the applications that ` +
    'write, because a leader still accepts writes. You must choose between two versions of ' +
    'the data, or histories (docs/runbooks/history-conflict.md). Until then, the operator ' +
    `replaces no member. ${precaution}. ${recovery}To keep the leader's history and lose ` +
    `the missing writes, run ${changeCommand('annotate', { name, namespace })} --overwrite ` +
    `${ANNOTATIONS.acceptHistory}=${id}`
  );
}

/** Returns a conflict with a new ID if there is new evidence, so that no earlier decision covers it. */
function withEvidence(
  observed: Observed,
  lineage: string,
  recorded: HistoryConflict | undefined,
): HistoryConflict | undefined {
  const open = recorded?.acceptedAt === undefined ? recorded : undefined;
  const seen = observed.pods.flatMap((pod) => divergentDisk(observed, lineage, pod) ?? []);
  const known: Omit<HistoryConflict, 'id'> = open ?? {
    lineage,
    detectedAt: timeOf(observed),
    disks: [],
  };
  const regression = known.regression ?? regressionOf(observed, lineage);
  const backup = newMissingBackup(observed, lineage, recorded) ?? known.backup;
  const isKnown = regression === known.regression && backup === known.backup;
  if (isKnown && unlisted(seen, recorded).length === 0) return undefined;
  const evidence = {
    lineage,
    detectedAt: known.detectedAt,
    disks: [...known.disks, ...unlisted(seen, open)],
    ...(regression !== undefined && { regression }),
    ...(backup !== undefined && { backup }),
  };
  const hash = createHash('sha256').update(JSON.stringify(evidence)).digest('hex');
  return { id: hash.slice(0, ID_LENGTH), ...evidence };
}

/** A backup Job finds this evidence, which outlasts the status and all volumes. */
function newMissingBackup(
  { status, backup }: Observed,
  lineage: string,
  recorded: HistoryConflict | undefined,
): string | undefined {
  const last = (backup?.summary ?? status.backup)?.lastComplete;
  const isNew = last?.lineage === lineage && last.missingBackup !== recorded?.backup;
  return isNew ? last.missingBackup : undefined;
}

function unlisted(disks: readonly Disk[], conflict: HistoryConflict | undefined): readonly Disk[] {
  const listed = new Set(conflict?.disks.map(({ incarnation }) => incarnation));
  return disks.filter(({ incarnation }) => !listed.has(incarnation));
}

/** A decision needs a leader, whose position becomes the new watermark. */
function withDecision(
  observed: Observed,
  recorded: HistoryConflict | undefined,
): HistoryConflict | undefined {
  if (recorded === undefined || recorded.acceptedAt !== undefined) return recorded;
  const hasLeader = confirmedGroup(observed, recorded.lineage) !== undefined;
  const isAccepted = hasLeader && observed.acceptHistory === recorded.id;
  return isAccepted ? { ...recorded, acceptedAt: timeOf(observed) } : recorded;
}

/**
 * Compares the leader with the watermark. A confirmed leader has committed an entry of its own term,
 * so even a new one knows every earlier commit (Raft §8).
 */
function regressionOf(observed: Observed, lineage: string): string | undefined {
  const { watermark } = observed.status;
  const group = confirmedGroup(observed, lineage);
  if (group === undefined || watermark?.lineage !== lineage) return undefined;
  const isBelow = group.commitIndex < watermark.commitIndex || group.term < watermark.term;
  if (!isBelow && group.lacksWatermark !== true) return undefined;
  return (
    `the group had committed index ${watermark.commitIndex} in term ${watermark.term} at ` +
    `${watermark.observedAt}. At ${timeOf(observed)} that entry was missing, and the group ` +
    `was at index ${group.commitIndex} in term ${group.term}`
  );
}

/**
 * Returns the pod's disk if it holds committed entries that the leader lacks. Comparing the indexes
 * also finds disks that the leader does not contact: corrupt ones, and those of non-members. The
 * members are queried before the leader is confirmed, so none of them can be ahead otherwise.
 */
function divergentDisk(observed: Observed, lineage: string, pod: PodView): Disk | undefined {
  const disk: DiskPosition | undefined = pod.report ?? pod.corruption;
  if (disk?.lineage !== lineage) return undefined;
  const { commitIndex = Infinity } = confirmedGroup(observed, lineage) ?? {};
  if (!isInConflict(pod) && (disk.committedIndex ?? 0) <= commitIndex) return undefined;
  return { member: podName(observed.name, pod.ordinal), incarnation: disk.incarnation };
}

function confirmedGroup({ group }: Observed, lineage: string): GroupView | undefined {
  return group?.lineage === lineage ? group : undefined;
}

function timeOf({ now }: Observed): string {
  return `${now.slice(0, 19)}Z`;
}
