// A lock with a fencing number on the Redis port, which stops a holder that has paused beyond its
// TTL; see docs/guides/locks.md.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const redis = new Redis(process.env['REDIS_URL'] ?? 'redis://127.0.0.1:6379');

type Lock = { readonly name: string; readonly token: string; readonly fence: number };

// Only a successful attempt takes a number. A denied one writes nothing.
const ACQUIRE = `
  if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
    return redis.call('INCR', KEYS[2])
  end`;

/** Takes the lock and its number in one step, so that a later holder has a higher number. */
async function tryAcquire(name: string, ttlMs: number): Promise<Lock | undefined> {
  const token = randomUUID();
  const fence = await redis.eval(ACQUIRE, 2, `lock:${name}`, `fence:${name}`, token, ttlMs);
  return typeof fence === 'number' ? { name, token, fence } : undefined;
}

async function acquire(name: string, ttlMs: number): Promise<Lock> {
  for (;;) {
    const lock = await tryAcquire(name, ttlMs);
    if (lock !== undefined) return lock;
    await sleep(100);
  }
}

/** Returns false if the lock has expired. It may then have another holder, who keeps it. */
async function release({ name, token }: Lock): Promise<boolean> {
  return (await redis.call('DELIFEQ', `lock:${name}`, token)) === 1;
}

// This stands for your storage, which must compare the number and write in one step.
let highestFence = 0;
function write({ fence }: Lock): string {
  if (fence < highestFence) return 'rejected';
  highestFence = fence;
  return 'accepted';
}

try {
  // The default port may belong to a real Redis, which this example must not write to.
  if (!(await redis.info('server')).includes('server_name:atomicraft')) {
    throw new Error('this is not an Atomicraft server; set REDIS_URL to redis://HOST:PORT of one');
  }
  // Ada pauses for longer than her TTL, so Bob gets the lock while she believes that she has it.
  const ada = await acquire('report', 500);
  const bob = await acquire('report', 60_000);
  console.log(`eve: ${(await tryAcquire('report', 60_000)) ? 'acquired' : 'busy'}`);
  console.log(`bob: write ${bob.fence} ${write(bob)}`);
  console.log(`ada: write ${ada.fence} ${write(ada)}`);
  console.log(`released: ada ${await release(ada)}, bob ${await release(bob)}`);
} finally {
  redis.disconnect();
}
