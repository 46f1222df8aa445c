import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import {
  lacksUser,
  ruleName,
  type RuleStatus,
  type SequencesStatus,
} from '../../api/cluster/sequences.ts';
import type { Observed } from '../../observation/observed.ts';
import { type ConditionState, condition } from './condition-state.ts';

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
 * Describes the closed sequences that keep a cluster from being ready. One that has had a range
 * does so only until a Job fails, because the cluster serves all other keys without the bucket.
 */
export function closedSequences(observed: Observed): string | undefined {
  const { sequences } = observed.status;
  const isAwaited = (rule: RuleStatus): boolean =>
    rule.state === 'Closed' && (sequences?.failure === undefined || !rule.protected);
  return sequences?.rules.some(isAwaited) === true ? problemText(sequences) : undefined;
}

/** Returns Ready=True with a reason that `kubectl get` shows, if a sequence may be rejecting adds. */
export function readyExceptSequences({
  status: { sequences },
}: Observed): ConditionState | undefined {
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
