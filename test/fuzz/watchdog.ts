import { writeSync } from 'node:fs';
import { isMainThread, Worker, workerData } from 'node:worker_threads';

/** A thousand times what the slowest input needs. A process that waits for the processor is not stuck. */
const STUCK_CPU_US = 20_000_000;
const CHECK_INTERVAL_MS = 1_000;
/** A decoder whose promise never settles uses no processor time. */
const STUCK_CHECKS = 600;
const INPUT_BYTES_MAX = 65_536;

type Shared = {
  /** Sequence number of the input being processed, or 0 if there is none. */
  readonly current: Int32Array;
  readonly length: Int32Array;
  readonly input: Uint8Array;
};

/**
 * Kills the process and prints the input if a decoder hangs. It runs in a worker thread, because an
 * infinite loop blocks the timers of the main thread.
 */
export class Watchdog implements AsyncDisposable {
  readonly #shared: Shared = {
    current: new Int32Array(new SharedArrayBuffer(4)),
    length: new Int32Array(new SharedArrayBuffer(4)),
    input: new Uint8Array(new SharedArrayBuffer(INPUT_BYTES_MAX)),
  };
  readonly #thread = new Worker(new URL(import.meta.url), { workerData: this.#shared });
  #inputs = 0;

  begin(input: Uint8Array): void {
    const { current, length, input: copy } = this.#shared;
    copy.set(input.subarray(0, INPUT_BYTES_MAX));
    Atomics.store(length, 0, input.length);
    Atomics.store(current, 0, ++this.#inputs);
  }

  end(): void {
    Atomics.store(this.#shared.current, 0, 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread.terminate();
  }
}

function watch({ current, length, input }: Shared): void {
  let last = 0;
  let checks = 0;
  let since = process.cpuUsage();
  setInterval(() => {
    const now = Atomics.load(current, 0);
    checks = now !== 0 && now === last ? checks + 1 : 0;
    if (checks === 0) since = process.cpuUsage();
    const { user, system } = process.cpuUsage(since);
    if (user + system > STUCK_CPU_US || checks > STUCK_CHECKS) {
      const bytes = Buffer.from(input.subarray(0, Atomics.load(length, 0)));
      writeSync(process.stderr.fd, `hung on input ${bytes.toString('hex')}\n`);
      process.kill(process.pid, 'SIGKILL');
    }
    last = now;
  }, CHECK_INTERVAL_MS);
}

if (!isMainThread) watch(workerData as Shared);
