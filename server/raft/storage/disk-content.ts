import type { HardState } from '../core/event.ts';
import type { SnapshotMeta } from '../core/message.ts';
import type { RecoveredLog } from '../core/recovered.ts';
import type { Identity } from './meta/identity-storage.ts';

/** What the disk of a member holds, as it was read without changing anything. */
export type DiskContent = {
  /** With empty texts when there is none, as in braft's directories, or it cannot be read. */
  readonly identity: Identity;
  /** As a node would start with them. */
  readonly hardState: HardState;
  /** Of a damaged log what stands in front of the damage. */
  readonly log: RecoveredLog;
  readonly snapshot: SnapshotMeta | undefined;
  /** The first thing that keeps a server from starting here, in words; empty: nothing does. */
  readonly damage: string;
};
