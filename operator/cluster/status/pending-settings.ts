// Finds the settings of the spec that have not taken effect in an otherwise healthy cluster.
import { DETAIL_STALL_RULES } from '../../api/conditions/detail-stall-rules.ts';
import { ruleName } from '../../api/cluster/sequences.ts';
import { DEADLINE_MINUTES, NEVER, type StallRule } from '../../api/conditions/stall-rules.ts';
import type { Observed } from '../../observation/observed.ts';
import { type Progress, settingsProgressOf } from '../../observation/progress.ts';
import type { Stall } from '../plan/action.ts';
import type { ConditionState } from './condition-state.ts';
import { exceededDeadline } from './stall.ts';

const RULES: Readonly<Record<string, Readonly<Record<string, StallRule>>>> = DETAIL_STALL_RULES;

/** Applies `DETAIL_STALL_RULES`. The result is empty if every setting has taken effect. */
export function pendingSettings(
  observed: Observed,
  details: readonly ConditionState[],
): { readonly progress?: Progress; readonly stall?: Stall | undefined } {
  const { spec, deleting, now } = observed;
  if (spec.paused || spec.hibernate || deleting) return {};
  const pending = details.filter((one) => ruleFor(observed, one).when !== 'never');
  if (pending.length === 0) return {};
  const types = pending.map(({ type }) => type);
  const progress = settingsProgressOf(observed, types);
  const waitedMs = Date.parse(now) - Date.parse(progress.since);
  const [stall] = pending.flatMap((one) => stallBy(ruleFor(observed, one), one, waitedMs) ?? []);
  return { progress, stall };
}

function ruleFor(observed: Observed, { type, reason }: ConditionState): StallRule {
  if (type === 'SequencesReady' && !hasUnprotectedRule(observed)) return NEVER;
  return RULES[type]?.[reason] ?? NEVER;
}

function hasUnprotectedRule({ spec, status }: Observed): boolean {
  const desired = new Set(spec.sequences?.map(ruleName));
  const rules = status.sequences?.rules ?? [];
  return rules.some((rule) => !rule.protected && desired.has(ruleName(rule)));
}

function stallBy(
  rule: StallRule,
  { message }: ConditionState,
  waitedMs: number,
): Stall | undefined {
  switch (rule.when) {
    case 'never':
      return undefined;
    case 'atOnce':
      return { reason: rule.reason, message };
    case 'overdue':
      return exceededDeadline(rule, message, waitedMs, DEADLINE_MINUTES[rule.deadline]);
  }
}
