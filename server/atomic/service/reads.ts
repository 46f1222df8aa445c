import type { ReadConsistency } from '../../raft/index.ts';
import type { Counters } from '../state/counters.ts';
import type { BatcherDependencies } from './batching.ts';
import type { ReadCall } from './counter-service.ts';
import type { Waiting } from './deadlines.ts';
import { DEADLINE_PASSED, failureOfRead, type Failure } from '../grpc/failure.ts';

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
  add(request: ReadCall): void {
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
  readonly #request: ReadCall;
  readonly #deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>;
  #notified = false;

  constructor(request: ReadCall, deps: Pick<BatcherDependencies, 'admission' | 'deadlines'>) {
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
  respondFrom(counters: Counters): number {
    if (this.#notified) return 0;
    this.#finish();
    const { results } = counters.read(this.#request.rows, 0);
    this.#request.succeeded(results);
    return results.statuses.length;
  }

  #finish(): void {
    this.#notified = true;
    this.#deps.admission.releaseRead(this.#request.rows.count);
    this.#deps.deadlines.remove(this);
  }
}
