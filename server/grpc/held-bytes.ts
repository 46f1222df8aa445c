/** About what a piece costs beside its bytes: many small ones cost most by that. */
export const PIECE_BYTES = 128;

type Connection = { readonly destroyed: boolean; destroy(): unknown };

/**
 * Bounds what callers have sent of messages that are not whole yet, all together: until a message is
 * whole nobody can see who calls, and what for.
 */
export class HeldBytes<Caller extends Connection> {
  readonly #bytesMax: number;
  readonly #ended: (caller: Caller) => void;
  readonly #heldBy = new Map<Caller, number>();
  #held = 0;

  /** `ended` is told whose connection was closed, that which held the most when all held too much. */
  constructor(bytesMax: number, ended: (caller: Caller) => void) {
    this.#bytesMax = bytesMax;
    this.#ended = ended;
  }

  /** A caller has sent `by` bytes more, or as many less are held for it. */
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
    // What it holds is forgotten as its connection closes, a moment later.
    if (caller === undefined || caller.destroyed) return;
    this.#ended(caller);
    caller.destroy();
  }
}
