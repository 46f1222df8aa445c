/** A wait lasts this long before it yields, so a caller that repeats it gets under 50 nils a second. */
const WAIT_MS_MIN = 21;

/**
 * Decides when a connection's waits for locks end early. Many clients send the commands of all their
 * callers on one connection, where a wait would block the unlock that it is waiting for. Some also
 * deliver the replies of a pipeline only together, so a wait would hold back an earlier grant.
 */
export class WaitYield {
  /** Whether the connection has been busy ever since a command that can grant a lock. */
  #followsLock = false;
  #grantedAt = -Infinity;

  /** Call it after decoding a command, with its lowercase name. */
  decoded(name: string): void {
    this.#followsLock ||= name === 'atomic.lock' || name === 'exec' || name.startsWith('eval');
  }

  granted(now: number): void {
    this.#grantedAt = now;
  }

  /** Call it when every command has its reply. */
  reset(): void {
    this.#followsLock = false;
    this.#grantedAt = -Infinity;
  }

  /** Returns when a wait must end at the latest. Call it before `decoded` for that wait. */
  endOf(arrivedAt: number, hasCommandsBehind: boolean): number {
    if (arrivedAt <= this.#grantedAt) return arrivedAt;
    return hasCommandsBehind || this.#followsLock ? arrivedAt + WAIT_MS_MIN : Infinity;
  }
}
