import type { Clock, PeerId } from '../raft/index.ts';

/** The leader measures every 5 s. Older values are from a former term or a member that is gone. */
const RETENTION_MS = 15_000;

/** Unix milliseconds: a member's wall clock, and this one's before and after the call that read it. */
type Sample = { readonly peerMs: number; readonly sentMs: number; readonly receivedMs: number };

/** The recent differences between the wall clocks of other members and this member's. */
export class ClockSkews {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #skews = new Map<PeerId, { readonly skewMs: number; readonly measuredAt: number }>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Records the smallest skew that explains the sample, so that a slow call does not look like one. */
  record(peer: PeerId, { peerMs, sentMs, receivedMs }: Sample): void {
    const skewMs = peerMs - Math.min(Math.max(peerMs, sentMs), receivedMs);
    this.#removeOld();
    this.#skews.set(peer, { skewMs, measuredAt: this.#clock.now() });
  }

  /** A skew is positive if the member's clock is ahead. */
  list(): readonly { readonly peer: PeerId; readonly skewMs: number }[] {
    this.#removeOld();
    return [...this.#skews].map(([peer, { skewMs }]) => ({ peer, skewMs }));
  }

  #removeOld(): void {
    const oldest = this.#clock.now() - RETENTION_MS;
    for (const [peer, { measuredAt }] of this.#skews) {
      if (measuredAt < oldest) this.#skews.delete(peer);
    }
  }
}
