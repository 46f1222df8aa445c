import type { Prng } from '../../core/prng.ts';
import type { Clock } from '../../clock/clock.ts';
import type { Limits } from '../defaults.ts';

/** What a component needs to trigger a snapshot. */
export type SnapshotSaver = {
  /** Estimates the size of a snapshot in bytes. */
  readonly snapshotBytes: () => number;
  /** False while another snapshot is being saved, downloaded or loaded. */
  readonly canSave: () => boolean;
  /** Saves a snapshot. A returned promise resolves when it has succeeded or failed. */
  readonly save: () => unknown;
};

type ScheduleDependencies = SnapshotSaver & {
  readonly clock: Clock;
  /** Returns the last index of the newest snapshot, or 0. */
  readonly snapshotIndex: () => number;
  readonly limits: Pick<Limits, 'snapshotIntervalMs' | 'snapshotLogBytes'>;
};

/** What the timer may write for each interval that passes, and for each byte of the log. */
const BYTES_PER_INTERVAL = 4 << 20;
const BYTES_PER_LOG_BYTE = 8;

/**
 * Triggers a snapshot when the interval has passed or the log has grown enough since the last
 * trigger. The first interval is randomly shortened, so that members do not save simultaneously.
 *
 * The timer skips intervals while a large state changes little. The log then stays below an eighth of
 * the snapshot, so replaying it takes about as long as loading that.
 */
export class SnapshotSchedule {
  readonly #deps: ScheduleDependencies;
  #cancel: () => void = () => undefined;
  #dueAt: number | undefined;
  #logBytes = 0;
  /** Since the last trigger. The size of a recovered log is unknown, so the first interval saves. */
  #intervals = Infinity;

  constructor(deps: ScheduleDependencies) {
    this.#deps = deps;
  }

  start(prng: Prng): void {
    const { snapshotIntervalMs } = this.#deps.limits;
    if (snapshotIntervalMs > 0) this.#arm(1 + prng.next() * (snapshotIntervalMs - 1));
  }

  /** Records that `bytes` of entry data were appended to the log. */
  logged(bytes: number): void {
    const { limits, snapshotBytes, canSave } = this.#deps;
    this.#logBytes += bytes;
    if (limits.snapshotLogBytes === 0 || this.#logBytes < limits.snapshotLogBytes) return;
    // Waiting for the snapshot's size keeps the cost per write constant (dissertation §5.1.2).
    if (this.#logBytes >= snapshotBytes() && canSave()) this.#save();
  }

  /** Milliseconds until the timer next considers a snapshot; undefined if none is scheduled. */
  remainingMs(): number | undefined {
    if (this.#dueAt === undefined) return undefined;
    return Math.max(0, this.#dueAt - this.#deps.clock.now());
  }

  intervalMs(): number {
    return this.#deps.limits.snapshotIntervalMs;
  }

  stop(): void {
    this.#cancel();
    this.#dueAt = undefined;
  }

  #save(): void {
    this.#logBytes = 0;
    this.#intervals = 0;
    const { save, snapshotIndex } = this.#deps;
    const before = snapshotIndex();
    void Promise.resolve(save()).then(() => {
      // It has failed, or nothing had changed, so the next interval tries again.
      if (snapshotIndex() === before) this.#intervals = Infinity;
    });
    if (this.#dueAt !== undefined) this.#arm(this.#deps.limits.snapshotIntervalMs);
  }

  #arm(delayMs: number): void {
    const { clock, limits, canSave, snapshotBytes } = this.#deps;
    this.#cancel();
    this.#dueAt = clock.now() + delayMs;
    this.#cancel = clock.after(delayMs, () => {
      const affordable =
        ++this.#intervals * BYTES_PER_INTERVAL + this.#logBytes * BYTES_PER_LOG_BYTE;
      if (snapshotBytes() <= affordable && canSave()) this.#save();
      else this.#arm(limits.snapshotIntervalMs);
    });
  }
}
