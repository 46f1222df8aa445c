import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import { recordedProblems } from '../../api/conditions/recorded-problems.ts';
import { restoredText } from '../../api/cluster/restore-states.ts';
import type { RecordedEvent } from '../../controller/event-recorder.ts';

type StatusEvent = Omit<RecordedEvent, 'regarding'>;
type Status = Pick<
  AtomicClusterStatus,
  'problems' | 'historyConflict' | 'users' | 'sequences' | 'restore'
>;

const action = 'Observe';

/** Returns an event for each problem and each result that the previous status lacked. */
export function statusEvents(before: Status, after: Status): readonly StatusEvent[] {
  return [
    ...problemEvents(before, after),
    ...decisionEvents(before, after),
    ...restoreEvents(before, after),
    ...passwordEvents(before, after),
    ...rangeEvents(before, after),
  ];
}

/** A problem that was resolved before the operator saw it still gets its warning. */
function problemEvents(before: Status, { problems = [] }: Status): readonly StatusEvent[] {
  const known = recordedProblems(before).filter(({ severity }) => severity !== 'info');
  return problems.flatMap((problem): StatusEvent | readonly never[] => {
    const { kind, subject, severity, since, resolved, message: note } = problem;
    const old = known.find(
      (one) => one.kind === kind && one.subject === subject && one.since === since,
    );
    if (severity === 'info' || (old !== undefined && old.resolved === resolved)) return [];
    if (old === undefined || resolved !== true)
      return { type: 'Warning', reason: kind, action, note };
    const ended = `${subject ?? 'the cluster'} no longer reports ${kind}`;
    return { type: 'Normal', reason: `${kind}Resolved`, action, note: ended };
  });
}

function decisionEvents(before: Status, { historyConflict }: Status): readonly StatusEvent[] {
  const { id = '', acceptedAt } = historyConflict ?? {};
  if (acceptedAt === undefined || acceptedAt === before.historyConflict?.acceptedAt) return [];
  const note = `an administrator chose the leader's history in conflict ${id}`;
  return [{ type: 'Warning', reason: 'HistoryAccepted', action, note }];
}

function restoreEvents(before: Status, { restore }: Status): readonly StatusEvent[] {
  const { state: old = 'Restored' } = before.restore ?? {};
  if (restore?.state !== 'Restored' || old === 'Restored') return [];
  return [{ type: 'Normal', reason: 'Restored', action, note: restoredText(restore) }];
}

/** Reports each password that replaces another in the Secret of its user. */
function passwordEvents(before: Status, { users = [] }: Status): readonly StatusEvent[] {
  return users.flatMap(({ name, secretName, passwordKey }): readonly StatusEvent[] => {
    const old = before.users?.find((user) => user.name === name);
    if (secretName === undefined || (old?.passwordKey ?? passwordKey) === passwordKey) return [];
    const note = `user ${name}: the Secret ${secretName} has the password named ${passwordKey ?? ''}`;
    return [{ type: 'Normal', reason: 'PasswordRotated', action, note }];
  });
}

/** Reports the warnings of a range Job, which the next Job removes from the status. */
function rangeEvents(before: Status, after: Status): readonly StatusEvent[] {
  return (after.sequences?.warnings ?? [])
    .filter((note) => before.sequences?.warnings?.includes(note) !== true)
    .map((note) => ({ type: 'Warning', reason: 'RangeJobWarning', action, note }));
}
