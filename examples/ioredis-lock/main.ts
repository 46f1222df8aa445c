// Waits for a lock with ioredis, renews it, and stops if it is lost; see docs/guides/locks.md.
//
//   TASKS=20 WORK_MS=50 npm run example -- ioredis-lock
//
// For a rediss:// REDIS_URL, set NODE_EXTRA_CA_CERTS to the file ca.crt of the user's Secret.
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

/** It must be shorter than the client's timeouts. */
const WAIT_MS = 2_000;
const RETRY_MS = 200;

// The commands of a lock carry its token, so ioredis may resend them. Count on another connection,
// with maxRetriesPerRequest: 0.
const redis = new Redis(process.env['REDIS_URL'] ?? 'redis://127.0.0.1:6379', {
  commandTimeout: 5_000,
  socketTimeout: 5_000,
});
// All waiters share a second connection, so that they never delay a renewal or an unlock.
const waits = redis.duplicate({ enableAutoPipelining: false });

type Work<T> = (fence: number, signal: AbortSignal) => Promise<T>;

/** Runs `work` under a lock. Its signal aborts before the lock can expire. */
async function withLock<T>(name: string, ttlMs: number, work: Work<T>): Promise<T> {
  // ioredis adds its prefix only in the commands that it knows.
  const key = `${redis.options.keyPrefix ?? ''}${name}`;
  // All attempts have one token, which keeps its place and finds a grant whose reply was lost.
  const token = `${hostname()}:${process.pid}:${randomUUID()}`;
  const held = new AbortController();
  try {
    for (;;) {
      const sentAt = performance.now(); // The TTL cannot start earlier.
      const fence = await waits
        .call('ATOMIC.LOCK', key, token, ttlMs, 'WAIT', WAIT_MS)
        .catch(pauseInOutage);
      // A grant that has taken long to arrive may have expired. Asking again renews it.
      if (fence === null || performance.now() - sentAt > ttlMs / 3) continue;
      void renew(token, ttlMs, sentAt, held);
      const result = await work(Number(fence), held.signal);
      held.signal.throwIfAborted();
      return result;
    }
  } finally {
    held.abort();
    // This also leaves the queue. If it fails, the lock expires.
    await redis.call('ATOMIC.UNLOCK', token).catch(() => null);
  }
}

async function renew(token: string, ttlMs: number, renewedAt: number, held: AbortController) {
  const msUntil = (share: number) => Math.max(0, renewedAt + ttlMs * share - performance.now());
  const lose = () => {
    held.abort(new Error('the lock was lost'));
  };
  const pause = (ms: number) => sleep(ms, true, { signal: held.signal }).catch(() => false);
  // The timer also fires while a renewal hangs.
  let expiry = setTimeout(lose, msUntil(0.9));
  while (await pause(Math.max(RETRY_MS, msUntil(1 / 3)))) {
    const sentAt = performance.now();
    const reply = await redis.call('ATOMIC.EXTEND', token, ttlMs).then(Number, () => null);
    if (reply === 0) lose();
    if (reply !== 1) continue;
    renewedAt = sentAt;
    clearTimeout(expiry);
    expiry = setTimeout(lose, msUntil(0.9));
  }
  clearTimeout(expiry);
}

/** Rethrows an error that asking again cannot fix. */
function pauseInOutage(error: unknown): Promise<null> {
  const isReply = error instanceof Error && error.name === 'ReplyError';
  const isOutage = isReply
    ? /^ERR (not applied|outcome unknown)/.test(error.message)
    : waits.status !== 'end';
  if (!isOutage) throw error;
  return sleep(RETRY_MS, null);
}

const { TASKS = 1, WORK_MS = 5_000, LOCK_TTL_MS = 30_000 } = process.env;

async function writeReport(fence: number, signal: AbortSignal): Promise<void> {
  console.log(`holding ${fence}`);
  await sleep(Number(WORK_MS), null, { signal }); // The work. Send the fence with each write.
  console.log(`done ${fence}`);
}

try {
  // A wrong URL would otherwise look like an outage, which the wait outlasts.
  await redis.ping();
  const task = () => withLock('report', Number(LOCK_TTL_MS), writeReport);
  await Promise.all(Array.from({ length: Number(TASKS) }, task));
} finally {
  redis.disconnect();
  waits.disconnect();
}
