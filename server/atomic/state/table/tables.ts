/** The tables of a keyspace, in the order of a snapshot. */
export const TABLE_NAMES = ['counters', 'reservations', 'settlements', 'requests'] as const;

export type TableName = (typeof TABLE_NAMES)[number];
export type PerTable<Value> = Readonly<Record<TableName, Value>>;

export function perTable<Value>(valueOf: (table: TableName) => Value): PerTable<Value> {
  return Object.fromEntries(TABLE_NAMES.map((name) => [name, valueOf(name)])) as PerTable<Value>;
}
