import type { Rows } from './rows.ts';
import type { WriteId } from './write-id.ts';

/** One caller's operations that are applied together, in order, within one log entry. */
export type WriteBatch = {
  /** Valid rows, which may include gets. */
  readonly rows: Rows;
  /** Applies the operations all or nothing. */
  readonly transaction?: boolean | undefined;
  /** Sequence numbers in the caller's session, or else in that of the member that it called. */
  readonly writeId?: WriteId | undefined;
  /** The caller's ID for the whole batch: 1 to 64 bytes of UTF-8. */
  readonly requestId?: string | undefined;
  /** The fingerprint of the batch that was sent, if the leader has changed its rows. */
  readonly fingerprint?: number | undefined;
};
