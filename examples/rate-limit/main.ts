// A web server that allows each address five requests a minute, summed over all its instances.
// Start it with PORT=3000 and with PORT=3001, and send requests to both.
// While the cluster is down, requests fail with status 500, and this program cannot start.
// For a rediss:// REDIS_URL, set NODE_EXTRA_CA_CERTS to the file ca.crt of the user's Secret.
import type { AddressInfo } from 'node:net';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { Redis } from 'ioredis';
import { RedisStore, type RedisReply } from 'rate-limit-redis';

// By default ioredis resends a command whose reply was lost, which can count it twice.
const redis = new Redis(process.env['REDIS_URL'] ?? 'redis://127.0.0.1:6379', {
  maxRetriesPerRequest: 0,
  socketTimeout: 5_000, // Leaves a frozen member.
});

// The default port may belong to a real Redis, which this example must not write to.
if (!(await redis.info('server')).includes('server_name:atomicraft')) {
  throw new Error('this is not an Atomicraft server; set REDIS_URL to redis://HOST:PORT of one');
}

const store = new RedisStore({
  sendCommand: (command = '', ...args) => redis.call(command, args) as Promise<RedisReply>,
});

const app = express();
app.use(rateLimit({ windowMs: 60_000, limit: 5, store }));
app.get('/', (_request, response) => {
  response.send('Hello\n');
});

const server = app.listen(Number(process.env['PORT'] ?? 3000), '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
});
