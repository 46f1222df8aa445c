import { SESSION_UNKNOWN, type ResultColumns } from '../../../proto/counters/results.ts';
import { Results } from '../state/results.ts';
import { encodeBatch, type WriteColumns } from '../state/command.ts';
import type { Proposal } from '../proposal.ts';
import type { BatcherDependencies } from './batching.ts';
import type { Call } from './counter-service.ts';
import type { Waiting } from './deadlines.ts';
import {
  RESULT_LOST,
  SESSION_EXPIRED,
  WRITE_TIMED_OUT,
  failureOfWrite,
  notLeader,
  type Failure,
} from '../grpc/failure.ts';

const NO_BYTES = new Uint8Array(0);

/** A batch of writes from one client. */
type WriteRequest = Call<ResultColumns> & { readonly columns: WriteColumns };

export type WriteBatcherDependencies = BatcherDependencies & {
  readonly checkTerm: boolean;
  readonly entryOperationsMax: number;
};

/** Combines the writes of all clients in one event loop turn into one log entry. */
export class WriteBatcher {
  readonly #deps: WriteBatcherDependencies;
  #turn: PendingWrite[] = [];

  constructor(deps: WriteBatcherDependencies) {
    this.#deps = deps;
  }

  /** Queues an admitted request, which is proposed at the end of the turn. */
  add(request: WriteRequest): void {
    if (this.#turn.length === 0) {
      this.#deps.clock.afterPendingInput(() => {
        this.#propose();
      });
    }
    this.#turn.push(new PendingWrite(request, this.#deps));
  }

  #propose(): void {
    const turn = this.#turn;
    this.#turn = [];
    let entry: PendingWrite[] = [];
    let operations = 0;
    for (const write of turn) {
      if (operations > 0 && operations + write.operations > this.#deps.entryOperationsMax) {
        void this.#proposeEntry(entry, operations);
        entry = [];
        operations = 0;
      }
      entry.push(write);
      operations += write.operations;
    }
    if (entry.length > 0) void this.#proposeEntry(entry, operations);
  }

  async #proposeEntry(writes: readonly PendingWrite[], operations: number): Promise<void> {
    const { node, stateMachine, clock, leader, checkTerm, onLatency } = this.#deps;
    const term = stateMachine.leaderTerm;
    if (term === undefined) {
      failAll(writes, notLeader(leader()));
      return;
    }
    const results = new Results(operations);
    const proposal: Proposal = { results, applied: false };
    const data = encodeBatch(writes.map((write) => write.columns));
    const startedAt = clock.now();
    try {
      const expected = checkTerm ? { expectedTerm: term } : {};
      await node.apply({ data, context: proposal, ...expected });
    } catch (error) {
      failAll(writes, failureOfWrite(error, leader()));
      return;
    }
    if (!proposal.applied) {
      failAll(writes, RESULT_LOST);
      return;
    }
    onLatency?.(clock.now() - startedAt, operations);
    distribute(writes, results);
  }
}

/**
 * An in-flight write request. It notifies its client exactly once, even if it completes after its
 * deadline.
 */
class PendingWrite implements Waiting {
  readonly #request: WriteRequest;
  readonly #deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>;
  #notified = false;

  constructor(request: WriteRequest, deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>) {
    this.#request = request;
    this.#deps = deps;
    deps.deadlines.add(this);
  }

  get columns(): WriteColumns {
    return this.#request.columns;
  }

  get operations(): number {
    return this.#request.columns.kinds.length;
  }

  get deadline(): number {
    return this.#request.deadline;
  }

  /** Reports a timeout but keeps the admitted capacity, because the entry is still in flight. */
  readonly expire = (): void => {
    this.#notified = true;
    this.#request.failed(WRITE_TIMED_OUT);
  };

  succeed(results: ResultColumns): void {
    this.#finish();
    if (!this.#notified) this.#request.succeeded(results);
  }

  fail(failure: Failure): void {
    this.#finish();
    if (!this.#notified) this.#request.failed(failure);
  }

  #finish(): void {
    this.#deps.admission.releaseWrite(this.#request.columns);
    this.#deps.deadlines.remove(this);
  }
}

function failAll(writes: readonly PendingWrite[], failure: Failure): void {
  for (const write of writes) write.fail(failure);
}

function distribute(writes: readonly PendingWrite[], results: Results): void {
  let at = 0;
  for (const write of writes) {
    if (results.statuses[at] === SESSION_UNKNOWN) write.fail(SESSION_EXPIRED);
    else {
      const { statuses, values } = results.columns(at, write.operations);
      write.succeed({ statuses, values, ttls: NO_BYTES });
    }
    at += write.operations;
  }
}
