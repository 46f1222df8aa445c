import { check } from './violation.ts';

/** A write as the client issued it. */
export type Write =
  | { readonly type: 'exchange'; readonly id: bigint; readonly value: bigint }
  | {
      readonly type: 'compareExchange';
      readonly id: bigint;
      readonly expected: bigint;
      readonly value: bigint;
    };

export type WriteResult = { readonly exchanged: boolean; readonly oldValue: bigint };

/** A write that took effect. It is removed from the list once a client receives its result. */
type Execution = { readonly index: number; readonly write: Write; readonly result: WriteResult };

type Version = { readonly from: number; readonly value: bigint };

const RULE = 'linearizability';

/**
 * A reference model of the counters, which replays the committed writes in order. Checks that each
 * response matches an operation of the model between its call and its return (Herlihy and Wing),
 * and that each write is acknowledged at most once. This is stricter than searching for any order
 * that explains the responses.
 */
export class CounterHistory {
  readonly #versions = new Map<bigint, Version[]>();
  /** Executed writes that have not been acknowledged to a client, by written value. */
  readonly #unacknowledged = new Map<bigint, Execution[]>();
  /** Values of writes that were reported to the client as definitely not applied. */
  readonly #rejected: Set<bigint>;
  readonly #written: Set<bigint>;
  #lastIndex = 0;

  /** `before` is the model of the parent lineage. Writes rejected there must not commit here. */
  constructor(before?: CounterHistory) {
    this.#rejected = before === undefined ? new Set() : before.#rejected;
    this.#written = before === undefined ? new Set() : before.#written;
  }

  /** Applies the next committed write. */
  committed(index: number, write: Write): void {
    check(index >= this.#lastIndex, RULE, () => `replayed ${index} after ${this.#lastIndex}`);
    this.#lastIndex = index;
    check(
      !this.#rejected.has(write.value),
      'definite failures',
      () =>
        `the write of ${write.value} was rejected as not proposed, but is committed at ${index}`,
    );
    this.#written.add(write.value);
    const oldValue = this.#valueNow(write.id);
    const exchanged = write.type === 'exchange' || oldValue === write.expected;
    const execution = { index, write, result: { exchanged, oldValue } };
    const unacknowledged = this.#unacknowledged.get(write.value);
    if (unacknowledged === undefined) this.#unacknowledged.set(write.value, [execution]);
    else unacknowledged.push(execution);
    if (!exchanged) return;
    const versions = this.#versions.get(write.id);
    if (versions === undefined) this.#versions.set(write.id, [{ from: index, value: write.value }]);
    else versions.push({ from: index, value: write.value });
  }

  /** Records that the write of the unique `value` was reported as definitely not applied. */
  writeRejected(value: bigint): void {
    check(
      !this.#written.has(value),
      'definite failures',
      () => `the write of ${value} was rejected as not proposed, but was already committed`,
    );
    this.#rejected.add(value);
  }

  /**
   * Checks the `result` of a write that ran between the commit indexes `calledAfter` (exclusive)
   * and `returnedAt`.
   */
  writeCompleted(
    write: Write,
    result: WriteResult,
    { calledAfter, returnedAt }: { readonly calledAfter: number; readonly returnedAt: number },
  ): void {
    const unacknowledged = this.#unacknowledged.get(write.value) ?? [];
    // Match the earliest execution, which leaves the most candidates for later responses.
    const at = unacknowledged.findIndex(
      (one) =>
        one.index > calledAfter &&
        one.index <= returnedAt &&
        sameWrite(one.write, write) &&
        one.result.exchanged === result.exchanged &&
        one.result.oldValue === result.oldValue,
    );
    check(
      at >= 0,
      RULE,
      () =>
        `a response says that the write of ${write.value} to ${write.id} between ${calledAfter} ` +
        `and ${returnedAt} found ${result.oldValue} (${result.exchanged ? '' : 'not '}exchanged); ` +
        `committed are ${unacknowledged.map(executionText).join(', ') || 'none'}`,
    );
    unacknowledged.splice(at, 1);
  }

  /**
   * Checks a read of `value` that ran between the commit indexes `calledAfter` and `returnedAt`.
   */
  readCompleted(
    id: bigint,
    value: bigint,
    span: { readonly calledAfter: number; readonly returnedAt: number },
  ): void {
    const { calledAfter, returnedAt } = span;
    const versions = this.#versions.get(id) ?? [];
    let until = Number.POSITIVE_INFINITY;
    for (let i = versions.length - 1; i >= -1; i--) {
      const version = versions[i] ?? { from: 0, value: 0n };
      if (until <= calledAfter) break;
      if (version.from <= returnedAt && version.value === value) return;
      until = version.from;
    }
    check(
      false,
      'read safety',
      () => `a read of ${id} between ${calledAfter} and ${returnedAt} returned ${value}`,
    );
  }

  #valueNow(id: bigint): bigint {
    return this.#versions.get(id)?.at(-1)?.value ?? 0n;
  }
}

function sameWrite(a: Write, b: Write): boolean {
  if (a.id !== b.id || a.value !== b.value) return false;
  if (a.type === 'exchange') return b.type === 'exchange';
  return b.type === 'compareExchange' && a.expected === b.expected;
}

function executionText({ index, result }: Execution): string {
  return `${index}: found ${result.oldValue}`;
}
