import type { AtomicClient } from 'atomicraft/client';
import type { ClientRateLimitInfo, Options, Store } from 'express-rate-limit';

/**
 * A fixed-window store for express-rate-limit. Instances with the same prefix share one limit, so
 * give each limiter a prefix that no other key starts with. The caller closes the client.
 */
export class AtomicraftStore implements Store {
  readonly localKeys = false;
  readonly prefix: string;
  readonly #client: AtomicClient;
  #windowMs = 60_000;

  constructor(client: AtomicClient, prefix: string) {
    if (prefix === '') throw new RangeError('the prefix is empty; use one such as "rate:api:"');
    this.#client = client;
    this.prefix = prefix;
  }

  init({ windowMs }: Options): void {
    this.#windowMs = Math.ceil(windowMs);
  }

  async increment(key: string): Promise<ClientRateLimitInfo> {
    // Only the first hit sets the TTL, so later hits do not extend the window.
    return infoOf(await this.#client.add(this.prefix + key, 1n, { ttlMs: this.#windowMs }));
  }

  async decrement(key: string): Promise<void> {
    // If the window has ended, the bound rejects the write, so no key without a TTL is created.
    await this.#client.add(this.prefix + key, -1n, { min: 0n });
  }

  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const counter = await this.#client.lookup(this.prefix + key);
    return counter.exists ? infoOf(counter) : undefined;
  }

  async resetKey(key: string): Promise<void> {
    await this.#client.delete(this.prefix + key);
  }

  async resetAll(): Promise<void> {
    for await (const { name } of this.#client.list({ prefix: this.prefix })) {
      await this.#client.delete(name);
    }
  }
}

function infoOf(counter: { value: bigint; ttlMs?: number | undefined }): ClientRateLimitInfo {
  const { value, ttlMs } = counter;
  const resetTime = ttlMs === undefined ? undefined : new Date(Date.now() + ttlMs);
  return { totalHits: Number(value), resetTime };
}
