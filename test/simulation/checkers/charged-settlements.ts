import type { RowOperation } from '../../../common/counters/operation.ts';
import type { Result } from '../../../common/counters/results.ts';
import { describe } from '../clients/write-identity.ts';
import { STRICT_FORMAT } from '../model/kind-rules.ts';
import { databaseAt, placeIn, placeOf, type Place } from '../model/place.ts';
import type { Listed, ListedReservation } from './live-reservations.ts';
import { check } from './violation.ts';

/** One keyspace of a state machine after the entry at `index`. */
type Observed = {
  readonly index: number;
  readonly timeMs: number;
  /** By ID, without the grants of locks. */
  readonly reservations: ReadonlyMap<Place, ListedReservation>;
  /** The result of a get for each key that may exist. */
  readonly counters: ReadonlyMap<Place, Result | undefined>;
  readonly format: number;
};

/** Two observed states, and all rows that the log has between them. */
type Interval = {
  readonly before: Observed;
  readonly after: Observed;
  readonly rows: readonly RowOperation[];
};

/**
 * Checks that a successful settlement is charged, unless its key has expired or was deleted. It uses only
 * the log and the states of real state machines, so it also finds a fault that the reference model shares.
 *
 * Members apply several writes at once. A settlement is checked only if nothing else can have changed
 * its counter between two observed states.
 */
export class ChargedSettlements {
  /** The writes after the last observation. Those without rows delete the keyspace. */
  #writes: { readonly index: number; readonly rows: readonly RowOperation[] | undefined }[] = [];
  #last: Observed | undefined;
  /** For each reservation, the counters that cannot have ended since it was made. */
  readonly #claims = new Map<Place, readonly Place[]>();

  written(index: number, rows: readonly RowOperation[]): void {
    this.#writes.push({ index, rows });
  }

  deleted(index: number): void {
    this.#writes.push({ index, rows: undefined });
  }

  stateReached(index: number, listed: Listed, counters: Observed['counters']): void {
    const before = this.#last;
    if (before !== undefined && index <= before.index) return;
    const writes = this.#writes.filter((write) => write.index <= index);
    this.#writes = this.#writes.slice(writes.length);
    const open = listed.reservations.filter(({ fence }) => fence === undefined);
    const reservations = new Map(open.map((each) => [each.id, each]));
    const after = { ...listed, index, reservations, counters };
    this.#last = after;
    if (before === undefined || before.format < STRICT_FORMAT) return;
    if (writes.some(({ rows }) => rows === undefined)) this.#claims.clear();
    else this.#advance({ before, after, rows: writes.flatMap(({ rows }) => rows ?? []) });
  }

  #advance(interval: Interval): void {
    const { before, after, rows } = interval;
    for (const [id, reservation] of after.reservations) {
      if (!before.reservations.has(id)) this.#claims.set(id, placesOf(reservation));
      // The ID may now belong to a new reservation.
      else if (rowsOn(id, rows).some(({ type }) => type === 'reserve')) this.#claims.delete(id);
    }
    for (const [id, claimed] of this.#claims) {
      const places = claimed.filter((place) => !mayHaveEnded(place, interval));
      this.#claims.set(id, places);
      if (after.reservations.has(id)) continue;
      this.#claims.delete(id);
      for (const place of places) checkCharge(id, place, interval);
    }
  }
}

/** Checks a counter of a reservation that has ended during the interval. */
function checkCharge(id: Place, place: Place, interval: Interval): void {
  const { before, after, rows } = interval;
  const amounts = settledAmounts(id, interval);
  const hasOtherChange = [...before.reservations].some(
    ([other, reservation]) =>
      other !== id &&
      placesOf(reservation).includes(place) &&
      (!after.reservations.has(other) || rowsOn(other, rows).length > 0),
  );
  if (amounts === undefined || hasOtherChange || rowsOn(place, rows).length > 0) return;
  const [from = 0n, to = 0n] = [before, after].map(({ counters }) => counters.get(place)?.value);
  let expected = from;
  for (const [at, { name, amount }] of before.reservations.get(id)?.holds.entries() ?? []) {
    if (placeIn(databaseAt(id), name) === place)
      expected += (amounts[at] ?? amounts[0] ?? 0n) - amount;
  }
  check(
    to === expected,
    'charged settlements',
    () =>
      `settling ${id} at ${describe(amounts)} between ${before.index} and ${after.index} has changed ` +
      `${place} from ${from} to ${to} instead of ${expected}, although it has not expired or been deleted`,
  );
}

/** Returns the amounts of the settlement that has ended a reservation, if nothing else can have ended it. */
function settledAmounts(id: Place, { before, after, rows }: Interval): bigint[] | undefined {
  const [settle, ...others] = rowsOn(id, rows);
  const ttlMs = before.reservations.get(id)?.ttlMs ?? 0;
  if (settle?.type !== 'settle' || others.length > 0 || before.timeMs + ttlMs <= after.timeMs)
    return undefined;
  const partsAt = rows.indexOf(settle) + 1;
  return rows
    .slice(partsAt, partsAt + Number(settle.parts))
    .flatMap((row) => (row.type === 'settlement' ? row.amount : []));
}

/** A conditional delete does not count: its caller takes the value, which lacks the settlement. */
function mayHaveEnded(place: Place, { before, after, rows }: Interval): boolean {
  const hasPassed = (ttlMs = Infinity): boolean => before.timeMs + ttlMs <= after.timeMs;
  return (
    hasPassed(before.counters.get(place)?.ttlMs) ||
    rowsOn(place, rows).some((row) =>
      row.type === 'delete'
        ? row.expectedValue === undefined && row.expectedText === undefined
        : 'ttlMs' in row && hasPassed(row.ttlMs),
    )
  );
}

function rowsOn(place: Place, rows: readonly RowOperation[]): RowOperation[] {
  return rows.filter((row) => row.type !== 'get' && placeOf(row) === place);
}

function placesOf({ id, holds }: ListedReservation): Place[] {
  return holds.map(({ name }) => placeIn(databaseAt(id), name));
}
