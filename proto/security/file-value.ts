import { readFileSync, statSync } from 'node:fs';
import { systemErrorCode } from './system-error.ts';

/** A changed file is noticed this late at most. */
const LOOK_AFTER_MS = 1_000;

export type FileValueOptions = {
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Told once why a changed file cannot be used; the value read last stays in force. */
  readonly onProblem?: (reason: string) => void;
};

/** What files hold, read again without a restart when they have changed and somebody asks. */
export class FileValue<Value> {
  readonly #paths: readonly string[];
  readonly #read: () => Value;
  readonly #options: FileValueOptions;
  #value: Value;
  #version: string;
  #lookedAt: number;
  #problem = '';

  /** @throws what `read` throws. */
  constructor(paths: readonly string[], read: () => Value, options: FileValueOptions) {
    this.#paths = paths;
    this.#read = read;
    this.#options = options;
    this.#lookedAt = options.now();
    // Before reading: what changes meanwhile is then read once more.
    this.#version = versionOf(paths);
    this.#value = read();
  }

  /** Another object only after a change. */
  current(): Value {
    const now = this.#options.now();
    if (now - this.#lookedAt >= LOOK_AFTER_MS) {
      this.#lookedAt = now;
      this.#refresh();
    }
    return this.#value;
  }

  #refresh(): void {
    const version = versionOf(this.#paths);
    if (version === this.#version) return;
    try {
      this.#value = this.#read();
      this.#version = version;
      this.#problem = '';
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      if (reason !== this.#problem) this.#options.onProblem?.(reason);
      this.#problem = reason;
    }
  }
}

/** @throws Error whose message says in few words why the file has no text. */
export function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    throw new Error(systemErrorCode(cause) === 'ENOENT' ? 'there is none' : 'it cannot be read', {
      cause,
    });
  }
}

/** Changes when a file does, also when another one takes its place. */
function versionOf(paths: readonly string[]): string {
  return paths.map(versionOfFile).join('\n');
}

function versionOfFile(path: string): string {
  try {
    const { mtimeMs, size, ino } = statSync(path);
    return `${String(mtimeMs)} ${String(size)} ${String(ino)}`;
  } catch (error) {
    // Why it cannot be read is told by whoever reads it.
    return String(error);
  }
}
