import { isVoter } from '../../core/configuration.ts';
import { ENTRY_OVERHEAD_BYTES, entryBytes } from '../../core/entry.ts';
import type { Proposal } from '../../core/event.ts';
import type { Message } from '../../core/message.ts';
import { followersOf } from '../../core/observe.ts';
import type { Progress } from '../../core/progress.ts';
import { hasQuorum } from '../../core/quorum.ts';
import { configurationOfState, type RaftState } from '../../core/state.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { LogStorage } from '../../storage/log/log-storage.ts';
import type { EarlyCompaction } from './early-compaction.ts';
import type { NodeContext } from '../node-context.ts';
import type { SnapshotSaver } from '../snapshot/schedule.ts';

const CHECK_INTERVAL_MS = 2_000;
/** Failed checks before a transfer. By then the followers have reported their own free space. */
const FAILED_CHECKS_MAX = 3;
const REMEDY = 'expand the volume or remove other files from it, and writes resume automatically';

type DiskSpaceDependencies = NodeContext & {
  readonly log: LogStorage;
  readonly compaction: EarlyCompaction;
  readonly snapshotBytes: SnapshotSaver['snapshotBytes'];
};

/**
 * Keeps entries that would not fit out of the log, because a failed write stops the node. Also
 * updates the log's durable mark and checks for free space periodically. A leader whose disk is
 * full or stalled transfers leadership to a member that has space. If no majority has space, the
 * group rejects writes and continues to serve reads and elect leaders.
 */
export class DiskSpace {
  readonly #deps: DiskSpaceDependencies;
  #failedChecks = 0;
  #durableIndex = 0;
  /** Whether the leader has sent entries that did not fit since the last check. */
  #hasDropped = false;
  /** The calls of `saveSnapshot` in progress. */
  #saves = 0;
  /** The estimated size of their snapshot, which does not shrink with the state; 0 without one. */
  #savingBytes = 0;
  #stopped = false;
  #cancel: () => void = () => undefined;

  constructor(deps: DiskSpaceDependencies) {
    this.#deps = deps;
  }

