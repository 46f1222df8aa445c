import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import { LISTED_MAX, NO_LIMIT, RATE, TTL_MS } from '../arguments.ts';
import { keysFrom, watchFences, type Calls } from './calls.ts';

/** Calls our Redis port. Each caller has its own connection, and they take the members in turn. */
export function redisCalls(): Calls {
  const connections = new Map<string, Redis>();
  const connectionOf = (urls: readonly string[], caller: number): Redis => {
    const url = urls[caller % urls.length] ?? '';
    const name = `${Math.floor(caller / urls.length)} ${url}`;
    const connection = connections.get(name) ?? new Redis(url);
    connections.set(name, connection);
    return connection;
  };

  const lock = async (redis: Redis, name: string, isRight: (fence: bigint) => boolean) => {
    const token = randomUUID();
    let fence: unknown = null;
    // A wait can end early.
    while (fence === null) {
      fence = await redis.call('ATOMIC.LOCK', name, token, TTL_MS, 'WAIT', TTL_MS);
    }
    return isRight(BigInt(fence as number)) && (await redis.call('ATOMIC.UNLOCK', token)) === 1;
  };
  return (plan) => {
    const urls = plan.url.split(' ');
    const ofCallers: Redis[] = [];
    const of = (caller: number): Redis => (ofCallers[caller] ??= connectionOf(urls, caller));
    const hasRisen = watchFences();
    const transaction = (length: number) => async (index: number, caller: number) => {
      const commands = keysFrom(index, length, plan).map((key) => ['incr', key]);
      const replies = await of(caller).multi(commands).exec();
      return replies?.every(([error]) => error === null) === true;
    };
    return {
      add: async (index, caller) => (await of(caller).incr(`key:${index}`)) > 1,
      transaction: transaction(3),
      'large-transaction': transaction(128),
      reserve: async (index, caller) => {
        const id = randomUUID();
        await of(caller).call('ATOMIC.RESERVE', id, TTL_MS, 'RELEASE', `key:${index}`, 2, NO_LIMIT);
        return (await of(caller).call('ATOMIC.SETTLE', id, 1)) === 1;
      },
      lock: (index, caller) => lock(of(caller), `lock:${index}`, (fence) => fence > 0n),
      'contended-lock': (_, caller) => lock(of(caller), 'contended', hasRisen),
      get: async (index, caller) => Number(await of(caller).get(`key:${index}`)) > 0,
      throttle: async (index, caller) => {
        const reply = await of(caller).call('CL.THROTTLE', `rate:${index}`, RATE - 1, RATE, 1);
        return Array.isArray(reply) && reply[0] === 0;
      },
      list: async (_, caller) => {
        let [cursor, listed] = ['0', 0];
        do {
          const page = await of(caller).scan(cursor, 'MATCH', 'key:*', 'COUNT', LISTED_MAX);
          [cursor, listed] = [page[0], listed + page[1].length];
        } while (cursor !== '0' && listed < LISTED_MAX);
        return listed >= Math.min(plan.keys, LISTED_MAX);
      },
    };
  };
}
