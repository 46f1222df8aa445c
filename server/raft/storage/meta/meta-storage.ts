import type { HardState } from '../../core/event.ts';

/** Term and vote on disk, replaced atomically (braft RaftMetaStorage). */
export type MetaStorage = {
  /** The state at opening. A new directory has term 1 and no vote, as in braft. */
  readonly recovered: HardState;
  /**
   * Resolves when the state is durable. Calls must not overlap.
   *
   * @throws RaftError EIO.
   */
  save(hardState: HardState): Promise<void>;
};
