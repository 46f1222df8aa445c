import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import { SizedCache } from './sized-cache.ts';

/** The start of the error for a script that does not compile. */
export const COMPILE_ERROR = 'ERR Error compiling script (new function): ';

const CACHE_BYTES_MAX = 4 << 20;
/** Limits the cache to 1,024 scripts. */
const SCRIPT_BYTES_MIN = 4_096;

/** Returns the SHA-1 digest of a byte string, in lowercase hex. */
export function digestOf(source: string): string {
  return hash('sha1', Buffer.from(source, 'latin1'));
}

/** The sources of the scripts that one member has used most recently, by their digests. */
export class ScriptCache extends SizedCache<string> {
  constructor() {
    super(CACHE_BYTES_MAX, ({ length }) => Math.max(SCRIPT_BYTES_MIN, length));
  }

  /** Copies the source, because an argument keeps its whole chunk of input in memory. */
  add(source: string, digest = digestOf(source)): void {
    if (this.get(digest) === undefined) this.set(digest, structuredClone(source));
  }
}
