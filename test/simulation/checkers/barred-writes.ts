import { describe } from '../clients/write-identity.ts';
import type { Execution } from '../model/service-model.ts';
import { check } from './violation.ts';

/**
 * Checks that a write which a router has failed with an unknown outcome does not take effect after
 * a later barrier of that router has succeeded.
 */
export class BarredWrites {
  readonly #barred = new Set<string>();

  barred(identity: string): void {
    this.#barred.add(identity);
  }

  /** Records the execution of a unique write. */
  executed(identity: string, { index, write }: Execution): void {
    check(
      !this.#barred.has(identity),
      'barrier',
      () => `${describe(write)} takes effect at ${index}, after its barrier has succeeded`,
    );
  }
}
