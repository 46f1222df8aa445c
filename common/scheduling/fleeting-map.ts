/**
 * A map for values that come and go, such as calls in flight, in order of insertion. Unlike a
 * long-lived `Map`, it lets a deleted value die young; see `LinkedList`. Its keys should be small.
 */
export class FleetingMap<Key extends number | string, Value extends object> {
  /** The replaced tables of this map still refer to the boxes, which are empty by then. */
  readonly #boxes = new Map<Key, { value: Value | undefined }>();

  get size(): number {
    return this.#boxes.size;
  }

  get(key: Key): Value | undefined {
    return this.#boxes.get(key)?.value;
  }

  set(key: Key, value: Value): void {
    const box = this.#boxes.get(key);
    if (box === undefined) this.#boxes.set(key, { value });
    else box.value = value;
  }

  delete(key: Key): void {
    const box = this.#boxes.get(key);
    if (box !== undefined) box.value = undefined;
    this.#boxes.delete(key);
  }

  clear(): void {
    this.#boxes.clear();
  }

  *values(): Generator<Value> {
    for (const { value } of this.#boxes.values()) if (value !== undefined) yield value;
  }
}
