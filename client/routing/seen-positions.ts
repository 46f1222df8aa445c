import {
  laterPosition,
  parsePosition,
  positionText,
  type CommitPosition,
} from '../../proto/model/commit-position.ts';
import { percentEncoded } from '../../proto/model/lineage-path.ts';

/** The highest commit position that a client has seen in each lineage. */
export class SeenPositions {
  /** By percent-encoded lineage, as `LineageGuard` has it. */
  readonly #highest = new Map<string, CommitPosition | undefined>();
  #lastLineage = '';

  /** Records a position in its text form. Returns false if the text is absent or invalid. */
  record(text: string | undefined): boolean {
    const position = parsePosition(text);
    if (position === undefined) return false;
    const lineage = percentEncoded(position.lineage);
    this.#highest.set(lineage, laterPosition(this.#highest.get(lineage), position));
    this.#lastLineage = lineage;
    return true;
  }

  /** Returns the position in `lineage`, or the last recorded one while no lineage is known. */
  textFor(lineage: string): string | undefined {
    const position = this.#highest.get(lineage || this.#lastLineage);
    return position && positionText(position);
  }
}
