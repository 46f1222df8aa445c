import type { LogIndex } from '../../../common/model/ids.ts';
import type { SnapshotReader } from './snapshot/snapshot-storage.ts';

/** Called before each read with its size. It delays the read, or rejects to end the scrub. */
export type Pace = (bytes: number) => Promise<void>;

/** Called with the path of a small file that is about to be rewritten. */
export type OnCorruptFile = (path: string) => void;

/** A corrupt log segment: a description, and one of the segment's entries. */
export type LogCorruption = { readonly description: string; readonly index: LogIndex };

/**
 * Checks the files of a running node and prepares their repair. Files are opened by name, as the
 * next start would open them, so that deleted and replaced files are found too. Not in braft.
 */
export type StorageScrub = {
  /**
   * Rewrites the identity, the term and vote, and the log's metadata if they differ from memory,
   * and creates their reserves if they are missing.
   *
   * @throws RaftError if a file cannot be written.
   */
  readonly repairMetadata: (onCorrupt: OnCorruptFile) => Promise<void>;
  /** Returns the newest corrupt segment, if there is one. Modifies nothing. */
  readonly verifyLog: (pace: Pace) => Promise<LogCorruption | undefined>;
  /**
   * Stops appending to the segment that holds `index`, so that a compaction can remove it. Returns
   * its last index, or 0 if the entry is no longer in the log.
   *
   * @throws RaftError ENOSPC if there is no space for another segment.
   */
  readonly retireSegment: (index: LogIndex) => Promise<LogIndex>;
  /** Whether the metadata file of an open snapshot is intact. */
  readonly hasIntactMeta: (snapshot: SnapshotReader) => Promise<boolean>;
  /** Lets a save at the same index replace `snapshot`. Returns false if it is not the newest. */
  readonly markCorrupt: (snapshot: SnapshotReader) => boolean;
  /** Whether the newest snapshot is marked as corrupt. */
  readonly isSnapshotCorrupt: () => boolean;
};
