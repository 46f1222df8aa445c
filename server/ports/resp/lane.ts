import type { ResultColumns } from '../../../proto/counters/results.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import type { RowOperation } from '../../../proto/counters/operation.ts';
import type { Rows } from '../../../proto/counters/rows.ts';
import { messageOf } from '../../../proto/model/error.ts';
import { DEADLINE_PASSED, invalid, type Failure } from '../../../proto/counters/failure.ts';
import { BatchPacer, type Load } from '../../atomic/service/batch-pacer.ts';
import type { Call } from '../../../proto/counters/service.ts';
import type { Clock } from '../../raft/index.ts';

/** One connection's batch. Either `succeeded` or `failed` is called, exactly once. */
export type Submission = {
  readonly operations: readonly RowOperation[];
  /** Milliseconds on the service's clock. */
  readonly deadline: number;
  /** The batch's results start at `at`. */
  readonly succeeded: (results: ResultColumns, at: number) => void;
  readonly failed: (failure: Failure) => void;
};

/**
 * Batches are merged only if their deadlines are this close, because a call has the earliest of
 * them.
 */
export const DEADLINE_SPREAD_MS_MAX = 250;
/** A batch with less time is not sent, because "not applied" is more useful than an unknown outcome. */
const CALL_MS_MIN = 200;
/** A call has a large fixed cost, so under load it is faster to let the next one grow. */
const CALLS_IN_FLIGHT_MAX = 2;
/** How often the deadlines of waiting batches are checked. */
const SWEEP_INTERVAL_MS = 20;

type Send = (rows: Rows, call: Call<ResultColumns>) => void;

/**
 * Merges the batches that connections submit within one event loop turn, or while earlier calls are
 * in flight, into one call. Many connections with one command each then cost as little as one
 * connection with a pipeline.
 */
export class Lane {
  readonly #clock: Clock;
  readonly #send: Send;
  readonly #operationsMax: number;
  readonly #pacer: BatchPacer;
  #waiting: Submission[] = [];
  #operationsWaiting = 0;
  #inFlight = 0;
  #isSweepScheduled = false;

  /** @param operationsMax - the size of a call. A larger batch gets a call of its own. */
  constructor(clock: Clock, operationsMax: number, send: Send) {
    this.#clock = clock;
    this.#operationsMax = operationsMax;
    this.#send = send;
    this.#pacer = new BatchPacer(clock, this.#flush);
  }

  get operationsWaiting(): number {
    return this.#operationsWaiting;
  }

  submit(submission: Submission): void {
    this.#waiting.push(submission);
    this.#operationsWaiting += submission.operations.length;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#waiting.length === 0) return;
    if (this.#inFlight < CALLS_IN_FLIGHT_MAX) {
      this.#pacer.schedule(this.#waitingLoad());
    } else {
      if (!this.#isSweepScheduled) this.#clock.after(SWEEP_INTERVAL_MS, this.#sweep);
      this.#isSweepScheduled = true;
    }
  }

  #waitingLoad(): Load {
    return { requests: this.#waiting.length, operations: this.#operationsWaiting };
  }

  /** Sends one call per turn, so that calls that fail at once cannot occupy the event loop. */
  readonly #flush = (): void => {
    this.#failLate();
    const { merged, deadline } = this.#takeMerged();
    if (merged.length > 0) this.#call(merged, deadline);
    this.#schedule();
  };

  readonly #sweep = (): void => {
    this.#failLate();
    this.#isSweepScheduled = false;
    this.#schedule();
  };

  #failLate(): void {
    const limit = this.#clock.now() + CALL_MS_MIN;
    const late = this.#waiting.filter(({ deadline }) => deadline <= limit);
    if (late.length === 0) return;
    this.#waiting = this.#waiting.filter(({ deadline }) => deadline > limit);
    for (const { operations } of late) this.#operationsWaiting -= operations.length;
    for (const submission of late) submission.failed(DEADLINE_PASSED);
  }

  /** Removes the oldest batch and all that can share its call. */
  #takeMerged(): { merged: Submission[]; deadline: number } {
    const merged: Submission[] = [];
    const others: Submission[] = [];
    let operations = 0;
    let deadline = Infinity;
    for (const submission of this.#waiting) {
      const [first] = merged;
      const total = operations + submission.operations.length;
      if (first === undefined || (total <= this.#operationsMax && canMerge(first, submission))) {
        merged.push(submission);
        operations = total;
        deadline = Math.min(deadline, submission.deadline);
      } else {
        others.push(submission);
      }
    }
    this.#waiting = others;
    this.#operationsWaiting -= operations;
    return { merged, deadline };
  }

  #call(merged: readonly Submission[], deadline: number): void {
    const operations: RowOperation[] = [];
    for (const submission of merged) {
      for (const operation of submission.operations) operations.push(operation);
    }
    let rows: Rows;
    try {
      rows = encodeRows(operations);
    } catch (thrown) {
      // Only a bug in a command can cause this, and nothing has been sent, so the member continues.
      const failure = invalid(`the server cannot encode a command: ${messageOf(thrown)}`);
      for (const submission of merged) submission.failed(failure);
      return;
    }
    const load = { requests: merged.length, operations: operations.length };
    const finish = (): void => {
      this.#inFlight--;
      this.#pacer.finished(load, this.#waitingLoad());
    };
    this.#inFlight++;
    this.#pacer.started(load);
    this.#send(rows, {
      deadline,
      succeeded: (results) => {
        finish();
        let at = 0;
        for (const submission of merged) {
          submission.succeeded(results, at);
          at += submission.operations.length;
        }
        this.#schedule();
      },
      failed: (failure) => {
        finish();
        for (const submission of merged) submission.failed(failure);
        this.#schedule();
      },
    });
  }
}

function canMerge(first: Submission, other: Submission): boolean {
  return Math.abs(first.deadline - other.deadline) <= DEADLINE_SPREAD_MS_MAX;
}
