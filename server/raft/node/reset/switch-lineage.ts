import type { Lineage, LogId } from '../../../../common/model/ids.ts';
import type { Identity } from '../../storage/meta/identity-storage.ts';
import type { NodeEngine } from '../node-engine.ts';

export type LineageSwitch = {
  readonly lineage: Lineage;
  /** The voters and the first term of the new lineage. */
  readonly reset: NonNullable<Identity['reset']>;
  /** A member needs all entries up to this one to lead the new lineage. Default: none. */
  readonly lastLog?: LogId;
};

/**
 * Moves this node to a new lineage with new voters, without consensus. This is the effect of
 * braft's reset_peers, for both the ResetPeer call and the commit phase of a planned reset.
 *
 * The lineage and the voters are saved together before the configuration changes. Old members
 * therefore cannot reach the new group, and a crash cannot leave the new lineage with the old
 * configuration.
 *
 * @throws RaftError, with the previous identity restored, if the core rejects the voters.
 */
export async function switchLineage<Context>(
  engine: NodeEngine<Context>,
  { lineage, reset, lastLog }: LineageSwitch,
): Promise<void> {
  const before = engine.identity();
  // A snapshot from a leader of the old lineage would replace the log.
  engine.snapshots.abandonDownload();
  let completed: Promise<unknown> = Promise.resolve();
  await engine.messages.changeIdentity(
    { lineage, joined: true, reset, prepared: undefined, conflict: undefined },
    () => {
      completed = engine.request({
        type: 'resetPeers',
        voters: new Set(reset.voters),
        term: reset.term,
        ...(lastLog !== undefined && { lastLog }),
      });
    },
  );
  try {
    await completed;
    engine.problems.resolve('HistoryConflict');
  } catch (error) {
    if (engine.failure() === undefined) {
      await engine.messages.changeIdentity({
        lineage: before.lineage,
        joined: before.joined,
        reset: before.reset,
        prepared: before.prepared,
        conflict: before.conflict,
      });
    }
    throw error;
  }
}
