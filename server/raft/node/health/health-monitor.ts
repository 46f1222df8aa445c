import type { PeerId } from '../../../../common/model/ids.ts';
import type { LogRegressed } from '../../core/effect.ts';
import { isRegressed } from '../../core/progress.ts';
import { stallTimeoutMs } from '../../core/state.ts';
import { followersCanTakeOver } from '../../core/transfer.ts';
import type { NodeContext } from '../node-context.ts';
import { BlockedApply } from './blocked-apply.ts';

/** One observation of a queue of work. */
type Sample = {
  readonly isWaiting: boolean;
  /** Changes whenever some work has finished. */
  readonly progress: number;
  /** The time since the previous observation. */
  readonly elapsedMs: number;
};

/** Decides from periodic observations whether a queue has made no progress for too long. */
class StallTimer {
  #progress = 0;
  #waitedMs = 0;
  #isStalled = false;

  /** Returns whether the queue is stalled. It stays so while every step takes too long. */
  observe({ isWaiting, progress, elapsedMs }: Sample, timeoutMs: number): boolean {
    if (isWaiting && progress === this.#progress) {
      this.#waitedMs += elapsedMs;
      this.#isStalled ||= this.#waitedMs > timeoutMs;
    } else {
      this.#isStalled = isWaiting && this.#waitedMs > timeoutMs;
      this.#waitedMs = 0;
      this.#progress = progress;
    }
    return this.#isStalled;
  }
}

/**
 * Watches whether this member can acknowledge and apply entries, and reports SyncStalled and
 * LogRegressed. A leader whose sync is stalled, or whose apply is blocked, transfers leadership.
 */
export class HealthMonitor {
  readonly #deps: NodeContext;
  readonly #sync = new StallTimer();
  readonly #apply = new StallTimer();
  readonly #blocked: BlockedApply;
  /** The members, possibly including this one, whose regressed logs are being repaired. */
  readonly #regressed = new Set<PeerId>();
  #isSyncStalled = false;
  #checkedAt: number;
  #nextTransferAt = 0;

  constructor(deps: NodeContext) {
    this.#deps = deps;
    this.#blocked = new BlockedApply(deps);
    this.#checkedAt = deps.state.now;
  }

  /** Call it after every tick. The time for which the process was paused does not count. */
  check(lateByMs: number, isApplyBlocked: boolean): void {
    const { state, persist, storage, submit } = this.#deps;
    const elapsedMs = Math.max(0, state.now - this.#checkedAt - lateByMs);
    this.#checkedAt = state.now;
    const timeoutMs = stallTimeoutMs(state);
    const { queued, finished } = persist.progress();
    const progress = finished + (storage.syncProgress?.() ?? 0);
    const syncing = { isWaiting: queued > finished, progress, elapsedMs };
    this.#setSyncStalled(this.#sync.observe(syncing, timeoutMs));
    const { commitIndex, appliedIndex } = state;
    const applying = { isWaiting: commitIndex > appliedIndex, progress: appliedIndex, elapsedMs };
    this.#blocked.observe(applying.isWaiting && isApplyBlocked, elapsedMs);
    const isApplyStalled = this.#apply.observe(applying, timeoutMs) || this.#blocked.isImpaired;
    const impaired = this.#isSyncStalled || isApplyStalled || !state.hasSpace;
    if (impaired !== state.impaired) submit({ type: 'setImpaired', impaired });
    if (impaired) this.#handOver();
    for (const peer of this.#regressed) if (!this.#isRegressed(peer)) this.#repaired(peer);
  }

  regressed({ peer, acknowledged }: LogRegressed): void {
    const { group, problems, logger } = this.#deps;
    const message =
      `the log of ${peer} lacks entries that it had acknowledged, up to ${acknowledged}; ` +
      'the leader sends them again. Find out whether an older copy of its data directory was ' +
      'put back or its disk loses synced writes';
    this.#regressed.add(peer);
    problems.raise('LogRegressed', message, this.#subject(peer));
    logger.error(message, { group });
  }

  #isRegressed(peer: PeerId): boolean {
    const { options, lostEntry, role } = this.#deps.state;
    if (peer === options.id) return lostEntry !== undefined;
    const progress = role.type === 'leader' ? role.progress.get(peer) : undefined;
    return progress !== undefined && isRegressed(progress);
  }

  #repaired(peer: PeerId): void {
    this.#regressed.delete(peer);
    this.#deps.problems.resolve('LogRegressed', this.#subject(peer));
  }

  /** Returns the `peer` of a problem, which is empty for this member itself. */
  #subject(peer: PeerId): string {
    return peer === this.#deps.state.options.id ? '' : peer;
  }

  #setSyncStalled(isStalled: boolean): void {
    if (isStalled === this.#isSyncStalled) return;
    this.#isSyncStalled = isStalled;
    const { group, state, problems, logger } = this.#deps;
    if (!isStalled) {
      problems.resolve('SyncStalled');
      logger.info('the disk completes syncs again', { group });
      return;
    }
    const message =
      `a disk sync has not returned for more than ${stallTimeoutMs(state)} ms, so this member ` +
      'cannot acknowledge writes; check its volume. The member recovers when the sync returns';
    problems.raise('SyncStalled', message);
    logger.warn(message, { group });
  }

  #handOver(): void {
    const { state, transferLeadership } = this.#deps;
    if (state.now < this.#nextTransferAt) return;
    const successor = this.#blocked.successor();
    const shouldTransfer = this.#isSyncStalled
      ? followersCanTakeOver(state)
      : successor !== undefined;
    if (!shouldTransfer) return;
    // A transfer blocks writes, so pause after one that fails.
    this.#nextTransferAt = state.now + 2 * stallTimeoutMs(state);
    transferLeadership(successor);
  }
}
