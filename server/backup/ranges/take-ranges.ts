import type { MembershipClient } from '../../../client/admin/membership-client.ts';
import type { FailureReason } from '../../../common/backup/job-result.ts';
import { endFor, type RangeEnd } from '../../../common/backup/sequence-rules.ts';
import {
  needsRange,
  overlaps,
  ruleText,
  uselessRuleProblem,
  type RangeGrant,
  type SequenceStatus,
} from '../../../common/counters/sequences.ts';
import { messageOf } from '../../../common/model/error.ts';
import { BackupError } from '../backup-error.ts';
import type { BackupFolder } from '../store.ts';
import { RangeRecords, hasLastRange, readRangeEnds } from './range-records.ts';

/** A grant can be too late, and a busy rule can need its next range at once. */
const ROUNDS_MAX = 5;

const NO_RULES =
  'the group has no sequences; rules take effect once every member runs with the same --sequences';

const OF_ONE_RULE: ReadonlySet<FailureReason> = new Set(['Corrupt', 'NotFound', 'Failed']);

type Group = Pick<MembershipClient, 'listSequences' | 'grantRange'>;

export type TakenRanges = { readonly grants: RangeGrant[]; readonly warnings: string[] };

/** Some rules have failed, and the message names them all. `taken` has what the others got. */
export class FailedRulesError extends BackupError {
  readonly taken: TakenRanges;

  constructor(first: BackupError, others: readonly BackupError[], taken: TakenRanges) {
    super(first.reason, [first, ...others].map(messageOf).join('; also, '), { cause: first });
    this.taken = taken;
  }
}

/**
 * Records a range in the destination for each rule that needs one, and only then grants it. Any number
 * of commands may do this at once, also for different groups.
 *
 * @throws BackupError if a rule still lacks the range that it needs, or is new and can protect nothing.
 */
export async function takeRanges(group: Group, destination: BackupFolder): Promise<TakenRanges> {
  const taken: TakenRanges = { grants: [], warnings: [] };
  for (let round = 1; ; round++) {
    const listed = await fromGroup(group.listSequences());
    const rules = listed.filter(({ isOrphaned }) => isOrphaned !== true);
    if (round === 1) taken.warnings.push(...missingRules(listed));
    if (rules.length === 0) return taken;
    if (round === 1) taken.warnings.push(...(await mistypedRules(rules, destination)));
    const due = round === 1 ? rules : rules.filter(needsRange);
    const { failures, isRejected } = await takeEach(due, group, destination, taken);
    const [first, ...others] = failures;
    if (first !== undefined) throw new FailedRulesError(first, others, taken);
    if (due.length === 0 || (round === ROUNDS_MAX && !isRejected)) return taken;
    if (round < ROUNDS_MAX) continue;
    const problem = 'the group keeps rejecting the ranges, because its rules change meanwhile';
    throw new BackupError('ClusterUnavailable', `${problem}; try again`);
  }
}

/** Returns a warning if the group has no rules, and one for each that its flags lack. */
export function missingRules(listed: readonly SequenceStatus[]): string[] {
  if (listed.length === 0) return [NO_RULES];
  const remedy =
    'stays closed until the servers have its rule again, or until grant_range removes it';
  return listed.filter(({ isOrphaned }) => isOrphaned).map((rule) => `${ruleText(rule)} ${remedy}`);
}

/** Returns a warning if a rule gets its first range while the destination has ranges without a rule. */
async function mistypedRules(
  rules: readonly SequenceStatus[],
  destination: BackupFolder,
): Promise<string[]> {
  if (rules.every(({ ceiling }) => ceiling > 0n)) return [];
  const { ends } = await readRangeEnds(destination);
  const added = rules.find((rule) => endFor(rule, ends) === 0n);
  const left = ends.find((end) => !rules.some((rule) => overlaps(rule, end)));
  if (added === undefined || left === undefined) return [];
  const found = `${ruleText(added)} is new in ${destination.location}, and ${ruleText(left)} has no rule`;
  return [`${found}; check the rules for a typing error`];
}

/** A fault of one rule does not stop the others. */
async function takeEach(
  rules: readonly SequenceStatus[],
  group: Group,
  destination: BackupFolder,
  { grants, warnings }: TakenRanges,
): Promise<{ readonly failures: readonly BackupError[]; readonly isRejected: boolean }> {
  const failures: BackupError[] = [];
  let isRejected = false;
  for (const status of rules) {
    const { keyspace, prefix, token } = status;
    const records = new RangeRecords(destination, keyspace);
    try {
      const { ends } = await records.last();
      checkNewRule(status, ends);
      if (hasLastRange(status, ends) && !needsRange(status)) continue;
      if (endFor(status, ends) < status.ceiling && status.isRecorded)
        warnings.push(checkedGap(status, destination));
      const grant = { keyspace, prefix, token, ...(await records.take(status)), isRecorded: true };
      if (await fromGroup(group.grantRange(grant))) grants.push(grant);
      else isRejected = true;
    } catch (error) {
      if (!(error instanceof BackupError && OF_ONE_RULE.has(error.reason))) throw error;
      failures.push(error);
      continue;
    }
    await records.prune().catch((error: unknown) => {
      warnings.push(`old records of ranges were not deleted: ${messageOf(error)}`);
    });
  }
  return { failures, isRejected };
}

/** @throws BackupError if a rule can protect nothing, unless the destination has a range of it. */
function checkNewRule(status: SequenceStatus, ends: readonly RangeEnd[]): void {
  // The range of an overlapping rule does not count, because the typing error may have replaced that rule.
  if (ends.some(({ prefix }) => prefix === status.prefix)) return;
  const problem = uselessRuleProblem(status, status.lacksUser === true);
  if (problem !== undefined) throw new BackupError('Failed', problem);
}

/**
 * Returns the warning about a destination that lacks a rule's last range.
 *
 * @throws BackupError if the rule is closed, because the destination may also lack later ranges.
 */
function checkedGap(status: SequenceStatus, { location }: BackupFolder): string {
  const found = `${location} lacked the last range of ${ruleText(status)}`;
  if (status.state === 'open') return `${found}, so it was changed or has lost data`;
  throw new BackupError(
    'NotFound',
    `${found}, so nothing shows which numbers were issued after ${status.ceiling}; use the former ` +
      'destination or copy its sequences/, or give grant_range a --from above all of them',
  );
}

/** Gives a failed call to the group its reason. */
export function fromGroup<Result>(call: Promise<Result>): Promise<Result> {
  return call.catch((cause: unknown) => {
    throw new BackupError('ClusterUnavailable', messageOf(cause), { cause });
  });
}
