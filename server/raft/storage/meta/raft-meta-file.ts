import { makeDurableDirectory } from '../fs/durable-directory.ts';
import { StablePBMeta } from '../../../../proto/gen/braft/storage.ts';
import type { HardState } from '../../core/event.ts';
import { Incarnation, Term } from '../../../../proto/model/ids.ts';
import { ANY_PEER, parsePeerId } from '../../../../proto/model/peer-id.ts';
import { RaftError } from '../../../../proto/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { loadMetaFile, saveMetaFile } from './meta-file.ts';
import type { MetaStorage } from './meta-storage.ts';
import { damagedFile } from '../storage-error.ts';

/** What else a disk tells of the votes that its member may have given. */
export type VoteHistory = {
  /** Of the last entry in log or snapshot; 0: there is none. */
  readonly lastLogTerm: number;
  /** The member may have voted: a file that is missing is a lost one. */
  readonly mayHaveVoted: boolean;
  /** Start although the vote is lost (braft: always). */
  readonly acceptLostVote: boolean;
};

/**
 * Term and vote in DIR/raft_meta with braft's bytes. On a new disk it is written at once, so that
 * later a missing one is known to be lost. A lost vote that is accepted makes the node start in the
 * term after the log's, having voted for nobody (braft 5.4).
 *
 * @throws RaftError EIO when the file is damaged, lost, or older than the log: a member that forgot
 *   its vote could elect two leaders in one term.
 */
export async function openRaftMeta(
  fileSystem: FileSystem,
  directory: string,
  history: VoteHistory,
): Promise<MetaStorage> {
  await makeDurableDirectory(fileSystem, directory);
  const save = (hardState: HardState): Promise<void> =>
    saveMetaFile(fileSystem, pathIn(directory), encodeHardState(hardState));
  const stored = await load(fileSystem, directory);
  const recovered = startingFrom(stored, directory, history);
  if (recovered !== stored) await save(recovered);
  return { recovered, save };
}

/** Term and vote with which a node would start; changes nothing. @throws RaftError EIO, as above. */
export async function readRaftMeta(
  fileSystem: FileSystem,
  directory: string,
  history: VoteHistory,
): Promise<HardState> {
  return startingFrom(await load(fileSystem, directory), directory, history);
}

const pathIn = (directory: string): string => `${directory}/raft_meta`;

async function load(fileSystem: FileSystem, directory: string): Promise<HardState | undefined> {
  const path = pathIn(directory);
  const message = await loadMetaFile(fileSystem, path, StablePBMeta);
  return message === undefined ? undefined : hardStateFrom(path, message);
}

function startingFrom(
  stored: HardState | undefined,
  directory: string,
  { lastLogTerm, mayHaveVoted, acceptLostVote }: VoteHistory,
): HardState {
  if (stored !== undefined && stored.term >= lastLogTerm) return stored;
  const isLost = stored !== undefined || mayHaveVoted;
  if (isLost && !acceptLostVote) throw lostVote(pathIn(directory), stored);
  // Without a log that is term 1, where braft starts to count: the first leader has term 2.
  return noVote(Term(lastLogTerm + 1));
}

function lostVote(path: string, stored: HardState | undefined): RaftError {
  const what = stored === undefined ? 'is missing' : 'is older than the log';
  const danger = 'a member that forgot its vote could elect two leaders in one term';
  const remedy = 'bring the file back, or wipe this member and add it to the group again';
  const last = 'if neither is possible, start once with --accept_lost_vote=true';
  return new RaftError('EIO', `${path} ${what}: ${danger}; ${remedy}; ${last}`);
}

function noVote(term: Term): HardState {
  return { term, votedFor: undefined, votedIncarnation: undefined };
}

function encodeHardState({ term, votedFor, votedIncarnation }: HardState): Uint8Array {
  const votedfor = votedFor ?? ANY_PEER;
  return StablePBMeta.encode({ term, votedfor, votedIncarnation }).finish();
}

function hardStateFrom(path: string, message: StablePBMeta): HardState {
  const { term, votedfor, votedIncarnation } = message;
  if (term === undefined || votedfor === undefined) {
    throw damagedFile(path, 'term or vote is missing');
  }
  const voted = parsePeerId(votedfor);
  if (!voted.ok) throw damagedFile(path, voted.reason);
  return {
    term: Term(term),
    votedFor: voted.peer === ANY_PEER ? undefined : voted.peer,
    votedIncarnation: votedIncarnation === undefined ? undefined : Incarnation(votedIncarnation),
  };
}
