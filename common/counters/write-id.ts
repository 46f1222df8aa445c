/**
 * Identifies the first of a batch of exactly-once writes. The others have consecutive sequence
 * numbers.
 */
export type WriteId = {
  readonly sessionId: number;
  readonly sequence: number;
  /** The server may discard results below this sequence number. At most `sequence`. */
  readonly lowestPending: number;
};
