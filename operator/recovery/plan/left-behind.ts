import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import type { ObservedMember } from '../inventory/inventory.ts';
import { isMoreUpToDate, type Readable } from '../inventory/readable.ts';

/** The data that may be lost with the members that a plan leaves behind. */
export type LeftBehind = {
  /**
   * Members that an administrator must give up by name: they hold newer data or may still return.
   */
  readonly needsAccept: readonly string[];
  /** One sentence per member in `needsAccept` whose log end is known. */
  readonly facts: readonly string[];
  /** The sentences about members whose logs are ahead of the kept log. */
  readonly excess: readonly string[];
};

/** States in which a member may return with its disk. */
const MISSING: readonly RecoveryReplica['state'][] = ['Silent', 'Starting', 'Corrupt'];

/**
 * Compares the logs left behind with the kept log. `known` holds all disks that were read. A
 * non-voter, such as a new member that was catching up, counts only if its log is ahead.
 */
export function leftBehind(
  {
    voters,
    others,
  }: { readonly voters: readonly ObservedMember[]; readonly others: readonly ObservedMember[] },
  seen: {
    readonly leader: Readable;
    readonly known: readonly Readable[];
    readonly replicas: readonly RecoveryReplica[];
  },
): LeftBehind {
  const { leader, known, replicas } = seen;
  const isMissing = ({ name }: ObservedMember): boolean =>
    replicas.some((one) => one.name === name && MISSING.includes(one.state));
  const holders = known.filter(
    ({ name, report }) =>
      [...voters, ...others].some((one) => one.name === name) &&
      isMoreUpToDate(report.lastLog, leader.report.lastLog),
  );
  const isHolder = ({ name }: ObservedMember): boolean => holders.some((one) => one.name === name);
  const textOf = (one: Readable): string => logText(one, leader);
  const missing = voters.filter((one) => isMissing(one) || isHolder(one));
  const needsAccept = [...missing, ...others.filter(isHolder)].map(({ name }) => name);
  return {
    needsAccept,
    facts: known.filter(({ name }) => needsAccept.includes(name)).map(textOf),
    excess: holders.map(textOf),
  };
}

function logText({ name, report }: Readable, leader: Readable): string {
  const { term, index } = report.lastLog;
  const end = `the log of ${name} ends at index ${index} (term ${term})`;
  const kept = leader.report.lastLog;
  const that = `that of ${leader.name}`;
  if (!isMoreUpToDate(report.lastLog, kept)) return `${end}, not ahead of ${that}`;
  const more = index - kept.index;
  return more > 0
    ? `${end}, ${more} entries ahead of ${that}`
    : `${end}, in a later term than ${that}`;
}
