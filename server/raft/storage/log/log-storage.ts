import type { LogEntry, LogWrite } from '../../core/entry.ts';
import type { LogId, LogIndex } from '../../../../common/model/ids.ts';
import type { RecoveredLog } from '../../core/recovered.ts';

/** An inclusive range of entries to read, limited to about `bytesMax` bytes. */
export type LogRange = {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
  /** Omits each entry's encoded `record`, which only replication needs. */
  readonly dataOnly?: boolean;
};

/** How much more a log can store on its volume. */
export type LogSpace = {
  readonly segmentBytesMax: number;
  /** The free bytes of the volume, without those that the log has preallocated. */
  readonly freeBytes: () => number;
  /**
   * Whether `bytes` of records fit and still leave a reserve for the entries of new leaders, if
   * another file takes `otherBytes` of the free space.
   */
  readonly fits: (bytes: number, otherBytes: number) => boolean;
  /** The last entry of the newest closed segment that ends at or before `index`, or 0. */
  readonly closedUpTo: (index: LogIndex) => LogIndex;
};

/**
 * The durable log (braft LogStorage). All writes go through one FIFO: `write` calls take effect in
 * order, and a promise resolves only when that write and all before it are durable.
 */
export type LogStorage = AsyncDisposable & {
  readonly recovered: RecoveredLog;
  /**
   * Truncates the log if requested, then appends. Uses group commit: the next sync covers all
   * writes that arrive during the current one. An empty write resolves when the preceding write
   * does.
   *
   * @throws RaftError EIO, or ENOSPC before anything was written. After an EIO every write fails,
   * because a failed fsync may have dropped pages that a retry would report as clean.
   */
  write(write: LogWrite): Promise<void>;
  /**
   * Reads the entries of `range`: at least one, and at most about `bytesMax` payload bytes.
   * Includes all writes submitted so far. Returns undefined if `from` is not in the log.
   *
   * @throws RaftError EIO if a record's checksum does not match.
   */
  read(range: LogRange): Promise<readonly LogEntry[] | undefined>;
  /** Deletes whole segments below `firstKept` (braft truncate_prefix). Ordered with writes. */
  truncatePrefix(firstKept: LogIndex): Promise<void>;
  /** Deletes all entries; the log continues at `next` (braft reset). Ordered with writes. */
  reset(next: LogIndex): Promise<void>;
  /** Without it, the node neither limits appends nor compacts early when space is short. */
  readonly space?: LogSpace | undefined;
  /** False while no further segment fits on the disk. The node then rejects new proposals. */
  readonly hasSpace: () => boolean;
  /**
   * Checks in the background whether a full disk has free space again, and updates `hasSpace`. Call
   * it sparingly: the check temporarily consumes the remaining space.
   */
  readonly checkSpace: () => void;
  /**
   * Schedules an update of the durable mark, so that corruption before it is not mistaken for a
   * torn write. Call it periodically; after large writes it costs a sync.
   */
  readonly updateDurableMark: () => void;
  /**
   * Records that a durable entry is committed, for `recovered.committedIndex`. The record survives
   * a process crash at once, and a power failure after `close`. Costs one write without a sync.
   * Without it, a restarted node protects only its snapshot against a conflicting leader.
   */
  readonly recordCommitted?: (committed: LogId) => void;
  /** Last index known durable (braft disk_index). */
  readonly durableIndex: () => LogIndex;
  /** Waits for writes in progress, syncs and closes the files. */
  close(): Promise<void>;
};
