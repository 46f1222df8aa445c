import { isDeepStrictEqual } from 'node:util';
import {
  expiresAtOf,
  reportedState,
  valueOf,
  type KeyState,
} from '../../support/linearizability/counter-model.ts';
import { callOf, type PlainOperation } from '../../../server/cli/load/history.ts';
import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { INT64_MAX, type RowOperation } from '../../../common/counters/operation.ts';
import {
  ALREADY_COUNTED,
  CANCELLED,
  DONE,
  DONE_BEYOND_BOUND,
  HAS_RESERVATIONS,
  HOLDS_HASH,
  HOLDS_TEXT,
  MEMORY_FULL,
  MISMATCH,
  NOT_A_COUNTER,
  NOT_APPLIED,
  NOT_FOR_HASH,
  NOT_FOR_RATE,
  NOT_RECORDED,
  OVERFLOW,
  USED_BY_LOCKS,
  type Result,
} from '../../../common/counters/results.ts';
import { LINKED } from '../../../common/counters/rows.ts';
import { largest } from '../../../common/counters/sequences.ts';
import { describe, type Write } from '../clients/write-identity.ts';
import { atFasterRate, debtOf, taken, type Bucket } from './bucket.ts';
import { beforeEvents, changeOfSource, EVENTS_FORMAT, fromBeyondBound } from './event-rules.ts';
import {
  withHold,
  withoutHold,
  withRaisedHold,
  written,
  type HeldCounter,
} from './held-counter.ts';
import {
  kindOf,
  statusOfGet,
  STRICT_FORMAT,
  strictRejection,
  type ModelKind,
} from './kind-rules.ts';
import {
  GENERATION_BYTES,
  keyBytes,
  RATE_BYTES,
  reservationBytes,
  textBytes,
} from './logical-size.ts';
import { databaseAt, keyAt, placeOf, type Place } from './place.ts';
import { hasModifier, rowTransition, type Stored } from './row-transition.ts';
import { SettlementsModel } from './settlements-model.ts';
import { FENCE_PLACE, fenceAccepts, lockAccepts, statusForLock } from './lock-rules.ts';

/** With `isOneUnit`, all operations count as linked. */
export type ModelWrite = Write & { readonly isOneUnit?: boolean };

type Executed = { readonly results: Result[]; readonly hasChanged: boolean };

type Row<Type> = Extract<RowOperation, { type: Type }>;

/** The rows of one operation: the first one and its parts. */
type Rows = [RowOperation, ...RowOperation[]];

export type Reservation = {
  readonly expiresAt: number;
  /** Only the grant of a lock has one. */
  readonly fence?: bigint | undefined;
  /** The reported usage of each key. A lock and a reservation of format 8 have none. */
  readonly usage?: readonly bigint[] | undefined;
  /** The arguments of `reserve`. */
  readonly call: {
    readonly ttlMs: number;
    readonly keepOnExpiry: boolean;
    readonly holds: readonly (Omit<Row<'hold'>, 'type' | 'modifiers'> & {
      readonly place: Place;
    })[];
  };
};

const USAGE_FORMAT = 9;

/** Returns the amount that a reservation holds in each key. */
export function heldAmounts({ call, usage }: Reservation): bigint[] {
  return call.holds.map(({ amount }, at) => largest(amount, usage?.[at] ?? 0n));
}

/** The status of a `reserve`, and the position of the key that caused it. */
type Outcome = { readonly status: number; readonly position?: number };

/** A list of all writes, newest first, which the copies of a model share. */
type Writes = { readonly place: Place; readonly earlier: Writes } | undefined;

/** A key as reads see it. The format version decides its kind and the status of a get. */
export type SeenKey = {
  readonly state: Stored | undefined;
  readonly kind: ModelKind;
  readonly status: number;
};

export const ABSENT_KEY: SeenKey = { state: undefined, kind: 'counter', status: DONE };

/** The statuses with which a limit or a rule rejects a write. */
export const REJECTED: ReadonlySet<number> = new Set([
  MEMORY_FULL,
  USED_BY_LOCKS,
  NOT_FOR_RATE,
  HAS_RESERVATIONS,
  ALREADY_COUNTED,
]);

