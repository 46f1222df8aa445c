// Atomicraft counts the sold units of each item, and decides whether one more may be sold.
// The database has the orders, from which a recount corrects those counters.
import type { AtomicClient } from 'atomicraft-client';
import type { Database } from './database.ts';

export type Shop = { readonly atomic: AtomicClient; readonly db: Database };
export type Item = { name: string; stock: number; round: number; lineage: string | null };
type Sales = { name: string; stock: number; sold: number };

/** Each recount starts new counters, which no delayed call of an earlier round can change. */
export const soldKey = (name: string, round: number): string => `sold:${name}:${round}`;

export function readItems(db: Database): Promise<Item[]> {
  return db.query('SELECT name, stock, round, lineage FROM items, recount ORDER BY stock');
}

export function readSales(db: Database): Promise<Sales[]> {
  return db.query(`SELECT name, stock, count(item)::integer AS sold
    FROM items LEFT JOIN orders ON item = name GROUP BY name ORDER BY stock`);
}

/**
 * A recovery can lose sales, and it changes the lineage, which is the ID of the cluster's history.
 * The client learns the lineage from replies, so check this after a call.
 */
export function isOnSale(item: Item, atomic: AtomicClient): boolean {
  return item.lineage === atomic.lineage;
}

/** Returns how many units are left, or undefined if the shop needs a recount. */
export async function unitsLeft(item: Item, atomic: AtomicClient): Promise<number | undefined> {
  // Servers that start again without their data can have the same lineage, but lack the counter.
  const { exists, value } = await atomic.lookup(soldKey(item.name, item.round));
  return exists && isOnSale(item, atomic) ? item.stock - Number(value) : undefined;
}

/** Sets the counters from the orders, and opens the shop. Returns false if another recount took over. */
export async function recount({ atomic, db }: Shop): Promise<boolean> {
  await atomic.get('orders');
  const { lineage } = atomic;

  // This closes the shop. It waits for running inserts, and later inserts of the old round do nothing.
  const [started] = await db.query<{ round: number }>(
    'UPDATE recount SET round = round + 1, lineage = NULL RETURNING round',
  );
  if (started === undefined) throw new Error('the table recount is empty');
  for (const { name, sold } of await readSales(db)) {
    await atomic.exchange(soldKey(name, started.round), sold);
  }
  const open = 'UPDATE recount SET lineage = $1 WHERE round = $2 RETURNING round';
  return (await db.query(open, lineage, started.round)).length > 0;
}
