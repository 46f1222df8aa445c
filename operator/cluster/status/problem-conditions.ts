import { SLOW_KINDS, type ProblemKind } from '../../../common/model/problem.ts';
import { conflictText, openConflict } from '../../observation/group/history-conflict.ts';
import type { Observed, ProblemView } from '../../observation/observed.ts';
import { DATA_PROBLEMS } from '../../observation/group/problems.ts';
import { ordinalOf, podName } from '../../api/names.ts';
import type { Termination } from '../../api/cluster/cluster-status.ts';
import { budgetRemedy } from '../../observation/template/memory-budget.ts';
import { planLineage } from '../plan/presence.ts';
import { type ConditionState, condition } from './condition-state.ts';
import { recentTermination } from './member-problems.ts';

type Summary<Kind> = { readonly reason: Kind; readonly message: string };

/** Computes the DataIntact condition from the recorded conflict and the members' reports. */
export function dataIntact(observed: Observed): ConditionState {
  const { yes, no, unknown } = condition('DataIntact');
  const conflict = openConflict(observed);
  if (conflict !== undefined) return no('HistoryConflict', conflictText(observed, conflict));
  const active = summarize(observed, DATA_PROBLEMS, isActive);
  if (active !== undefined) return no(active.reason, active.message);
  // Not taken from the plan, because a paused operator plans nothing.
  const mismatch = planLineage(observed)?.stalled;
  if (mismatch !== undefined) return no('MultipleLineages', mismatch.message);
  const claimed = summarize(observed, ['ClientAhead']);
  if (claimed !== undefined) return unknown(claimed.reason, claimed.message);
  if (observed.pods.every(({ report }) => report === undefined)) {
    return unknown('Unknown', 'no server responds');
  }
  const repaired = summarize(observed, DATA_PROBLEMS);
  if (repaired !== undefined) return yes('Repaired', repaired.message);
  return yes('NoProblem', 'no responding member reports a problem with its data');
}

/** Computes the OutOfResources condition. It includes resolved limits, which come and go quickly. */
export function outOfResources(observed: Observed): ConditionState | undefined {
  const ofCalls = summarize(
    observed,
    ['MemoryFull', 'SequenceStopped', 'Overloaded', ...SLOW_KINDS],
    isActive,
  );
  const limits = summarize(observed, ['ConnectionLimit', 'LogLinesDropped']);
  // Terminations come first, because only their alert depends on the reason.
  const found = [...recentTerminations(observed), ofCalls, limits].filter(
    (one) => one !== undefined,
  );
  const [first] = found;
  const remedies = ofCalls?.reason === 'MemoryFull' ? [budgetRemedy(observed.spec)] : [];
  const message = [...found.map((one) => one.message), ...remedies].join('; ');
  return first && condition('OutOfResources').yes(first.reason, message);
}

/** Lists the members' recent terminations, newest first. */
function recentTerminations(observed: Observed): readonly Summary<Termination['reason']>[] {
  const members = observed.status.members?.map(({ name }) => ordinalOf(observed.name, name)) ?? [];
  const ordinals = new Set([...observed.pods.map(({ ordinal }) => ordinal), ...members]);
  return [...ordinals]
    .filter((ordinal) => ordinal !== undefined)
    .flatMap((ordinal) => {
      const termination = recentTermination(observed, ordinal);
      return termination ? [{ ...termination, pod: podName(observed.name, ordinal) }] : [];
    })
    .sort((a, b) => b.time.localeCompare(a.time))
    .map(({ reason, pod, time, message }) => ({
      reason,
      message: `${pod} at ${time}: ${message}`,
    }));
}

/** Describes the members whose disk sync is stalled, or returns undefined if there is none. */
export function stalledSyncs(observed: Observed): string | undefined {
  return summarize(observed, ['SyncStalled'], isActive)?.message;
}

/** Describes the members that cannot reach the leader, or returns undefined if there is none. */
export function cutOffMembers(observed: Observed): string | undefined {
  return summarize(observed, ['LeaderUnreachable'], isActive)?.message;
}

/** Describes the broken links between followers, or returns undefined if there is none. */
export function brokenLinks(observed: Observed): string | undefined {
  return summarize(observed, ['LinkBroken'], isActive)?.message;
}

function isActive({ active }: ProblemView): boolean {
  return active;
}

/** Lists the members' problems of these kinds. The reason is the first kind that occurs. */
function summarize<Kind extends ProblemKind>(
  { pods, name }: Observed,
  kinds: readonly Kind[],
  matches: (problem: ProblemView) => boolean = () => true,
): Summary<Kind> | undefined {
  const found = kinds.flatMap((kind) =>
    pods.flatMap(({ ordinal, detected = [] }) =>
      detected
        .filter((problem) => problem.kind === kind && matches(problem))
        .map(({ message, active }) => ({
          kind,
          text: `${podName(name, ordinal)}${active ? '' : ' (in the last 15 minutes)'}: ${message}`,
        })),
    ),
  );
  const [first] = found;
  return first && { reason: first.kind, message: found.map(({ text }) => text).join('; ') };
}
