import { setTimeout as pause } from 'node:timers/promises';
import { credentials, status, type ClientDuplexStream } from '@grpc/grpc-js';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { Latencies } from '../../../server/cli/load/latencies.ts';
import {
  AtomicServiceClient,
  OperationBatch,
  type BatchResult,
  type SessionRequest,
  type SessionResponse,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { HANG_GUARD_MS } from './target.ts';

const CONNECTIONS = 16;
const BATCH_OPERATIONS = 256;
/** Maximum number of batches per message. */
const MESSAGE_BATCHES = 32;
const BUSY: number = status.RESOURCE_EXHAUSTED;

export type FloodPlan = {
  readonly durationMs: number;
  /** Offered writes per second, regardless of responses. */
  readonly perSecond: number;
  /** Maximum number of writes in flight. */
  readonly inFlight: number;
};

/** Rates are in writes per second. */
export type FloodOutcome = {
  readonly completed: number;
  /** Rejected with RESOURCE_EXHAUSTED. */
  readonly rejected: number;
  /** Latency of the completed writes. */
  readonly p99Us: number;
  /** Number of batches with any other error, plus broken connections. */
  readonly failures: number;
};

type Connection = {
  readonly client: AtomicServiceClient;
  readonly call: ClientDuplexStream<SessionRequest, SessionResponse>;
  readonly batch: OperationBatch;
  isFull: boolean;
};

/**
 * Sends writes to a leader at the rate of many clients. Our client cannot overload a server: it
 * uses more CPU than the server, limits its requests in flight and backs off. This function sends
 * prebuilt batches, never retries, and drops writes that are due while all connections are full.
 */
export async function flood(
  port: number,
  plan: FloodPlan,
  stop: AbortSignal,
): Promise<FloodOutcome> {
  using writers = new Writers(plan);
  for (let made = 0; made < CONNECTIONS; made++) writers.connect(port);
  return await writers.run(stop);
}

class Writers implements Disposable {
  readonly #plan: FloodPlan;
  readonly #connections: Connection[] = [];
  /** Send time of each pending batch, by batch number. */
  readonly #sentAt = new Map<number, number>();
  readonly #latencies = new Latencies();
  #number = 0;
  #dueBatches = 0;
  #completed = 0;
  #rejected = 0;
  #failures = 0;

  constructor(plan: FloodPlan) {
    this.#plan = plan;
  }

  connect(port: number): void {
    // Without a local pool, grpc-js would put all clients on one connection.
    const client = new AtomicServiceClient(`127.0.0.1:${port}`, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
    });
    const call = client.session();
    const connection = { client, call, batch: batchOf(this.#connections.length), isFull: false };
    this.#connections.push(connection);
    call.on('data', ({ results }: SessionResponse) => {
      for (const result of results) this.#count(result);
      this.#send();
    });
    call.on('drain', () => {
      connection.isFull = false;
    });
    // The status event follows every error and counts it.
    call.on('error', () => undefined);
    call.on('status', () => {
      this.#failures++;
    });
  }

  async run(stop: AbortSignal): Promise<FloodOutcome> {
    const start = performance.now();
    let now = start;
    while (now - start < this.#plan.durationMs && !stop.aborted) {
      const before = now;
      await pause(1);
      now = performance.now();
      this.#dueBatches = (((now - before) / 1_000) * this.#plan.perSecond) / BATCH_OPERATIONS;
      this.#send();
    }
    this.#dueBatches = 0;
    const rate = (batches: number): number =>
      Math.round((batches * BATCH_OPERATIONS * 1_000) / (now - start));
    const rates = { completed: rate(this.#completed), rejected: rate(this.#rejected) };
    const isOver = () => Promise.resolve(this.#sentAt.size === 0 || this.#failures > 0);
    await eventually('every batch is completed or rejected', isOver, HANG_GUARD_MS);
    return { ...rates, p99Us: this.#latencies.summary().p99Us, failures: this.#failures };
  }

  [Symbol.dispose](): void {
    for (const { client, call } of this.#connections) {
      call.cancel();
      client.close();
    }
  }

  /** Sends the batches that are due over the connections that are not full. */
  #send(): void {
    const capacity = this.#plan.inFlight / BATCH_OPERATIONS - this.#sentAt.size;
    let left = Math.ceil(Math.min(capacity, this.#dueBatches));
    const now = performance.now();
    for (const connection of this.#connections) {
      while (left > 0 && !connection.isFull) {
        const batches = Array.from({ length: Math.min(left, MESSAGE_BATCHES) }, () => ({
          ...connection.batch,
          number: ++this.#number,
        }));
        for (const { number } of batches) this.#sentAt.set(number, now);
        left -= batches.length;
        this.#dueBatches -= batches.length;
        connection.isFull = !connection.call.write({ batches });
      }
    }
  }

  #count({ number, failure }: BatchResult): void {
    if (failure === undefined) {
      this.#completed++;
      this.#latencies.record(performance.now() - (this.#sentAt.get(number) ?? 0));
    } else if (failure.status === BUSY) this.#rejected++;
    else this.#failures++;
    this.#sentAt.delete(number);
  }
}

/** Returns a batch of exchanges on counters that no other connection writes. */
function batchOf(connection: number): OperationBatch {
  const first = connection * BATCH_OPERATIONS;
  const keys = Array.from({ length: BATCH_OPERATIONS }, (_, at) => BigInt(first + at));
  const rows = encodeRows(keys.map((key) => ({ type: 'exchange', key, value: key })));
  return OperationBatch.create({ operations: rows.bytes });
}
