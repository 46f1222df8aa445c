// A lock with a fencing number, which stops a holder that has paused beyond its TTL;
// see docs/guides/locks.md.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

type Lock = { readonly name: string; readonly token: bigint; readonly fence: bigint };

/** Takes the lock and its number in one step, so that a later holder has a higher number. */
async function tryAcquire(name: string, ttlMs: number): Promise<Lock | undefined> {
  const token = randomBytes(8).readBigInt64BE();
  const { applied, results } = await client.transaction([
    { type: 'exchange', key: `lock:${name}`, value: token, ifAbsent: true, ttlMs },
    { type: 'add', key: `fence:${name}`, delta: 1n },
  ]);
  return applied ? { name, token, fence: results[1].value } : undefined;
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
  return (await client.delete(`lock:${name}`, { expectedValue: token })).applied;
}

// This stands for your storage, which must compare the number and write in one step.
let highestFence = 0n;
function write({ fence }: Lock): string {
  if (fence < highestFence) return 'rejected';
  highestFence = fence;
  return 'accepted';
}

// Ada pauses for longer than her TTL, so Bob gets the lock while she believes that she has it.
const ada = await acquire('report', 500);
const bob = await acquire('report', 60_000);
console.log(`eve: ${(await tryAcquire('report', 60_000)) ? 'acquired' : 'busy'}`);
console.log(`bob: write ${bob.fence} ${write(bob)}`);
console.log(`ada: write ${ada.fence} ${write(ada)}`);
console.log(`released: ada ${await release(ada)}, bob ${await release(bob)}`);
await client.close();
