import {
  laterPosition,
  positionText,
  type CommitPosition,
} from '../../common/model/commit-position.ts';
import { percentEncoded } from '../../common/model/lineage-path.ts';

/** The highest commit position that a client has seen in each lineage. */
export class SeenPositions {
  /** By percent-encoded lineage, as `LineageGuard` has it. */
  readonly #highest = new Map<string, CommitPosition | undefined>();
  #lastLineage = '';

  /** Records the position of a response, if it has one. */
  record(position: CommitPosition | undefined): void {
    if (position === undefined) return;
    const lineage = percentEncoded(position.lineage);
    this.#highest.set(lineage, laterPosition(this.#highest.get(lineage), position));
    this.#lastLineage = lineage;
  }

  /** Returns the position in `lineage`, or the last recorded one while no lineage is known. */
  textFor(lineage: string): string | undefined {
    const position = this.#highest.get(lineage || this.#lastLineage);
    return position && positionText(position);
  }
}
