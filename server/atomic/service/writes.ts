import {
  MEMORY_FULL,
  REQUEST_ID_REUSED as ID_REUSED,
  REQUEST_TABLE_FULL as TABLE_FULL,
  SEQUENCE_REUSED as NUMBERS_REUSED,
  SESSION_UNKNOWN,
  WINDOW_EXCEEDED as BEYOND_WINDOW,
  type ResultColumns,
} from '../../../proto/counters/results.ts';
import type { CommitPosition, Term } from '../../raft/index.ts';
import { Results } from '../state/results.ts';
import { encodeWrites } from '../state/command.ts';
import { fingerprintOf } from '../state/fingerprint.ts';
import type { WriteBatch } from '../../../proto/counters/write-batch.ts';
import type { Proposal } from '../proposal.ts';
import { withRelativeTimes } from './absolute-times.ts';
import { batchBytes } from './admission.ts';
import { BatchPacer } from './batch-pacer.ts';
import type { BatcherDependencies } from './batching.ts';
import type { WriteCall } from '../../../proto/counters/service.ts';
import type { Link } from '../../../proto/model/linked-list.ts';
import type { Load } from '../../../proto/session/lane.ts';
import type { ServiceNode } from './service-node.ts';
import type { Waiting } from './deadlines.ts';
import {
  REQUEST_ID_REUSED,
  REQUEST_TABLE_FULL,
  RESULT_LOST,
  SEQUENCE_REUSED,
  SESSION_EXPIRED,
  WINDOW_EXCEEDED,
  WRITE_TIMED_OUT,
  failureOfWrite,
  notLeader,
} from './failures.ts';
import type { Failure } from '../../../proto/counters/failure.ts';

/** Bytes of batches in one entry. A larger batch is not split; it gets an entry of its own. */
const ENTRY_BYTES_MAX = 512 * 1024;

/** The failures for the statuses that apply to a whole batch. */
const BATCH_FAILURES: ReadonlyMap<number | undefined, Failure> = new Map([
  [SESSION_UNKNOWN, SESSION_EXPIRED],
  [NUMBERS_REUSED, SEQUENCE_REUSED],
  [BEYOND_WINDOW, WINDOW_EXCEEDED],
  [ID_REUSED, REQUEST_ID_REUSED],
  [TABLE_FULL, REQUEST_TABLE_FULL],
]);

export type WriteBatcherDependencies = BatcherDependencies & {
  readonly apply: ServiceNode['apply'];
  readonly entryOperationsMax: number;
};

/** Combines the writes of all clients into log entries; see `BatchPacer`. */
export class WriteBatcher {
  readonly #deps: WriteBatcherDependencies;
  readonly #pacer: BatchPacer;
  #waiting: PendingWrite[] = [];
  #operationsWaiting = 0;
  /** The term in which the oldest waiting write was admitted. */
  #waitingTerm: Term | undefined;