  start(): void {
    this.#report();
    this.#arm();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  /** Whether this member cannot store new entries. */
  isFull(): boolean {
    return !this.#deps.state.hasSpace || !this.#deps.log.hasSpace();
  }

  /** Reacts to a write to the log, which can use up the space between two periodic checks. */
  logged(): void {
    if (this.#stopped) return;
    this.#deps.compaction.checkAfterWrite();
    if (this.#deps.state.hasSpace && this.isFull()) this.#report();
  }

  /**
   * Runs `save`, which writes a snapshot, so that it takes no space from admitted entries: those
   * that need the same space are written first, and no more are admitted until it ends.
   */
  async saveSnapshot(save: () => Promise<void>): Promise<void> {
    const { persist, snapshotBytes } = this.#deps;
    this.#saves++;
    this.#savingBytes = Math.max(this.#savingBytes, snapshotBytes());
    try {
      if (persist.backlogBytes() > 0 && !this.#fitsInLog(0)) await persist.drain();
      await save();
    } finally {
      if (--this.#saves === 0) this.#savingBytes = 0;
    }
  }

  /**
   * Returns the leading proposals that fit. Rejects the others with EBUSY if a retry may succeed
   * after a write, a snapshot or a leadership transfer, and otherwise with ENOSPC.
   */
  admit(
    proposals: readonly Proposal[],
    reject: (proposal: Proposal, error: RaftError) => void,
  ): readonly Proposal[] {
    const { state } = this.#deps;
    if (state.role.type !== 'leader') return proposals;
    const majorityError = fullMajorityError(state, this.isFull());
    let count = this.isFull() || majorityError !== undefined ? 0 : proposals.length;
    while (count > 0 && !this.#fits(bytesOf(proposals, count))) count = Math.floor(count / 2);
    if (count === proposals.length) return proposals;
    const error = majorityError ?? this.#ownError(count);
    for (const proposal of proposals.slice(count)) reject(proposal, error);
    return proposals.slice(0, count);
  }

  /**
   * False for an append whose entries do not fit. The node drops it, and the leader resends it as
   * after any lost message.
   */
  admits(message: Message): boolean {
    if (message.type !== 'appendRequest') return true;
    const { state, persist } = this.#deps;
    let bytes = 0;
    for (const entry of message.entries) {
      if (entry.kind === 'data' && !state.log.holds(entry.id)) bytes += entryBytes(entry);
    }
    // The first entry of a new leader may use the reserve, because reads wait for it.
    if (bytes === 0 || this.#fits(bytes)) return true;
    if (persist.backlogBytes() === 0 && this.#saves === 0) this.#hasDropped = true;
    return false;
  }

  #ownError(admitted: number): RaftError {
    const { state, persist } = this.#deps;
    const isWriting = !this.isFull() && admitted + persist.backlogBytes() > 0;
    const willTransfer = this.isFull() && transfereeOf(state) !== undefined;
    if (isWriting || willTransfer || this.#saves > 0) {
      return new RaftError('EBUSY', 'the data volume is short of space; try again later');
    }
    return new RaftError('ENOSPC', `the data volume is full on ${state.options.id}; ${REMEDY}`);
  }

  #fits(bytes: number): boolean {
    return !this.#deps.compaction.needsFreeSpace() && this.#fitsInLog(bytes);
  }

  /** Whether `bytes` fit after the unwritten entries and the snapshot that is being saved. */
  #fitsInLog(bytes: number): boolean {
    const { log, persist } = this.#deps;
    return log.space?.fits(persist.backlogBytes() + bytes, this.#savingBytes) ?? true;
  }

  #arm(): void {
    if (this.#stopped) return;
    this.#cancel = this.#deps.clock.after(CHECK_INTERVAL_MS, () => {
      this.#check();
      this.#arm();
    });
  }

  #check(): void {
    const { log, persist, state, compaction } = this.#deps;
    log.updateDurableMark();
    log.checkSpace();
    compaction.check();
    this.#report();
    const isStuck = persist.isFarBehind() && state.durableIndex === this.#durableIndex;
    this.#durableIndex = state.durableIndex;
    this.#failedChecks = state.hasSpace && !isStuck ? 0 : this.#failedChecks + 1;
    if (this.#failedChecks >= FAILED_CHECKS_MAX) this.#handOver();
  }

  #report(): void {
    const { log, state, submit, problems, logger } = this.#deps;
    const hasSpace = log.hasSpace() && !this.#hasDropped;
    this.#hasDropped = false;
    if (hasSpace === state.hasSpace) return;
    submit({ type: 'setSpace', hasSpace });
    if (hasSpace) {
      problems.resolve('DiskFull');
      logger.info('the data volume has free space again', { peer: state.options.id });
    } else {
      const message = `the data volume has no space for new log entries; ${REMEDY}`;
      problems.raise('DiskFull', message);
      logger.warn(message, { peer: state.options.id });
    }
  }

  /** If the transfer is rejected, the next check retries it. */
  #handOver(): void {
    const transferee = transfereeOf(this.#deps.state);
    if (transferee !== undefined) this.#deps.transferLeadership(transferee.peer);
  }
}

/** The size in the log of the first `count` proposals. */
function bytesOf(proposals: readonly Proposal[], count: number): number {
  let bytes = count * ENTRY_OVERHEAD_BYTES;
  for (let at = 0; at < count; at++) bytes += proposals[at]?.data.length ?? 0;
  return bytes;
}

/**
 * Returns an error if a commit would need a follower whose volume is full. Such entries would use
 * up the follower's reserve, which the next election needs.
 */
function fullMajorityError(state: RaftState, isLeaderFull: boolean): RaftError | undefined {
  const { role } = state;
  if (role.type !== 'leader') return undefined;
  const full: string[] = [];
  for (const progress of role.progress.values()) {
    if (progress.ackedRound > 0 && !progress.hasSpace) full.push(progress.peer);
  }
  if (full.length === 0) return undefined;
  const canCommit = hasQuorum(configurationOfState(state), (peer) => {
    const progress = role.progress.get(peer);
    return progress === undefined || (!full.includes(peer) && isResponsive(state, progress));
  });
  if (canCommit) return undefined;
  if (isLeaderFull) full.unshift(state.options.id);
  return new RaftError('ENOSPC', `the data volume is full on ${full.join(', ')}; ${REMEDY}`);
}

function isResponsive(state: RaftState, { lastContact }: Progress): boolean {
  return state.now - lastContact < state.timing.electionTimeoutMs;
}

function transfereeOf(state: RaftState): Progress | undefined {
  return followersOf(state).members.find((member) => canTakeOver(state, member));
}

/** Whether a follower can lead at once: it has space and the whole log, and is responsive. */
function canTakeOver(state: RaftState, progress: Progress): boolean {
  const { peer, hasSpace, matchIndex } = progress;
  const isCaughtUp = matchIndex === state.log.lastIndex() && isResponsive(state, progress);
  return hasSpace && isCaughtUp && isVoter(configurationOfState(state), peer);
}
