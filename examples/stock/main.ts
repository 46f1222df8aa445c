// Stock that cannot be oversold: ten buyers compete for three seats. A second run sells none.
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');
const key = 'stock:seats';

// `create` writes only if the key is absent, so every instance can call it when it starts.
// compareExchange from 0 would refill stock that is sold out.
await client.create(key, 3n);

async function buy(quantity: bigint): Promise<boolean> {
  if (quantity < 1n) throw new RangeError('the quantity must be at least 1');
  const { applied } = await client.add(key, -quantity, { min: 0n });
  return applied;
}

const purchases = await Promise.all(Array.from({ length: 10 }, () => buy(1n)));
console.log(`sold ${purchases.filter(Boolean).length}, left ${await client.get(key)}`);
await client.close();
