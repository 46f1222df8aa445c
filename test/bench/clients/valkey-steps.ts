// How an application does each feature with Valkey. The stock client of each language sends these
// commands. They do the least that the feature needs: a lock has no fencing number and no queue,
// and nothing releases the expired reservations.
import { hash } from 'node:crypto';
import type { Feature } from './features.ts';
import { NO_LIMIT, ONCE_TTL_MS, RATE, SPENDS, TTL_MS } from './arguments.ts';

/** A driver appends the index of the call's key plus `offset`, or an ID that is unique to the call. */
export type Word = { readonly text: string; readonly offset?: number; readonly hasId?: true };
type Command = readonly Word[];
/** The commands of one round trip. A reply that is null or 0 is a wrong result. */
export type Step = readonly Command[];

/** That of our servers. */
const REQUEST_WINDOW_MS = 120_000;

export const SCRIPTS = {
  addWithId: `local first = redis.call('GET', KEYS[2])
    if first then return tonumber(first) end
    local value = redis.call('INCR', KEYS[1])
    redis.call('SET', KEYS[2], value, 'PX', ARGV[1])
    return value`,
  once: `if not redis.call('SET', KEYS[2], 1, 'NX', 'PX', ARGV[1]) then return 0 end
    return redis.call('INCR', KEYS[1])`,
  draw: `local amount = tonumber(ARGV[1])
    local first = math.max(0, math.min(amount, ARGV[2] - (redis.call('GET', KEYS[1]) or 0)))
    if first > 0 then redis.call('INCRBY', KEYS[1], first) end
    if first < amount then redis.call('INCRBY', KEYS[2], amount - first) end
    return {first, amount - first}`,
  reserve: `if (redis.call('GET', KEYS[1]) or 0) + ARGV[2] > tonumber(ARGV[3]) then return 0 end
    redis.call('INCRBY', KEYS[1], ARGV[2])
    return redis.call('ZADD', KEYS[2], redis.call('TIME')[1] * 1000 + ARGV[4], ARGV[1])`,
  settle: `if redis.call('ZREM', KEYS[2], ARGV[1]) == 0 then return 0 end
    return redis.call('INCRBY', KEYS[1], ARGV[2])`,
  unlock: `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
    return redis.call('DEL', KEYS[1])`,
  throttle: `local time = redis.call('TIME')
    local now = time[1] * 1e6 + time[2]
    local due = math.max(now, tonumber(redis.call('GET', KEYS[1]) or 0)) + 1e6 / ARGV[1]
    if due > now + 1e6 then return 0 end
    return redis.call('SET', KEYS[1], due, 'PX', 1000)`,
};

type Part = Word | string | number;

const command = (...parts: readonly Part[]): Command =>
  parts.map((part) => (typeof part === 'object' ? part : { text: String(part) }));
const script = (name: keyof typeof SCRIPTS, keys: readonly Part[], ...args: readonly Part[]) =>
  command('EVALSHA', hash('sha1', SCRIPTS[name]), keys.length, ...keys, ...args);
const key = (offset = 0, text = 'key:'): Word => ({ text, offset });
const id = (text = ''): Word => ({ text, hasId: true });

const transaction = (length: number): Step => [
  command('MULTI'),
  ...Array.from({ length }, (_, at) => command('INCR', key(at))),
  command('EXEC'),
];
const reservation = (held: number, cost: number): readonly Step[] => [
  [script('reserve', [key(), 'holds'], id(), held, NO_LIMIT, TTL_MS)],
  [script('settle', [key(), 'holds'], id(), cost - held)],
];

const WRITES: Readonly<Partial<Record<Feature, readonly Step[]>>> = {
  add: [[command('INCR', key())]],
  'request-id': [[script('addWithId', [key(), id('request:')], REQUEST_WINDOW_MS)]],
  once: [[script('once', [key(), id('once:')], ONCE_TTL_MS)]],
  transaction: [transaction(3)],
  'large-transaction': [transaction(128)],
  draw: [[script('draw', [key(), key(1)], 1, 1)]],
  reserve: reservation(2, 1),
  spend: reservation(SPENDS, SPENDS),
  lock: [
    [command('SET', key(0, 'lock:'), id(), 'NX', 'PX', TTL_MS)],
    [script('unlock', [key(0, 'lock:')], id())],
  ],
  throttle: [[script('throttle', [key(0, 'rate:')], RATE)]],
};

/** Returns the steps of a call, or none if Valkey lacks the feature. Each write waits for two disks. */
export function stepsOf(feature: Feature, callers: number): readonly Step[] {
  if (feature === 'get') return [[command('GET', key())]];
  const synced = command('WAITAOF', 1, 1, 0);
  // A replica answers the first question before its sync. Without other callers, WAIT must ask that one.
  const waits = callers === 1 ? [command('WAIT', 1, 0), synced] : [synced];
  return (WRITES[feature] ?? []).map((step) => [...step, ...waits]);
}
