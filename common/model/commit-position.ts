import { percentEncoded } from './lineage-path.ts';

/**
 * A committed log entry. Every later state of the same lineage contains it, unless a majority of
 * the disks has lost entries. Positions of different lineages are not comparable.
 */
export type CommitPosition = {
  readonly lineage: string;
  readonly term: number;
  readonly index: number;
  /** The random ID of the term's election. Undefined if the group's log does not list it. */
  readonly electionId?: number | undefined;
};

/** The metadata key of a position in unary calls and their responses. */
export const POSITION_METADATA = 'atomic-position';

/** Fifteen digits always give a safe integer. */
const POSITION_PATTERN = /^([!-9;-~]{1,4096}):(\d{1,15}):(\d{1,15})(?::(\d{1,10}))?$/;

/** Returns `LINEAGE:TERM:INDEX[:ELECTION_ID]`, the form in messages and metadata. */
export function positionText({ lineage, term, index, electionId }: CommitPosition): string {
  const text = `${percentEncoded(lineage)}:${term}:${index}`;
  return electionId === undefined ? text : `${text}:${electionId}`;
}

/** The inverse of `positionText`. Returns undefined if the text is absent or invalid. */
export function parsePosition(text: string | undefined): CommitPosition | undefined {
  const [, lineage, term, index, id] = POSITION_PATTERN.exec(text ?? '') ?? [];
  if (lineage === undefined) return undefined;
  const electionId = id === undefined ? undefined : Number(id);
  try {
    return {
      lineage: decodeURIComponent(lineage),
      term: Number(term),
      index: Number(index),
      electionId,
    };
  } catch {
    return undefined;
  }
}

/** Returns the position with the higher index, or `next` if the lineages differ. */
export function laterPosition(
  known: CommitPosition | undefined,
  next: CommitPosition | undefined,
): CommitPosition | undefined {
  if (known === undefined || next === undefined) return known ?? next;
  return known.lineage === next.lineage && known.index >= next.index ? known : next;
}
