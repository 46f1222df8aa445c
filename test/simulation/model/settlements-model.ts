import { NEWEST_SETTLEMENT_BYTES, settlementBytes } from './logical-size.ts';
import { keyAt, type Place } from './place.ts';

type Settlement = { readonly amounts: readonly bigint[]; readonly expiresAt: number };

/** The settlements that a keyspace remembers. Every change returns a new instance. */
export class SettlementsModel {
  /** Oldest first. Includes expired ones, which use memory until they are swept. */
  readonly #byId: ReadonlyMap<Place, Settlement>;

  constructor(entries: Iterable<readonly [Place, Settlement]> = []) {
    this.#byId = new Map(entries);
  }

  has(id: Place, amounts: readonly bigint[], timeMs: number): boolean {
    const found = this.#byId.get(id);
    if (found === undefined || found.expiresAt <= timeMs) return false;
    return found.amounts.join() === shortest(amounts).join();
  }

  with(id: Place, amounts: readonly bigint[], expiresAt: number): SettlementsModel {
    const settlement = { amounts: shortest(amounts), expiresAt };
    return new SettlementsModel([...this.without(id).#byId, [id, settlement]]);
  }

  without(id: Place): SettlementsModel {
    if (!this.#byId.has(id)) return this;
    return new SettlementsModel([...this.#byId].filter(([other]) => other !== id));
  }

  swept(timeMs: number): SettlementsModel {
    return new SettlementsModel([...this.#byId].filter(([, { expiresAt }]) => expiresAt > timeMs));
  }

  /** Beyond `bytesMax`, keeps as many of the newest as fill three quarters at their average size. */
  limited(bytesMax: number, timeMs: number): SettlementsModel {
    let bytes = NEWEST_SETTLEMENT_BYTES;
    for (const [id, { amounts }] of this.#byId) bytes += settlementBytes(keyAt(id), amounts.length);
    if (bytes <= bytesMax) return this;
    // The record of the newest number counts as one.
    const kept = Math.floor(((this.#byId.size + 1) * 0.75 * bytesMax) / bytes) - 1;
    return new SettlementsModel([...this.swept(timeMs).#byId].slice(-kept)).limited(
      bytesMax,
      timeMs,
    );
  }
}

/** One amount stands for all keys. */
function shortest(amounts: readonly bigint[]): readonly bigint[] {
  return new Set(amounts).size === 1 ? amounts.slice(0, 1) : amounts;
}
