import { messageOf } from '../../../../common/model/error.ts';
import type { Clock, Logger, NodeApi, PeerId } from '../../../raft/index.ts';
import type { StepEvaluator } from './evaluator.ts';

const POLL_MS = 250;
/** The pause after a member has not responded. */
const RETRY_MS = 2_000;

type Dependencies = {
  readonly node: Pick<NodeApi<unknown>, 'peer' | 'leaderId' | 'formatStatus'>;
  readonly evaluator: Pick<StepEvaluator, 'hasLua' | 'preloadLua'>;
  /** Tells a member whether this one has loaded Lua, and resolves to whether that one has. */
  readonly exchange: (peer: PeerId, hasLua: boolean) => Promise<boolean>;
  readonly clock: Clock;
  readonly logger: Logger;
};

/**
 * Makes the followers load Lua once the leader has, so that a failover does not wait for that. The
 * leader tells each of them once. A member without Lua may have restarted since, so it asks each leader
 * once, or all members if it leads. It must be closed.
 */
export class LuaPreload {
  readonly #deps: Dependencies;
  /** The members that have responded since `#leader` or `#hadLua` has changed. */
  readonly #reached = new Set<PeerId>();
  #leader: PeerId | undefined;
  #hadLua = false;
  #cancel: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#schedule(POLL_MS);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel?.();
  }

  #schedule(delayMs: number): void {
    if (!this.#isClosed) this.#cancel = this.#deps.clock.after(delayMs, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    const { node, evaluator, exchange, logger } = this.#deps;
    if (this.#leader !== node.leaderId() || this.#hadLua !== evaluator.hasLua)
      this.#reached.clear();
    this.#leader = node.leaderId();
    this.#hadLua = evaluator.hasLua;
    let delayMs = POLL_MS;
    // Loading blocks a member, so they take turns while the others commit.
    for (const peer of this.#peers()) {
      if (this.#isClosed || this.#reached.has(peer)) continue;
      try {
        if (await exchange(peer, evaluator.hasLua)) evaluator.preloadLua();
        this.#reached.add(peer);
      } catch (error) {
        logger.debug('cannot ask a member about its scripts', { peer, reason: messageOf(error) });
        delayMs = RETRY_MS;
      }
    }
    this.#schedule(delayMs);
  }

  #peers(): readonly PeerId[] {
    const { node, evaluator } = this.#deps;
    if (this.#leader === node.peer) return node.formatStatus().others;
    return this.#leader === undefined || evaluator.hasLua ? [] : [this.#leader];
  }
}
