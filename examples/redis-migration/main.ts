// Copies counters, short texts and their TTLs from Redis, Valkey or another database. Stop all
// writers first; see docs/guides/redis.md.
import { Redis } from 'ioredis';

const { SOURCE_URL, REDIS_URL, MATCH = '*' } = process.env;
if (SOURCE_URL === undefined || REDIS_URL === undefined) {
  throw new Error('set SOURCE_URL to the URL of Redis, and REDIS_URL to that of Atomicraft');
}

const NO_TTL = -1;
const VALUE_BYTES_MAX = 1_024;

const source = new Redis(SOURCE_URL);
const target = new Redis(REDIS_URL);

/** Returns false if the key has another type, is too long or has expired. */
async function copy(key: Buffer): Promise<boolean> {
  // Unlike GET, MGET returns null for other data types.
  const [[value], ttlMs] = await Promise.all([source.mgetBuffer(key), source.pttl(key)]);
  if (!value || value.length > VALUE_BYTES_MAX) return false;
  if (ttlMs <= 0 && ttlMs !== NO_TTL) return false;
  // With NX, a second run cannot set back a counter that is already in use.
  const expiry = ttlMs === NO_TTL ? [] : ['PX', ttlMs];
  const existing = await target.callBuffer('SET', key, value, 'NX', 'GET', ...expiry);
  if (existing === null || value.equals(existing as Buffer)) return true;
  throw new Error('Atomicraft has another value; delete it if it is from a trial run');
}

try {
  if (!(await target.info('server')).includes('server_name:atomicraft')) {
    throw new Error('REDIS_URL is not an Atomicraft server');
  }
  const counts = { copied: 0, skipped: 0, failed: 0 };
  const copyAndCount = async (key: Buffer): Promise<void> => {
    try {
      const isCopied = await copy(key);
      counts[isCopied ? 'copied' : 'skipped']++;
      if (!isCopied) console.log(`skipped ${key.toString()}`);
    } catch (error) {
      counts.failed++;
      console.error(`failed ${key.toString()}: ${String(error)}`);
    }
  };
  for await (const keys of source.scanBufferStream({ match: MATCH, count: 500 })) {
    await Promise.all((keys as Buffer[]).map(copyAndCount));
  }
  console.log(`${counts.copied} copied, ${counts.skipped} skipped, ${counts.failed} failed`);
  if (counts.failed > 0) process.exitCode = 1;
} finally {
  source.disconnect();
  target.disconnect();
}
