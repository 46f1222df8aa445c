import type { PeerId } from '../../../../common/model/ids.ts';

/** Two nodes of a group. */
export type Pair = { readonly group: string; readonly from: PeerId; readonly to: PeerId };

/** A map keyed by a pair of nodes. Nested maps are faster than building a string key. */
export class PairMap<Value> {
  readonly #values = new Map<string, Map<PeerId, Map<PeerId, Value>>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get({ group, from, to }: Pair): Value | undefined {
    return this.#values.get(group)?.get(from)?.get(to);
  }

  set({ group, from, to }: Pair, value: Value): void {
    const ofGroup = this.#values.get(group) ?? new Map<PeerId, Map<PeerId, Value>>();
    const ofSender = ofGroup.get(from) ?? new Map<PeerId, Value>();
    if (!ofSender.has(to)) this.#size++;
    ofSender.set(to, value);
    ofGroup.set(from, ofSender);
    this.#values.set(group, ofGroup);
  }

  values(): Value[] {
    return this.#entries().map(([, value]) => value);
  }

  /** Removes all entries with this value and returns their keys. */
  deleteValue(value: Value): Pair[] {
    const pairs = this.#entries().flatMap(([pair, each]) => (each === value ? [pair] : []));
    for (const { group, from, to } of pairs) this.#values.get(group)?.get(from)?.delete(to);
    this.#size -= pairs.length;
    return pairs;
  }

  clear(): void {
    this.#values.clear();
    this.#size = 0;
  }

  #entries(): (readonly [Pair, Value])[] {
    return [...this.#values].flatMap(([group, ofGroup]) =>
      [...ofGroup].flatMap(([from, ofSender]) =>
        [...ofSender].map(([to, value]) => [{ group, from, to }, value] as const),
      ),
    );
  }
}
