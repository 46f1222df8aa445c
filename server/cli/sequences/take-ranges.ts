import type { MembershipClient } from '../../../client/admin/membership-client.ts';
import { endFor } from '../../../proto/backup/sequence-rules.ts';
import {
  needsRange,
  ruleText,
  type RangeGrant,
  type SequenceStatus,
} from '../../../proto/counters/sequences.ts';
import { messageOf } from '../../../proto/model/error.ts';
import { BackupError } from '../backup/backup-error.ts';
import type { BackupFolder } from '../backup/store.ts';
import { RangeRecords } from './range-records.ts';

/** A grant can be too late, and a busy rule can need its next range at once. */
const ROUNDS_MAX = 5;

type Group = Pick<MembershipClient, 'listSequences' | 'grantRange'>;

export type TakenRanges = { readonly grants: RangeGrant[]; readonly warnings: string[] };

/**
 * Records a range in the destination for each rule that needs one, and only then grants it. Any number
 * of commands may do this at once, also for different groups.
 *
 * @throws BackupError if a rule still lacks the range that it needs.
 */
export async function takeRanges(group: Group, destination: BackupFolder): Promise<TakenRanges> {
  const taken: TakenRanges = { grants: [], warnings: [] };
  for (let round = 1; ; round++) {
    const rules = await fromGroup(group.listSequences());
    const due = round === 1 ? rules : rules.filter(needsRange);
    const { failures, isRejected } = await takeEach(due, group, destination, taken);
    if (failures[0] !== undefined) throw failures[0];
    if (due.length === 0 || (round === ROUNDS_MAX && !isRejected)) return taken;
    if (round < ROUNDS_MAX) continue;
    const problem = 'the group keeps rejecting the ranges, because its rules change meanwhile';
    throw new BackupError('ClusterUnavailable', `${problem}; try again`);
  }
}

/** A fault in the records of one keyspace does not stop the others. */
async function takeEach(
  rules: readonly SequenceStatus[],
  group: Group,
  destination: BackupFolder,
  { grants, warnings }: TakenRanges,
): Promise<{ readonly failures: readonly Error[]; readonly isRejected: boolean }> {
  const failures: Error[] = [];
  let isRejected = false;
  for (const status of rules) {
    const { keyspace, prefix, token } = status;
    const records = new RangeRecords(destination, keyspace);
    try {
      const isMissing = endFor(status, (await records.last()).ends) < status.ceiling;
      if (!isMissing && !needsRange(status)) continue;
      const grant = { keyspace, prefix, token, ...(await records.take(status)), isRecorded: true };
      if (isMissing && status.state === 'open' && status.isRecorded) {
        const found = `${destination.location} lacked the last range of ${ruleText(status)}`;
        warnings.push(
          `${found}, which is now recorded: the destination was changed or has lost data`,
        );
      }
      if (await fromGroup(group.grantRange(grant))) grants.push(grant);
      else isRejected = true;
    } catch (error) {
      if (!(error instanceof BackupError && ['Corrupt', 'Failed'].includes(error.reason)))
        throw error;
      failures.push(error);
      continue;
    }
    await records.prune().catch((error: unknown) => {
      warnings.push(`old records of ranges were not deleted: ${messageOf(error)}`);
    });
  }
  return { failures, isRejected };
}

/** Gives a failed call to the group its reason. */
export function fromGroup<Result>(call: Promise<Result>): Promise<Result> {
  return call.catch((cause: unknown) => {
    throw new BackupError('ClusterUnavailable', messageOf(cause), { cause });
  });
}
