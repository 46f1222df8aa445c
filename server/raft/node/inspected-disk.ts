import { LogIndex, MonotonicMs, type PeerId } from '../../../common/model/ids.ts';
import { ANY_PEER, parsePeerId } from '../../../common/model/peer-id.ts';
import type { Recovered, RecoveredLog } from '../core/recovered.ts';
import { createState } from '../core/state.ts';
import { asRaftError } from '../../../common/model/error.ts';
import type { DiskContent } from '../storage/disk-content.ts';
import { conflictMessage } from './closed-disk.ts';
import { coreOptionsOf } from './defaults.ts';
import { recover } from './node-start.ts';
import type { NodeStatus } from './node-status.ts';
import { nodeStatus } from './node-view.ts';

/** The status that a node would report if it were started on a disk. */
export type InspectedDisk = {
  readonly status: NodeStatus;
  /** Why a node could not start on the disk. Empty if no problem was found. */
  readonly corruption: string;
};

/**
 * Applies the startup checks to the contents of a disk, without modifying it.
 *
 * @throws RaftError EINVAL for a witness or a format version above `formatVersionMax`.
 */
export async function inspectedDisk(
  content: DiskContent,
  formatVersionMax = 1,
): Promise<InspectedDisk> {
  const { identity } = content;
  const peer = peerOf(identity.peer);
  const { recovered, corruption } = await startFrom(content, peer, formatVersionMax);
  const { incarnation } = identity;
  const state = createState(coreOptionsOf({ seed: 0 }, { peer, incarnation }), recovered);
  const status = nodeStatus(state, {
    identity,
    lifecycle: 'shutdown',
    now: recovered.now,
    diskIndex: state.durableIndex,
    diskFull: false,
    applyingIndex: 0,
    pendingIndex: 0,
    pendingTasks: 0,
    rejectedMessages: {},
    problems: problemsOf(identity),
    snapshotActivity: 'idle',
    snapshotTimerMs: undefined,
    snapshotIntervalMs: 0,
  });
  const committedIndex = LogIndex(Math.max(state.commitIndex, state.recoveredCommitIndex));
  return {
    status: { ...status, committedIndex },
    corruption: content.corruption === '' ? corruption : content.corruption,
  };
}

function problemsOf({ conflict }: DiskContent['identity']): NodeStatus['problems'] {
  if (conflict === undefined) return [];
  return [{ kind: 'HistoryConflict', peer: '', message: conflictMessage(conflict), active: true }];
}

async function startFrom(
  { identity, log, hardState, snapshot }: DiskContent,
  peer: PeerId,
  formatVersionMax: number,
): Promise<{ readonly recovered: Recovered; readonly corruption: string }> {
  const startWith = (recoveredLog: RecoveredLog): Promise<Recovered> =>
    recover({
      group: identity.group,
      peer,
      options: {
        clock: { now: () => MonotonicMs(0) },
        formatVersionMax,
        initialVoters: new Set<PeerId>(),
        storage: {
          log: { recovered: recoveredLog, reset: skipWrite },
          meta: { recovered: hardState, save: skipWrite },
          snapshots: { recovered: snapshot },
          identity: { current: () => identity, update: skipWrite },
        },
      },
    });
  try {
    return { recovered: await startWith(log), corruption: '' };
  } catch (error) {
    const { code, message } = asRaftError(error);
    if (code !== 'EIO') throw error;
    // The log does not connect to the snapshot, so report the snapshot alone.
    const lastIndex = snapshot?.lastIncluded.index ?? LogIndex(0);
    const none = { firstIndex: LogIndex(lastIndex + 1), lastIndex };
    const recovered = await startWith({ ...none, termRuns: [], configurations: [] });
    return { recovered, corruption: message };
  }
}

/** Replaces the writes that startup would perform. */
const skipWrite = (): Promise<void> => Promise.resolve();

function peerOf(text: string): PeerId {
  const parsed = parsePeerId(text);
  return parsed.ok ? parsed.peer : ANY_PEER;
}