const UNDO_LINKED: ReadonlySet<number | undefined> = new Set([...REJECTED, HOLDS_HASH, HOLDS_TEXT]);

const STATUSES = {
  notApplied: NOT_APPLIED,
  overflow: OVERFLOW,
  notACounter: NOT_A_COUNTER,
  notForHash: NOT_FOR_HASH,
};

/**
 * The reference model of the keys in all databases: operations, reservations, transactions, expiry and the memory budget.
 */
export class KeysModel {
  budgetBytes = Infinity;
  /** The keyspace's limit, or the part of the budget that it shares. Events leave a tenth of it. */
  memoryBytes = Infinity;
  /** The format version by which writes are executed. */
  format: number = NEWEST_FORMAT;
  requestWindowMs = 0;
  #settlements = new SettlementsModel();
  #timeMs = 0;
  /** Includes expired keys, which use memory until they are swept. */
  #stored = new Map<Place, HeldCounter>();
  #reservations: ReadonlyMap<Place, Reservation> = new Map();
  #writes: Writes;
  /** The states that `takeChanges` has reported. */
  readonly #reported = new Map<Place, SeenKey>();

  get timeMs(): number {
    return this.#timeMs;
  }

  /** Returns the number of keys that use memory in a database. */
  sizeOf(database: number): number {
    return [...this.#stored.keys()].filter((place) => databaseAt(place) === database).length;
  }

  /** The live reservations by ID. Every change replaces the map. */
  get reservations(): ReadonlyMap<Place, Reservation> {
    return this.#reservations;
  }

  textOf(place: Place): string | undefined {
    return this.#live(place)?.text;
  }

  /** Returns a text that changes with a key's content, and with each operation that writes the key. */
  versionOf(place: Place): string {
    let writes = 0;
    for (let write = this.#writes; write !== undefined; write = write.earlier) {
      if (write.place === place) writes++;
    }
    const { value, text, expiresAt } = this.#live(place) ?? {};
    return describe({ writes, value, text, expiresAt });
  }

  /** Returns a model with the same keys, reservations and time, and without a budget. */
  copy(): KeysModel {
    const copy = new KeysModel();
    copy.#timeMs = this.#timeMs;
    copy.#stored = new Map(this.#stored);
    copy.#writes = this.#writes;
    copy.#reservations = this.#reservations;
    copy.#settlements = this.#settlements;
    copy.format = this.format;
    copy.requestWindowMs = this.requestWindowMs;
    return copy;
  }

  /** Advances the time, and ends the expired reservations. They are too few to need several entries. */
  stamp(stampMs: number): void {
    this.#timeMs = Math.max(this.#timeMs, stampMs);
    for (const [id, reservation] of this.#reservations) {
      const { expiresAt, call, usage = [] } = reservation;
      if (expiresAt > this.#timeMs) continue;
      this.#end(id, call.keepOnExpiry ? heldAmounts(reservation) : usage);
    }
  }

  /** Executes a write. `hasChanged` is true if it stored or removed a key or a reservation. */
  execute({ operations: rows, transaction, isOneUnit = transaction }: ModelWrite): Executed {
    const operations = withParts(this.format < EVENTS_FORMAT ? rows.map(beforeEvents) : rows);
    const units = isOneUnit ? [operations] : linkedUnits(operations);
    const executed = units.map((unit) => this.#executeUnit(unit, transaction));
    return {
      results: executed.flatMap(({ results }) => results),
      hasChanged: executed.some(({ hasChanged }) => hasChanged),
    };
  }

  /** Any failure undoes a transaction. Only some undo linked operations. */
  #executeUnit(operations: readonly Rows[], transaction: boolean): Executed {
    const undo = this.#save();
    const results: Result[] = [];
    let hasChanged = false;
    for (const operation of operations) {
      const onKeys = operation[0].type === 'draw' ? operation.slice(1) : [operation[0]];
      const found = new Map(onKeys.map(placeOf).map((place) => [place, this.#live(place)]));
      const reservations = this.#reservations;
      const own = this.#apply(operation);
      const status = own[0]?.status;
      if (transaction ? status !== DONE && status !== DONE_BEYOND_BOUND : UNDO_LINKED.has(status)) {
        undo();
        const undone = operations.flatMap((rows) =>
          rows === operation ? own : rows.map((row) => this.#report(CANCELLED, row)),
        );
        return { results: undone, hasChanged: false };
      }
      results.push(...own);
      const changed = [...found].filter(([place, state]) => state !== this.#live(place));
      for (const [place] of changed) this.#writes = { place, earlier: this.#writes };
      hasChanged ||= changed.length > 0 || reservations !== this.#reservations;
    }
    return { results, hasChanged };
  }

  /** Returns the status if a rate or a counter with holds rejects a write. A mutant replaces this method. */
  rejectionOf(key: HeldCounter, row: Row<PlainOperation['type']>): number | undefined {
    return this.#isStrict ? strictRejection(key, row, this.#timeMs) : undefined;
  }

  usedBytes(): number {
    let bytes = this.#reservations.size === 0 ? 0 : GENERATION_BYTES;
    for (const [place, stored] of this.#stored) bytes += bytesOf(place, stored);
    for (const [id, { call, usage }] of this.#reservations)
      bytes += reservationBytes(keyAt(id), call.holds, usage !== undefined);
    return bytes;
  }

  clear(): void {
    this.#stored = new Map();
    this.#reservations = new Map();
    this.#settlements = new SettlementsModel();
  }

  limitSettlements(bytesMax: number): void {
    this.#settlements = this.#settlements.limited(bytesMax, this.#timeMs);
  }

  sweep(): void {
    this.#settlements = this.#settlements.swept(this.#timeMs);
    for (const key of this.#stored.keys()) {
      if (this.#live(key) === undefined) this.#stored.delete(key);
    }
  }

  /** Returns the keys that were written, have expired or read differently since the previous call. */
  takeChanges(): (readonly [Place, SeenKey])[] {
    const keys = new Set([...this.#reported.keys(), ...this.#stored.keys()]);
    const changes = [...keys]
      .map((key) => [key, this.#seen(key)] as const)
      .filter(([key, { state, kind, status }]) => {
        const reported = this.#reported.get(key) ?? ABSENT_KEY;
        return state !== reported.state || kind !== reported.kind || status !== reported.status;
      });
    for (const [key, seen] of changes) this.#reported.set(key, seen);
    return changes;
  }

  get #isStrict(): boolean {
    return this.format >= STRICT_FORMAT;
  }

  #seen(place: Place): SeenKey {
    const state = this.#live(place);
    const kind = kindOf(state, this.format);
    return { state, kind, status: statusOfGet(kind, this.format) };
  }

  /** Returns a function that restores the present state. */
  #save(): () => void {
    const [stored, reservations] = [new Map(this.#stored), this.#reservations];
    const [settlements, writes] = [this.#settlements, this.#writes];
    return () => {
      this.#writes = writes;
      this.#settlements = settlements;
      this.#stored = stored;
      this.#reservations = reservations;
    };
  }

  #apply([row, ...parts]: Rows): Result[] {
    const holds = parts.filter((part) => part.type === 'hold');
    switch (row.type) {
      case 'hold':
      case 'settlement':
      case 'source':
        throw new Error(`a ${row.type} row is not part of an operation`);
      case 'setRate':
      case 'memoryUsage':
        throw new Error(`the simulator sends no ${row.type}`);
      case 'count': {
        const size = this.sizeOf(databaseAt(placeOf(row)));
        return [this.#resultOf(DONE, { value: BigInt(size), expiresAt: Infinity })];
      }
      case 'extend':
        return [this.#report(this.#extend(placeOf(row), row.ttlMs), row)];
      case 'reserve':
        return this.#reserve(row, holds);
      case 'lock':
        return this.#lock(row, holds);
      case 'settle': {
        const settlements = parts.filter((part) => part.type === 'settlement');
        return this.#settle(placeOf(row), settlements);
      }
      case 'report': {
        const totals = parts.filter((part) => part.type === 'settlement');
        return this.#recordUsage(placeOf(row), totals);
      }
      case 'once':
        return [this.#once(row)];
      case 'draw': {
        const sources = parts.filter((part) => part.type === 'source');
        return this.#draw(row, sources);
      }
      case 'setHash':
        return [this.#applyOnKey(asExchange(row))];
      default:
        return [this.#applyOnKey(row)];
    }
  }

  /** No other row writes a marker, so it is always a plain counter. */
  #once(row: Row<'once'>): Result {
    const place = placeOf(row);
    const marker = this.#live(place);
    if (this.#live(placeOf(beforeEvents(row))) !== undefined || marker?.value === row.hashStart)
      return this.#resultOf(NOT_APPLIED, marker);
    if (marker !== undefined) return this.#resultOf(ALREADY_COUNTED, marker);
    const hasRoom = this.usedBytes() + this.memoryBytes / 10 <= this.budgetBytes;
    if (!hasRoom || !this.#fits(place, {})) return this.#resultOf(MEMORY_FULL, undefined);
    const stored = { value: row.hashStart, expiresAt: this.#timeMs + row.ttlMs };
    this.#stored.set(place, written(stored, undefined));
    return this.#resultOf(DONE, undefined);
  }

  /** The result of each source describes its key before it gives. */
  #draw(row: Row<'draw'>, sources: readonly Row<'source'>[]): Result[] {
    const undo = this.#save();
    const failed = ({ status, position }: Outcome): Result[] => {
      undo();
      const ofParts = sources.map((one, at) =>
        this.#report(at === position ? status : CANCELLED, one),
      );
      return [this.#report(status, row), ...ofParts];
    };
    const results = [this.#report(DONE, row)];
    let wanted = row.amount;
    for (const [position, source] of sources.entries()) {
      results.push(this.#report(DONE, source));
      const change = changeOfSource(valueOf(this.#live(placeOf(source))), source, wanted);
      const status = this.#give(source, change);
      if (status !== DONE) return failed({ status, position });
      wanted -= change < 0n ? -change : change;
    }
    return wanted === 0n ? results : failed({ status: NOT_APPLIED });
  }

  #give(source: Row<'source'>, change: bigint): number {
    const place = placeOf(source);
    const before = this.#live(place);
    const status = this.#statusForHold(place, false);
    if (status !== DONE) return status;
    if (source.min !== undefined && (before?.holds.length ?? 0) > 0) return HAS_RESERVATIONS;
    if (change === 0n) return DONE;
    const value = valueOf(before) + change;
    if (value > INT64_MAX) return OVERFLOW;
    if (!this.#fits(place, {})) return MEMORY_FULL;
    const newExpiry = this.#timeMs + (source.ttlMs ?? Infinity);
    const expiresAt = expiresAtOf(before) === Infinity ? newExpiry : expiresAtOf(before);
    this.#stored.set(place, written({ value, expiresAt }, before));
    return DONE;
  }

  #applyOnKey(row: Row<PlainOperation['type'] | 'throttle'>): Result {
    const place = placeOf(row);
    const before = this.#live(place);
    if (row.type === 'get') return this.#resultOf(this.#seen(place).status, before);
    const isAccepted =
      before?.isLock === true
        ? lockAccepts(before, row, this.#timeMs)
        : place !== FENCE_PLACE || fenceAccepts(valueOf(before), row);
    if (!isAccepted) return this.#resultOf(USED_BY_LOCKS, before);
    if (row.type === 'throttle') return this.#report(this.#throttle(row), row);
    const rejection = before && this.rejectionOf(before, row);
    if (rejection !== undefined) return this.#resultOf(rejection, before);
    const unbounded = fromBeyondBound(row, valueOf(before));
    const result = this.#applyPlain(unbounded ?? row);
    const isBeyond = unbounded !== undefined && result.status === DONE;
    return isBeyond ? { ...result, status: DONE_BEYOND_BOUND } : result;
  }

  #applyPlain(operation: Row<PlainOperation['type']>): Result {
    const { type } = operation;
    const place = placeOf(operation);
    const before = this.#live(place);
    const next = rowTransition(before, operation, this.#timeMs);
    if (next.type !== 'applied') return this.#resultOf(STATUSES[next.type], before);
    const { after } = next;
    const changesInPlace = type === 'add' || type === 'expire';
    if (after === undefined || after.expiresAt <= this.#timeMs) {
      if (before !== undefined) this.#stored.delete(place);
    } else if (after !== before) {
      if (!this.#fits(place, { text: after.text })) return this.#resultOf(MEMORY_FULL, before);
      const counter = written(after, changesInPlace ? before : undefined);
      const rate = type === 'expire' && !this.#isStrict ? before?.rate : undefined;
      this.#stored.set(place, { ...counter, rate });
    }
    return this.#resultOf(DONE, reportedState(callOf(operation), before, after));
  }

  #throttle(row: Row<'throttle'>): number {
    const place = placeOf(row);
    const before = this.#live(place);
    if (before?.text !== undefined) return notACounter(before);
    if (before !== undefined && (before.holds.length > 0 || kindOf(before, this.format) !== 'rate'))
      return MISMATCH;
    if (row.cost === 0n) return DONE;
    const after = taken(before, row, this.#timeMs);
    if (after === undefined) {
      const faster = atFasterRate(before, row, this.#timeMs);
      if (faster !== undefined) this.#storeBucket(place, faster);
      return NOT_APPLIED;
    }
    if (after.expiresAt > this.#timeMs) return this.#storeBucket(place, after);
    if (before !== undefined) this.#stored.delete(place);
    return DONE;
  }

  #storeBucket(place: Place, after: Bucket): number {
    const fits = this.#fits(place, { rate: after.rate });
    // In the earlier format, a key that already has a record does without its rate.
    if (!fits && (this.#isStrict || !this.#stored.has(place))) return MEMORY_FULL;
    const rate = fits ? after.rate : undefined;
    this.#stored.set(place, { ...written(after, undefined), fullAt: after.fullAt, rate });
    return DONE;
  }

  #reserve(row: Row<'reserve'>, rows: readonly Row<'hold'>[]): Result[] {
    const id = placeOf(row);
    const holds = rows.map(holdOf);
    const call = { ttlMs: row.ttlMs, keepOnExpiry: row.keepOnExpiry === true, holds };
    const live = this.#reservations.get(id);
    const undo = this.#save();
    const { status, position }: Outcome =
      live === undefined
        ? this.#create(id, call)
        : {
            status:
              live.fence === undefined && isDeepStrictEqual(live.call, call) ? DONE : MISMATCH,
          };
    if (status !== DONE) undo();
    return [
      this.#report(status, row),
      ...rows.map((hold, at) =>
        this.#report(status === DONE || at === position ? status : CANCELLED, hold),
      ),
    ];
  }

  /** The value of the first result is the fencing number. */
  #lock(row: Row<'lock'>, rows: readonly Row<'hold'>[]): Result[] {
    const id = placeOf(row);
    const call = { ttlMs: row.ttlMs, keepOnExpiry: false, holds: rows.map(holdOf) };
    const live = this.#reservations.get(id);
    const undo = this.#save();
    const status = live === undefined ? this.#grant(id, call) : this.#renew(id, live, call);
    if (status !== DONE) undo();
    const fence = status === DONE ? this.#reservations.get(id)?.fence : undefined;
    return [
      { ...this.#report(status, row), value: fence ?? 0n },
      ...rows.map((hold) => this.#report(status, hold)),
    ];
  }

  #grant(id: Place, call: Reservation['call']): number {
    const last = valueOf(this.#live(FENCE_PLACE));
    const fence = last < 0n ? 1n : last + 1n;
    const { status } = this.#create(id, call, fence);
    if (status !== DONE) return status;
    if (!this.#fits(FENCE_PLACE, {})) return MEMORY_FULL;
    this.#stored.set(FENCE_PLACE, written({ value: fence, expiresAt: Infinity }, undefined));
    return DONE;
  }

  #renew(id: Place, live: Reservation, { ttlMs, holds: [hold] }: Reservation['call']): number {
    const [held] = live.call.holds;
    const isSame = held?.place === hold?.place && held?.amount === hold?.amount;
    if (live.fence === undefined || !isSame) return MISMATCH;
    return this.#extend(id, Math.max(ttlMs, live.expiresAt - this.#timeMs));
  }

  #statusForHold(place: Place, isGrant: boolean): number {
    const before = this.#live(place);
    if (place === FENCE_PLACE) return USED_BY_LOCKS;
    if (isGrant) return statusForLock(before);
    const kind = kindOf(before, this.format);
    if (this.#isStrict && kind === 'lock') return USED_BY_LOCKS;
    if (this.#isStrict && kind === 'rate') return NOT_FOR_RATE;
    return before?.text === undefined ? DONE : notACounter(before);
  }

  #create(id: Place, call: Reservation['call'], fence?: bigint): Outcome {
    const pendingBytes = this.#reservations.size === 0 ? GENERATION_BYTES : 0;
    for (const [position, { place, amount, max, ttlMs = Infinity }] of call.holds.entries()) {
      const before = this.#live(place);
      const status = this.#statusForHold(place, fence !== undefined);
      if (status !== DONE) return { status, position };
      const isLock = fence !== undefined || before?.isLock === true;
      const after = withHold(
        before,
        { id, position, amount },
        isLock ? Infinity : this.#timeMs + ttlMs,
      );
      if (after.value > max) return { status: NOT_APPLIED, position };
      if (!this.#fits(place, { pendingBytes })) return { status: MEMORY_FULL, position };
      this.#stored.set(place, { ...after, isLock });
    }
    const expiresAt = this.#timeMs + call.ttlMs;
    const usage = this.#firstUsage(call, fence);
    this.#reservations = new Map(this.#reservations).set(id, { expiresAt, call, fence, usage });
    this.#settlements = this.#settlements.without(id);
    return { status: this.usedBytes() <= this.budgetBytes ? DONE : MEMORY_FULL };
  }

  /** The value of the first result is the number of the reservation's keys. */
  #settle(id: Place, rows: readonly Row<'settlement'>[]): Result[] {
    const holds = this.#reservations.get(id)?.call.holds;
    const amounts = (rows.length === 1 ? holds?.flatMap(() => rows) : undefined) ?? rows;
    let status = amounts.length === holds?.length ? DONE : MISMATCH;
    const actual = amounts.map(({ amount }) => amount);
    if (holds === undefined) {
      status = this.#settlements.has(id, actual, this.#timeMs) ? DONE : NOT_APPLIED;
    } else if (status === DONE) {
      this.#end(id, actual);
      this.#remember(id, actual);
    }
    return [
      { ...this.#resultOf(status, undefined), value: BigInt(holds?.length ?? 0) },
      ...rows.map((row) => this.#report(status === DONE ? DONE : CANCELLED, row)),
    ];
  }

  /** The value of the first result is the number of the reservation's keys. */
  #recordUsage(id: Place, rows: readonly Row<'settlement'>[]): Result[] {
    const live = this.#reservations.get(id);
    const keys = live?.call.holds.length ?? 0;
    let status = rows.length === 1 || rows.length === keys ? DONE : MISMATCH;
    if (live?.usage === undefined) status = live === undefined ? NOT_APPLIED : NOT_RECORDED;
    else if (status === DONE) {
      const usage = live.usage.map((was, at) => largest(was, (rows[at] ?? rows[0])?.amount ?? 0n));
      if (!isDeepStrictEqual(usage, live.usage)) this.#raise(id, { ...live, usage });
    }
    return [
      { ...this.#resultOf(status, undefined), value: BigInt(keys) },
      ...rows.map((row) => this.#report(status === DONE ? DONE : CANCELLED, row)),
    ];
  }

  #firstUsage({ holds }: Reservation['call'], fence: bigint | undefined): Reservation['usage'] {
    return fence === undefined && this.format >= USAGE_FORMAT ? holds.map(() => 0n) : undefined;
  }

  #raise(id: Place, raised: Reservation): void {
    this.#reservations = new Map(this.#reservations).set(id, raised);
    const amounts = heldAmounts(raised);
    for (const [position, { place }] of raised.call.holds.entries()) {
      const before = this.#live(place);
      const hold = { id, position, amount: amounts[position] ?? 0n };
      if (before !== undefined) this.#stored.set(place, withRaisedHold(before, hold));
    }
  }

  #remember(id: Place, amounts: readonly bigint[]): void {
    const expiresAt = this.#timeMs + this.requestWindowMs;
    this.#settlements = this.#settlements.with(id, amounts, expiresAt);
  }

  #extend(id: Place, ttlMs: number): number {
    const live = this.#reservations.get(id);
    if (live === undefined) return NOT_APPLIED;
    const expiresAt = this.#timeMs + ttlMs;
    this.#reservations = new Map(this.#reservations).set(id, { ...live, expiresAt });
    return DONE;
  }

  #end(id: Place, amounts: readonly bigint[]): void {
    const { call, fence } = this.#reservations.get(id) ?? {};
    const kept = fence === undefined ? amounts : [];
    for (const [position, { place }] of call?.holds.entries() ?? []) {
      const before = this.#live(place);
      if (before === undefined) continue;
      const after = withoutHold(before, { id, position }, kept[position] ?? 0n);
      if (after === undefined) this.#stored.delete(place);
      else this.#stored.set(place, after);
    }
    this.#reservations = new Map([...this.#reservations].filter(([other]) => other !== id));
  }

  /** A write needs room only for what it adds to its key, so it can shorten one above the budget. */
  #fits(
    place: Place,
    {
      text,
      rate,
      pendingBytes = 0,
    }: Pick<HeldCounter, 'text' | 'rate'> & { pendingBytes?: number },
  ): boolean {
    const stored = this.#stored.get(place);
    const added = bytesOf(place, { text, rate, holds: [] }) - (stored ? bytesOf(place, stored) : 0);
    return added <= 0 || this.usedBytes() + pendingBytes + added <= this.budgetBytes;
  }

  #live(place: Place): HeldCounter | undefined {
    const state = this.#stored.get(place);
    return expiresAtOf(state) <= this.#timeMs ? undefined : state;
  }

  /** Returns a result that describes the row's counter as it is now, if the row has one. */
  #report(status: number, row: RowOperation): Result {
    const { type } = row;
    const hasCounter = ![
      'count',
      'reserve',
      'lock',
      'settle',
      'settlement',
      'extend',
      'report',
      'draw',
    ].includes(type);
    const state = hasCounter ? this.#live(placeOf(row)) : undefined;
    const result = this.#resultOf(status, state);
    if (row.type !== 'throttle') return result;
    return { ...result, value: debtOf(state, row, this.#timeMs) };
  }

  #resultOf(status: number, state: KeyState): Result {
    const remainingMs = expiresAtOf(state) - this.#timeMs;
    // The result of a row with a TTL of 0 describes the key just before its removal.
    const ttlMs = remainingMs === Infinity ? undefined : Math.max(1, remainingMs);
    return { status, value: valueOf(state), exists: state !== undefined, ttlMs };
  }
}

function holdOf(row: Row<'hold'>): Reservation['call']['holds'][number] {
  const { key, amount, max, ttlMs } = row;
  return { place: placeOf(row), key, amount, max, ttlMs };
}

function bytesOf(
  place: Place,
  { text, rate, holds }: Pick<HeldCounter, 'text' | 'rate' | 'holds'>,
): number {
  const key = keyAt(place);
  if (text !== undefined) return textBytes(key, text);
  return keyBytes(key, holds.length > 0) + (rate === undefined ? 0 : RATE_BYTES);
}

/** Groups rows into operations. */
function withParts(rows: readonly RowOperation[]): Rows[] {
  const operations: Rows[] = [];
  for (const row of rows) {
    const isPart = row.type === 'hold' || row.type === 'settlement' || row.type === 'source';
    if (isPart) operations.at(-1)?.push(row);
    else operations.push([row]);
  }
  return operations;
}

/** Splits operations after each one that is not linked to the next. */
function linkedUnits(operations: readonly Rows[]): Rows[][] {
  const units: Rows[][] = [[]];
  for (const rows of operations) {
    units.at(-1)?.push(rows);
    if (!rows.every((row) => hasModifier(row, LINKED))) units.push([]);
  }
  return units;
}

/** A hash replaces a key as a text does. */
function asExchange({ packed, ...row }: Row<'setHash'>): Row<'exchange'> & { isHash: true } {
  return { ...row, type: 'exchange', value: 0n, text: packed, isHash: true };
}

function notACounter({ isHash }: Stored): number {
  return isHash === true ? NOT_FOR_HASH : NOT_A_COUNTER;
}
