import { isWrittenOnce } from '../clients/written-values.ts';
import type { Write } from './counter-history.ts';
import { check } from './violation.ts';

/** Checks that each write with a unique value takes effect at most once, even if it is retried. */
export class AtMostOnce {
  readonly #writtenAt = new Map<bigint, number>();

  /** Records that `write` is committed at `index`. */
  committed(index: number, write: Write): void {
    if (!isWrittenOnce(write)) return;
    const before = this.#writtenAt.get(write.value);
    check(
      before === undefined,
      'at most once',
      () => `the write of ${write.value} is committed at ${String(before)} and again at ${index}`,
    );
    this.#writtenAt.set(write.value, index);
  }
}
