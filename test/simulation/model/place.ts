import { canonicalKey, type Key } from '../../../common/counters/operation.ts';
import { DATABASE_FLAGS, DATABASE_SHIFT } from '../../../common/counters/rows.ts';

/** The databases that simulated clients use. */
export const USED_DATABASES = [0, 1, 15] as const;

/** Identifies a key, or the ID of a reservation, among all databases of a keyspace. */
export type Place = `${number}:${Key}`;

type Addressed = { readonly key: Key; readonly modifiers?: number | undefined };

export function placeIn(database: number, key: Key): Place {
  return `${database}:${key}`;
}

export function placeOf({ key, modifiers = 0 }: Addressed): Place {
  return placeIn((modifiers & DATABASE_FLAGS) >> DATABASE_SHIFT, key);
}

export function databaseAt(place: Place): number {
  return Number.parseInt(place, 10);
}

export function keyAt(place: Place): Key {
  return canonicalKey(place.slice(place.indexOf(':') + 1));
}

/** Moves a row from database 0 to another. */
export function inDatabase<Row extends Addressed>(database: number, row: Row): Row {
  return { ...row, modifiers: (row.modifiers ?? 0) | (database << DATABASE_SHIFT) };
}
