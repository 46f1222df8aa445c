import type { AtomicClusterStatus, MemberState } from '../../api/cluster/cluster-status.ts';
import type { RecordedEvent } from '../../controller/event-recorder.ts';
import type { NewCondition } from '../../controller/status-writer.ts';

type StatusEvent = Omit<RecordedEvent, 'regarding'>;
type Status = Pick<AtomicClusterStatus, 'members' | 'historyConflict' | 'users' | 'sequences'> & {
  readonly conditions?: readonly NewCondition[] | undefined;
};

const action = 'Observe';
const RESTORE_STALLS = ['RestoreFailed', 'DestinationCheckFailed', 'DestinationOwned'];

/** Returns an event for each termination, problem and conflict that the previous status lacked. */
export function statusEvents(before: Status, after: Status): readonly StatusEvent[] {
  const ofMembers = (after.members ?? []).flatMap((member) => {
    const old = before.members?.find(({ name }) => name === member.name);
    return [...terminationEvents(old, member), ...problemEvents(old, member)];
  });
  return [
    ...ofMembers,
    ...conflictEvents(before.historyConflict, after.historyConflict),
    ...restoreEvents(before, after),
    ...destinationEvents(before, after),
    ...userEvents(before, after),
    ...rangeEvents(before, after),
  ];
}

/** Reports the warnings of a range Job, which the next Job removes from the status. */
function rangeEvents(before: Status, after: Status): readonly StatusEvent[] {
  return (after.sequences?.warnings ?? [])
    .filter((note) => before.sequences?.warnings?.includes(note) !== true)
    .map((note) => ({ type: 'Warning', reason: 'RangeJobWarning', action, note }));
}

/** Reports each new problem of a user, and each password that replaces another in its Secret. */
function userEvents(before: Status, { users = [] }: Status): readonly StatusEvent[] {
  return users.flatMap(({ name, secretName, passwordKey, message }): readonly StatusEvent[] => {
    const old = before.users?.find((user) => user.name === name);
    if (message !== undefined && message !== old?.message) {
      return [
        { type: 'Warning', reason: 'SecretUnusable', action, note: `user ${name}: ${message}` },
      ];
    }
    if (secretName === undefined || (old?.passwordKey ?? passwordKey) === passwordKey) return [];
    const note = `user ${name}: the Secret ${secretName} has the password named ${passwordKey ?? ''}`;
    return [{ type: 'Normal', reason: 'PasswordRotated', action, note }];
  });
}

/** Reports the end of a restore, and each new reason why it cannot continue. */
function restoreEvents(before: Status, after: Status): readonly StatusEvent[] {
  const [old, now] = [before, after].map(({ conditions }) =>
    conditions?.find(({ type }) => type === 'Restored'),
  );
  if (now === undefined || now.reason === old?.reason) return [];
  const note = now.message;
  if (now.status === 'True') {
    return old?.status === 'False' ? [{ type: 'Normal', reason: 'Restored', action, note }] : [];
  }
  const stalled = after.conditions?.find(({ type }) => type === 'Stalled');
  const reason = stalled?.reason ?? '';
  return RESTORE_STALLS.includes(reason) ? [{ type: 'Warning', reason, action, note }] : [];
}

/** Reports that another cluster owns or shares the destination of a running one. */
function destinationEvents(before: Status, after: Status): readonly StatusEvent[] {
  const [old, now] = [before, after].map((status) =>
    status.conditions?.find(({ type }) => type === 'BackedUp'),
  );
  const { reason, message: note = '' } = now ?? {};
  if (reason !== 'DestinationOwned' && reason !== 'DestinationShared') return [];
  return reason === old?.reason ? [] : [{ type: 'Warning', reason, action, note }];
}

function terminationEvents(
  before: MemberState | undefined,
  { name, lastTermination: last }: MemberState,
): readonly StatusEvent[] {
  if (last === undefined || last.time === before?.lastTermination?.time) return [];
  return [{ type: 'Warning', reason: last.reason, action, note: `${name}: ${last.message}` }];
}

/** A problem that was resolved before the operator saw it still gets its warning. */
function problemEvents(
  before: MemberState | undefined,
  { name, problems = [] }: MemberState,
): readonly StatusEvent[] {
  return problems.flatMap(({ kind, active, message }): readonly StatusEvent[] => {
    const old = before?.problems?.find((problem) => problem.kind === kind);
    if (old?.active === active) return [];
    if (active || old === undefined) {
      return [{ type: 'Warning', reason: kind, action, note: `${name}: ${message}` }];
    }
    const note = `${name} no longer reports ${kind}`;
    return [{ type: 'Normal', reason: `${kind}Resolved`, action, note }];
  });
}

function conflictEvents(
  before: Status['historyConflict'],
  after: Status['historyConflict'],
): readonly StatusEvent[] {
  if (after === undefined) return [];
  if (after.id !== before?.id) {
    const note =
      `acknowledged writes may be lost, and history conflict ${after.id} needs a decision. ` +
      'Delete no volume, and see the DataIntact condition';
    return [{ type: 'Warning', reason: 'HistoryConflictDetected', action, note }];
  }
  if (after.acceptedAt === before.acceptedAt) return [];
  const note = `an administrator chose the leader's history in conflict ${after.id}`;
  return [{ type: 'Warning', reason: 'HistoryAccepted', action, note }];
}
