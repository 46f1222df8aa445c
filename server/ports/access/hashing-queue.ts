import type { Clock } from '../../raft/clock/clock.ts';

/** The queue rests this many times as long as a wrong password took, so they get a quarter of a core. */
const REST_FACTOR = 3;

/** Checks one password and resolves with whether it was right. It must not reject. */
type Check = () => Promise<boolean>;

/**
 * Runs one password check at a time, so that the other threads of the pool remain free for the log.
 * The addresses take turns. Each waiting check belongs to an open connection, which bounds them.
 */
export class HashingQueue {
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  /** The waiting checks by address. The first address is next. */
  readonly #waiting = new Map<string, Set<Check>>();
  #isRunning = false;

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#clock = clock;
  }

  add(host: string, check: Check): void {
    this.#waiting.set(host, (this.#waiting.get(host) ?? new Set<Check>()).add(check));
    if (!this.#isRunning) this.#runNext();
  }

  /** Drops a check if it has not started. */
  cancel(host: string, check: Check): void {
    const checks = this.#waiting.get(host);
    checks?.delete(check);
    if (checks?.size === 0) this.#waiting.delete(host);
  }

  readonly #runNext = (): void => {
    const check = this.#takeNext();
    this.#isRunning = check !== undefined;
    const startedAt = this.#clock.now();
    void check?.().then((isRight) => {
      const restMs = isRight ? 0 : (this.#clock.now() - startedAt) * REST_FACTOR;
      if (restMs > 0) this.#clock.after(restMs, this.#runNext);
      else this.#runNext();
    });
  };

  #takeNext(): Check | undefined {
    const [next] = this.#waiting;
    if (next === undefined) return undefined;
    const [host, checks] = next;
    const [check] = checks;
    this.#waiting.delete(host);
    if (check !== undefined) checks.delete(check);
    if (checks.size > 0) this.#waiting.set(host, checks);
    return check;
  }
}
