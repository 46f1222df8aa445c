// A lock with a fencing number, which stops a holder that has paused beyond its TTL;
// see docs/guides/locks.md.
import { connect, type Lock } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

// This stands for your storage, which must compare the number and write in one step.
let highestFence = 0n;
function write({ fence }: Lock): string {
  if (fence < highestFence) return 'rejected';
  highestFence = fence;
  return 'accepted';
}

// Like a paused process, Ada neither renews her lock nor sees its signal. Bob waits until it expires.
const ada = await client.lock('report', { ttlMs: 1_000, renew: false });
const bob = await client.lock('report');
console.log(`bob: write ${bob.fence} ${write(bob)}`);
console.log(`ada: write ${ada.fence} ${write(ada)}`);
console.log(`released: ada ${await ada.release()}, bob ${await bob.release()}`);
await client.close();
