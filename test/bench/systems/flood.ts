import { setTimeout as pause } from 'node:timers/promises';
import { credentials, status, type ClientDuplexStream } from '@grpc/grpc-js';
import { EXCHANGE } from '../../../proto/model/operation-kind.ts';
import { Latencies } from '../../../client/testing/latencies.ts';
import {
  AtomicServiceClient,
  OperationBatch,
  type BatchResult,
  type SessionRequest,
  type SessionResponse,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import { eventually } from '../../cluster/environment/wait.ts';
import { HANG_GUARD_MS } from './target.ts';

const CONNECTIONS = 16;
const BATCH_OPERATIONS = 256;
/** What our client has under way at most. */
const MESSAGE_BATCHES = 32;
const BUSY: number = status.RESOURCE_EXHAUSTED;

export type FloodPlan = {
  readonly durationMs: number;
  /** Writes that are due each second, whatever became of those before. */
  readonly perSecond: number;
  /** No more than so many are unanswered. */
  readonly inFlight: number;
};

/** Rates are writes a second. */
export type FloodOutcome = {
  readonly answered: number;
  /** With RESOURCE_EXHAUSTED. */
  readonly refused: number;
  /** Of those that were answered. */
  readonly p99Us: number;
  /** Batches that ended in any other way, and connections that broke. */
  readonly failures: number;
};

type Connection = {
  readonly client: AtomicServiceClient;
  readonly call: ClientDuplexStream<SessionRequest, SessionResponse>;
  readonly batch: OperationBatch;
  isFull: boolean;
};

/**
 * Writes to a leader as many clients together would. Our own client cannot overload one: it costs more than the
 * server does, bounds what it has under way and backs off. This sends batches that were made once, repeats
 * nothing, and drops what is due while no connection takes it.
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
  /** When each unanswered batch was sent, by its number. */
  readonly #sentAt = new Map<number, number>();
  readonly #latencies = new Latencies();
  #number = 0;
  #dueBatches = 0;
  #answered = 0;
  #refused = 0;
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
    const rates = { answered: rate(this.#answered), refused: rate(this.#refused) };
    const isOver = () => Promise.resolve(this.#sentAt.size === 0 || this.#failures > 0);
    await eventually('each batch is answered or refused', isOver, HANG_GUARD_MS);
    return { ...rates, p99Us: this.#latencies.summary().p99Us, failures: this.#failures };
  }

  [Symbol.dispose](): void {
    for (const { client, call } of this.#connections) {
      call.cancel();
      client.close();
    }
  }

  /** Shares what is due out over the connections that take more. */
  #send(): void {
    const room = this.#plan.inFlight / BATCH_OPERATIONS - this.#sentAt.size;
    let left = Math.ceil(Math.min(room, this.#dueBatches));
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
      this.#answered++;
      this.#latencies.record(performance.now() - (this.#sentAt.get(number) ?? 0));
    } else if (failure.status === BUSY) this.#refused++;
    else this.#failures++;
    this.#sentAt.delete(number);
  }
}

/** Exchanges of counters that no other connection writes. */
function batchOf(connection: number): OperationBatch {
  const first = connection * BATCH_OPERATIONS;
  const ids = BigInt64Array.from({ length: BATCH_OPERATIONS }, (_, at) => BigInt(first + at));
  const column = new Uint8Array(ids.buffer);
  const kinds = new Uint8Array(BATCH_OPERATIONS).fill(EXCHANGE);
  return {
    ...OperationBatch.decode(new Uint8Array(0)),
    kinds,
    ids: column,
    expectedValues: column,
    newValues: column,
  };
}
