// Turns findings into `status.problems`, and into the messages of the conditions.
import { SEVERITIES, type ClusterProblem } from '../../api/cluster/cluster-status.ts';
import { PROBLEMS } from '../../api/conditions/problem-kinds.ts';
import { recordedProblems } from '../../api/conditions/recorded-problems.ts';
import type { ClusterName } from '../../api/names.ts';
import type { Observed } from '../../observation/observed.ts';
import type { Finding } from '../diagnose/finding.ts';

/** A condition's message quotes this many problems of one kind, so that the remedy fits after them. */
const QUOTED_MAX = 3;

const ROWS = new Map(Object.keys(PROBLEMS).map((kind, row) => [kind, row]));

export function inTableOrder(problems: readonly Finding[]): readonly Finding[] {
  return problems.toSorted((a, b) => (ROWS.get(a.kind) ?? 0) - (ROWS.get(b.kind) ?? 0));
}

/** Returns `status.problems`, most urgent first. A problem keeps its time for as long as it is listed. */
export function problemList(
  observed: ClusterName & Pick<Observed, 'status' | 'now'>,
  problems: readonly Finding[],
): ClusterProblem[] {
  const before = recordedProblems(observed.status);
  const list = inTableOrder(problems).map((problem): ClusterProblem => {
    const { kind, subject, message, remedy = PROBLEMS[kind].remedy, isEarly, isResolved } = problem;
    const old = before.find((one) => one.kind === kind && one.subject === subject);
    const { severity } = PROBLEMS[kind];
    const lowered = severity === 'critical' ? 'warning' : severity;
    return {
      kind,
      ...(subject !== undefined && { subject }),
      severity: isEarly === true ? 'info' : isResolved === true ? lowered : severity,
      message,
      remedy: withNames(observed, remedy),
      since: problem.since ?? old?.since ?? `${observed.now.slice(0, 19)}Z`,
      ...(isResolved === true && { resolved: true }),
    };
  });
  return list.sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
}

/** Describes a problem, the others of its kind, any further `causes`, and the remedy. */
export function textOf(
  cluster: ClusterName,
  problem: Finding,
  all: readonly Finding[],
  causes: readonly string[] = [],
): string {
  const { kind, subject, message, remedy } = problem;
  const others = all
    .filter((one) => one.kind === kind && one.subject !== subject && one.isResolved !== true)
    .map((one) => one.message);
  const omitted = others.splice(QUOTED_MAX - 1).length;
  const more = omitted === 0 ? [] : [`and ${omitted} more`];
  const advice = remedy === undefined ? [] : [withNames(cluster, remedy)];
  return [message, ...others, ...more, ...causes, ...advice].join('; ');
}

function withNames({ name, namespace }: ClusterName, remedy: string): string {
  return remedy.replaceAll(/\bNAMESPACE\b/g, namespace).replaceAll(/\bNAME\b/g, name);
}
