import type { LogIndex } from '../../../common/model/ids.ts';
import type { HardState } from '../core/event.ts';
import type { SnapshotMeta } from '../core/message.ts';
import type { RecoveredLog } from '../core/recovered.ts';
import type { Identity } from './meta/identity-storage.ts';

/** The contents of a member's data directory, read without modifying it. */
export type DiskContent = {
  /** Has empty strings if identity.json is unreadable or absent, as in braft's directories. */
  readonly identity: Identity;
  /** The term and vote that a node would start with. */
  readonly hardState: HardState;
  /** If the log is corrupt, the entries before the corruption. */
  readonly log: RecoveredLog;
  readonly snapshot: SnapshotMeta | undefined;
  /**
   * The last entry of the log or the snapshot that is known to be committed. It is exact after a
   * clean stop and a lower bound otherwise. Directories of braft record only the snapshot's index.
   */
  readonly committedIndex: LogIndex;
  /** Describes the first problem that prevents a server from starting. Empty if there is none. */
  readonly corruption: string;
};
