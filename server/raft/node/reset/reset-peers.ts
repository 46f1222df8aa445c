import { Term, type Lineage, type PeerId } from '../../../../common/model/ids.ts';
import { peersText } from '../../../../common/model/peer-id.ts';
import type { RaftState } from '../../core/state.ts';
import { beganWithReset, lineageAfterReset } from '../lineage.ts';
import { closedReasonOf, readOnlyError } from '../closed-disk.ts';
import type { NodeEngine } from '../node-engine.ts';
import { switchLineage } from './switch-lineage.ts';

/**
 * Sets this node's voters without consensus, in one step (braft reset_peers).
 *
 * @throws RaftError if the disk is closed or read-only, or if the core rejects the voters.
 */
export async function resetPeers<Context>(
  engine: NodeEngine<Context>,
  voters: ReadonlySet<PeerId>,
): Promise<void> {
  const { state } = engine;
  const disk = engine.identity();
  // A reset to other voters ends a conflict: this member's history continues as a new lineage.
  const endsConflict = closedReasonOf(disk)?.type === 'conflict' && willReset(state, voters);
  const rejection = endsConflict ? undefined : (engine.closedError() ?? readOnlyError(disk));
  if (rejection !== undefined) throw rejection;
  const { lineage } = disk;
  // The other survivors were reset first, and their leader has already adopted this empty disk.
  if (isEmpty(state) && lineage !== undefined && beganWithReset(lineage, voters)) return;
  const term = firstTermAfter(state.hardState.term, lineage);
  if (!willReset(state, voters)) {
    // The core rejects the request or finds nothing to change, so the lineage stays.
    await engine.request({ type: 'resetPeers', voters, term });
    return;
  }
  await switchLineage(engine, {
    lineage: lineageAfterReset(lineage, voters),
    reset: { voters: [...voters], term },
  });
}

/** More terms than the old lineage can use up before an administrator has reset every survivor. */
const TERMS_PER_LINEAGE = 1_000_000;

/**
 * Returns the first term of the new lineage. Survivors are reset one at a time, and the old lineage
 * may hold elections meanwhile. The two must not share a term, or different entries with the same
 * index and term would be treated as equal (Raft §5.3). A planned reset needs no such gap, because
 * it isolates all survivors first.
 */
function firstTermAfter(term: Term, lineage: Lineage | undefined): Term {
  if (lineage === undefined) return Term(term + 1);
  return Term((Math.floor(term / TERMS_PER_LINEAGE) + 1) * TERMS_PER_LINEAGE);
}

function isEmpty({ configurations, log }: RaftState): boolean {
  return configurations.latest().configuration.voters.size === 0 && log.lastIndex() === 0;
}

/** Predicts whether the core will accept and apply the new voters. */
function willReset({ role, configurations }: RaftState, voters: ReadonlySet<PeerId>): boolean {
  const { configuration } = configurations.latest();
  if (voters.size === 0 || (role.type === 'leader' && role.change !== undefined)) return false;
  const same = peersText(voters) === peersText(configuration.voters);
  return !same || configuration.outgoing !== undefined;
}
