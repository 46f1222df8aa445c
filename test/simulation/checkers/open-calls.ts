import type { Call } from '../../../common/counters/service.ts';
import type { Verifier } from './verifier.ts';
import { check } from './violation.ts';

const RULE = 'no leaked calls';

/** Checks that a server completes each call exactly once. */
export class OpenCalls {
  readonly #name: string;
  readonly #verifier: Verifier;
  #open = 0;

  constructor(name: string, verifier: Verifier) {
    this.#name = name;
    this.#verifier = verifier;
  }

  count(): number {
    return this.#open;
  }

  /** Returns a call that counts as open until it completes. */
  track<Value>({ deadline, seen, succeeded, failed }: Call<Value>): Call<Value> {
    this.#open++;
    let isOpen = true;
    const once =
      <Outcome extends unknown[]>(report: (...outcome: Outcome) => void) =>
      (...outcome: Outcome): void => {
        this.#verifier.tryVerify(() => {
          check(isOpen, RULE, () => `${this.#name} completes a call twice`);
        });
        isOpen = false;
        this.#open--;
        report(...outcome);
      };
    return { deadline, seen, succeeded: once(succeeded), failed: once(failed) };
  }

  checkNoneOpen(): void {
    check(
      this.#open === 0,
      RULE,
      () => `${this.#name} has shut down with ${this.#open} open calls`,
    );
  }
}
