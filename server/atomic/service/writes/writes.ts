// The write path at the leader. An admitted write passes its keyspace's limit on bytes in flight
// (write-windows.ts), and waits until batch-pacer.ts starts the next entry. It is then proposed,
// unless it changes nothing (../unchanged-writes.ts). The rounds of scripts start here too.
import {
  MEMORY_FULL,
  REQUEST_TABLE_FULL,
  type ResultColumns,
} from '../../../../common/counters/results.ts';
import { fail, type Task, type Term } from '../../../raft/index.ts';
import { Results } from '../../state/results.ts';
import { encodeWrites } from '../../state/command.ts';
import { fingerprintOf } from '../../state/fingerprint.ts';
import type { Proposal } from '../../proposal.ts';
import { rowsForFormat } from '../../state/format-8-rows.ts';
import { withRelativeTimes } from '../expiry/absolute-times.ts';
import { loadOf, type AdmittedLoad } from '../admission/admission.ts';
import { BatchPacer } from './batch-pacer.ts';
import type { EvaluateCall, WriteCall } from '../../../../common/counters/service.ts';
import { TurnQueue } from '../../../../common/scheduling/turn-queue.ts';
import type { Load } from '../../../../common/session/lane.ts';
import { Evaluations, type EvaluationDependencies } from '../procedures/evaluations.ts';
import { BATCH_FAILURES, RESULT_LOST, failureOfWrite, notLeader } from '../failures.ts';
import { countLocks, type FenceFloorDependencies } from '../locks/fence-floor.ts';
import { withLocksDenied, type WriteReview } from '../locks/write-review.ts';
import { PendingWrite } from '../pending-write.ts';
import { confirmTerm, resultsIfUnchanged } from '../unchanged-writes.ts';
import { WriteWindows } from './write-windows.ts';
import type { Failure } from '../../../../common/counters/failure.ts';

/** Bytes of batches in one entry. A larger batch is not split; it gets an entry of its own. */
const ENTRY_BYTES_MAX = 512 * 1024;

/** Bounds the work on drafts in one turn. A costlier batch goes to the log, where applying yields. */
const DRAFT_COST_MAX = 8_192;

class PendingBatch extends PendingWrite<ResultColumns, WriteCall> {
  /** The term in which the write was admitted. */
  term: Term | undefined;
  /** The rows for the log. */
  rows = this.request.batch.rows;
  /** False if the rows can get no lock. */
  mayLock = false;
}

export type WriteBatcherDependencies = EvaluationDependencies & {
  readonly apply: FenceFloorDependencies['apply'];
  readonly entryOperationsMax: number;
};

/**
 * Combines the writes of all clients into log entries. It proposes every entry that writes
 * counters, so it knows when the applied state is the latest. Only then is the result of a draft
 * valid.
 */
export class WriteBatcher {
  readonly pacer: BatchPacer;
  readonly #deps: WriteBatcherDependencies;
  readonly #evaluations: Evaluations;
  /** One commit can complete all admitted writes. Their entries respond in order. */
  readonly #turns: TurnQueue;
  #entriesInFlight = 0;
  readonly #windows = new WriteWindows<PendingBatch>((write) => this.#enqueue(write));
  /** The writes that have passed their windows and are not proposed yet. */
  readonly #waiting: PendingBatch[] = [];
  readonly #load = { requests: 0, operations: 0 };
  /** How many of the waiting writes are known to change nothing without the entries in flight. */
  #unchanged = 0;

  constructor(deps: WriteBatcherDependencies) {
    this.#deps = deps;
    this.#turns = new TurnQueue(deps.clock);
    this.pacer = new BatchPacer(deps.clock, () => {
      this.#propose();
    });
    this.#evaluations = new Evaluations(deps, this.#schedule);
  }

