import type { LogId, LogIndex } from '../../../common/model/ids.ts';
import type { ConfigurationRecord } from './membership.ts';

/**
 * One entry of the replicated log (§5.3). braft numbers the kinds NO_OP 1, DATA 2, CONFIGURATION 3.
 *
 * `record` caches the encoded entry (encoding/record.ts) and is set once, by the storage or the
 * transport. A record contains no index, so the leader's log, the messages and the followers' logs
 * all use the same bytes. `data` then becomes a view of them.
 */
export type LogEntry =
  | { readonly kind: 'noOp'; readonly id: LogId; record?: Uint8Array }
  | { readonly kind: 'data'; readonly id: LogId; data: Uint8Array; record?: Uint8Array }
  | {
      readonly kind: 'configuration';
      readonly id: LogId;
      readonly configuration: ConfigurationRecord;
      record?: Uint8Array;
    };

/** Returns an entry's size for the in-flight and batch limits: payload plus a fixed overhead. */
export function entryBytes(entry: LogEntry): number {
  return ENTRY_OVERHEAD_BYTES + (entry.kind === 'data' ? entry.data.length : 0);
}

/** The size of a record's header in the log. */
export const ENTRY_OVERHEAD_BYTES = 24;

/** A log update: first remove the entries at and after `truncateFrom`, then append `entries`. */
export type LogWrite = {
  readonly truncateFrom?: LogIndex;
  readonly entries: readonly LogEntry[];
};
