import { randomUUID } from 'node:crypto';
import { connect } from '../../../../client/index.ts';
import { keysFrom, LISTED_MAX, NO_LIMIT, RATE, TTL_MS, watchFences, type Calls } from './calls.ts';

/** All callers share one client. */
export function javascriptCalls(url: string): Calls {
  const client = connect(url);
  return (plan) => {
    const hasRisen = watchFences();
    const transaction = (length: number) => async (index: number) => {
      const adds = keysFrom(index, length, plan).map((key) => ({ type: 'add', key }) as const);
      return (await client.transaction(adds)).applied;
    };
    return {
      add: async (index) => (await client.add(`key:${index}`)).applied,
      'request-id': async (index) =>
        (await client.add(`key:${index}`, 1n, { requestId: randomUUID() })).applied,
      transaction: transaction(3),
      'large-transaction': transaction(128),
      reserve: async (index) => {
        const holds = [{ key: `key:${index}`, amount: 2, max: NO_LIMIT }];
        return (await client.reserve(holds, { ttlMs: TTL_MS })).settle(1);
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
