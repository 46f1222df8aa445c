import { describe } from '../clients/write-identity.ts';
import type { Execution } from '../model/service-model.ts';
import { check } from './violation.ts';

/**
 * Checks that each unique write takes effect at most once, even if a client or a member resends it.
 * A write with a request ID may take effect again only after the request window.
 */
export class AtMostOnce {
  readonly #earlier = new Map<string, Pick<Execution, 'index' | 'repeatableAtMs'>>();

  /** Records the execution of a unique write. */
  executed(identity: string, { index, write, timeMs, repeatableAtMs }: Execution): void {
    const before = this.#earlier.get(identity);
    check(
      before === undefined || before.repeatableAtMs <= timeMs,
      'at most once',
      () => `${describe(write)} takes effect at ${String(before?.index)} and again at ${index}`,
    );
    this.#earlier.set(identity, { index, repeatableAtMs });
  }
}
