import { setTimeout as pause } from 'node:timers/promises';
import { MODES, type Driver, type Mode } from './driver.ts';

const PIPELINE_LENGTH = 5;
const PAUSE_MS = 10;

/** What one caller has seen. */
type Caller = { readonly mode: Mode; readonly values: number[]; readonly errors: string[] };

/** Increments `key` from one caller per mode, all through the same client, until it is stopped. */
export class Counting implements AsyncDisposable {
  readonly key: string;
  readonly callers: readonly Caller[] = MODES.map((mode) => ({ mode, values: [], errors: [] }));
  /** The number of INCR commands that were passed to the client. */
  increments = 0;
  readonly #driver: Driver;
  readonly #ended: Promise<unknown>;
  #isStopped = false;

  constructor(driver: Driver, key: string) {
    this.key = key;
    this.#driver = driver;
    this.#ended = Promise.all(this.callers.map((caller) => this.#count(caller)));
  }

  /** Waits for the calls in flight. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#driver[Symbol.dispose]();
    await this.stop();
  }

  async #count({ mode, values, errors }: Caller): Promise<void> {
    const count = mode === 'single' ? 1 : PIPELINE_LENGTH;
    while (!this.#isStopped) {
      this.increments += count;
      try {
        values.push(...(await this.#driver.increment(mode, this.key, count)));
      } catch (error) {
        errors.push(String(error));
      }
      await pause(PAUSE_MS);
    }
  }
}
