import { DONE, KEY_ABSENT, NO_TTL, type ResultColumns } from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import { FIELD_BYTES, type Rows } from '../../../proto/counters/rows.ts';
import { readWord, writeSigned, writeWord } from '../../../proto/counters/words.ts';
import type { ReadConsistency } from '../../raft/index.ts';
import type { CounterMap } from '../state/counter-map.ts';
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
  respondFrom(counters: CounterMap): number {
    if (this.#notified) return 0;
    this.#finish();
    const results = readRows(this.#request.rows, counters);
    this.#request.succeeded(results);
    return results.statuses.length;
  }

  #finish(): void {
    this.#notified = true;
    this.#deps.admission.releaseRead(this.#request.rows.count);
    this.#deps.deadlines.remove(this);
  }
}

function readRows({ bytes, count }: Rows, counters: CounterMap): ResultColumns {
  const values = new Uint8Array(count * FIELD_BYTES);
  const ttls = new Uint8Array(count * FIELD_BYTES);
  const row = new RowReader(bytes);
  for (let at = 0; row.next(); at += FIELD_BYTES) {
    const exists =
      !row.hasName && counters.find(readWord(bytes, row.keyAt), readWord(bytes, row.keyAt + 4));
    writeSigned(ttls, at, exists ? NO_TTL : KEY_ABSENT);
    if (!exists) continue;
    writeWord(values, at, counters.valueLow);
    writeWord(values, at + 4, counters.valueHigh);
  }
  return { statuses: new Uint8Array(count).fill(DONE), values, ttls };
}
