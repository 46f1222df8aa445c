// Counts and applies a rate limit with ioredis. The limit needs no Lua script.
// For a rediss:// REDIS_URL, set NODE_EXTRA_CA_CERTS to the file ca.crt of the user's Secret.
import { Redis } from 'ioredis';

const LOGINS_MAX = 2;
const WINDOW_SECONDS = 60;

// By default ioredis resends a command whose reply was lost, which can count it twice.
const redis = new Redis(process.env['REDIS_URL'] ?? 'redis://127.0.0.1:6379', {
  maxRetriesPerRequest: 0,
});

/** Counts a login in a fixed window that starts with the user's first login. */
async function allowLogin(user: string): Promise<boolean> {
  const key = `rate:login:${user}`;
  const replies = await redis.multi().incr(key).expire(key, WINDOW_SECONDS, 'NX').exec();
  const [error, logins] = replies?.[0] ?? [];
  if (error) throw error;
  return Number(logins) <= LOGINS_MAX;
}

try {
  // The default port may belong to a real Redis, which this example must not write to.
  if (!(await redis.info('server')).includes('server_name:atomicraft')) {
    throw new Error('this is not an Atomicraft server; set REDIS_URL to redis://HOST:PORT of one');
  }
  console.log(`page views: ${await redis.incr('page-views')}`);
  for (let attempt = 0; attempt <= LOGINS_MAX; attempt++) {
    console.log(`login allowed: ${await allowLogin('ada')}`);
  }
} finally {
  redis.disconnect();
}
