import type { PeerId } from '../../raft/index.ts';
import type { Call } from '../../../common/counters/service.ts';

const PING_INTERVAL_MS = 500;
/** The text comes from the network, and becomes part of a problem's message. */
const FAILURE_LENGTH_MAX = 500;

/** Sends a ping on the path of forwarded calls. The result is the leader's commit position. */
export type Ping = (call: Call<void>) => void;

/**
 * Pings the leader, also while there are no calls. Raft's heartbeats arrive on a connection that the
 * leader has opened, so they do not show that this member can forward a call.
 */
export class LeaderProbe {
  /** For how long a leader was known and no ping succeeded. Elections do not count. */
  silentMs = 0;
  /** Why the latest ping since the last success has failed, unless it just got no response. */
  failure: string | undefined;
  /** The leader's commit index one ping interval ago. A follower that keeps up has applied it. */
  dueIndex = 0;
  /** The leader's commit index in the latest response. Undefined before one, and after `forget`. */
  leaderIndex: number | undefined;
  readonly #ping: Ping;
  #leader: PeerId | undefined;
  #sincePingMs = 0;

  constructor(ping: Ping) {
    this.#ping = ping;
  }

  tick(leader: PeerId | undefined, elapsedMs: number): void {
    const isNewLeader = leader !== this.#leader;
    this.#leader = leader;
    if (leader === undefined) return;
    this.silentMs += elapsedMs;
    this.#sincePingMs += elapsedMs;
    if (this.#sincePingMs < PING_INTERVAL_MS && !isNewLeader) return;
    this.#sincePingMs = 0;
    this.dueIndex = this.leaderIndex ?? 0;
    this.#ping({
      deadline: Infinity,
      succeeded: (_nothing, position) => {
        this.silentMs = 0;
        this.failure = undefined;
        this.leaderIndex = position?.index ?? 0;
      },
      failed: ({ message }) => {
        this.failure = message.slice(0, FAILURE_LENGTH_MAX).toWellFormed();
      },
    });
  }

  /** Discards the latest response, which is outdated after the member was cut off. */
  forget(): void {
    this.leaderIndex = undefined;
  }
}
