// The most expensive requests of each operation: in a Session stream, as a gRPC method and as a Redis
// command. redis-cases.ts has the further commands that use the same operations.
import type { OperationType } from '../../../common/counters/operations/table.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import type { Case } from './case.ts';
import { HOUR_MS, KEY, LONG_KEYS, longKey, PLENTY, ROOMY, shortKey } from './data.ts';
import { BUCKET, method, write } from './method-cases.ts';
import { fixed, LATER, restored } from './redis-cases.ts';
import { IN_ONE_BATCH, throttle } from './session-cases.ts';
import { operations } from './session-shapes.ts';

const COUNTERS = api.AtomicServiceService;
const name = KEY;
const ttlMs = HOUR_MS;
const ttl = { seconds: 3_600n, nanos: 0 };

// A short key allows the most rows in a message, and a long one has the highest cost for each row.
const BY_OPERATION: Readonly<Record<OperationType, readonly Case[][]>> = {
  get: [
    operations('get', () => [{ type: 'get', key: shortKey(0) }]),
    operations('get a long key', () => [{ type: 'get', key: KEY }], IN_ONE_BATCH),
    method(COUNTERS.get, () => api.GetRequest.create({ name })),
    method(COUNTERS.get, () => api.GetRequest.create({ name }), {
      title: 'on many connections',
      connections: 32,
      result: /^OK|REFUSED_STREAM|GOAWAY/,
    }),
    fixed(['GET', KEY]),
  ],
  add: [
    operations('add', () => [
      { type: 'add', key: 'k', delta: 1n, max: PLENTY, saturate: true, ttlMs },
    ]),
    operations(
      'add to new keys',
      (n) => [{ type: 'add', key: shortKey(n), delta: 1n, ttlMs }],
      ROOMY,
    ),
    operations('add beyond the limit', (n) => [{ type: 'add', key: longKey(n), delta: 1n }]),
    write(COUNTERS.add, () => api.AddRequest.create({ name, delta: 1n, max: PLENTY, ttl })),
    fixed(['INCREX', KEY, 'BYINT', '1', 'UBOUND', LATER, 'SATURATE', 'EXAT', LATER]),
  ],
  exchange: [
    operations('exchange', (n) => [{ type: 'exchange', key: 'k', value: BigInt(n), ttlMs }]),
    write(COUNTERS.exchange, (n) =>
      api.ExchangeRequest.create({ name: longKey(n), value: 2n, ttl }),
    ),
    fixed(['GETSET', KEY, '1000000']),
  ],
  compareExchange: [
    operations('compareExchange', () => [
      { type: 'compareExchange', key: shortKey(0), expectedValue: 1n, newValue: 1n },
    ]),
    write(COUNTERS.compareExchange, (n) =>
      api.CompareExchangeRequest.create({ name: longKey(n + 1), expectedValue: 0n, newValue: 1n }),
    ),
    fixed(['SET', KEY, '1', 'IFEQ', '1', 'KEEPTTL']),
  ],
  delete: [
    operations('delete', () => [
      { type: 'delete', key: shortKey(0) },
      { type: 'exchange', key: shortKey(0), value: 1n },
    ]),
    operations('delete long keys', (n) => [{ type: 'delete', key: longKey(n) }], {
      ...LONG_KEYS,
      ...IN_ONE_BATCH,
    }),
    write(COUNTERS.delete, (n) => api.DeleteRequest.create({ name: longKey(n) }), LONG_KEYS),
    restored(['DELIFEQ', KEY, '1']),
  ],
  expire: [
    operations('expire', (n) => [{ type: 'expire', key: shortKey(0), ttlMs: ttlMs + n }]),
    write(COUNTERS.expire, () => api.ExpireRequest.create({ name, ttl })),
    restored(['PERSIST', KEY]),
  ],
  throttle: [
    operations('throttle', throttle),
    write(COUNTERS.throttle, () => api.ThrottleRequest.create(BUCKET)),
    fixed(['CL.THROTTLE', longKey(1), LATER, '999983', '86399']),
  ],
};

export const OPERATION_CASES: readonly Case[] = Object.values(BY_OPERATION).flat(2);
