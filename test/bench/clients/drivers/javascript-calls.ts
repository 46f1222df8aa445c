import { randomUUID } from 'node:crypto';
import { pathToFileURL } from 'node:url';
import type { AtomicClient, connect } from '../../../../client/index.ts';
import { LISTED_MAX, NO_LIMIT, ONCE_TTL_MS, RATE, SPENDS, TTL_MS } from '../arguments.ts';
import { keysFrom, watchFences, type Calls } from './calls.ts';

/** All callers share one client of the package whose entry point is `file`. */
export async function javascriptCalls(file: string): Promise<Calls> {
  const entry = (await import(pathToFileURL(file).href)) as { connect: typeof connect };
  const clients = new Map<string, AtomicClient>();
  return (plan) => {
    const client = clients.get(plan.url) ?? entry.connect(plan.url);
    clients.set(plan.url, client);
    const hasRisen = watchFences();
    const transaction = (length: number) => async (index: number) => {
      const adds = keysFrom(index, length, plan).map((key) => ({ type: 'add', key }) as const);
      return (await client.transaction(adds)).applied;
    };
    return {
      add: async (index) => (await client.add(`key:${index}`)).applied,
      'request-id': async (index) =>
        (await client.add(`key:${index}`, 1n, { requestId: randomUUID() })).applied,
      once: async (index) => {
        const event = { once: randomUUID(), onceTtlMs: ONCE_TTL_MS };
        return !(await client.add(`key:${index}`, 1n, event)).duplicate;
      },
      draw: async (index) => {
        const sources = [
          { key: `key:${index}`, max: 1n },
          { key: `key:${(index + 1) % plan.keys}` },
        ];
        return (await client.draw(sources, 1n)).applied;
      },
      transaction: transaction(3),
      'large-transaction': transaction(128),
      reserve: async (index) => {
        const holds = [{ key: `key:${index}`, amount: 2, max: NO_LIMIT }];
        return (await client.reserve(holds, { ttlMs: TTL_MS })).settle(1);
      },
      spend: async (index) => {
        const holds = [{ key: `key:${index}`, amount: SPENDS, max: NO_LIMIT }];
        await using hold = await client.reserve(holds, { ttlMs: TTL_MS });
        for (let spent = 0; spent < SPENDS; spent++) hold.spend(1);
        return hold.applied;
      },
      lock: (index) => client.withLock(`lock:${index}`, ({ fence }) => fence > 0n),
      'contended-lock': () => client.withLock('contended', ({ fence }) => hasRisen(fence)),
      get: async (index) => (await client.get(`key:${index}`)) > 0n,
      throttle: async (index) =>
        (await client.throttle(`rate:${index}`, { count: RATE, periodMs: 1_000 })).applied,
      list: async () => {
        let listed = 0;
        for await (const { value } of client.list({ prefix: 'key:' })) {
          if (value > 0n && ++listed === LISTED_MAX) break;
        }
        return listed >= Math.min(plan.keys, LISTED_MAX);
      },
    };
  };
}
