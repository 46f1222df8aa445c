// Charges a user's and a tenant's quota together. A rejected request is charged to neither.
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

// Each quota starts again one hour after its first charge.
const ttlMs = 3_600_000;

async function charge(tenant: string, user: string, cost: bigint): Promise<string> {
  const { applied, failedIndex } = await client.transaction([
    { type: 'add', key: `quota:user:${user}`, delta: cost, max: 60n, ttlMs },
    { type: 'add', key: `quota:tenant:${tenant}`, delta: cost, max: 100n, ttlMs },
  ]);
  if (applied) return 'allowed';
  return failedIndex === 0 ? 'over the user quota' : 'over the tenant quota';
}

for (const user of ['ada', 'ada', 'ada', 'bob', 'bob']) {
  console.log(`${user}: ${await charge('acme', user, 30n)}`);
}
await client.close();
