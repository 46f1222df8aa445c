import { backoffMs, type Backoff } from './backoff.ts';

/**
 * For how long a connection may stay in each state. A limit doubles whenever it expires, until the
 * server responds, so that work which always takes longer still completes.
 */
export const LINK_LIMITS = {
  /**
   * No known server has accepted it. A new attempt is cheap, and may be the only way out: its name
   * is resolved again, its packets take a new route, and a load balancer may choose another member.
   */
  connecting: { firstMs: 1_000, lastMs: 16_000 },
  /**
   * One server's own address has accepted it, and has not responded yet. A new connection would wait
   * just as long in that server's queue, and make it slower.
   */
  queued: { firstMs: 12_000, lastMs: 48_000 },
  ready: { firstMs: Infinity, lastMs: Infinity },
  /**
   * It is established, and a response is outstanding. A dead node closes no connection, and TCP
   * retries for minutes while the member runs elsewhere.
   */
  silent: { firstMs: 3_000, lastMs: 24_000 },
  /** It is not queued, and no ping succeeds. A ping needs no disk or quorum, so more time would not help. */
  failing: { firstMs: 3_000, lastMs: 3_000 },
} as const satisfies Record<string, Backoff>;

export type LinkState = keyof typeof LINK_LIMITS;

/** A server that was slow to respond gets this multiple of that time, at most that of a queued connection. */
const SLOW_SERVER_FACTOR = 8;

/** Decides when a connection is replaced. One instance outlives the connections that it judges. */
export class LinkHealth {
  /** How often the limit of each state has expired since the last response. */
  #expiries: Partial<Record<LinkState, number>> | undefined;

  /** Restores the first limits. */
  recordResponse(): void {
    this.#expiries = undefined;
  }

  /**
   * Judges a connection that has been in `state` for `forMs`. The caller must act on `replace`, which
   * counts as an expiry.
   *
   * @param responseMs - how long the server has recently taken to respond, if that is known.
   */
  judge(state: LinkState, forMs: number, responseMs = 0): 'keep' | 'replace' {
    const expiries = this.#expiries?.[state] ?? 0;
    const slowMs = Math.min(SLOW_SERVER_FACTOR * responseMs, LINK_LIMITS.queued.firstMs);
    if (forMs < Math.max(backoffMs(LINK_LIMITS[state], expiries), slowMs)) return 'keep';
    this.#expiries = { ...this.#expiries, [state]: expiries + 1 };
    return 'replace';
  }
}
