import { describe } from '../clients/write-identity.ts';
import type { Execution } from '../model/service-model.ts';
import { check } from './violation.ts';

/**
 * Checks that a write which a router has failed with an unknown outcome does not take effect after
 * a later fence of that router has succeeded.
 */
export class FencedWrites {
  readonly #fenced = new Set<string>();

  fenced(identity: string): void {
    this.#fenced.add(identity);
  }

  /** Records the execution of a unique write. */
  executed(identity: string, { index, write }: Execution): void {
    check(
      !this.#fenced.has(identity),
      'fence',
      () => `${describe(write)} takes effect at ${index}, after its fence has succeeded`,
    );
  }
}