  add(keyspace: string, request: WriteCall, load: AdmittedLoad, mayLock: boolean): void {
    const write = new PendingBatch(keyspace, request, load, this.#deps);
    const { leaderTerm, state } = this.#deps.stateMachine;
    write.term = leaderTerm;
    write.mayLock = mayLock;
    // A write that waits gets a later group time. With only one keyspace, the wait would help no
    // other.
    this.#windows.add(write, state.keyspaces.all.length > 1);
  }

  /** Proposes the writes that the keyspace's window holds, so that they precede its deletion. */
  prepareDeletion(keyspace: string): void {
    if (this.#windows.passAll(keyspace) && this.#heldBack().length === 0) this.#proposeWrites();
    this.#deps.fences.forget(keyspace);
  }

  addProcedures(keyspace: string, request: EvaluateCall, load: AdmittedLoad): void {
    this.#evaluations.add(keyspace, request, load);
    this.#schedule();
  }

  /** Proposes an entry that changes counters without a batch. Procedures wait for it too. */
  async propose(task: Task<Proposal>): Promise<void> {
    const load = { requests: 1, operations: 1 };
    this.#started(load, 1);
    try {
      await this.#deps.apply(() => task);
    } finally {
      this.#finished(load, 1);
    }
  }

  /** Returns false if the write has outlasted its deadline or its term in the window. */
  #enqueue(write: PendingBatch): boolean {
    if (write.hasExpired || write.term !== this.#deps.stateMachine.leaderTerm) {
      write.fail(notLeader(this.#deps.leader()));
      return false;
    }
    this.#wait(write);
    this.#schedule();
    return true;
  }

  #wait(write: PendingBatch): void {
    this.#waiting.push(write);
    this.#load.requests += write.load.requests;
    this.#load.operations += write.load.operations;
  }

  #release(writes: readonly PendingBatch[]): void {
    // With a full window, no further caller can join, so the pacer must not wait for any.
    if (this.#windows.release(writes)) this.pacer.hurry();
  }

  readonly #schedule = (): void => {
    this.pacer.schedule(this.#waitingLoad());
  };

  #waitingLoad(): Load {
    const { requests, operations } = this.#evaluations.ready;
    return {
      requests: requests + this.#load.requests,
      operations: operations + this.#load.operations,
    };
  }

  #propose(): void {
    const heldBack = this.#heldBack();
    if (heldBack.length > 0) {
      // All writes wait, which keeps their order and lets the entries in flight end.
      if (this.#entriesInFlight > 0) return;
      for (const name of new Set(heldBack.map(({ keyspace }) => keyspace))) void this.#raise(name);
      return;
    }
    if (this.#entriesInFlight > 0) {
      this.#proposeBehindEntries();
      return;
    }
    // This comes first, because the entry of the procedures would make these writes wait again.
    const results = this.#resultsIfUnchanged(0);
    if (results !== undefined && results.length > 0) void this.#confirm(results);
    if (this.#evaluations.ready.requests > 0) void this.#evaluate();
    // The round may have submitted grants.
    if (results === undefined && this.#heldBack().length === 0) this.#proposeWrites();
    this.#schedule();
  }

  /** Returns the waiting writes that need a raise of their keyspace's fencing numbers. */
  #heldBack(): PendingBatch[] {
    return this.#waiting.filter(
      ({ mayLock, keyspace, rows }) => mayLock && this.#deps.fences.holdsBack(keyspace, rows),
    );
  }

  async #raise(keyspace: string): Promise<void> {
    const load = { requests: 1, operations: 1 };
    this.#started(load, 1);
    const failure = await this.#deps.fences.raise(keyspace);
    if (failure !== undefined) this.#rejectLocks(keyspace, failure);
    this.#finished(load, 1);
  }

