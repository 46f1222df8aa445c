// The driver of the JavaScript client; ../driver.ts describes the protocol.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { AtomicError, connect, type Lock, type Reservation } from '../../../../client/index.ts';
import type { Reply, Request, Stream, Terms } from '../driver.ts';

const client = connect(process.argv.at(-1) || undefined);
const locks = new Map<number, Lock>();
const reservations = new Map<number, Reservation>();

function print(line: object): void {
  console.log(JSON.stringify(line));
}

async function add(request: Request & { op: 'add' }): Promise<Reply> {
  const { key, delta, timeoutMs, requestId, min, max, saturate, once, onceTtlMs } = request;
  if (once !== undefined && onceTtlMs !== undefined) {
    const { value, duplicate } = await client.add(key, delta, { timeoutMs, once, onceTtlMs });
    return duplicate ? { duplicate } : { value: Number(value) };
  }
  const { value, applied } = await client.add(key, delta, {
    timeoutMs,
    saturate,
    ...(requestId !== undefined && { requestId }),
    ...(min !== undefined && { min }),
    ...(max !== undefined && { max }),
  });
  return { value: Number(value), ...(!applied && { rejected: true }) };
}

function reservationOf(id: number): Reservation {
  return reservations.get(id) ?? assert.fail(`there is no reservation ${id}`);
}

function reserve({
  key,
  amount,
  max,
  ttlMs,
  renew = false,
  chosenId,
}: Terms): Promise<Reservation> {
  return client.reserve([{ key, amount, max }], { ttlMs, renew, id: chosenId });
}

async function stream(request: Stream): Promise<Reply> {
  const caller = new AbortController();
  try {
    await using reservation = await reserve(request);
    for (const chunk of request.chunks) {
      reservation.spend(chunk);
      await pause(request.pauseMs);
    }
    if (request.hangsUp === true) caller.abort();
    caller.signal.throwIfAborted();
  } catch (error) {
    if (error !== caller.signal.reason) throw error;
  }
  return {};
}

async function execute(id: number, request: Request): Promise<Reply> {
  switch (request.op) {
    case 'add':
      return add(request);
    case 'get':
      return { value: Number(await client.get(request.key, { timeoutMs: request.timeoutMs })) };
    case 'transaction': {
      const { key, timeoutMs } = request;
      const adds = [
        { type: 'add', key, delta: 1n },
        { type: 'add', key: `${key}/twin`, delta: 1n },
      ] as const;
      const { results } = await client.transaction(adds, { timeoutMs });
      return { value: Number(results[0].value) };
    }
    case 'reserve': {
      const reservation = await reserve(request);
      reservations.set(id, reservation);
      return reservation.applied ? {} : { rejected: true };
    }
    case 'spend':
      reservationOf(request.reservation).spend(request.amount);
      return {};
    case 'stream':
      return stream(request);
    case 'report': {
      const counters = await Array.fromAsync(client.list({ prefix: request.key, withSpent: true }));
      return { value: counters.reduce((sum, { spent }) => sum + Number(spent), 0) };
    }
    case 'settle':
      return (await reservationOf(request.reservation).settle(request.amount))
        ? {}
        : { rejected: true };
    case 'release':
      await reservationOf(request.reservation).release();
      reservations.delete(request.reservation);
      return {};
    case 'lock': {
      const lock = await client.lock(request.name, {
        ttlMs: request.ttlMs,
        waitMs: request.waitMs,
      });
      locks.set(id, lock);
      lock.signal.addEventListener('abort', () => {
        print({ lost: id });
      });
      return { fence: Number(lock.fence) };
    }
    case 'unlock': {
      const wasHeld = await locks.get(request.lock)?.release();
      locks.delete(request.lock);
      return wasHeld === false ? { wasLost: true } : {};
    }
  }
}

function replyTo(error: unknown): Reply {
  if (!(error instanceof AtomicError)) throw error;
  const { code, outcome, message } = error;
  if (code === 'lockNotGranted') return { acquired: false };
  return { error: { code, mayBeApplied: outcome === 'unknown', message } };
}

async function serve(line: string): Promise<void> {
  const request = JSON.parse(line) as Request & { readonly id: number };
  print({ id: request.id, ...(await execute(request.id, request).catch(replyTo)) });
}

for await (const line of createInterface({ input: process.stdin })) void serve(line);
await client.close();
