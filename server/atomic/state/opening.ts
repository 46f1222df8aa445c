// An opening is the entry that precedes all writes of a new lineage, as after a restore, or of a
// newer format version. ../service/opening.ts proposes it.
import { FORMAT_OF, OLDEST_STORED_FORMAT, supports } from '../../../common/counters/format.ts';

/** What an opening names. Snapshots store the same fields. */
type Opening = {
  readonly lineage: string;
  /** Absent before the feature `recordedFormat`. */
  readonly format?: number | undefined;
};

/** Returns the format version of an opening, or of a state that has had none. */
export function formatOfOpening(opening: Opening | undefined): number {
  return opening === undefined ? OLDEST_STORED_FORMAT : (opening.format ?? FORMAT_OF.sequences);
}

/** The lineage and the format version for which the state was opened. */
export class OpeningState {
  /** The last lineage that was opened, or undefined before the first opening. */
  lineage: string | undefined;
  /** The highest format version with which a lineage was opened. */
  format = OLDEST_STORED_FORMAT;

  /** Returns whether the opening starts another lineage. */
  apply(opening: Opening): boolean {
    const isNewLineage = opening.lineage !== this.lineage;
    this.lineage = opening.lineage;
    this.format = Math.max(this.format, formatOfOpening(opening));
    return isNewLineage;
  }

  /** Returns undefined before the first opening. */
  image(): Opening | undefined {
    const { lineage, format } = this;
    if (lineage === undefined) return undefined;
    return supports(format, 'recordedFormat') ? { lineage, format } : { lineage };
  }

  restore(image: Opening): void {
    this.lineage = image.lineage;
    this.format = formatOfOpening(image);
  }
}