  #rejectLocks(keyspace: string, failure: Failure): void {
    const rejected = new Set<PendingBatch>();
    for (const write of this.#waiting) {
      const locks = write.keyspace === keyspace && write.mayLock ? countLocks(write.rows) : 0;
      if (locks === 0) continue;
      // The other operations of a batch may be other callers', and may need no memory or free some.
      if (failure.reason === 'ENOSPC' && write.rows.count > 2 * locks) {
        write.rows = withLocksDenied(write.rows);
        write.mayLock = false;
      } else {
        rejected.add(write);
      }
    }
    for (const write of this.#takeWaiting()) if (!rejected.has(write)) this.#wait(write);
    this.#release([...rejected]);
    failAll([...rejected], failure);
  }

  #proposeBehindEntries(): void {
    // The writes wait too. Otherwise a steady stream of them would starve the procedures.
    if (this.#evaluations.ready.requests > 0) return;
    const results = this.#resultsIfUnchanged(this.#unchanged);
    // Writes that change nothing are tried again after the entries. If they were proposed, a flood
    // would always have an entry in flight.
    if (results === undefined) this.#proposeWrites();
    else this.#unchanged += results.length;
    if (this.#unchanged < this.#waiting.length) this.#schedule();
  }

  /** Tries the next waiting writes, up to `DRAFT_COST_MAX`. */
  #resultsIfUnchanged(from: number): readonly ResultColumns[] | undefined {
    let to = from;
    let left = DRAFT_COST_MAX;
    while (to < this.#waiting.length && (left -= this.#waiting[to]?.load.cost ?? 0) >= 0) to++;
    if (to === from && left < 0) return undefined;
    return resultsIfUnchanged(this.#waiting.slice(from, to), this.#deps);
  }

  #takeWaiting(count = this.#waiting.length): readonly PendingBatch[] {
    const taken = this.#waiting.splice(0, count);
    const { requests, operations } = loadOf(taken);
    this.#load.requests -= requests;
    this.#load.operations -= operations;
    this.#unchanged = 0;
    return taken;
  }

  /** Responds to the first waiting writes, which change nothing, as to reads. */
  async #confirm(results: readonly ResultColumns[]): Promise<void> {
    const { node, counts } = this.#deps;
    const term = this.#admittedTerm();
    if (term === undefined) {
      this.#rejectWaiting();
      return;
    }
    const writes = this.#takeWaiting(results.length);
    const load = loadOf(writes);
    this.#started(load, 0);
    const evidence = writes.map(({ request }) => request.evidence);
    const roundTrip = node.readIndex({ consistency: 'linearizable', evidence });
    const failure = await confirmTerm(term, roundTrip, this.#deps);
    this.#release(writes);
    this.#finished(load, 0);
    if (failure !== undefined) {
      failAll(writes, failure);
      return;
    }
    const position = node.commitPosition();
    for (const [at, write] of writes.entries()) {
      const columns = results[at] ?? fail(`write ${at} has no results`);
      counts.record(write.keyspace, write.request.batch.rows, columns.statuses);
      write.succeed(columns, position);
    }
  }

  /** Undefined if the term has changed. Its checks, such as that of the lineage, may no longer hold. */
  #admittedTerm(): Term | undefined {
    const term = this.#deps.stateMachine.leaderTerm;
    return term === this.#waiting[0]?.term ? term : undefined;
  }

  #rejectWaiting(): void {
    const writes = this.#takeWaiting();
    this.#release(writes);
    failAll(writes, notLeader(this.#deps.leader()));
  }

  async #evaluate(): Promise<void> {
    const round = this.#evaluations.startRound();
    if (round === undefined) return;
    for (const { keyspace, review } of round.unlocking) this.#adjustOvertaken(keyspace, review);
    const entries = round.isWriting ? 1 : 0;
    this.#started(round.load, entries);
    await round.done;
    this.#finished(round.load, entries);
  }

  /** A round precedes the writes that wait, which must not grant a lock to a token that it unlocks. */
  #adjustOvertaken(keyspace: string, review: WriteReview): void {
    for (const write of [...this.#waiting, ...this.#windows.heldIn(keyspace)]) {
      if (write.keyspace === keyspace && write.mayLock)
        write.rows = review.adjustOvertaken(write.rows);
    }
  }

