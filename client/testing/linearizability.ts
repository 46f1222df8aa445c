import type { HistoryOperation, RegisterCall } from './history.ts';

/** A get, exchange or compare-exchange that involves no TTL, existence or transaction. */
export type RegisterOperation = HistoryOperation & {
  readonly call: RegisterCall;
};

export function isRegisterOperation(operation: HistoryOperation): operation is RegisterOperation {
  const { call, result, transaction } = operation;
  if (transaction !== undefined) return false;
  if (result.outcome === 'ok' && result.existed !== undefined) return false;
  if (call.kind === 'exchange') return call.ttlMs === undefined && call.ifAbsent !== true;
  return call.kind === 'get' || call.kind === 'compareExchange';
}

/** Result of checking one register, or one set of connected keys. */
export type Linearizability =
  | { readonly type: 'linearizable' }
  | {
      readonly type: 'violation';
      /** The first operation, by return time, that has no valid linearization. */
      readonly operation: HistoryOperation;
      /** Values that the register may have held just before the operation returned. */
      readonly possibleValues: readonly bigint[];
    }
  /** The search reached its step limit. */
  | { readonly type: 'undecided' };

/** An operation reduced to what the search needs; values are interned as small integers. */
type Step = {
  /** The previous value that the operation returned. For an ambiguous CAS, its expected value. */
  readonly before: number;
  /** The resulting value. Equal to `before` if the operation changes nothing. */
  readonly after: number;
  readonly operation: RegisterOperation;
};

/**
 * One possible linearization of the history so far: the register's value and the open operations
 * that have already taken effect.
 */
type Candidate = {
  readonly value: number;
  /** Successful operations that have taken effect but have not returned yet. */
  readonly done: ReadonlySet<Step>;
  /** Ambiguous writes that have taken effect. */
  readonly used: ReadonlySet<Step>;
};

/** Matches any previous value. Used for an ambiguous exchange. */
const ANY = -1;
const NOTHING: ReadonlySet<Step> = new Set();

/**
 * Checks that one register's history is linearizable (Herlihy and Wing): some order of the
 * operations, each placed between its call and its return, must produce every observed result.
 *
 * The search processes events in time order and places an operation only when a return requires it
 * (Lowe's just-in-time linearization). With few concurrent clients, the number of candidate
 * linearizations stays small for a history of any length. An ambiguous write may be placed anywhere
 * after its call, or omitted.
 */
export function checkRegister(
  operations: readonly RegisterOperation[],
  options: { initialValue: bigint; stepsMax: number },
): Linearizability {
  const search = new RegisterSearch(options.initialValue, options.stepsMax);
  for (const event of eventsOf(operations)) {
    if (event.type === 'invoke') search.invoke(event.operation);
    else if (!search.return(event.operation)) return search.verdict(event.operation);
  }
  return { type: 'linearizable' };
}

type Event = { readonly type: 'invoke' | 'return'; readonly operation: RegisterOperation };

/** Returns calls and returns in time order. Calls come first in a tie, which allows more orders. */
function eventsOf(operations: readonly RegisterOperation[]): Event[] {
  const relevant = operations.filter(
    ({ call, result }) =>
      result.outcome === 'ok' || (result.outcome === 'ambiguous' && call.kind !== 'get'),
  );
  const events: (Event & { readonly at: number })[] = [];
  for (const operation of relevant) {
    events.push({ type: 'invoke', operation, at: operation.invokedAt });
    if (operation.result.outcome !== 'ok') continue;
    events.push({ type: 'return', operation, at: operation.returnedAt });
  }
  return events.sort((a, b) => a.at - b.at || Number(a.type > b.type) - Number(a.type < b.type));
}

class RegisterSearch {
  readonly #values = new Map<bigint, number>();
  readonly #stepsMax: number;
  #steps = 0;
  #candidates: Candidate[];
  /** Successful operations that have been invoked and have not returned. */
  readonly #open = new Map<RegisterOperation, Step>();
  /** Ambiguous writes that at least one candidate has not used, by the value they write. */
  readonly #ambiguous = new Map<number, Set<Step>>();
  #before: Candidate[] = [];

  constructor(initialValue: bigint, stepsMax: number) {
    this.#stepsMax = stepsMax;
    this.#candidates = [{ value: this.#intern(initialValue), done: NOTHING, used: NOTHING }];
  }

  invoke(operation: RegisterOperation): void {
    const step = this.#stepOf(operation);
    if (operation.result.outcome === 'ambiguous') {
      const alike = this.#ambiguous.get(step.after) ?? new Set();
      this.#ambiguous.set(step.after, alike.add(step));
      return;
    }
    this.#open.set(operation, step);
    if (step.before !== step.after) return;
    this.#candidates = this.#candidates.map((it) => this.#withObservations(it));
  }

