// Serves reads and lists from the applied state, once Raft has confirmed that the state is current.
// A key is "due" if its TTL has passed on the leader's clock, but no applied entry has that time
// yet. The leader then first commits a stamp (expiry/group-clock.ts). See docs/design/raft.md#reads.
import type { ReadConsistency, Term } from '../../raft/index.ts';
import type { FollowerEvidence } from '../../../common/model/follower-evidence.ts';
import type { BatcherDependencies } from './batching.ts';
import type { Key } from '../../../common/counters/operation.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { DATABASE_SHIFT } from '../../../common/counters/rows.ts';
import { describeKey } from '../state/describe.ts';
import type { Pausable } from '../state/pausable.ts';
import type { LockQueues } from './locks/lock-queues.ts';
import type { Call, CounterPage, ListCall, ReadCall } from '../../../common/counters/service.ts';
import { FairQueue } from '../../../common/scheduling/fair-queue.ts';
import type { Link } from '../../../common/scheduling/linked-list.ts';
import { TurnQueue } from '../../../common/scheduling/turn-queue.ts';
import type { Waiting } from './deadlines.ts';
import { DEADLINE_PASSED, type Failure } from '../../../common/counters/failure.ts';
import { RELEASE_PENDING, failureOfRead, notLeader } from './failures.ts';

/** The group cannot write, so its time stands still and no key expires. */
const CANNOT_STAMP: ReadonlySet<Failure['reason']> = new Set(['EREADONLY', 'ENOSPC']);

/** A follower checks this many keys for a TTL before it asks the leader for a read index. */
const PREVIEWED_ROWS_MAX = 16;

/** A call that reads nothing. It succeeds if the confirmed state contains `seen`. */
type PositionQuery = Call<void>;

type ReadRequest = ReadCall | ListCall | PositionQuery;

type Dependencies = BatcherDependencies & { readonly locks: Pick<LockQueues, 'waitersOf'> };

/** Does one turn's work for a list call. Returns undefined if it needs another turn. */
type ListStep = () => CounterPage | Failure | undefined;

/** Returns the number of operations that a request counts as. */
function operationsOf(request: ReadRequest): number {
  return 'rows' in request ? request.rows.count : 1;
}

