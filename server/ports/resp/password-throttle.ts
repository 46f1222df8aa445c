import type { Clock } from '../../raft/index.ts';

/** An address may send this many wrong passwords at once, and then one per interval. */
const BURST = 20;
const INTERVAL_MS = 100;
const ADDRESSES_MAX = 10_000;

type Address = {
  /** When all of its wrong passwords are forgiven. */
  forgivenAt: number;
  /** The connections that wait to send a password, oldest first. */
  readonly waiting: Set<() => void>;
};

/**
 * Limits the rate at which one address can guess passwords, over all of its connections. Above it,
 * connections wait and are not rejected, because a proxy's address is also that of valid clients.
 */
export class PasswordThrottle {
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  /** The addresses that have sent a wrong password, least recent first. */
  readonly #addresses = new Map<string, Address>();

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#clock = clock;
  }

  /** Returns false above the rate. The connection must then close, so that others get a turn. */
  recordWrongPassword(host: string): boolean {
    const address = this.#addresses.get(host) ?? { forgivenAt: 0, waiting: new Set() };
    address.forgivenAt = Math.max(address.forgivenAt, this.#clock.now()) + INTERVAL_MS;
    this.#addresses.delete(host);
    this.#addresses.set(host, address);
    const [oldest = host] = this.#addresses.keys();
    if (this.#addresses.size > ADDRESSES_MAX) this.#addresses.delete(oldest);
    return this.#delayMs(address) <= 0;
  }

  /** Runs `attempt`, which may check passwords, as soon as the address may send one. */
  run(host: string, attempt: () => void): void {
    const address = this.#addresses.get(host);
    if (address === undefined) attempt();
    else if (address.waiting.add(attempt).size === 1) this.#resume(address);
  }

  /** Drops the attempt of a connection that has ended. Returns whether it was waiting. */
  cancel(host: string, attempt: () => void): boolean {
    return this.#addresses.get(host)?.waiting.delete(attempt) === true;
  }

  #delayMs({ forgivenAt }: Address): number {
    return forgivenAt - BURST * INTERVAL_MS - this.#clock.now();
  }

  #resume(address: Address): void {
    for (const attempt of address.waiting) {
      const delayMs = this.#delayMs(address);
      if (delayMs > 0) {
        this.#clock.after(delayMs, () => {
          this.#resume(address);
        });
        return;
      }
      address.waiting.delete(attempt);
      attempt();
    }
  }
}
