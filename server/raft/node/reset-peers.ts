import { Term, type Lineage, type PeerId } from '../../../proto/model/ids.ts';
import { peersText } from '../../../proto/model/peer-id.ts';
import type { RaftState } from '../core/state.ts';
import type { IdentityStorage } from '../storage/meta/identity-storage.ts';
import { beganWithReset, lineageAfterReset } from './lineage.ts';
import { closedError, closureOf, readOnlyError } from './closed-disk.ts';
import type { NodeEngine } from './node-engine.ts';

/**
 * Gives this node alone other voters (braft reset_peers). The new history and its voters are on disk
 * before the configuration changes: neither can the old members reach the new group, nor does a crash
 * leave a disk that belongs to the new history and obeys the old configuration.
 *
 * @throws RaftError as NodeApi.resetPeers says.
 */
export async function resetPeers<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
  voters: ReadonlySet<PeerId>,
): Promise<void> {
  const { state, requests, driver } = engine;
  const disk = identity.current();
  const closure = closureOf(disk);
  if (closure !== undefined) throw closedError(closure);
  const readOnly = readOnlyError(disk);
  if (readOnly !== undefined) throw readOnly;
  const { lineage, joined, reset } = disk;
  // The others were reset before, and have taken this disk in: it need only hear the rest from them.
  if (isEmpty(state) && lineage !== undefined && beganWithReset(lineage, voters)) return;
  const term = firstTermAfter(state.hardState.term, lineage);
  let answered: Promise<unknown> = Promise.resolve();
  const submit = (): void => {
    const { ticket, promise } = requests.open<unknown>();
    answered = promise;
    driver.submit({ type: 'resetPeers', now: engine.now(), requestId: ticket, voters, term });
  };
  const resets = willReset(state, voters);
  if (resets) {
    // What a leader of the old history has offered would take the place of the log.
    engine.snapshots.abandonDownload();
    const history = { lineage: lineageAfterReset(lineage, voters), joined: true };
    await engine.messages.changeIdentity(
      { ...history, reset: { voters: [...voters], term } },
      submit,
    );
  } else {
    submit();
  }
  try {
    await answered;
  } catch (error) {
    // Refused after all: this disk still belongs to its old history.
    if (resets && engine.failure() === undefined) {
      await engine.messages.changeIdentity({ lineage, joined, reset }, () => undefined);
    }
    throw error;
  }
}

/** More terms than a history goes through before an administrator has reached the last survivor. */
const TERMS_OF_A_HISTORY = 1_000_000;

/**
 * Survivors are reset one after the other, and until then the old history may lead some of them on. Its
 * terms must not be those of the new one: two entries of one index and term would be taken for the same
 * (Raft §5.3). A planned reset needs no such distance: it closes all survivors first.
 */
function firstTermAfter(term: Term, lineage: Lineage | undefined): Term {
  if (lineage === undefined) return Term(term + 1);
  return Term((Math.floor(term / TERMS_OF_A_HISTORY) + 1) * TERMS_OF_A_HISTORY);
}

function isEmpty({ configurations, log }: RaftState): boolean {
  return configurations.latest().configuration.voters.size === 0 && log.lastIndex() === 0;
}

/** Whether the core will take the new voters, as far as can be told before it is asked. */
function willReset({ role, configurations }: RaftState, voters: ReadonlySet<PeerId>): boolean {
  const { configuration } = configurations.latest();
  if (voters.size === 0 || (role.type === 'leader' && role.change !== undefined)) return false;
  const same = peersText(voters) === peersText(configuration.voters);
  return !same || configuration.outgoing !== undefined;
}
