import type { PeerId } from '../../../../common/model/ids.ts';
import { stallTimeoutMs } from '../../core/state.ts';
import { healthySuccessors } from '../../core/transfer.ts';
import type { NodeContext } from '../node-context.ts';

/** A second by default, so that the waiting calls reach the next leader before they time out. */
const STALL_TIMEOUT_SHARE = 1 / 3;
/** If all members are slow in turn, leadership must not keep moving between them. */
const AVOIDANCE_MS = 300_000;

/**
 * Decides when a member whose apply waits for a snapshot is impaired, and to whom it then transfers
 * leadership. See docs/design/raft.md#the-memory-of-snapshots.
 */
export class BlockedApply {
  readonly #deps: NodeContext;
  /** The members to or from which leadership has moved because its holder was impaired. */
  readonly #avoidedUntil = new Map<PeerId, number>();
  #lastLeader: PeerId | undefined;
  #followed: { readonly peer: PeerId; readonly at: number } | undefined;
  /** Rises while apply is blocked and falls otherwise, because a slow file blocks it repeatedly. */
  #blockedMs = 0;
  /** The commit index when apply was last blocked. */
  #backlogIndex = 0;
  #isImpaired = false;

  constructor(deps: NodeContext) {
    this.#deps = deps;
  }

  /** True from half of the limit, so that a leader knows of followers that were blocked with it. */
  get isImpaired(): boolean {
    return this.#isImpaired;
  }

  /** @param elapsedMs - the time since the previous call. */
  observe(isBlocked: boolean, elapsedMs: number): void {
    const { commitIndex, appliedIndex } = this.#deps.state;
    if (isBlocked) {
      this.#blockedMs = Math.min(this.#limitMs, this.#blockedMs + elapsedMs);
      this.#backlogIndex = commitIndex;
      if (this.#blockedMs >= this.#limitMs / 2) this.#setImpaired(true);
    } else {
      this.#blockedMs = Math.max(0, this.#blockedMs - elapsedMs);
      if (this.#blockedMs === 0 && appliedIndex >= this.#backlogIndex) this.#setImpaired(false);
    }
    this.#observeLeader();
  }

  /** Returns the member that should take over from this leader now, if any. */
  successor(): PeerId | undefined {
    if (this.#blockedMs < this.#limitMs) return undefined;
    return healthySuccessors(this.#deps.state).find((peer) => !this.#avoidedUntil.has(peer));
  }

  get #limitMs(): number {
    return stallTimeoutMs(this.#deps.state) * STALL_TIMEOUT_SHARE;
  }

  #observeLeader(): void {
    const { leader, options, now } = this.#deps.state;
    for (const [peer, until] of this.#avoidedUntil) {
      if (until <= now) this.#avoidedUntil.delete(peer);
    }
    if (leader === undefined) return;
    if (leader === options.id) {
      this.#avoidImpairedPredecessor();
    } else {
      const hasHandedOver = this.#lastLeader === options.id && this.#isImpaired;
      if (hasHandedOver) this.#avoidedUntil.set(leader, now + AVOIDANCE_MS);
      this.#followed = { peer: leader, at: now };
    }
    this.#lastLeader = leader;
  }

  #avoidImpairedPredecessor(): void {
    const { state } = this.#deps;
    if (state.role.type !== 'leader' || this.#followed === undefined) return;
    const { peer, at } = this.#followed;
    const hasJustLed = state.now - at < stallTimeoutMs(state);
    if (hasJustLed && state.role.progress.get(peer)?.impaired === true) {
      this.#avoidedUntil.set(peer, state.now + AVOIDANCE_MS);
    }
  }

  #setImpaired(isImpaired: boolean): void {
    if (isImpaired === this.#isImpaired) return;
    this.#isImpaired = isImpaired;
    const { group, logger } = this.#deps;
    if (!isImpaired) {
      logger.info('this member applies entries without waiting again', { group });
      return;
    }
    const message =
      'this member cannot apply entries until a slow snapshot or state check advances; check its ' +
      'volume and its CPU. If this lasts, a leader transfers leadership to a healthy member';
    logger.warn(message, { group });
  }
}
