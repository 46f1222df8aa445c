import { setTimeout as pause } from 'node:timers/promises';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import type { RecordedConnection } from './recorded-connection.ts';

/** Returns the next fencing number, or the token of the holder. */
const TAKE = `
if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
  return redis.call('INCR', KEYS[2])
end
return redis.call('GET', KEYS[1])`;

const KEY = 'lock';
/** No lock expires during a run, so no delay on a busy machine excuses an overlap. */
const TTL_MS = 86_400_000;
const WORK_MS = 5;

/**
 * One lock with a fencing number, and the resource that it guards. In place of expiry, a worker deletes
 * the token of another that has given up after an error.
 */
export class FencedLock {
  /** How often a worker has held the lock. */
  holdings = 0;
  /** The tokens whose workers may still rely on them. */
  readonly #live = new Set<string>();
  #tokens = 0;
  #holder: string | undefined;
  #highestNumber = 0n;
  /** The holder keeps the lock until it has been denied to others this many times. */
  #denialsLeft = 0;

  /**
   * Tries once to take the lock, and then works and releases it. Resolves with whether it has held it.
   *
   * @throws Error if there are two holders, a fencing number does not rise, or the lock is lost.
   */
  async use(connection: RecordedConnection): Promise<boolean> {
    const token = `token-\xff\0-${++this.#tokens}`;
    const isAwaited = this.#denialsLeft < Infinity;
    this.#live.add(token);
    try {
      const reply = await connection.call('EVAL', TAKE, '2', KEY, 'fence', token, String(TTL_MS));
      if (reply === undefined) return false;
      if (!reply.startsWith(':')) {
        if (isAwaited) this.#denialsLeft--;
        await this.#deleteIfAbandoned(connection, reply);
        return false;
      }
      await this.#work(token, BigInt(reply.slice(1)));
      const released = (await connection.call('DELIFEQ', KEY, token)) ?? ':1\r\n';
      if (released === ':1\r\n') return true;
      throw new Error(`the lock of ${JSON.stringify(token)} is lost: ${released}`);
    } finally {
      this.#live.delete(token);
    }
  }

  /** Resolves once a worker holds the lock, which keeps it until `releaseAfter`. */
  async keep(): Promise<void> {
    this.#denialsLeft = Infinity;
    const pace = { ...OTHER_PROCESSES, pollMs: 1 };
    await until(() => this.#holder !== undefined, 'a worker holds the lock', pace);
  }

  /** Lets a holder that keeps the lock release it, once this many attempts from now on are denied. */
  releaseAfter(denials: number): void {
    if (this.#denialsLeft > 0) this.#denialsLeft = denials;
  }

  async #work(token: string, number: bigint): Promise<void> {
    if (this.#holder !== undefined)
      throw new Error(`two workers hold the lock: ${JSON.stringify([this.#holder, token])}`);
    if (number <= this.#highestNumber)
      throw new Error(`the fencing number ${number} follows ${this.#highestNumber}`);
    this.#holder = token;
    this.#highestNumber = number;
    this.holdings++;
    do await pause(WORK_MS);
    while (this.#denialsLeft > 0);
    this.#holder = undefined;
  }

  async #deleteIfAbandoned(connection: RecordedConnection, reply: string): Promise<void> {
    const [, token] = /^\$\d+\r\n(token-\xff.-\d+)\r\n$/.exec(reply) ?? [];
    if (token === undefined) throw new Error(`the lock holds no token: ${JSON.stringify(reply)}`);
    if (!this.#live.has(token)) await connection.call('DELIFEQ', KEY, token);
  }
}
