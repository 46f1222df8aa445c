import { createPrng } from '../../../server/raft/core/prng.ts';
import type { DiskOperation, SimulatedDisk } from './simulated-disk.ts';

/** A sequence of disk operations to be interrupted by crashes. */
export type Script = (
  disk: SimulatedDisk,
  report: {
    /** Marks the point from which crashes are injected. */
    readonly ready: () => void;
    /** Reports that one more step has been acknowledged. */
    readonly acknowledge: () => void;
  },
) => Promise<void>;

/** A disk after a crash. */
export type Crashed = {
  readonly disk: SimulatedDisk;
  /** Number of steps acknowledged before the crash. */
  readonly acknowledged: number;
  /** Type and path of the interrupted operation; undefined if the script had finished. */
  readonly before: string | undefined;
};

/**
 * The kinds of crash, by what survives: everything, still unsynced (process kill); everything, now
 * durable; only synced data; synced data and a random part of the rest.
 */
const CRASHES: readonly ((disk: SimulatedDisk, seed: number) => void)[] = [
  (disk) => {
    disk.killProcess();
  },
  (disk) => {
    disk.crash(() => 0.3);
  },
  (disk) => {
    disk.crashLosingAll();
  },
  (disk, seed) => {
    const prng = createPrng(seed);
    disk.crash(() => prng.next());
  },
];

/**
 * Yields the disk after a crash before each modifying operation that follows `ready`, and after the
 * last one. Every run uses a fresh copy of `start`. The interrupted operation never completes.
 */
export async function* crashes(start: SimulatedDisk, script: Script): AsyncGenerator<Crashed> {
  for (let point = 1, ended = false; !ended; point++) {
    for (const [way, crash] of CRASHES.entries()) {
      const disk = start.durableCopy();
      const stop = new Breakpoint(disk, point);
      let acknowledged = 0;
      const end = script(disk, {
        ready: () => {
          stop.start();
        },
        acknowledge: () => acknowledged++,
      }).then(() => undefined);
      const before = await Promise.race([stop.reached, end]);
      ended = before === undefined;
      crash(disk, point * CRASHES.length + way);
      disk.delay = undefined;
      disk.fault = undefined;
      yield { disk, acknowledged, before };
    }
  }
}

/** Blocks the disk before its `point`th modifying operation. */
class Breakpoint {
  /** Resolves with the name of that operation. */
  readonly reached: Promise<string>;
  #isReady = false;
  #isOver = false;
  #changesLeft: number;
  #lastOrdinal = 0;

  constructor(disk: SimulatedDisk, point: number) {
    this.#changesLeft = point;
    const { promise, resolve } = Promise.withResolvers<string>();
    this.reached = promise;
    const never = new Promise<void>(() => undefined);
    const isOver = (operation: DiskOperation): boolean => {
      if (this.#isReached(operation)) resolve(`${operation.type} ${operation.path}`);
      return this.#isOver;
    };
    disk.delay = (operation) => (isOver(operation) ? never : Promise.resolve());
    // Synchronous reads and writes cannot be delayed, so they fail instead.
    disk.fault = (operation) =>
      isOver(operation) && ['read', 'write'].includes(operation.type) ? 'EIO' : undefined;
  }

  start(): void {
    this.#isReady = true;
  }

  #isReached({ type, ordinal }: DiskOperation): boolean {
    // The disk calls both `fault` and `delay` for an operation; count it only once.
    if (!this.#isReady || this.#isOver || ordinal === this.#lastOrdinal) return false;
    this.#lastOrdinal = ordinal;
    if (!READS.has(type)) this.#changesLeft--;
    this.#isOver = this.#changesLeft === 0;
    return this.#isOver;
  }
}

/** A crash before a read leaves the same disk as a crash before the next modification. */
const READS: ReadonlySet<DiskOperation['type']> = new Set(['open', 'list', 'stat', 'read']);
