import type { ReadConsistency } from '../../raft/index.ts';
import { Results, DONE, type ResultColumns } from '../state/results.ts';
import type { CounterMap } from '../state/counter-map.ts';
import { INT64_BYTES } from '../state/int64.ts';
import type { BatcherDependencies, BatchRequest } from './batching.ts';
import type { Waiting } from './deadlines.ts';
import { DEADLINE_PASSED, failureOfRead, type Failure } from '../grpc/failure.ts';

/** A batch of reads from one client. */
export type ReadRequest = BatchRequest & {
  /** An int64 column. */
  readonly ids: Uint8Array;
  readonly consistency: ReadConsistency;
};

/** Confirms all reads of one event loop turn with a single ReadIndex (dissertation §6.4). */
export class ReadBatcher {
  readonly #deps: BatcherDependencies;
  readonly #turn: Record<ReadConsistency, PendingRead[]> = {
    linearizable: [],
    lease: [],
    member: [],
  };

  constructor(deps: BatcherDependencies) {
    this.#deps = deps;
  }

  /** Queues an admitted request. */
  add(request: ReadRequest): void {
    const { consistency } = request;
    if (this.#turn[consistency].length === 0) {
      this.#deps.clock.afterPendingInput(() => {
        void this.#confirm(consistency);
      });
    }
    this.#turn[consistency].push(new PendingRead(request, this.#deps));
  }

  async #confirm(consistency: ReadConsistency): Promise<void> {
    const { node, stateMachine, clock, leader, onLatency } = this.#deps;
    const reads = this.#turn[consistency];
    this.#turn[consistency] = [];
    const startedAt = clock.now();
    try {
      await node.readIndex({ consistency });
    } catch (error) {
      // Any member can serve a `member` read, so do not redirect the client to the leader.
      const failure = failureOfRead(error, consistency === 'member' ? undefined : leader());
      for (const read of reads) read.fail(failure);
      return;
    }
    const { counters } = stateMachine.state;
    let operations = 0;
    for (const read of reads) operations += read.respondFrom(counters);
    onLatency?.(clock.now() - startedAt, operations);
  }
}

/** An in-flight read request. It notifies its client exactly once. */
class PendingRead implements Waiting {
  readonly #request: ReadRequest;
  readonly #deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>;
  #notified = false;

  constructor(request: ReadRequest, deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>) {
    this.#request = request;
    this.#deps = deps;
    deps.deadlines.add(this);
  }

  get deadline(): number {
    return this.#request.deadline;
  }

  readonly expire = (): void => {
    this.fail(DEADLINE_PASSED);
  };

  fail(failure: Failure): void {
    if (this.#notified) return;
    this.#finish();
    this.#request.failed(failure);
  }

  /** Responds with the current counter values and returns the number of reads served. */
  respondFrom(counters: CounterMap): number {
    if (this.#notified) return 0;
    this.#finish();
    const results = readColumn(this.#request.ids, counters);
    this.#request.succeeded(results);
    return results.statuses.length;
  }

  #finish(): void {
    this.#notified = true;
    this.#deps.admission.releaseRead(this.#request.ids);
    this.#deps.deadlines.remove(this);
  }
}

function readColumn(ids: Uint8Array, counters: CounterMap): ResultColumns {
  const count = ids.length / INT64_BYTES;
  const view = new DataView(ids.buffer, ids.byteOffset, ids.byteLength);
  const results = new Results(count);
  for (let at = 0; at < count; at++) {
    counters.find(view.getInt32(at * 8, true), view.getInt32(at * 8 + 4, true));
    results.set(at, DONE, counters.valueLow, counters.valueHigh);
  }
  return results;
}
