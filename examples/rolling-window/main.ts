// At most ten calls in any minute. Each call is a reservation that is never settled, so its amount
// returns one minute after the call.
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

const LIMIT = 10n;
const WINDOW_MS = 60_000;

async function admits(user: string): Promise<boolean> {
  // The key has no TTL of its own. It is removed when its last reservation expires.
  const call = { key: `calls:${user}`, amount: 1n, max: LIMIT };
  // `await using` or `release()` would return the amount early.
  return (await client.reserve([call], { ttlMs: WINDOW_MS })).applied;
}

const admitted = await Promise.all(Array.from({ length: 25 }, () => admits('ada')));
console.log(`admitted ${admitted.filter(Boolean).length} of 25`);
await client.close();
