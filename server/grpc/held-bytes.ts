/** The approximate memory overhead of one buffered chunk, which dominates for small chunks. */
export const CHUNK_OVERHEAD_BYTES = 128;

type Connection = { readonly destroyed: boolean; destroy(): unknown };

/**
 * Limits the total size of partly received messages. They are buffered before a handler can
 * authenticate or reject the call.
 */
export class HeldBytes<Caller extends Connection> {
  readonly #bytesMax: number;
  readonly #ended: (caller: Caller) => void;
  readonly #heldBy = new Map<Caller, number>();
  #held = 0;

  /** Above `bytesMax`, the connection that holds the most is closed and passed to `ended`. */
  constructor(bytesMax: number, ended: (caller: Caller) => void) {
    this.#bytesMax = bytesMax;
    this.#ended = ended;
  }

  /** Adjusts the bytes held for a caller. `by` is negative when bytes are released. */
  change(caller: Caller, by: number): void {
    this.#held += by;
    const held = (this.#heldBy.get(caller) ?? 0) + by;
    if (held === 0) this.#heldBy.delete(caller);
    else this.#heldBy.set(caller, held);
    if (by > 0 && this.#held > this.#bytesMax) this.#endLargest();
  }

  #endLargest(): void {
    const [most] = [...this.#heldBy].sort(([, a], [, b]) => b - a);
    const caller = most?.[0];
    // A destroyed connection's bytes are released shortly, when its streams close.
    if (caller === undefined || caller.destroyed) return;
    this.#ended(caller);
    caller.destroy();
  }
}
