import { sequenceRulesSchema } from '../../../common/backup/sequence-rules.ts';
import { uselessRuleProblem } from '../../../common/counters/sequences.ts';
import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import { lacksUser, ruleName } from '../../api/cluster/sequences.ts';
import { SEQUENCES_FLAG } from '../../resources/stateful-set.ts';
import { serverFlagOf, type ClusterObjects } from '../kubernetes-objects.ts';

/**
 * Returns the cause and the remedy if an update adds a sequence rule that can protect nothing. Without
 * a StatefulSet, nothing shows which rules are new, as in a restore. The Job for ranges then decides.
 */
export function addedRuleRejection(
  spec: AtomicClusterSpec,
  { statefulSet }: ClusterObjects,
): string | undefined {
  if (statefulSet === undefined) return undefined;
  const present = ruleNamesOf(serverFlagOf(statefulSet.spec?.template.spec, SEQUENCES_FLAG));
  for (const [at, rule] of (spec.sequences ?? []).entries()) {
    const problem = uselessRuleProblem(rule, lacksUser(rule, spec));
    if (problem !== undefined && !present.includes(ruleName(rule)))
      return `spec.sequences[${at}]: ${problem}`;
  }
  return undefined;
}

function ruleNamesOf(flag = '[]'): string[] {
  try {
    // Kubernetes reads `$$` in an argument as `$`.
    return sequenceRulesSchema.parse(JSON.parse(flag.replaceAll('$$', () => '$'))).map(ruleName);
  } catch {
    // The StatefulSet was edited, and the operator is about to revert that.
    return [];
  }
}
