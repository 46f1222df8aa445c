// A monthly token budget for a user and a tenant. A request reserves its estimate in both, and
// settles the real cost. A request that fails or dies is charged nothing.
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

const ESTIMATE = 4_000n;
// The month is part of each key, so the TTL only removes old keys.
const KEY_TTL_MS = 62 * 86_400_000;

/** Stands for a call of a language model, and returns the tokens that it has used. */
function callTheModel(signal: AbortSignal): Promise<bigint> {
  signal.throwIfAborted();
  return Promise.resolve(2_500n);
}

async function complete(tenant: string, user: string): Promise<string> {
  const month = new Date().toISOString().slice(0, 7);
  await using hold = await client.reserve(
    [
      { key: `tokens:user:${user}:${month}`, amount: ESTIMATE, max: 8_000n, ttlMs: KEY_TTL_MS },
      {
        key: `tokens:tenant:${tenant}:${month}`,
        amount: ESTIMATE,
        max: 10_000n,
        ttlMs: KEY_TTL_MS,
      },
    ],
    { ttlMs: 60_000 },
  );
  if (!hold.applied) return `over the ${hold.failedIndex === 0 ? 'user' : 'tenant'} budget`;
  const tokens = await callTheModel(hold.signal);
  if (!(await hold.settle(tokens))) return 'the reservation had expired; nothing was charged';
  return `used ${tokens} tokens`;
}

for (const user of ['ada', 'ada', 'ada', 'bob', 'bob']) {
  console.log(`${user}: ${await complete('acme', user)}`);
}
await client.close();
