// Checks what the servers report about themselves, and why they were terminated.
import type { Termination } from '../../api/cluster/cluster-status.ts';
import { podOf, voterOf } from '../../observation/group/membership.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import { DISK_FULL } from '../../observation/pods/pod-causes.ts';
import { activeProblem, DATA_PROBLEMS } from '../../observation/group/problems.ts';
import { ordinalOf, podName } from '../../api/names.ts';
import { openConflict } from '../../observation/group/history-conflict.ts';
import { budgetRemedy } from '../../observation/template/memory-budget.ts';
import { explained, finding, type Finding } from './finding.ts';

const MIB = 1 << 20;

/** The detected problems that make a member unhealthy, most serious first. */
export const UNHEALTHY_KINDS = [
  ...DATA_PROBLEMS,
  'SyncStalled',
  'LeaderUnreachable',
  'LinkBroken',
] as const;

/** How long a termination is reported after the member has recovered. */
const TERMINATION_REPORTED_MS = 3_600_000;

/** Returns why a member is not healthy, or undefined if it is. */
export function memberProblem(observed: Observed, ordinal: number): string | undefined {
  const pod = podOf(observed, ordinal);
  if (pod === undefined) return observed.spec.hibernate ? undefined : 'it has no pod';
  if (pod.problem !== undefined) return pod.problem;
  if (pod.deleting) return `it is terminating${pod.disruption ? ` (${pod.disruption})` : ''}`;
  return runningProblem(observed, pod);
}

/** Returns whether a voter reports an empty disk while there is no leader that could notice it. */
export function hasEmptiedDisk({ group, status, name }: Observed, pod: PodView): boolean {
  if (group !== undefined || pod.report?.joined !== false || pod.report.lastIndex > 0) return false;
  const member = podName(name, pod.ordinal);
  return status.members?.some((one) => one.name === member && one.votes) ?? false;
}

function runningProblem(observed: Observed, pod: PodView): string | undefined {
  const { ordinal } = pod;
  if (hasEmptiedDisk(observed, pod)) return 'its disk is empty';
  const detected = activeProblem(pod, [...DATA_PROBLEMS, 'SyncStalled']);
  if (detected !== undefined) return detected.message;
  if (pod.diskFull === true) return DISK_FULL;
  const cutOff = activeProblem(pod, ['LeaderUnreachable', 'LinkBroken']);
  if (cutOff !== undefined) return cutOff.message;
  return pod.ready ? participationProblem(observed, ordinal) : unreadyProblem(observed, pod);
}

function participationProblem(observed: Observed, ordinal: number): string | undefined {
  const isMissing = voterOf(observed, ordinal)?.participating === false;
  return isMissing ? 'it is not participating' : undefined;
}

function unreadyProblem(observed: Observed, { ordinal, sidecarProblem }: PodView): string {
  if (sidecarProblem !== undefined) return sidecarProblem;
  const termination = recentTermination(observed, ordinal);
  if (termination === undefined) return 'its pod is not ready';
  return `its pod is not ready; at ${termination.time}, ${termination.message}`;
}

/** Lists the problems of these members, each with the member's name. */
export function problemsOf(
  observed: Observed,
  members: readonly { readonly ordinal: number }[],
): readonly string[] {
  return members.flatMap(({ ordinal }) => {
    const problem = memberProblem(observed, ordinal);
    return problem === undefined ? [] : [`${podName(observed.name, ordinal)}: ${problem}`];
  });
}

/** Returns the member's last termination for lack of resources, which outlives its pod. */
export function lastTermination(observed: Observed, ordinal: number): Termination | undefined {
  const name = podName(observed.name, ordinal);
  const recorded = observed.status.members?.find((one) => one.name === name)?.lastTermination;
  const seen = observed.terminations?.get(ordinal);
  if (recorded === undefined || seen === undefined) return recorded ?? seen;
  return Date.parse(seen.time) > Date.parse(recorded.time) ? seen : recorded;
}

/** Returns the last termination unless it is old, or the member has a new template since. */
function recentTermination(observed: Observed, ordinal: number): Termination | undefined {
  const termination = lastTermination(observed, ordinal);
  if (termination === undefined) return undefined;
  const { revision = termination.revision } = podOf(observed, ordinal) ?? {};
  const ageMs = Date.parse(observed.now) - Date.parse(termination.time);
  const applies = revision === termination.revision && ageMs < TERMINATION_REPORTED_MS;
  return applies ? termination : undefined;
}

/** Finds the terminations that `recentTermination` returns. */
export function terminations(observed: Observed): readonly Finding[] {
  const { name, pods, status } = observed;
  const recorded = (status.members ?? []).flatMap((one) => ordinalOf(name, one.name) ?? []);
  return [...new Set([...pods.map(({ ordinal }) => ordinal), ...recorded])].flatMap((ordinal) => {
    const termination = recentTermination(observed, ordinal);
    if (termination === undefined) return [];
    const { reason, message, time: since } = termination;
    const subject = podName(name, ordinal);
    return explained(reason, `${subject}: ${message}`, { subject, since });
  });
}

/** Lists what the servers have detected, except what `fullDisks` and `historyConflict` report. */
export function detectedProblems(observed: Observed): readonly Finding[] {
  return observed.pods.flatMap(({ ordinal, detected = [] }) =>
    detected.flatMap(({ kind, active, message }) => {
      if (kind === 'DiskFull' && active) return [];
      if (kind === 'HistoryConflict' && openConflict(observed) !== undefined) return [];
      const subject = podName(observed.name, ordinal);
      return explained(
        kind === 'HistoryConflict' ? 'HistoryDiverged' : kind,
        `${subject}: ${message}`,
        {
          subject,
          isResolved: !active,
          remedy: kind === 'MemoryFull' ? budgetRemedy(observed.spec) : undefined,
        },
      );
    }),
  );
}

/** The planner treats these members as unresponsive, so a corrected image still reaches their pods. */
export function invalidReports({ name, pods }: Observed): readonly Finding[] {
  return pods.flatMap(({ ordinal, invalidReport }) => {
    const subject = podName(name, ordinal);
    return invalidReport === undefined
      ? []
      : finding('InvalidReport', `pod ${subject}: ${invalidReport}`, { subject });
  });
}

/** A server derives its budget at its start, so with a lower limit it admits keys until it is killed. */
export function loweredLimits({ name, namespace, pods }: Observed): readonly Finding[] {
  return pods.flatMap(({ ordinal, report, allowedBudgetBytes = Infinity }) => {
    const budgetBytes = report?.memoryBudgetBytes ?? 0;
    if (budgetBytes <= allowedBudgetBytes) return [];
    const subject = podName(name, ordinal);
    const cause =
      `${subject} keeps a memory budget of ${Math.round(budgetBytes / MIB)} MiB, but its present ` +
      `limit allows ${Math.round(allowedBudgetBytes / MIB)} MiB, so it can run out of memory`;
    const remedy =
      `restart it while all members participate: kubectl delete pod ${subject} -n ${namespace}. ` +
      'To keep the lower limit, set it in spec.pod.resources instead';
    return finding('MemoryLimitLowered', cause, { subject, remedy });
  });
}
