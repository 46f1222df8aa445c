// Derives `status.sequences`. It has no numbers, so it changes only with the state of a rule.
import {
  needsRange,
  remainderOf,
  SEQUENCE_RULES_MAX,
  type SequenceStatus,
} from '../../common/counters/sequences.ts';
import { ruleName, type RuleStatus, type SequencesStatus } from '../api/cluster/sequences.ts';
import type { Observation } from '../observation/observe.ts';
import { destinationText } from '../resources/backup-location.ts';
import type { JobReport } from './range-jobs.ts';

/** A Job starts at half a step, and has normally finished before a quarter is reached. */
const LOW_DIVISOR = 4n;

type Evidence = {
  readonly report: JobReport | undefined;
  /** The leader's rules, read after the report; undefined if they could not be read. */
  readonly listed: readonly SequenceStatus[] | undefined;
};

/** Returns the status after one observation; undefined if neither spec nor group has a rule. */
export function nextStatus(
  { spec, status }: Pick<Observation, 'spec' | 'status'>,
  previous: SequencesStatus | undefined,
  { report, listed }: Evidence,
): SequencesStatus | undefined {
  const before = inDestination(previous, destinationText(spec.backup?.destination));
  // Only a Job that has succeeded reports warnings.
  const hasSucceeded = report?.warnings !== undefined;
  const known =
    listed?.map((rule) => statusOf(rule, isProtected(before, rule), hasSucceeded)) ??
    (status.lineage === undefined ? [] : before.rules);
  // A new group starts with the spec's rules closed.
  const state = listed === undefined && status.lineage === undefined ? 'Closed' : 'Pending';
  const missing = (spec.sequences ?? [])
    .filter((rule) => !known.some((one) => ruleName(one) === ruleName(rule)))
    .map(({ keyspace, prefix }) => ({ keyspace, prefix, state, protected: false }) as const);
  const inSpec = new Set(spec.sequences?.map(ruleName));
  const omitted = known.filter((rule) => !inSpec.has(ruleName(rule))).slice(SEQUENCE_RULES_MAX);
  const rules = [...known.filter((rule) => !omitted.includes(rule)), ...missing];
  return rules.length === 0 ? undefined : { ...before, ...report, rules };
}

/** Returns whether a Job must take a range, or record one that the destination may lack. */
export function isJobDue(
  listed: readonly SequenceStatus[],
  status: SequencesStatus,
  isCheckDue: boolean,
): boolean {
  const mayBeMissing = (rule: SequenceStatus) =>
    isCheckDue || (rule.isRecorded && !isProtected(status, rule));
  return listed
    .filter(({ isOrphaned }) => isOrphaned !== true)
    .some((rule) => needsRange(rule) || mayBeMissing(rule) || status.failure !== undefined);
}

/** Nothing that is known about one destination holds for another. */
function inDestination(status: SequencesStatus | undefined, destination: string): SequencesStatus {
  if (status?.destination === destination) return status;
  const rules = (status?.rules ?? []).map((rule) => ({ ...rule, protected: false }));
  return { rules, destination };
}

function isProtected({ rules }: SequencesStatus, rule: SequenceStatus): boolean {
  return rules.some((one) => one.protected && ruleName(one) === ruleName(rule));
}

function statusOf(
  rule: SequenceStatus,
  wasProtected: boolean,
  hasJobSucceeded: boolean,
): RuleStatus {
  const { keyspace, prefix, state, isRecorded } = rule;
  const isCovered =
    state === 'open' ? wasProtected || hasJobSucceeded : state === 'closed' && wasProtected;
  return {
    keyspace,
    prefix,
    state: stateOf(rule),
    protected: isCovered && (isRecorded || state === 'closed'),
  };
}

function stateOf(rule: SequenceStatus): RuleStatus['state'] {
  const remainder = remainderOf(rule);
  if (remainder === undefined) return 'Pending';
  if (remainder === 0n) return rule.state === 'closed' ? 'Closed' : 'Exhausted';
  return remainder * LOW_DIVISOR < rule.step ? 'Low' : 'Open';
}
