import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import {
  lacksUser,
  ruleName,
  type RuleStatus,
  type SequencesStatus,
} from '../../api/cluster/sequences.ts';
import type { Observed } from '../../observation/observed.ts';
import { type ConditionState, condition } from '../../api/conditions/condition-state.ts';
import { explained, finding, type Finding } from './finding.ts';

/** The states that need attention, most urgent first. */
const PROBLEMS = [
  ['Exhausted', 'no numbers left'],
  [
    'Closed',
    'closed, and issues no numbers until a Job reserves a new range, which requires the ' +
      'rule in spec.sequences',
  ],
  ['Low', 'running out of numbers, with less than a quarter of a step left'],
  [
    'Pending',
    'unprotected, so numbers can repeat after a data loss. Protection begins once all ' +
      'members have the rule and a Job has reserved a range',
  ],
] as const;

const JOB_REASONS = [
  'AccessDenied',
  'NotFound',
  'StorageUnavailable',
  'DestinationOwned',
  'CannotStart',
] satisfies ReasonOf<'SequencesReady'>[];

/** Computes the SequencesReady condition. */
export function sequencesReady(observed: Observed): ConditionState | undefined {
  const { yes, no, unknown } = condition('SequencesReady');
  const { sequences } = observed.status;
  if (sequences === undefined) return undefined;
  if (observed.sequenceError !== undefined) return unknown('Unknown', observed.sequenceError);
  const { rules, failure, destination } = sequences;
  const [problem] = PROBLEMS.find(([state]) => rules.some((rule) => shownAs(rule) === state)) ?? [];
  const jobReason = failure && (JOB_REASONS.find((one) => one === failure.reason) ?? 'Failed');
  const reason = jobReason ?? problem;
  if (reason !== undefined) return no(reason, problemText(sequences));
  const warnings = [...unusedRules(observed), ...(sequences.warnings ?? [])].map(
    (warning) => `warning: ${warning}`,
  );
  return yes(
    'Protected',
    [`${namesOf(rules)}: protected by ${destination}`, ...warnings].join('; '),
  );
}

/**
 * Finds why SequencesReady is not True. A closed sequence that has had a range blocks Ready only
 * until a Job fails, because the cluster serves all other keys without the bucket.
 */
export function sequenceRules(observed: Observed): readonly Finding[] {
  const { spec, status } = observed;
  const state = sequencesReady(observed);
  if (status.sequences === undefined || state === undefined || state.status === 'True') return [];
  const { rules, failure } = status.sequences;
  if (rules.some((rule) => rule.state === 'Closed' && (failure === undefined || !rule.protected)))
    return [explained('SequenceClosed', problemText(status.sequences))];
  const desired = new Set(spec.sequences?.map(ruleName));
  if (rules.some((rule) => !rule.protected && desired.has(ruleName(rule))))
    return [finding('SequenceUnprotected', state.message)];
  return [finding('SequenceAtRisk', state.message, { isEarly: state.status === 'Unknown' })];
}

/** Returns Ready=True with a reason that `kubectl get` shows, if a sequence may be rejecting adds. */
export function readyExceptSequences({
  status: { sequences },
}: Observed): (ConditionState & { type: 'Ready' }) | undefined {
  if (sequences === undefined) return undefined;
  const { yes } = condition('Ready');
  const states = new Set(sequences.rules.map(({ state }) => state));
  const message = `other keys are served; ${problemText(sequences)}`;
  if (states.has('Closed') || states.has('Exhausted')) return yes('SequencesStopped', message);
  return states.has('Low') ? yes('SequencesLow', message) : undefined;
}

/** A mistyped keyspace leaves the application's keys unprotected. */
function unusedRules({ spec }: Observed): string[] {
  return (spec.sequences ?? [])
    .filter((rule) => lacksUser(rule, spec))
    .map(
      (rule) =>
        `the sequence ${ruleName(rule)} protects no application, because no user has its keyspace`,
    );
}

function problemText({ rules, failure, destination }: SequencesStatus): string {
  const states = PROBLEMS.flatMap(([state, text]) => {
    const affected = rules.filter((rule) => shownAs(rule) === state);
    return affected.length === 0 ? [] : [`${namesOf(affected)}: ${text}`];
  });
  const job =
    failure === undefined
      ? `waiting for a Job to reserve a range of numbers in ${destination}`
      : `the range Job failed and is retried: ${failure.message}`;
  return [...states, job].join('; ');
}

/** A range protects nothing until the present destination has it. */
function shownAs(rule: RuleStatus): RuleStatus['state'] {
  return rule.state === 'Open' && !rule.protected ? 'Pending' : rule.state;
}

function namesOf(rules: readonly RuleStatus[]): string {
  return rules.map(ruleName).join(', ');
}
