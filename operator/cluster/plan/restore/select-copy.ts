// Selects the copied volume to restore. A committed entry is on a majority of the voters, so the most
// up-to-date log among voters that intersect every majority has it (Raft §5.4.1).
import { shortLineage, supersedes } from '../../../../common/model/lineage-path.ts';
import { quorumOf } from '../../../api/cluster/voters.ts';
import type { CopiedDisk, CopyReading } from '../../../observation/jobs/restore-jobs.ts';
import type { RestoreFailure } from '../action.ts';
import { RECREATE } from './steps.ts';

export type Copy = { readonly claim: string; readonly reading: CopyReading };

export type Selection =
  | { readonly claim: string; readonly warnings: readonly string[] }
  | { readonly failure: RestoreFailure; readonly message: string };

type Readable = { readonly claim: string; readonly disk: CopiedDisk };

/** With `allowStale`, a doubt that the source has every acknowledged write is only a warning. */
export function selectCopy(copies: readonly Copy[], allowStale: boolean): Selection {
  const disks = copies.flatMap(({ claim, reading }) =>
    'disk' in reading ? [{ claim, disk: reading.disk }] : [],
  );
  const usable = disks.filter(({ disk }) => unusableReason({ disk }) === undefined);
  const skipped = copies.flatMap(({ claim, reading }) => {
    const reason = unusableReason(reading);
    return reason === undefined ? [] : [`${claim} cannot be used (${reason})`];
  });
  const [best] = usable.toSorted(byRecency);
  if (best === undefined) {
    const message = `no copied volume holds usable data: ${skipped.join('; ')}; copy the volumes again`;
    return { failure: 'NotFound', message };
  }
  const foreign = usable.find(({ disk }) => !isSameHistory(best.disk, disk));
  if (foreign !== undefined) {
    const found = `${describe(best)}, but ${describe(foreign)}`;
    return { failure: 'MixedVolumes', message: `${found}; remove the copies that you do not want` };
  }
  const doubt = doubtAbout(best.disk, usable, disks);
  if (doubt === undefined) return { claim: best.claim, warnings: skipped };
  const warnings = [`${best.claim} may lack acknowledged writes, because ${doubt}`, ...skipped];
  if (allowStale) return { claim: best.claim, warnings };
  const remedy =
    `Copy the other volumes too. To accept the possible loss instead, ${RECREATE} with ` +
    'restoreFrom.volumes.allowStale: true';
  return { failure: 'StaleVolumes', message: `${warnings.join('; ')}. ${remedy}` };
}

function unusableReason(reading: CopyReading): string | undefined {
  if ('error' in reading) return reading.error;
  const { corruption, lastLog } = reading.disk;
  if (corruption !== '') return corruption;
  return (lastLog?.index ?? 0) === 0 ? 'it is empty' : undefined;
}

/** Sorts the newest lineage first, then the most up-to-date log, then voters. */
function byRecency({ disk: a }: Readable, { disk: b }: Readable): number {
  return (
    Number(supersedes(b.lineage, a.lineage)) - Number(supersedes(a.lineage, b.lineage)) ||
    (b.lastLog?.term ?? 0) - (a.lastLog?.term ?? 0) ||
    (b.lastLog?.index ?? 0) - (a.lastLog?.index ?? 0) ||
    Number(isVoter(b)) - Number(isVoter(a))
  );
}

function isVoter({ peerId, peers, outgoingPeers }: CopiedDisk): boolean {
  return [...peers, ...outgoingPeers].includes(peerId);
}

function isSameHistory(best: CopiedDisk, other: CopiedDisk): boolean {
  const isRelated = best.lineage === other.lineage || supersedes(best.lineage, other.lineage);
  return isRelated && best.clusterId === other.clusterId;
}

function describe({ claim, disk }: Readable): string {
  return `${claim} belongs to cluster ${disk.clusterId} and lineage ${shortLineage(disk.lineage)}`;
}

/** Returns why `best` may lack acknowledged writes. `disks` includes the corrupt ones. */
function doubtAbout(
  best: CopiedDisk,
  usable: readonly Readable[],
  disks: readonly Readable[],
): string | undefined {
  const newer = disks
    .flatMap(({ disk }) => [disk.lineage, disk.supersededBy])
    .find((lineage) => lineage !== '' && supersedes(lineage, best.lineage));
  if (newer !== undefined) return `the group continued as lineage ${newer}`;
  if (!isVoter(best)) return 'it is not the volume of a voter';
  const current = usable.filter(({ disk }) => disk.lineage === best.lineage);
  const conflicting = current.find(({ disk }) => hasProblem(disk, 'HistoryConflict'));
  if (conflicting !== undefined) return `${conflicting.claim} has a conflicting history`;
  const complete = current.filter(({ disk }) => !hasProblem(disk, 'LogEndUnverified'));
  const countOf = (voters: readonly string[]): number =>
    voters.filter((peer) => complete.some(({ disk }) => disk.peerId === peer)).length;
  // In a joint configuration, an entry may have been committed by either majority alone.
  const uncovered = [best.peers, best.outgoingPeers].find(
    (voters) => voters.length - countOf(voters) >= quorumOf(voters.length),
  );
  if (uncovered === undefined) return undefined;
  return `only ${countOf(uncovered)} of its ${uncovered.length} voters have an intact copy`;
}

function hasProblem({ problems }: CopiedDisk, kind: string): boolean {
  return problems.some((problem) => problem.kind === kind && problem.active);
}
