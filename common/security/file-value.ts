import { readFileSync, statSync } from 'node:fs';
import { systemErrorCode, messageOf } from '../model/error.ts';

/** Minimum interval between checks for changed files. */
const CHECK_INTERVAL_MS = 1_000;

export type FileValueOptions = {
  /** Returns monotonic time in milliseconds. */
  readonly now: () => number;
  /** Called once for each distinct reload error. The last valid value stays active. */
  readonly onProblem?: (reason: string) => void;
};

/** A value that is read from files and reloaded on access when the files have changed. */
export class FileValue<Value> {
  readonly #paths: readonly string[];
  readonly #read: () => Value;
  readonly #options: FileValueOptions;
  #value: Value;
  #version: string;
  #checkedAt: number;
  #problem = '';

  /** @throws any error from the initial `read`. */
  constructor(paths: readonly string[], read: () => Value, options: FileValueOptions) {
    this.#paths = paths;
    this.#read = read;
    this.#options = options;
    this.#checkedAt = options.now();
    // Take the version before reading, so that a concurrent change causes a reload.
    this.#version = versionOf(paths);
    this.#value = read();
  }

  /** Returns the active value. The object's identity changes only after a reload. */
  current(): Value {
    const now = this.#options.now();
    if (now - this.#checkedAt >= CHECK_INTERVAL_MS) {
      this.#checkedAt = now;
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
      const reason = messageOf(error);
      if (reason !== this.#problem) this.#options.onProblem?.(reason);
      this.#problem = reason;
    }
  }
}

/** Reads a file. @throws Error with a short cause that omits the path. */
export function bytesOf(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw new Error(
      systemErrorCode(cause) === 'ENOENT' ? 'it does not exist' : 'it cannot be read',
      {
        cause,
      },
    );
  }
}

/** Returns a string that changes when any of the files is modified or replaced. */
function versionOf(paths: readonly string[]): string {
  return paths.map(versionOfFile).join('\n');
}

function versionOfFile(path: string): string {
  try {
    const { mtimeMs, size, ino } = statSync(path);
    return `${mtimeMs} ${size} ${ino}`;
  } catch (error) {
    // The subsequent read reports the error.
    return String(error);
  }
}
