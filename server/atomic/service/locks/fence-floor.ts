// Lost writes and deleted keyspaces take back the counter of fencing numbers. So before a keyspace's
// first grant in a term, the leader raises the counter to a floor from its wall clock, with an
// ordinary add. See docs/design/service.md#locks.
import type { Failure } from '../../../../common/counters/failure.ts';
import { fenceFloorAt } from '../../../../common/counters/locks.ts';
import { NOT_FOR_RATE } from '../../../../common/counters/results.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { Rows } from '../../../../common/counters/rows.ts';
import { largest } from '../../../../common/counters/sequences.ts';
import type { WriteCall } from '../../../../common/counters/service.ts';
import { REJECTIONS } from '../../../../common/counters/status-table.ts';
import { RaftError, throwAsNotProposed } from '../../../../common/model/error.ts';
import { FENCE_KEY } from '../../../../common/model/keyspace.ts';
import type { LogId, Task, Term } from '../../../raft/index.ts';
import type { Proposal } from '../../proposal.ts';
import { encodeWrites } from '../../state/command.ts';
import { Results } from '../../state/results.ts';
import type { BatcherDependencies } from '../batching.ts';
import { BATCH_FAILURES, failureOfWrite, notLeader } from '../failures.ts';
import type { Opening } from '../opening.ts';

export type FenceFloorDependencies = Pick<
  BatcherDependencies,
  'stateMachine' | 'groupClock' | 'expiry' | 'leader'
> & {
  /**
   * Proposes a caller's entry, after the group's settings and the lineage's opening. The entry is
   * created only then, so that no tick with a later stamp precedes it.
   */
  readonly apply: (taskOf: () => Task<Proposal>) => Promise<LogId>;
  readonly opening: Pick<Opening, 'prepareWrites'>;
  /** Returns the Unix time. */
  readonly wallTimeMs: () => number;
};

/** Knows which keyspaces may grant locks in this term, and raises the counters of the others. */
export class FenceFloor {
  readonly #deps: FenceFloorDependencies;
  readonly #raisedIn = new Map<string, Term>();
  #deletions = 0;

  constructor(deps: FenceFloorDependencies) {
    this.#deps = deps;
  }

  /** Whether rows must stay out of the log until `raise` has succeeded. */
  holdsBack(keyspace: string, rows: Rows): boolean {
    return this.#isDue(keyspace) && countLocks(rows) > 0;
  }

  /** Call it before the deletion of a keyspace is proposed. */
  forget(keyspace: string): void {
    this.#raisedIn.delete(keyspace);
    this.#deletions++;
  }

  /**
   * Raises a keyspace's counter. The amount follows from the applied state, so no entry that writes
   * counters may be in flight. Resolves with the failure of the requests that have waited, if any.
   */
  async raise(keyspace: string): Promise<Failure | undefined> {
    const { stateMachine, leader } = this.#deps;
    const term = stateMachine.leaderTerm;
    if (term === undefined) return notLeader(leader());
    const deletions = this.#deletions;
    const failure = await this.#add(keyspace, term)
      .catch(throwAsNotProposed)
      .catch((error: unknown) => failureOfWrite(error, leader()));
    if (failure === undefined && deletions === this.#deletions) this.#raisedIn.set(keyspace, term);
    return failure;
  }

  /**
   * Raises a keyspace's counter before a rule covers it. Until its first range, the rule lets locks draw
   * from the counter as it is. This is a caller's write, so other writes may be in flight.
   *
   * @throws RaftError if a later attempt may succeed.
   */
  async raiseBeforeRule(
    keyspace: string,
    write: (call: Omit<WriteCall, 'deadline'>) => void,
  ): Promise<void> {
    if (!this.#isDue(keyspace)) return;
    const max = fenceFloorAt(this.#deps.wallTimeMs());
    const delta = max - largest(this.#lastFenceOf(keyspace), 0n);
    if (delta <= 0n) return;
    // The bound rejects the add if a grant has had the counter raised meanwhile.
    const rows = encodeRows([{ type: 'add', key: FENCE_KEY, delta, max }]);
    const { promise, resolve } = Promise.withResolvers<Failure | undefined>();
    const succeeded = (): void => {
      resolve(undefined);
    };
    write({ batch: { rows }, succeeded, failed: resolve });
    const failure = await promise;
    // A full keyspace must not delay the rules of the others.
    if (failure !== undefined && failure.reason !== 'ENOSPC')
      throw new RaftError('EAGAIN', failure.message);
  }

  #lastFenceOf(keyspace: string): bigint {
    return this.#deps.stateMachine.state.keyspaces.view(keyspace).counters.get(FENCE_KEY) ?? 0n;
  }

  /** A sequence has its own protection, and rejects so large an add. */
  #isDue(keyspace: string): boolean {
    const { leaderTerm, state } = this.#deps.stateMachine;
    if (leaderTerm === undefined || this.#raisedIn.get(keyspace) === leaderTerm) return false;
    const sequences = state.keyspaces.sequencesOf(keyspace);
    return !sequences.some(({ image }) => FENCE_KEY.startsWith(image.prefix));
  }

  async #add(keyspace: string, term: Term): Promise<Failure | undefined> {
    const { groupClock, expiry, opening, apply, wallTimeMs } = this.#deps;
    // An opening can raise the counter, or make it a sequence.
    await opening.prepareWrites();
    const delta = fenceFloorAt(wallTimeMs()) - largest(this.#lastFenceOf(keyspace), 0n);
    if (delta <= 0n || !this.#isDue(keyspace)) return undefined;
    const rows = encodeRows([{ type: 'add', key: FENCE_KEY, delta }]);
    const results = new Results(1);
    await apply(() => ({
      data: encodeWrites(groupClock.now(), [{ keyspace, rows }]),
      context: { results, applied: false },
      expectedTerm: term,
    }));
    const [status] = results.statuses;
    // Only a grant can replace a rate or a text from before the servers had locks.
    if (status === NOT_FOR_RATE) return undefined;
    const failure = BATCH_FAILURES.get(status) ?? REJECTIONS.get(status);
    if (failure !== undefined) expiry.hurry(keyspace);
    return failure;
  }
}

/** Returns the number of requests for locks. Each has two rows. */
export function countLocks(rows: Rows): number {
  let count = 0;
  for (const row = new RowReader(rows.bytes); row.next();) if (row.layout.type === 'lock') count++;
  return count;
}
