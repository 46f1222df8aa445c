import { performance } from 'node:perf_hooks';
import type { ConnectionPool } from '../connection/connection-pool.ts';

/**
 * One address may be a load balancer in front of members that are changing to TLS. Each fault stands
 * for two connections, the client's and the check's, so this many make a good member unlikely.
 */
const FAULTS_IN_A_ROW = 16;
/** A fault or a response says nothing about the present after this long. */
const RECENT_MS = 3_000;
/** Longer than a channel's backoff. Checks could otherwise take every other turn of a load balancer. */
const CHECK_PAUSE_MS = 1_000;

export type TlsFaultsOptions = {
  readonly pool: Pick<ConnectionPool, 'tlsFaultOf' | 'dropIfFailed'>;
  /** The addresses that the client was given. */
  readonly given: readonly string[];
  /** Called if no server has ever responded, and TLS keeps failing at every address. */
  readonly onHopeless: (cause: string) => void;
};

/**
 * Finds out whether TLS is why a client reaches no server. A client that has worked keeps trying
 * even so, because its CA file or the servers' certificates may be about to change.
 */
export class TlsFaults {
  readonly #options: TlsFaultsOptions;
  /** The latest fault of each address since the last good sign. Times are from `performance.now()`. */
  readonly #faults = new Map<string, { readonly cause: string; readonly at: number }>();
  readonly #nextCheckAt = new Map<string, number>();
  #inARow = 0;
  #respondedAt = -Infinity;

  constructor(options: TlsFaultsOptions) {
    this.#options = options;
  }

  /** A recent fault with its address and remedy, unless a server has responded recently too. */
  get cause(): string | undefined {
    if (isRecent(this.#respondedAt)) return undefined;
    return this.#faults.values().find(({ at }) => isRecent(at))?.cause;
  }

  recordResponse(): void {
    this.#respondedAt = performance.now();
    this.#faults.clear();
  }

  /** Checks an address whose connection has failed, unless it is too early. Never rejects. */
  async check(address: string, signal: AbortSignal): Promise<void> {
    if (performance.now() < (this.#nextCheckAt.get(address) ?? 0)) return;
    const { pool, given, onHopeless } = this.#options;
    this.#nextCheckAt.set(address, Infinity);
    const fault = await pool.tlsFaultOf(address, signal);
    const at = performance.now();
    this.#nextCheckAt.set(address, at + CHECK_PAUSE_MS);
    if (fault === undefined) {
      this.#faults.delete(address);
      return;
    }
    const cause = `${address}: ${fault}`;
    this.#inARow = this.cause === undefined ? 1 : this.#inARow + 1;
    this.#faults.set(address, { cause, at });
    if (this.#respondedAt > -Infinity) return;
    if (this.#inARow < FAULTS_IN_A_ROW) {
      this.#nextCheckAt.delete(address);
      pool.dropIfFailed(address);
    } else if (given.every((one) => isRecent(this.#faults.get(one)?.at))) onHopeless(cause);
  }
}

function isRecent(at = -Infinity): boolean {
  return performance.now() - at < RECENT_MS;
}
