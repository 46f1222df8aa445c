import { connect, type AtomicClient } from '../../client/atomic-client.ts';
import type { ReadConsistency } from '../../client/api/call-types.ts';
import type { LoadTarget } from '../../server/cli/load/load.ts';

const CLIENTS = 4;
const TIMEOUT_MS = 1_000;
/** An exactly-once client retries its writes, so it needs a longer timeout. */
const EXACTLY_ONCE_TIMEOUT_MS = 4_000;
/**
 * Options of a client that stays with an unresponsive leader through most pauses and sends it
 * frequent reads.
 */
const STICKY = { stallMs: 10_000, timeoutMs: 300 };

/**
 * Distributes operations round-robin over several clients, each with its own connections and cached
 * leader.
 */
export class ClientPool implements LoadTarget, AsyncDisposable {
  readonly #clients: readonly [AtomicClient, ...AtomicClient[]];
  /**
   * Read-only client. It gets a stale read if a deposed leader resumes and responds without
   * checking its leadership.
   */
  readonly #sticky: AtomicClient;
  /** Each uses only one server, which forwards the calls unless it is the leader. */
  readonly #pinned: readonly AtomicClient[];
  readonly #consistency: ReadConsistency;
  #turn = 0;
  #reads = 0;

  constructor(servers: string, consistency: ReadConsistency) {
    this.#consistency = consistency;
    this.#sticky = connect({ servers, ...STICKY });
    const others = Array.from({ length: CLIENTS - 1 }, () =>
      connect({ servers, timeoutMs: TIMEOUT_MS, exactlyOnce: false }),
    );
    const numbering = { exactlyOnce: true, timeoutMs: EXACTLY_ONCE_TIMEOUT_MS };
    this.#clients = [connect({ servers, ...numbering }), ...others];
    this.#pinned = servers.split(',').map((server, at) => {
      const options = at % 2 === 0 ? numbering : { exactlyOnce: false, timeoutMs: TIMEOUT_MS };
      return connect({ servers: server, direct: false, ...options });
    });
  }

  /** The cached leader of one of the clients. */
  get leader(): string | undefined {
    return this.#next().leader;
  }

  get(id: bigint): Promise<bigint> {
    this.#reads++;
    const reader = this.#reads % CLIENTS === 0 ? this.#sticky : this.#next();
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

  /** Returns the client for the next call on a named counter. Half of them go to any member. */
  readonly named = (): AtomicClient => {
    const at = Math.floor(Math.random() * 2 * this.#pinned.length);
    return this.#pinned[at] ?? this.#next();
  };

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      [this.#sticky, ...this.#clients, ...this.#pinned].map((client) => client.close()),
    );
  }

  #next(): AtomicClient {
    this.#turn++;
    return this.#clients[this.#turn % CLIENTS] ?? this.#clients[0];
  }
}
