/** go-redis up to 9.21 resends a command after 3 s, and later versions and redis-py after 5 s. */
export const COMMAND_TIMEOUT_MS = 2_800;
/** A batch has the deadline of its first command, so much later commands usually do not join it. */
const DEADLINE_SPREAD_MS = 250;
/** With faster round trips, batches of `DEADLINE_SPREAD_MS` drain any backlog. */
const SLOW_MS = 100;
/** How much longer than the last ones a round trip is assumed to take. */
const SLACK_MS = 200;

/**
 * Keeps a connection from falling behind its client while the group is slow. The next batch then
 * takes all commands that have waited, except those with too little time left, because their timeout
 * would fail the whole batch.
 *
 * Times are milliseconds on the connection's clock.
 */
export class Backlog {
  /** The duration and the end of the last slow round trip. */
  #lastMs = 0;
  #endedAt = 0;
  /** The commands that had arrived by this time may share a batch. */
  #joinsUntil = 0;
  /** Commands with an earlier deadline fail without being sent. */
  #deadlineMin = 0;
  /** Replaces `#deadlineMin` once a command has failed, so that the others have time to spare. */
  #safeDeadline = 0;

  /**
   * Records the round trip of a batch or a barrier that has succeeded or timed out.
   *
   * @param receivedAt - when the newest command arrived.
   */
  record(startedAt: number, now: number, receivedAt: number, hasTimedOut: boolean): void {
    const ms = now - startedAt;
    if (ms < SLOW_MS) return;
    const previousMs = startedAt - this.#endedAt < COMMAND_TIMEOUT_MS ? this.#lastMs : 0;
    this.#lastMs = ms;
    this.#endedAt = now;
    const meanMs = previousMs === 0 ? ms : (previousMs + ms) >> 1;
    const keepsUp = !hasTimedOut && ms + meanMs + SLACK_MS <= COMMAND_TIMEOUT_MS;
    if (keepsUp || previousMs > 0) this.#joinsUntil = now;
    // One slow round trip, as in a failover, is no reason to fail commands.
    if (previousMs === 0) return;
    const shortMs = hasTimedOut ? ms : Math.min(previousMs, ms);
    const safeMs = Math.min(2 * shortMs, (COMMAND_TIMEOUT_MS + Math.max(ms, meanMs)) >> 1);
    // A command that may just succeed gives way only to a later one.
    const hasLater = receivedAt + COMMAND_TIMEOUT_MS >= now + safeMs;
    this.#safeDeadline = now + (hasLater ? safeMs : shortMs);
    this.#deadlineMin = Math.min(this.#safeDeadline, keepsUp ? now + meanMs + SLACK_MS : Infinity);
  }

  /** Decides whether the commands with this deadline fail without being sent. */
  sheds(deadline: number): boolean {
    if (deadline >= this.#deadlineMin) return false;
    this.#deadlineMin = this.#safeDeadline;
    return true;
  }

  /** Whether a command with this deadline has waited behind a slow round trip. */
  hasWaited(deadline: number): boolean {
    return deadline - COMMAND_TIMEOUT_MS < this.#joinsUntil;
  }

  /** Returns the latest arrival of a command that may join a batch with this deadline. */
  arrivalMax(deadline: number): number {
    if (this.sheds(deadline)) return this.#deadlineMin - COMMAND_TIMEOUT_MS - 1;
    return Math.max(deadline - COMMAND_TIMEOUT_MS + DEADLINE_SPREAD_MS, this.#joinsUntil);
  }
}
