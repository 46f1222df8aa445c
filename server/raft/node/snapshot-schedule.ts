import type { Prng } from '../core/prng.ts';
import type { Clock } from './clock.ts';
import type { Limits } from './defaults.ts';

type SchedulePorts = {
  readonly clock: Clock;
  readonly limits: Pick<Limits, 'snapshotIntervalMs' | 'snapshotLogBytes'>;
  /** About how large a snapshot would be now. */
  readonly snapshotBytes: () => number;
  /** False while another one is saved, fetched or loaded. */
  readonly canSave: () => boolean;
  readonly save: () => void;
};

/**
 * Saves a snapshot when enough time has passed or enough log was written since the last one it asked for. The
 * first interval is cut short by chance, so that peers spread out.
 */
export class SnapshotSchedule {
  readonly #ports: SchedulePorts;
  #cancel: () => void = () => undefined;
  #dueAt: number | undefined;
  #logBytes = 0;

  constructor(ports: SchedulePorts) {
    this.#ports = ports;
  }

  start(prng: Prng): void {
    const { snapshotIntervalMs } = this.#ports.limits;
    if (snapshotIntervalMs > 0) this.#arm(1 + prng.next() * (snapshotIntervalMs - 1));
  }

  /** The log has grown by so many bytes of data. */
  logged(bytes: number): void {
    const { limits, snapshotBytes, canSave } = this.#ports;
    this.#logBytes += bytes;
    if (limits.snapshotLogBytes === 0 || this.#logBytes < limits.snapshotLogBytes) return;
    // Otherwise each write would cost the more, the larger the state is (dissertation §5.1.2).
    if (this.#logBytes >= snapshotBytes() && canSave()) this.#save();
  }

  /** Milliseconds until the next save by time; undefined: none is planned. */
  remainingMs(): number | undefined {
    if (this.#dueAt === undefined) return undefined;
    return Math.max(0, this.#dueAt - this.#ports.clock.now());
  }

  stop(): void {
    this.#cancel();
    this.#dueAt = undefined;
  }

  #save(): void {
    this.#logBytes = 0;
    this.#ports.save();
    if (this.#dueAt !== undefined) this.#arm(this.#ports.limits.snapshotIntervalMs);
  }

  #arm(delayMs: number): void {
    const { clock, limits, canSave } = this.#ports;
    this.#cancel();
    this.#dueAt = clock.now() + delayMs;
    this.#cancel = clock.after(delayMs, () => {
      if (canSave()) this.#save();
      else this.#arm(limits.snapshotIntervalMs);
    });
  }
}
