import { isOnSale, readItems, soldKey, unitsLeft, type Item, type Shop } from './stock.ts';

/** `request` is the same in every attempt of one purchase. */
export type Purchase = { request: string; customer: string; item: string };
export type Refusal = 'unknown item' | 'limited' | 'sold out' | 'closed';
type Order = { number: string };

const CUSTOMER_RATE = { count: 5, periodMs: 3_600_000 };

/** Buys one unit. After an error the order may exist, so repeat the call with the same `request`. */
export function buy(shop: Shop, purchase: Purchase): Promise<Order | Refusal> {
  // The second click of a double click waits for the first, and then finds its order.
  return shop.atomic.withLock(
    `request:${purchase.request}`,
    { waitMs: 10_000 },
    async () => (await findOrder(shop, purchase)) ?? admit(shop, purchase),
  );
}

async function admit(shop: Shop, purchase: Purchase): Promise<Order | Refusal> {
  const item = (await readItems(shop.db)).find(({ name }) => name === purchase.item);
  if (item === undefined) return 'unknown item';
  if ((await unitsLeft(item, shop.atomic)) === undefined) return 'closed';
  const { applied } = await shop.atomic.throttle(`rate:${purchase.customer}`, CUSTOMER_RATE);
  return applied ? sell(shop, purchase, item) : 'limited';
}

async function sell(shop: Shop, purchase: Purchase, item: Item): Promise<Order | Refusal> {
  const { atomic, db } = shop;
  // If this process dies, its order may be stored, so the unit must stay sold at expiry.
  const unit = { key: soldKey(item.name, item.round), amount: 1, max: item.stock };
  const hold = await atomic.reserve([unit], { ttlMs: 30_000, keepOnExpiry: true });
  if (!hold.applied) return 'sold out';

  let mayBeStored = false;
  try {
    // A recovered cluster may have granted the reservation.
    if (!isOnSale(item, atomic)) return 'closed';
    const { value: number } = await atomic.add('orders');

    // An insert that times out can still commit.
    mayBeStored = true;
    const [order] = await db.query<Order>(
      `INSERT INTO orders (request, number, customer, item)
       SELECT $1, $2, $3, $4 FROM recount WHERE round = $5 FOR SHARE
       ON CONFLICT (request) DO NOTHING RETURNING number::text`,
      purchase.request,
      number,
      purchase.customer,
      item.name,
      item.round,
    );
    if (order !== undefined) return order;

    // An earlier attempt has stored the order after all, or a recount has started.
    mayBeStored = false;
    return (await findOrder(shop, purchase)) ?? 'closed';
  } finally {
    // If this fails, the unit stays sold. A recount returns the units that have no order.
    await hold.settle(mayBeStored ? 1 : 0).catch(console.error);
  }
}

async function findOrder({ db }: Shop, { request }: Purchase): Promise<Order | undefined> {
  const sql = 'SELECT number::text FROM orders WHERE request = $1';
  return (await db.query<Order>(sql, request))[0];
}
