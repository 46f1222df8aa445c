// An application for redlock. ../applications.ts describes the requests.
import { createRequire } from 'node:module';
import express from 'express';
import { Redis } from 'ioredis';
import { z } from 'zod';

type Lock = { extend(ttlMs: number): Promise<Lock>; unlock(): Promise<void> };

// The package has no type declarations.
const Redlock = createRequire(import.meta.url)('redlock') as new (clients: Redis[]) => {
  lock(key: string, ttlMs: number): Promise<Lock>;
  on(event: 'clientError', listener: (error: Error) => void): void;
};

const HOST = '127.0.0.1';
const querySchema = z.object({ key: z.string(), seconds: z.coerce.number() });

const [redisPort, port] = process.argv.slice(2);
const redlock = new Redlock([new Redis(Number(redisPort), HOST)]);
const held = new Map<string, Lock>();

// The library counts an error of the server as a denial, and reports it only in this event.
let hasFailed = false;
redlock.on('clientError', (error) => {
  console.error(error);
  hasFailed = true;
});

function serve(action: string, act: (key: string, ttlMs: number) => unknown): void {
  app.get(`/${action}`, async (request, response) => {
    const { key, seconds } = querySchema.parse(request.query);
    try {
      await act(key, seconds * 1_000);
    } catch (error) {
      if (hasFailed || !(error instanceof Error) || error.name !== 'LockError') throw error;
      response.status(409);
    }
    response.end();
  });
}

const app = express();
serve('acquire', async (key, ttlMs) => held.set(key, await redlock.lock(key, ttlMs)));
serve('extend', (key, ttlMs) => held.get(key)?.extend(ttlMs));
serve('release', (key) => held.get(key)?.unlock());
app.listen(Number(port), HOST);