  constructor(deps: WriteBatcherDependencies) {
    this.#deps = deps;
    this.#pacer = new BatchPacer(deps.clock, () => {
      this.#propose();
    });
  }

  /** Queues an admitted request. */
  add(request: WriteCall): void {
    if (this.#waiting.length === 0) this.#waitingTerm = this.#deps.stateMachine.leaderTerm;
    this.#waiting.push(new PendingWrite(request, this.#deps));
    this.#operationsWaiting += request.batch.rows.count;
    this.#pacer.schedule(this.#waitingLoad());
  }

  #waitingLoad(): Load {
    return { requests: this.#waiting.length, operations: this.#operationsWaiting };
  }

  #propose(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#operationsWaiting = 0;
    let entry: PendingWrite[] = [];
    let operations = 0;
    let bytes = 0;
    for (const write of waiting) {
      const writeBytes = batchBytes(write.batch);
      const fits =
        operations + write.operations <= this.#deps.entryOperationsMax &&
        bytes + writeBytes <= ENTRY_BYTES_MAX;
      if (operations > 0 && !fits) {
        void this.#proposeEntry(entry, operations);
        entry = [];
        operations = 0;
        bytes = 0;
      }
      entry.push(write);
      operations += write.operations;
      bytes += writeBytes;
    }
    if (entry.length > 0) void this.#proposeEntry(entry, operations);
  }

  async #proposeEntry(writes: readonly PendingWrite[], operations: number): Promise<void> {
    const { apply, stateMachine, clock, leader, onLatency } = this.#deps;
    const term = stateMachine.leaderTerm;
    // The checks of an earlier term, such as that of the lineage, may no longer hold.
    if (term === undefined || term !== this.#waitingTerm) {
      failAll(writes, notLeader(leader()));
      return;
    }
    const results = new Results(operations);
    const proposal: Proposal = { results, applied: false };
    const data = this.#encode(writes);
    const startedAt = clock.now();
    const load = { requests: writes.length, operations };
    this.#pacer.started(load);
    try {
      const applying = apply({ data, context: proposal });
      this.#deps.expiry.recordWrites(operations);
      await applying;
    } catch (error) {
      const failure = failureOfWrite(error, leader());
      if (failure.outcome === 'notProposed')
        this.#deps.counts.recordRejection(failure, writes.length);
      failAll(writes, failure);
      return;
    } finally {
      this.#pacer.finished(load, this.#waitingLoad());
      this.#pacer.schedule(this.#waitingLoad());
    }
    if (!proposal.applied) {
      failAll(writes, RESULT_LOST);
      return;
    }
    onLatency?.(clock.now() - startedAt, operations);
    this.#distribute(writes, results);
  }

  #encode(writes: readonly PendingWrite[]): Uint8Array {
    // The wall clock is read first, so that a pause before the stamp makes keys expire later.
    const wallTimeMs = Date.now();
    return encodeWrites(
      this.#deps.groupClock.now(),
      writes.map(({ batch }) => {
        const rows = withRelativeTimes(batch.rows, wallTimeMs);
        // A resent batch gets other TTLs, so its session must compare the rows that were sent.
        return rows === batch.rows ? batch : { ...batch, rows, fingerprint: fingerprintOf(batch) };
      }),
    );
  }

  #distribute(writes: readonly PendingWrite[], results: Results): void {
    const { counts, expiry, node } = this.#deps;
    const position = node.commitPosition();
    let at = 0;
    for (const write of writes) {
      const columns = results.columns(at, write.operations);
      const { statuses } = columns;
      counts.record(write.batch.rows, statuses);
      if (statuses[0] === TABLE_FULL || statuses.includes(MEMORY_FULL)) expiry.hurry();
      const failure = BATCH_FAILURES.get(statuses[0]);
      if (failure === undefined) write.succeed(columns, position);
      else write.fail(failure);
      at += write.operations;
    }
  }
}

/**
 * An in-flight write request. It notifies its client exactly once, even if it completes after its
 * deadline.
 */
class PendingWrite implements Waiting {
  readonly #request: WriteCall;
  readonly #deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>;
  readonly #deadlineLink: Link<Waiting>;
  #notified = false;

  constructor(request: WriteCall, deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>) {
    this.#request = request;
    this.#deps = deps;
    this.#deadlineLink = deps.deadlines.add(this);
  }

  get batch(): WriteBatch {
    return this.#request.batch;
  }

  get operations(): number {
    return this.#request.batch.rows.count;
  }

  get deadline(): number {
    return this.#request.deadline;
  }

  /** Reports a timeout but keeps the admitted capacity, because the entry is still in flight. */
  readonly expire = (): void => {
    this.#notified = true;
    this.#request.failed(WRITE_TIMED_OUT);
  };

  succeed(results: ResultColumns, position: CommitPosition | undefined): void {
    this.#finish();
    if (!this.#notified) this.#request.succeeded(results, position);
  }

  fail(failure: Failure): void {
    this.#finish();
    if (!this.#notified) this.#request.failed(failure);
  }

  #finish(): void {
    this.#deps.admission.releaseWrite(this.#request.batch);
    this.#deps.deadlines.remove(this.#deadlineLink);
  }
}

function failAll(writes: readonly PendingWrite[], failure: Failure): void {
  for (const write of writes) write.fail(failure);
}
