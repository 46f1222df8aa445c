// Writes that would change nothing, such as rejected ones, are served like reads and stay out of the
// log. See docs/design/service.md#writes-that-change-nothing.
import type { Failure } from '../../../common/counters/failure.ts';
import { OPERATIONS } from '../../../common/counters/operations/table.ts';
import type { ResultColumns } from '../../../common/counters/results.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import type { WriteCall } from '../../../common/counters/service.ts';
import type { Term } from '../../raft/index.ts';
import type { BatcherDependencies } from './batching.ts';
import { Draft } from './draft.ts';
import { failureOfRead, notLeader } from './failures.ts';

const ADD = OPERATIONS.add.layout.field;

type Write = { readonly keyspace: string; readonly request: WriteCall };

/** Returns the results of all writes on the applied state, or undefined if one needs the log. */
export function resultsIfUnchanged(
  writes: readonly Write[],
  { stateMachine, groupClock }: Pick<BatcherDependencies, 'stateMachine' | 'groupClock'>,
): readonly ResultColumns[] | undefined {
  if (writes.some(({ request }) => needsLog(request))) return undefined;
  const time = { wallTimeMs: Date.now(), timeMs: groupClock.now() };
  const drafts = new Map<string, Draft>();
  const all: ResultColumns[] = [];
  for (const { keyspace, request } of writes) {
    const draft = drafts.get(keyspace) ?? new Draft(stateMachine.state, keyspace, time);
    drafts.set(keyspace, draft);
    const results = draft.resultsIfUnchanged(request.batch);
    if (results === undefined) return undefined;
    all.push(results);
  }
  return all;
}

/** Whether a write goes through the log in any state. */
export function needsLog({ isOnlyCopy = false, batch }: WriteCall): boolean {
  // Only the log can keep another copy from being applied, and remember a request ID.
  if (!isOnlyCopy || batch.requestId !== undefined) return true;
  // Most writes are increments without a bound, which are not worth a draft.
  const row = new RowReader(batch.rows.bytes);
  if (batch.transaction === true || !row.next() || row.layout.type !== 'add') return false;
  return !row.hasField(ADD.min) && !row.hasField(ADD.max);
}

/**
 * Shows that the state which the leader of `term` has just read was current, by `roundTrip` to a
 * quorum. Resolves with a failure if it cannot. No entry that writes counters may have been in flight.
 */
export async function confirmTerm(
  term: Term,
  roundTrip: Promise<unknown>,
  deps: Pick<BatcherDependencies, 'stateMachine' | 'leader' | 'clock' | 'observer'>,
): Promise<Failure | undefined> {
  const { stateMachine, leader, clock, observer } = deps;
  const startedAt = clock.now();
  try {
    await roundTrip;
    observer?.recordWait(clock.now() - startedAt);
    return stateMachine.leaderTerm === term ? undefined : notLeader(leader());
  } catch (error) {
    return failureOfRead(error, leader());
  }
}