  /** Processes a return. Returns false if no candidate remains or the step limit is reached. */
  return(operation: RegisterOperation): boolean {
    const target = this.#open.get(operation);
    if (target === undefined) return true;
    this.#before = this.#candidates;
    const needed = this.#neededValues();
    const kept = new Frontier();
    for (const state of this.#candidates) {
      if (!this.#place(state, { target, needed, kept })) return false;
    }
    this.#open.delete(operation);
    this.#candidates = kept.all();
    this.#settle();
    return this.#candidates.length > 0;
  }

  verdict(operation: RegisterOperation): Linearizability {
    if (this.#steps > this.#stepsMax) return { type: 'undecided' };
    const values = [...this.#values.keys()];
    const possible = new Set(this.#before.map(({ value }) => values[value] ?? 0n));
    return { type: 'violation', operation, possibleValues: [...possible] };
  }

  /** Adds to `kept` every candidate that extends `start` until `target` has taken effect. */
  #place(
    start: Candidate,
    goal: { target: Step; needed: ReadonlySet<number>; kept: Frontier },
  ): boolean {
    const { target, needed, kept } = goal;
    const seen = new Frontier();
    const todo = [start];
    for (let current = todo.pop(); current !== undefined; current = todo.pop()) {
      this.#steps += 1;
      if (this.#steps > this.#stepsMax) return false;
      if (current.done.has(target)) {
        kept.add({ ...current, done: without(current.done, target) });
        continue;
      }
      for (const next of this.#successors(current, needed)) if (seen.add(next)) todo.push(next);
    }
    return true;
  }

  /** Returns the candidates that extend `current` by one operation. */
  #successors(current: Candidate, needed: ReadonlySet<number>): Candidate[] {
    const { value, done, used } = current;
    const found: Candidate[] = [];
    for (const step of this.#open.values()) {
      if (step.before !== value || step.after === value || done.has(step)) continue;
      found.push(
        this.#withObservations({ value: step.after, done: new Set(done).add(step), used }),
      );
    }
    for (const written of needed) {
      if (written === value) continue;
      const step = this.#unusedAmbiguous(current, written);
      if (step === undefined) continue;
      found.push(this.#withObservations({ value: written, done, used: new Set(used).add(step) }));
    }
    return found;
  }

  /** Returns any applicable unused ambiguous write of `written`; such writes are interchangeable. */
  #unusedAmbiguous({ value, used }: Candidate, written: number): Step | undefined {
    for (const step of this.#ambiguous.get(written) ?? NOTHING) {
      if (!used.has(step) && (step.before === ANY || step.before === value)) return step;
    }
    return undefined;
  }

  /**
   * Places every open read-only operation that observed the current value. Such an operation
   * changes nothing, so placing it now never excludes a valid order.
   */
  #withObservations(state: Candidate): Candidate {
    let done: Set<Step> | undefined;
    for (const step of this.#open.values()) {
      const observes = step.before === step.after && step.before === state.value;
      if (!observes || state.done.has(step)) continue;
      done ??= new Set(state.done);
      done.add(step);
    }
    return done === undefined ? state : { ...state, done };
  }

  /**
   * Returns the values for which an ambiguous write is worth placing. Every successful operation
   * reports the previous value, so a write whose value was never observed can be omitted.
   */
  #neededValues(): ReadonlySet<number> {
    const needed = new Set<number>();
    if (this.#ambiguous.size === 0) return needed;
    for (const { before } of this.#open.values()) needed.add(before);
    // Set iteration visits added elements, so this follows chains of ambiguous writes to their
    // start.
    for (const value of needed) {
      for (const { before } of this.#ambiguous.get(value) ?? NOTHING) {
        if (before !== ANY) needed.add(before);
      }
    }
    return needed;
  }

  /** Drops the ambiguous writes that all candidates have used. */
  #settle(): void {
    const [first, ...others] = this.#candidates;
    if (first === undefined || first.used.size === 0) return;
    const common = [...first.used].filter((step) => others.every(({ used }) => used.has(step)));
    for (const step of common) {
      const alike = this.#ambiguous.get(step.after);
      alike?.delete(step);
      if (alike?.size === 0) this.#ambiguous.delete(step.after);
    }
    if (common.length === 0) return;
    this.#candidates = this.#candidates.map((it) => ({
      ...it,
      used: new Set([...it.used].filter((step) => !common.includes(step))),
    }));
  }

  #stepOf(operation: RegisterOperation): Step {
    const { call, result } = operation;
    const old = result.outcome === 'ok' ? this.#intern(result.oldValue) : ANY;
    switch (call.kind) {
      case 'get':
        return { before: old, after: old, operation };
      case 'exchange':
        return { before: old, after: this.#intern(call.newValue), operation };
      case 'compareExchange': {
        if (result.outcome === 'ok' && !result.exchanged) {
          return { before: old, after: old, operation };
        }
        const before = old === ANY ? this.#intern(call.expectedValue) : old;
        return { before, after: this.#intern(call.newValue), operation };
      }
    }
  }

  #intern(value: bigint): number {
    const known = this.#values.get(value);
    if (known !== undefined) return known;
    this.#values.set(value, this.#values.size);
    return this.#values.size - 1;
  }
}

/**
 * A set of candidates without dominated ones. A candidate dominates another if both have the same
 * value and the same `done` operations, and it has used a subset of the other's ambiguous writes.
 */
class Frontier {
  readonly #byValue = new Map<number, Candidate[]>();

  /** Adds a candidate. Returns false if an existing candidate dominates it. */
  add(candidate: Candidate): boolean {
    const alike = this.#byValue.get(candidate.value);
    if (alike === undefined) {
      this.#byValue.set(candidate.value, [candidate]);
      return true;
    }
    if (alike.some((other) => dominates(other, candidate))) return false;
    const rest = alike.filter((other) => !dominates(candidate, other));
    this.#byValue.set(candidate.value, [...rest, candidate]);
    return true;
  }

  all(): Candidate[] {
    return [...this.#byValue.values()].flat();
  }
}

function dominates(one: Candidate, other: Candidate): boolean {
  return (
    one.done.size === other.done.size &&
    isSubset(one.done, other.done) &&
    isSubset(one.used, other.used)
  );
}

function isSubset(inner: ReadonlySet<Step>, outer: ReadonlySet<Step>): boolean {
  if (inner.size > outer.size) return false;
  for (const step of inner) if (!outer.has(step)) return false;
  return true;
}

function without(steps: ReadonlySet<Step>, step: Step): ReadonlySet<Step> {
  if (steps.size === 1) return NOTHING;
  const rest = new Set(steps);
  rest.delete(step);
  return rest;
}
