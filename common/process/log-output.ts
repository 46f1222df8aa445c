import { constants, fstatSync, openSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { messageOf, systemErrorCode } from '../model/error.ts';

/** The maximum size of the lines that wait for a slow reader. Further lines are dropped. */
export const BUFFERED_BYTES_MAX = 1_048_576;
const RETRY_MS = 20;

/** Writes log lines to a file descriptor. Drops and counts the lines that cannot be written. */
export class LogOutput {
  readonly #descriptor: number;
  #buffered: Buffer[] = [];
  #bufferedBytes = 0;
  /** The bytes of the first buffered line that are already written. */
  #offset = 0;
  #retry: NodeJS.Timeout | undefined;
  #droppedLines = 0;
  #failure: string | undefined;

  /** A pipe or socket must be in non-blocking mode. The caller closes the descriptor. */
  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  get droppedLines(): number {
    return this.#droppedLines;
  }

  /** Why lines are being dropped; undefined once the output has accepted all later lines. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Writes `line` and a line terminator. Never throws or waits for a reader. */
  write(line: string): void {
    if (this.#bufferedBytes >= BUFFERED_BYTES_MAX) {
      this.#drop(1, 'its reader does not keep up');
      return;
    }
    const bytes = Buffer.from(`${line}\n`);
    this.#buffered.push(bytes);
    this.#bufferedBytes += bytes.length;
    if (this.#retry === undefined) this.#flush();
  }

  #flush(): void {
    this.#retry = undefined;
    try {
      for (let line = this.#buffered[0]; line !== undefined; line = this.#buffered[0]) {
        while (this.#offset < line.length) {
          this.#offset += writeSync(this.#descriptor, line, this.#offset);
        }
        this.#offset = 0;
        this.#bufferedBytes -= line.length;
        this.#buffered.shift();
      }
      this.#failure = undefined;
    } catch (error) {
      if (systemErrorCode(error) === 'EAGAIN') this.#retryLater();
      else this.#dropBuffered(messageOf(error));
    }
  }

  #retryLater(): void {
    this.#retry = setTimeout(() => {
      this.#flush();
    }, RETRY_MS).unref();
  }

  /** Keeps a partly written line, so that the next one does not start in the middle of it. */
  #dropBuffered(reason: string): void {
    const kept = this.#buffered.slice(0, this.#offset > 0 ? 1 : 0);
    this.#drop(this.#buffered.length - kept.length, reason);
    this.#buffered = kept;
    this.#bufferedBytes = kept[0]?.length ?? 0;
  }

  #drop(lines: number, reason: string): void {
    this.#droppedLines += lines;
    this.#failure = reason;
  }
}

/**
 * Returns the log output for standard output, and keeps write errors on both standard streams from
 * ending the process. Call it once.
 */
export function openStandardOutput(): LogOutput {
  // The first use of `process.stdout` also puts a pipe or socket into non-blocking mode.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  return new LogOutput(reopened(process.stdout.fd));
}

/**
 * Opens a pipe or terminal again in non-blocking mode, where Linux permits it. The mode of an
 * inherited descriptor is shared with other processes, which can change it at any time.
 */
function reopened(descriptor: number): number {
  const { O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants;
  try {
    if (!fstatSync(descriptor).isFIFO() && !isatty(descriptor)) return descriptor;
    return openSync(`/proc/self/fd/${descriptor}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    return descriptor;
  }
}
