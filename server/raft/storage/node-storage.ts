import type { LogStorage } from './log/log-storage.ts';
import type { IdentityStorage } from './meta/identity-storage.ts';
import type { MetaStorage } from './meta/meta-storage.ts';
import type { Replacement } from './replacement.ts';
import type { SnapshotStorage } from './snapshot/snapshot-storage.ts';
import type { StorageScrub } from './storage-scrub.ts';

/** A node's storage. The caller opens it, and the node closes it on shutdown. */
export type NodeStorage = {
  readonly log: LogStorage;
  readonly meta: MetaStorage;
  /** If absent, snapshots are disabled (braft: no snapshot_uri). */
  readonly snapshots?: SnapshotStorage;
  readonly identity: IdentityStorage;
  /** If absent, the node neither scrubs nor repairs its files. */
  readonly scrub?: StorageScrub;
  /** Copies the member's data so that a planned reset can be rolled back. Optional. */
  readonly safetyCopy?: (planHash: string) => Promise<void>;
  /** Removes the copy from an earlier attempt at the same plan. */
  readonly dropSafetyCopy?: (planHash: string) => Promise<void>;
  /** If absent, a planned reset cannot replace the member's data. */
  readonly replacement?: Replacement;
  /**
   * Returns a number that rises whenever the oldest pending sync returns. If absent, a whole write
   * must finish within the stall timeout.
   */
  readonly syncProgress?: () => number;
  /** Closes the files and releases the directory lock. Called last. */
  close(): Promise<void>;
};