/** Confirms all reads of one event loop turn with a single ReadIndex (dissertation §6.4). */
export class ReadBatcher {
  readonly #deps: Dependencies;
  readonly #turn: Record<ReadConsistency, PendingRead[]> = {
    linearizable: [],
    lease: [],
    member: [],
  };
  /** Confirmed list calls that wait for their turn. */
  readonly #lists = new FairQueue<readonly [PendingRead, ListCall, ListStep]>();
  /** One confirmation can release all admitted reads, which take longer than a turn. */
  readonly #turns: TurnQueue;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#turns = new TurnQueue(deps.clock);
  }

  /** Queues an admitted request. */
  add(keyspace: string, request: ReadRequest, consistency: ReadConsistency): void {
    const read = new PendingRead(keyspace, request, this.#deps);
    if (this.#expectsRedirect(read)) {
      read.fail(notLeader(this.#deps.leader()));
      return;
    }
    if (request.evidence !== undefined) {
      // A follower's evidence replaces the heartbeat round only for the read that it came with.
      void this.#confirm([read], consistency, [request.evidence]);
      return;
    }
    if (this.#turn[consistency].length === 0) {
      this.#deps.clock.afterPendingInput(() => {
        const reads = this.#turn[consistency];
        this.#turn[consistency] = [];
        void this.#confirm(reads, consistency);
      });
    }
    this.#turn[consistency].push(read);
  }

  /**
   * Whether `#serveRows` would probably redirect the read after its round. The unconfirmed state
   * suffices, because the leader can serve any read, and the others are checked again.
   */
  #expectsRedirect({ keyspace, request }: PendingRead): boolean {
    const { stateMachine, leader } = this.#deps;
    const isFollower = stateMachine.leaderTerm === undefined && leader() !== undefined;
    if (!isFollower) return false;
    if (!('rows' in request)) return 'pageSize' in request && request.describedKey !== undefined;
    if (stateMachine.interruption !== undefined) return false;
    const { counters } = stateMachine.state.keyspaces.view(keyspace);
    return counters.dependsOnTime(request.rows, PREVIEWED_ROWS_MAX);
  }

  async #confirm(
    reads: readonly PendingRead[],
    consistency: ReadConsistency,
    evidence?: readonly FollowerEvidence[],
  ): Promise<void> {
    const { node, clock, leader, onLatency } = this.#deps;
    const startedAt = clock.now();
    try {
      await node.readIndex({ consistency, evidence });
    } catch (error) {
      // Any member can serve a `member` read, so do not redirect the client to the leader.
      const failure = failureOfRead(error, consistency === 'member' ? undefined : leader());
      for (const read of reads) read.fail(failure);
      return;
    }
    let operations = 0;
    for (const read of reads) {
      if (read.isFinished) continue;
      operations += operationsOf(read.request);
      this.#inTurn(read, this.#serveConfirmed);
    }
    onLatency?.(clock.now() - startedAt, operations);
  }

  /** Calls `serve` in a turn that has time left, and in which the state is complete. */
  #inTurn(read: PendingRead, serve: (read: PendingRead) => void): void {
    this.#turns.run(read.keyspace, () => {
      if (read.isFinished) return;
      const { interruption } = this.#deps.stateMachine;
      if (interruption === undefined) serve(read);
      else
        void interruption.then(() => {
          this.#inTurn(read, serve);
        });
    });
  }

  readonly #serveConfirmed = (read: PendingRead): void => {
    const term = this.#deps.stateMachine.leaderTerm;
    const nowMs = this.#deps.groupClock.now();
    if (this.#serve(read, nowMs) === 'due' && term !== undefined) {
      void this.#serveAfterStamp(read, term, nowMs);
    }
  };

  /**
   * Responds to a confirmed read, unless one of its keys should have expired by `nowMs`. That is
   * undefined if time stands still.
   */
  #serve(read: PendingRead, nowMs: number | undefined): 'served' | 'due' {
    const { request } = read;
    const lost = this.#deps.positions.checkConfirmed(request.seen);
    if (lost !== undefined) {
      this.#deps.counts.recordRejection(read.keyspace, lost);
      read.fail(lost);
    } else if ('rows' in request) {
      return this.#serveRows(read, request, nowMs);
    } else if ('pageSize' in request) {
      return this.#queueList(read, request, nowMs);
    } else {
      read.finish();
      request.succeeded();
    }
    return 'served';
  }

  #serveRows(read: PendingRead, request: ReadCall, nowMs: number | undefined): 'served' | 'due' {
    const { node, stateMachine, counts, leader } = this.#deps;
    const { state, leaderTerm } = stateMachine;
    const keyspace = state.keyspaces.view(read.keyspace);
    const { results, hasTtl, isDue } = keyspace.read(
      request.rows,
      nowMs ?? state.timeMs,
      request.withTexts,
    );
    if (hasTtl && leaderTerm === undefined) {
      // Only the leader knows the current group time.
      read.fail(notLeader(leader()));
      return 'served';
    }
    if (isDue && nowMs !== undefined) return 'due';
    read.finish();
    counts.record(read.keyspace, request.rows, results.statuses);
    request.succeeded(results, node.commitPosition());
    return 'served';
  }

  #queueList(read: PendingRead, request: ListCall, nowMs: number | undefined): 'served' | 'due' {
    const { stateMachine, clock, leader } = this.#deps;
    const { describedKey: key, database = 0 } = request;
    const view = () => stateMachine.state.keyspaces.view(read.keyspace);
    let step: ListStep = () => view().list(request);
    if (key !== undefined) {
      const term = stateMachine.leaderTerm;
      const isLeader = (): boolean => term !== undefined && stateMachine.leaderTerm === term;
      const rows = encodeRows([{ type: 'get', key, modifiers: database << DATABASE_SHIFT }]);
      if (isLeader() && nowMs !== undefined && view().read(rows, nowMs).isDue) return 'due';
      const steps = this.#describe(read.keyspace, key, database, nowMs);
      // Only the leader knows the waiters and the current group time.
      step = () => (isLeader() ? (steps.next().value ?? undefined) : notLeader(leader()));
    }
    if (this.#lists.isEmpty) clock.afterPendingInput(this.#serveList);
    this.#lists.add(read.keyspace, [read, request, step]);
    return 'served';
  }

  *#describe(keyspace: string, key: Key, database: number, confirmedMs = 0): Pausable<CounterPage> {
    const { state } = this.#deps.stateMachine;
    const waiters = this.#deps.locks.waitersOf(keyspace, database, String(key));
    const nowMs = Math.max(confirmedMs, state.timeMs);
    const { counters, heldSums } = state.keyspaces.view(keyspace);
    // A keyspace has its rules before it exists.
    const sequences = state.keyspaces.sequencesOf(keyspace);
    const stored = yield* describeKey({ counters, heldSums, sequences }, { key, database, nowMs });
    return { counters: [], nextPosition: undefined, description: { ...stored, ...waiters } };
  }

  /**
   * Serves one page per event loop turn. A page can take milliseconds, so a thousand in one turn
   * would delay heartbeats for longer than the election timeout. The keyspaces take turns.
   */
  readonly #serveList = (): void => {
    const { interruption } = this.#deps.stateMachine;
    if (interruption !== undefined) {
      void interruption.then(this.#serveList);
      return;
    }
    for (let next = this.#lists.take(); next !== undefined; next = this.#lists.take()) {
      const [read, request, step] = next;
      this.#lists.charge(1);
      if (request.signal?.aborted === true) read.expire();
      if (read.isFinished) continue;
      const result = step();
      if (result === undefined) {
        this.#lists.add(read.keyspace, next);
      } else if ('outcome' in result) {
        read.fail(result);
      } else {
        read.finish();
        request.succeeded(result, this.#deps.node.commitPosition());
      }
      break;
    }
    if (!this.#lists.isEmpty) this.#deps.clock.afterPendingInput(this.#serveList);
  };

  /** Commits a stamp first, so that a key that was read as absent stays absent after a failover. */
  async #serveAfterStamp(read: PendingRead, term: Term, nowMs: number): Promise<void> {
    const { stateMachine, expiry, leader } = this.#deps;
    try {
      await expiry.commitStamp(term, nowMs);
    } catch (error) {
      const failure = failureOfRead(error, leader());
      if (CANNOT_STAMP.has(failure.reason)) this.#inTurn(read, () => this.#serve(read, undefined));
      else read.fail(failure);
      return;
    }
    expiry.endPendingReservations();
    this.#inTurn(read, () => {
      // By the applied time, only reservations can be due: more of them than one entry ends.
      if (this.#serve(read, stateMachine.state.timeMs) === 'due') read.fail(RELEASE_PENDING);
    });
  }
}

class PendingRead implements Waiting {
  readonly keyspace: string;
  readonly request: ReadRequest;
  readonly #deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>;
  readonly #deadlineLink: Link<Waiting>;
  #isFinished = false;

  constructor(
    keyspace: string,
    request: ReadRequest,
    deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>,
  ) {
    this.keyspace = keyspace;
    this.request = request;
    this.#deps = deps;
    this.#deadlineLink = deps.deadlines.add(this);
  }

  get deadline(): number {
    return this.request.deadline;
  }

  get isFinished(): boolean {
    return this.#isFinished;
  }

  readonly expire = (): void => {
    this.fail(DEADLINE_PASSED);
  };

  fail(failure: Failure): void {
    if (this.#isFinished) return;
    this.finish();
    this.request.failed(failure);
  }

  /** Releases the request's capacity and deadline. Call it once, before responding. */
  finish(): void {
    this.#isFinished = true;
    this.#deps.admission.release(this.keyspace, operationsOf(this.request));
    this.#deps.deadlines.remove(this.#deadlineLink);
  }
}
