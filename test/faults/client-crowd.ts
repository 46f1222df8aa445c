import { connect, type AtomicClient } from '../../client/atomic-client.ts';
import type { ReadConsistency } from '../../client/pipeline/operation.ts';
import type { LoadTarget } from '../../client/testing/load.ts';

const CLIENTS = 4;
const TIMEOUT_MS = 1_000;
/** One that numbers its writes repeats them, which takes its time. */
const EXACTLY_ONCE_TIMEOUT_MS = 4_000;
/** One that stays with a silent leader for as long as most pauses take, and asks it often. */
const LOYAL = { stallMs: 10_000, timeoutMs: 300 };

/** Several clients that take turns: each has connections, and a leader that it believes in. */
export class ClientCrowd implements LoadTarget, AsyncDisposable {
  readonly #clients: readonly [AtomicClient, ...AtomicClient[]];
  /** Only reads: a leader that wakes up and answers it at once shows it the past. */
  readonly #loyal: AtomicClient;
  readonly #consistency: ReadConsistency;
  #turn = 0;
  #reads = 0;

  constructor(servers: string, consistency: ReadConsistency) {
    this.#consistency = consistency;
    this.#loyal = connect({ servers, ...LOYAL });
    const others = Array.from({ length: CLIENTS - 1 }, () =>
      connect({ servers, timeoutMs: TIMEOUT_MS }),
    );
    const numbering = { exactlyOnce: true, timeoutMs: EXACTLY_ONCE_TIMEOUT_MS };
    this.#clients = [connect({ servers, ...numbering }), ...others];
  }

  /** The leader that one of them follows. */
  get leader(): string | undefined {
    return this.#next().leader;
  }

  get(id: bigint): Promise<bigint> {
    this.#reads++;
    const reader = this.#reads % CLIENTS === 0 ? this.#loyal : this.#next();
    return reader.get(id, { consistency: this.#consistency });
  }

  exchange(id: bigint, value: bigint): Promise<bigint> {
    return this.#next().exchange(id, value);
  }

  compareExchange(
    ...call: Parameters<LoadTarget['compareExchange']>
  ): ReturnType<LoadTarget['compareExchange']> {
    return this.#next().compareExchange(...call);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#loyal, ...this.#clients].map((client) => client.close()));
  }

  #next(): AtomicClient {
    this.#turn++;
    return this.#clients[this.#turn % CLIENTS] ?? this.#clients[0];
  }
}
