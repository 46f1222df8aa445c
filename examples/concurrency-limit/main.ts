// At most two jobs run at once, in all processes together. The slot of a process that dies returns
// within ten seconds.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

// The key has no TTL of its own, because its end would also forget the jobs that still run.
const SLOT = { key: 'running:exports', amount: 1n, max: 2n };

/** Runs `job` if a slot is free. The job must stop when its signal aborts. */
async function tryRun(job: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
  const slot = await client.reserve([SLOT], { ttlMs: 10_000, renew: true });
  if (!slot.applied) return false;
  // From Node 24, `await using slot = ...` replaces this try and finally.
  try {
    await job(slot.signal);
    return true;
  } finally {
    await slot.release();
  }
}

const exportReport = (signal: AbortSignal) => sleep(100, undefined, { signal });

const started = await Promise.all(Array.from({ length: 5 }, () => tryRun(exportReport)));
console.log(`ran ${started.filter(Boolean).length} of 5, running ${await client.get(SLOT.key)}`);
await client.close();
