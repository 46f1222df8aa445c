// Increments a key over TLS. See ../stock-clients.ts for the arguments.
import { readFileSync } from 'node:fs';
import { Redis } from 'ioredis';

const [port, servername = '', caFile = '', password = ''] = process.argv.slice(2);
const tls = { servername, ca: readFileSync(caFile) };
const redis = new Redis(Number(port), '127.0.0.1', { tls, password, retryStrategy: () => null });
process.stdout.write(`${await redis.incr('n')}\n`);
redis.disconnect();
