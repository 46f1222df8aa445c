// What each condition and problem of an AtomicCluster implies about the others. FakeKubernetes and the
// operator's model check every status that the operator writes.
import type { ClusterProblem } from '../../../operator/api/cluster/cluster-status.ts';
import { PROBLEMS } from '../../../operator/api/conditions/problem-kinds.ts';
import type { NewCondition } from '../../../operator/controller/status-writer.ts';

const BLOCKING = Object.entries(PROBLEMS).flatMap(([kind, { blocksReady }]) =>
  blocksReady ? kind : [],
);

/**
 * If a condition, written as `Type/Status/Reason`, or a problem, written as `Problem/Kind`, matches the first pattern, another must match the
 * second.
 */
const IMPLICATIONS: readonly (readonly [string, string])[] = [
  ['Ready/True', 'Reconciling/False/(Converged|Paused)'],
  ['Ready/True', 'Stalled/False'],
  ['Ready/True', 'Available/True|Ready/True/Hibernated'],
  [`Problem/(${BLOCKING.join('|')})$`, 'Ready/(False|Unknown|True/Hibernated)'],
  ['Ready/False', '(Reconciling|Stalled)/True|Reconciling/False/Paused'],
  ['Ready/False/NoLeader', 'Available/False/NoLeader'],
  ['Ready/False/ReadOnly', 'Available/False'],
  ['Ready/.*/Sequences', 'SequencesReady/(False|Unknown)'],
  ['Reconciling/True', 'Stalled/False'],
  ['Reconciling/False/Converged', 'Ready/True'],
  ['Stalled/True', 'Ready/False'],
  ['Ready/False/(HistoryConflict|ReadOnly|QuorumLost)', 'Stalled/True'],
  ['Stalled/True/LineageInconsistent', 'Problem/LineageInconsistent'],
  ['Stalled/True/(RestoreFailed|Destination)', 'Problem/(RestoreFailed|Destination)'],
  ['Problem/QuorumLost', 'Available/(False/(NoLeader|CertificateExpired|Creating)|Unknown)'],
  ['Ready/True/Hibernated', 'Available/False'],
  ['.*/QuorumLost', 'Problem/QuorumLost'],
  ['.*/Stalled', 'Stalled/True'],
  ['.*/Paused', 'Reconciling/False/Paused'],
  ['Available/False/Hibernated', 'Ready/.*/Hibernated'],
  ['.*/HistoryConflict', 'Problem/HistoryConflict'],
  ['.*/DiskFull', 'Problem/DiskFull'],
  ['.*/SpreadUnsatisfied', 'Problem/SpreadUnsatisfied'],
  ['.*/(TLSNotReady|CertificateExpired)', 'Problem/(Certificate|AwaitingTrust|PublicCertificate)'],
];

const lineStart = (pattern: string): RegExp => new RegExp(`^(${pattern})`, 'm');
const RULES = IMPLICATIONS.map(([premise, conclusion]) => ({
  premise: lineStart(premise),
  conclusion: lineStart(conclusion),
  text: `${premise} requires ${conclusion}`,
}));

/** Describes the first contradiction among the conditions, or returns undefined if there is none. */
export function contradictionIn({
  conditions = [],
  problems = [],
}: {
  readonly conditions?: readonly NewCondition[] | undefined;
  readonly problems?: readonly ClusterProblem[] | undefined;
}): string | undefined {
  const all = [
    ...conditions.map(({ type, status, reason }) => `${type}/${status}/${reason}`),
    ...problems.flatMap(({ kind, resolved }) => (resolved === true ? [] : `Problem/${kind}`)),
  ].join('\n');
  const broken = RULES.find(
    ({ premise, conclusion }) => premise.test(all) && !conclusion.test(all),
  );
  return broken && `${broken.text}, but the conditions are ${all.replaceAll('\n', ', ')}`;
}
