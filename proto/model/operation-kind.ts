// Operation kinds as sent in `OperationBatch.kinds` and stored in log entries. The numbers are
// braft's and must never change. A member stops at an entry with a kind that it does not know, so
// enable a new write kind only when the group's format version allows it.
export const GET = 1;
export const EXCHANGE = 2;
export const COMPARE_EXCHANGE = 3;

const WRITE_KINDS = [EXCHANGE, COMPARE_EXCHANGE] as const;

/** The kinds that may change a counter, and therefore go through the log. */
export type WriteKind = (typeof WRITE_KINDS)[number];

export type OperationKind = typeof GET | WriteKind;

/** Returns true if a byte from a request or a log entry is a known write kind. */
export function isWriteKind(kind: number): kind is WriteKind {
  return (WRITE_KINDS as readonly number[]).includes(kind);
}