  #started(load: Load, entries: number): void {
    this.#entriesInFlight += entries;
    this.pacer.started(load);
  }

  #finished(load: Load, entries: number): void {
    this.#entriesInFlight -= entries;
    this.pacer.finished(load, this.#waitingLoad());
    this.#schedule();
  }

  #proposeWrites(): void {
    if (this.#admittedTerm() === undefined) {
      this.#rejectWaiting();
      return;
    }
    let entry: PendingBatch[] = [];
    let operations = 0;
    let bytes = 0;
    for (const write of this.#takeWaiting()) {
      const writeBytes = write.load.bytes;
      const fits =
        operations + write.load.operations <= this.#deps.entryOperationsMax &&
        bytes + writeBytes <= ENTRY_BYTES_MAX;
      if (operations > 0 && !fits) {
        void this.#proposeEntry(entry);
        entry = [];
        operations = 0;
        bytes = 0;
      }
      entry.push(write);
      operations += write.load.operations;
      bytes += writeBytes;
    }
    if (entry.length > 0) void this.#proposeEntry(entry);
  }

  async #proposeEntry(writes: readonly PendingBatch[]): Promise<void> {
    const { apply, clock, expiry, leader, onLatency } = this.#deps;
    const load = loadOf(writes);
    const results = new Results(load.operations);
    const proposal: Proposal = { results, applied: false };
    const startedAt = clock.now();
    this.#started(load, 1);
    try {
      const applying = apply(() => ({ data: this.#encode(writes), context: proposal }));
      for (const write of writes) expiry.recordWrites(write.keyspace, write.load.operations);
      await applying;
    } catch (error) {
      const failure = failureOfWrite(error, leader());
      const rejected = failure.outcome === 'notProposed' ? writes : [];
      for (const { keyspace } of rejected) this.#deps.counts.recordRejection(keyspace, failure);
      failAll(writes, failure);
      return;
    } finally {
      this.#release(writes);
      this.#finished(load, 1);
    }
    if (!proposal.applied) {
      failAll(writes, RESULT_LOST);
      return;
    }
    onLatency?.(clock.now() - startedAt, load.operations);
    this.#turns.run('', () => {
      this.#distribute(writes, results);
    });
  }

  #encode(writes: readonly PendingBatch[]): Uint8Array {
    // The wall clock is read first, so that a pause before the stamp makes keys expire later.
    const wallTimeMs = Date.now();
    const { format } = this.#deps.stateMachine.state;
    return encodeWrites(
      this.#deps.groupClock.now(),
      writes.map(({ keyspace, rows: adjusted, request: { batch } }) => {
        const { transaction, writeId, requestId } = batch;
        const rows = withRelativeTimes(rowsForFormat(adjusted, format), wallTimeMs);
        // A resent batch may be logged with other rows, so its session must compare the rows that were sent.
        const fingerprint =
          batch.fingerprint ?? (rows === batch.rows ? undefined : fingerprintOf(batch));
        return { keyspace, rows, transaction, writeId, requestId, fingerprint };
      }),
    );
  }

  #distribute(writes: readonly PendingBatch[], results: Results): void {
    const { counts, expiry, node } = this.#deps;
    const position = node.commitPosition();
    expiry.endPendingReservations();
    let at = 0;
    for (const write of writes) {
      const columns = results.columns(at, write.load.operations);
      const { statuses } = columns;
      counts.record(write.keyspace, write.request.batch.rows, statuses);
      if (statuses[0] === REQUEST_TABLE_FULL || statuses.includes(MEMORY_FULL)) {
        expiry.hurry(write.keyspace);
      }
      const failure = BATCH_FAILURES.get(statuses[0]);
      if (failure === undefined) write.succeed(columns, position);
      else write.fail(failure);
      at += write.load.operations;
    }
  }
}

function failAll(writes: readonly PendingBatch[], failure: Failure): void {
  for (const write of writes) write.fail(failure);
}
