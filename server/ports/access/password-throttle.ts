import type { Clock } from '../../raft/clock/clock.ts';

/** A source may make this many guesses at once, and then one per interval. */
const BURST = 20;
const INTERVAL_MS = 100;
const SOURCES_MAX = 10_000;

type Source = {
  /** When all of its guesses are forgiven. */
  forgivenAt: number;
  /** The logins that wait, oldest first. */
  readonly waiting: Set<() => void>;
};

/**
 * Limits the rate at which a source, which is an address and a user name, can guess passwords over
 * all of its connections. Above it, logins wait and are not rejected, because a proxy's address is
 * also that of valid clients.
 */
export class PasswordThrottle {
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  /** The sources that have guessed, least recent first. */
  readonly #sources = new Map<string, Source>();

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#clock = clock;
  }

  /** Returns false above the rate. The connection should then close, so that others get a turn. */
  recordGuess(name: string): boolean {
    const source = this.#sources.get(name) ?? { forgivenAt: 0, waiting: new Set() };
    source.forgivenAt = Math.max(source.forgivenAt, this.#clock.now()) + INTERVAL_MS;
    this.#sources.delete(name);
    this.#sources.set(name, source);
    const [oldest = name] = this.#sources.keys();
    if (this.#sources.size > SOURCES_MAX) this.#sources.delete(oldest);
    return this.#delayMs(source) <= 0;
  }

  /** Runs `attempt`, which may check one password, as soon as the source may send one. */
  run(name: string, attempt: () => void): void {
    const source = this.#sources.get(name);
    if (source === undefined) attempt();
    else if (source.waiting.add(attempt).size === 1) this.#resume(source);
  }

  /** Drops an attempt if it is still waiting. */
  cancel(name: string, attempt: () => void): void {
    this.#sources.get(name)?.waiting.delete(attempt);
  }

  #delayMs({ forgivenAt }: Source): number {
    return forgivenAt - BURST * INTERVAL_MS - this.#clock.now();
  }

  #resume(source: Source): void {
    for (const attempt of source.waiting) {
      const delayMs = this.#delayMs(source);
      if (delayMs > 0) {
        this.#clock.after(delayMs, () => {
          this.#resume(source);
        });
        return;
      }
      source.waiting.delete(attempt);
      attempt();
    }
  }
}
