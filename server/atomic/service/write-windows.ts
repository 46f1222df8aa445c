import { LinkedList } from '../../../common/scheduling/linked-list.ts';

/** Two full entries, so that one is replicated while the other is applied. */
export const WINDOW_BYTES = 1 << 20;

type Sized = { readonly keyspace: string; readonly load: { readonly bytes: number } };

type Window<Write> = { bytes: number; readonly held: LinkedList<Write> };

/**
 * Bounds the bytes that each keyspace has on their way through the log, and holds its further writes
 * in order. The log is applied in order, so a write waits for at most one window of each other
 * keyspace, and not for all that the leader has admitted.
 */
export class WriteWindows<Write extends Sized> {
  readonly #pass: (write: Write) => void;
  /** Has only the keyspaces with writes that have passed and are not released. */
  readonly #windows = new Map<string, Window<Write>>();

  /** @param pass - receives each write once, as soon as its window has room. */
  constructor(pass: (write: Write) => void) {
    this.#pass = pass;
  }

  /** A write passes whenever the window is not full, however large it is. */
  add(write: Write): void {
    let window = this.#windows.get(write.keyspace);
    if (window === undefined) {
      window = { bytes: 0, held: new LinkedList() };
      this.#windows.set(write.keyspace, window);
    }
    if (window.bytes < WINDOW_BYTES) this.#enter(window, write);
    else window.held.add(write);
  }

  /** Call it once for each write that has passed, when it is applied or has failed. */
  release(writes: readonly Write[]): void {
    for (const { keyspace, load } of writes) {
      const window = this.#windows.get(keyspace);
      if (window === undefined) continue;
      window.bytes -= load.bytes;
      while (window.bytes < WINDOW_BYTES) {
        const next = window.held.shift();
        if (next === undefined) break;
        this.#enter(window, next);
      }
      if (window.bytes === 0) this.#windows.delete(keyspace);
    }
  }

  #enter(window: Window<Write>, write: Write): void {
    window.bytes += write.load.bytes;
    this.#pass(write);
  }
}
