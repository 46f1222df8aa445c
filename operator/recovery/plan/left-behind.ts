import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import type { SeenMember } from '../inventory/inventory.ts';
import { isBeyond, type Readable } from '../inventory/readable.ts';

/** What goes with the members that are left behind. */
export type LeftBehind = {
  /** Names of those that hold more than is kept, or may, or may still come back: a person gives them up. */
  readonly needsAccept: readonly string[];
  /** How far their logs go, where that is known; one sentence each. */
  readonly facts: readonly string[];
  /** Those of the facts that mean a loss. */
  readonly excess: readonly string[];
};

/** States in which a member may come back with its disk. */
const MISSING: readonly RecoveryReplica['state'][] = ['Silent', 'Starting', 'Corrupt'];

/**
 * Compares what is left behind with the log that is kept. `known`: all disks that were read. Others than
 * voters count when they were read and hold more: a newcomer that was catching up.
 */
export function leftBehind(
  {
    voters,
    others,
  }: { readonly voters: readonly SeenMember[]; readonly others: readonly SeenMember[] },
  seen: {
    readonly leader: Readable;
    readonly known: readonly Readable[];
    readonly replicas: readonly RecoveryReplica[];
  },
): LeftBehind {
  const { leader, known, replicas } = seen;
  const isMissing = ({ name }: SeenMember): boolean =>
    replicas.some((one) => one.name === name && MISSING.includes(one.state));
  const holders = known.filter(
    ({ name, report }) =>
      [...voters, ...others].some((one) => one.name === name) &&
      isBeyond(report.lastLog, leader.report.lastLog),
  );
  const isHolder = ({ name }: SeenMember): boolean => holders.some((one) => one.name === name);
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
  const end = `the log of ${name} ends at ${String(term)}/${String(index)}`;
  const kept = leader.report.lastLog;
  const that = `that of ${leader.name}`;
  if (!isBeyond(report.lastLog, kept)) return `${end}, not beyond ${that}`;
  const more = index - kept.index;
  return more > 0 ? `${end}, ${String(more)} entries beyond ${that}` : `${end}, later than ${that}`;
}
