import { expiresAtOf, valueOf, type KeyState } from '../../../client/testing/counter-model.ts';
import type { Key, RowOperation } from '../../../proto/counters/operation.ts';
import {
  CANCELLED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
  OVERFLOW,
  type Result,
} from '../../../proto/counters/results.ts';
import { LINKED } from '../../../proto/counters/rows.ts';
import type { Write } from '../clients/write-identity.ts';
import { keyBytes } from './logical-size.ts';
import { hasModifier, rowTransition } from './row-transition.ts';

type Executed = { readonly results: Result[]; readonly hasChanged: boolean };

/** The reference model of the keys: operations, transactions, expiry and the memory budget. */
export class KeysModel {
  timeMs = 0;
  budgetBytes = Infinity;
  /** Includes expired keys, which use memory until they are swept. */
  #stored = new Map<Key, KeyState>();
  /** The states that `takeChanges` has reported. */
  readonly #reported = new Map<Key, KeyState>();

  /** The number of keys that use memory. */
  get size(): number {
    return this.#stored.size;
  }

  /** Executes a write. `hasChanged` is true if it stored or removed a key. */
  execute({ operations, transaction }: Write): Executed {
    const units = transaction ? [operations] : linkedUnits(operations);
    const executed = units.map((unit) => this.#executeUnit(unit, transaction));
    return {
      results: executed.flatMap(({ results }) => results),
      hasChanged: executed.some(({ hasChanged }) => hasChanged),
    };
  }

  /** Any failure undoes a transaction. Only the memory budget undoes linked operations. */
  #executeUnit(operations: readonly RowOperation[], transaction: boolean): Executed {
    const before = new Map(this.#stored);
    const results: Result[] = [];
    let hasChanged = false;
    for (const [at, operation] of operations.entries()) {
      const found = this.#live(operation.key);
      const result = this.#apply(operation);
      if (transaction ? result.status !== DONE : result.status === MEMORY_FULL) {
        this.#stored = before;
        const cancelled = operations.map(({ key, type }) =>
          this.#resultOf(CANCELLED, type === 'count' ? undefined : this.#live(key)),
        );
        return { results: cancelled.with(at, result), hasChanged: false };
      }
      results.push(result);
      hasChanged ||= found !== this.#live(operation.key);
    }
    return { results, hasChanged };
  }

  sweep(): void {
    for (const key of this.#stored.keys()) {
      if (this.#live(key) === undefined) this.#stored.delete(key);
    }
  }

  /** Returns the keys that were written or have expired since the previous call. */
  takeChanges(): (readonly [Key, KeyState])[] {
    const keys = new Set([...this.#reported.keys(), ...this.#stored.keys()]);
    const changes = [...keys]
      .map((key) => [key, this.#live(key)] as const)
      .filter(([key, state]) => state !== this.#reported.get(key));
    for (const [key, state] of changes) this.#reported.set(key, state);
    return changes;
  }

  #apply(operation: RowOperation): Result {
    if (operation.type === 'count') {
      return this.#resultOf(DONE, { value: BigInt(this.size), expiresAt: Infinity });
    }
    const { key, type } = operation;
    if (
      type === 'throttle' ||
      type === 'reserve' ||
      type === 'hold' ||
      type === 'settle' ||
      type === 'settlement' ||
      type === 'extend'
    ) {
      throw new Error(`the model has no ${type}`);
    }
    const before = this.#live(key);
    const next = rowTransition(before, operation, this.timeMs);
    if (next.type !== 'applied') {
      return this.#resultOf(next.type === 'overflow' ? OVERFLOW : NOT_APPLIED, before);
    }
    const { after } = next;
    if (after !== undefined && after.expiresAt > this.timeMs) {
      if (!this.#fits(key)) return this.#resultOf(MEMORY_FULL, before);
      this.#stored.set(key, after);
    } else if (before !== undefined) {
      this.#stored.delete(key);
    }
    if (type === 'add' && operation.saturate === true)
      return { ...this.#resultOf(DONE, after), value: valueOf(before) };
    return this.#resultOf(
      DONE,
      (type === 'add' && operation.saturate !== true) || type === 'expire' ? after : before,
    );
  }

  #fits(key: Key): boolean {
    if (this.#stored.has(key)) return true;
    let bytes = keyBytes(key);
    for (const other of this.#stored.keys()) bytes += keyBytes(other);
    return bytes <= this.budgetBytes;
  }

  #live(key: Key): KeyState {
    const state = this.#stored.get(key);
    return expiresAtOf(state) <= this.timeMs ? undefined : state;
  }

  #resultOf(status: number, state: KeyState): Result {
    const remainingMs = expiresAtOf(state) - this.timeMs;
    // The result of a row with a TTL of 0 describes the key just before its removal.
    const ttlMs = remainingMs === Infinity ? undefined : Math.max(1, remainingMs);
    return { status, value: valueOf(state), exists: state !== undefined, ttlMs };
  }
}

/** Splits operations after each one that is not linked to the next. */
function linkedUnits(operations: readonly RowOperation[]): RowOperation[][] {
  const units: RowOperation[][] = [[]];
  for (const operation of operations) {
    units.at(-1)?.push(operation);
    if (!hasModifier(operation, LINKED)) units.push([]);
  }
  return units;
}
