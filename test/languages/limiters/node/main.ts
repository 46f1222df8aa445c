// An application for each Node.js limiter. ../applications.ts describes the requests.
import fastifyRateLimit from '@fastify/rate-limit';
import express, { type RequestHandler } from 'express';
import { rateLimit } from 'express-rate-limit';
import Fastify from 'fastify';
import { Redis } from 'ioredis';
import { RedisStore, type RedisReply } from 'rate-limit-redis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import { z } from 'zod';

const HOST = '127.0.0.1';
const ruleSchema = z.object({
  key: z.string(),
  limit: z.coerce.number(),
  seconds: z.coerce.number(),
});
type Rule = z.infer<typeof ruleSchema>;

const [library, redisPort, port] = process.argv.slice(2);
const redis = new Redis(`redis://${HOST}:${redisPort}${library === 'database-1' ? '/1' : ''}`);

function flexible({ key, limit, seconds }: Rule): RequestHandler {
  const limiter = new RateLimiterRedis({ storeClient: redis, points: limit, duration: seconds });
  return async (_request, response) => {
    try {
      await limiter.consume(key);
    } catch (rejection) {
      if (!(rejection instanceof RateLimiterRes)) throw rejection;
      response.status(429);
    }
    response.end();
  };
}

function expressRateLimit({ key, limit, seconds }: Rule): RequestHandler {
  return rateLimit({
    limit,
    windowMs: seconds * 1_000,
    keyGenerator: () => key,
    store: new RedisStore({
      sendCommand: (command = '', ...args) => redis.call(command, args) as Promise<RedisReply>,
    }),
    validate: { creationStack: false },
  });
}

/** The usual hand-written limiter. It regains one token in a window, and its key then expires. */
const TOKEN_BUCKET = `
redis.replicate_commands()
local capacity, seconds = tonumber(ARGV[1]), tonumber(ARGV[2])
local time = redis.call('TIME')
local now = time[1] + time[2] / 1e6
local stored, updated = unpack(redis.call('HMGET', KEYS[1], 'tokens', 'updated'))
local tokens = stored and math.min(capacity, stored + (now - updated) / seconds) or capacity
local taken = tokens >= 1 and 1 or 0
redis.call('HMSET', KEYS[1], 'tokens', tokens - taken, 'updated', now)
redis.call('EXPIRE', KEYS[1], seconds)
return taken`;

function tokenBucket({ key, limit, seconds }: Rule): RequestHandler {
  return async (_request, response) => {
    const taken = await redis.eval(TOKEN_BUCKET, 1, key, limit, seconds);
    response.status(taken === 1 ? 200 : 429).end();
  };
}

/** These libraries fix the window when a limiter is created, so each rule gets its own. */
function serveExpress(limiterOf: (rule: Rule) => RequestHandler): void {
  const limiters = new Map<string, RequestHandler>();
  const app = express();
  app.use((request, response, next) => {
    const limiter = limiters.get(request.url) ?? limiterOf(ruleSchema.parse(request.query));
    limiters.set(request.url, limiter);
    return limiter(request, response, next);
  });
  app.get('/', (_request, response) => response.end());
  app.listen(Number(port), HOST);
}

async function serveFastify(): Promise<void> {
  const app = Fastify();
  await app.register(fastifyRateLimit, {
    redis,
    keyGenerator: ({ query }) => ruleSchema.parse(query).key,
    max: ({ query }) => ruleSchema.parse(query).limit,
    timeWindow: ({ query }) => ruleSchema.parse(query).seconds * 1_000,
  });
  app.get('/', () => '');
  await app.listen({ host: HOST, port: Number(port) });
}

if (library === 'rate-limiter-flexible' || library === 'database-1') serveExpress(flexible);
else if (library === 'rate-limit-redis') serveExpress(expressRateLimit);
else if (library === 'token-bucket') serveExpress(tokenBucket);
else await serveFastify();
