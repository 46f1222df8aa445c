// The Redis commands that operation-cases.ts lacks, with their most expensive arguments.
// redis-shapes.ts multiplies each row.
import { TEXT_BYTES_MAX } from '../../../common/counters/operation.ts';
import { digestOf } from '../../../server/ports/resp/commands/script-cache.ts';
import type { Request } from '../../support/resp/raw-client.ts';
import type { Case } from './case.ts';
import {
  FEW,
  FEW_RESERVATIONS,
  FULL,
  HELD_KEYS,
  HOUR_MS,
  KEY,
  LONG_KEYS,
  MANY,
  MANY_RESERVATIONS,
  MIB,
  ROOMY,
  idOf,
  longKey,
  reserveRequest,
  shortKey,
  times,
} from './data.ts';
import { PASSWORD, UNLIMITED } from './group-settings.ts';
import { inline, redis, type RedisOptions } from './redis-shapes.ts';

/** Leaves room for the other arguments of a request. */
const HUGE_BYTES = MIB - 4_096;
const SCRIPT_BYTES = 256 * 1_024;
const HOUR = String(HOUR_MS);
/** Valid as a TTL and as a Unix time in seconds. */
export const LATER = '3000000000';
/** A key that is not UTF-8 gets an alias, which takes a hash. */
const aliased = (index: number): string => `\xff${index}`;
const huge = (text: string): string => text.repeat(HUGE_BYTES / text.length);
/** Repeats arguments up to a command's width. */
const fill = (width: number, ...words: string[]): string[] =>
  times(Math.floor(width / words.length), () => words).flat();
/** As many of the longest keys as a request holds. */
const longKeys = (width: number): string[] => times(Math.min(width, 1_500), longKey);
const pairs = (keys: readonly string[]): string[] => keys.flatMap((key) => [key, '1']);
const set = (key: string): Request => ['SET', key, '1', 'PX', HOUR];

const ONE = /^:1\r/;
const NOT_IN_MULTI: RedisOptions = { shapes: ['single', 'pipeline'] };
const ALSO_CONNECTIONS: RedisOptions = { shapes: ['single', 'pipeline', 'multi', 'connections'] };

function titleOf(request: Request): string {
  return request
    .filter((word) => /^[A-Z._]+$/.test(word))
    .join(' ')
    .toLowerCase();
}

/** A row whose command never varies. */
export function fixed(request: Request, options?: RedisOptions): Case[] {
  return redis(titleOf(request), () => [request], options);
}

/** A row whose command removes something from `KEY`, which the next command restores. */
export function restored(request: Request, reply = ONE): Case[] {
  return redis(request[0].toLowerCase(), () => [request, set(KEY)], { reply });
}

/** A row whose command repeats its options, which the server accepts. */
function withOptions(request: Request, options: string[], reply?: RegExp): Case[] {
  const title = `${titleOf(request)} with repeated options`;
  return redis(title, (_, width) => [[...request, ...fill(width, ...options)]], {
    ...(reply && { reply }),
  });
}

function lua(title: string, source: string, reply?: RegExp): Case[] {
  const options = { ...NOT_IN_MULTI, ...(reply && { reply }) };
  return redis(`eval ${title}`, () => [['EVAL', source, '0']], options);
}

const KEY_CASES = [
  ...['TYPE', 'STRLEN', 'TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME', 'INCR', 'DECR'].map((name) =>
    fixed([name, KEY]),
  ),
  ...['INCRBY', 'DECRBY'].map((name) => fixed([name, KEY, '1000000'])),
  ...['SETEX', 'PSETEX'].map((name) => fixed([name, KEY, HOUR, '1'])),
  ...['EXPIRE', 'PEXPIRE', 'EXPIREAT'].map((name) => fixed([name, KEY, LATER], { reply: ONE })),
  fixed(['PEXPIREAT', KEY, `${LATER}000`], { reply: ONE }),
  fixed(['GETEX', KEY, 'PXAT', `${LATER}000`]),
  fixed(['MEMORY', 'USAGE', KEY], { reply: /^:/ }),
  fixed(['DBSIZE'], LONG_KEYS),
  restored(['GETDEL', KEY], /^\$1\r/),
  restored(['DELEX', KEY, 'IFNE', '2']),
  redis('set new keys', (n) => [['SET', longKey(n + 1), '1', 'GET', 'EXAT', LATER]], ROOMY),
  redis('setnx', (n) => [['SETNX', longKey(n + 1), '1']], { reply: ONE }),
  ...['RENAME', 'RENAMENX'].map((name) =>
    redis(name.toLowerCase(), () => [
      [name, KEY, longKey(1)],
      [name, longKey(1), KEY],
    ]),
  ),
  redis('atomic.describe', (n) => [['ATOMIC.DESCRIBE', aliased(n)]]),
  redis('atomic.keyspace', () => [['ATOMIC.KEYSPACE']], NOT_IN_MULTI),
  redis('incr of a short key', () => [['INCR', 'k']], ALSO_CONNECTIONS),
  redis('incr of a 1 MiB key', () => [['INCR', huge('\xff')]]),
  redis('incrby 1 MiB of digits', () => [['INCRBY', 'k', huge('9')]], { reply: /not an integer/ }),
  withOptions(['SET', KEY, '1'], ['EX', HOUR]),
  withOptions(['GETEX', KEY], ['EX', HOUR]),
  withOptions(['EXPIRE', KEY, LATER], ['XX']),
  withOptions(['MEMORY', 'USAGE', KEY], ['SAMPLES', '1']),
];

const LONGEST_TEXT = 'x'.repeat(TEXT_BYTES_MAX);
const HAS_TEXT: RedisOptions = { seed: () => [['SET', 'text', LONGEST_TEXT]] };

const TEXT_CASES = [
  redis('set new texts', (n) => [['SET', longKey(n + 1), LONGEST_TEXT, 'GET']], ROOMY),
  redis('set ifeq', () => [['SET', 'text', LONGEST_TEXT, 'IFEQ', LONGEST_TEXT]], HAS_TEXT),
  redis('set ifne', () => [['SET', 'text', LONGEST_TEXT, 'IFNE', 'other']], HAS_TEXT),
  ...Object.entries({ IFEQ: LONGEST_TEXT, IFNE: `${LONGEST_TEXT.slice(1)}y` }).map(
    ([condition, text]) =>
      redis(
        `delex ${condition.toLowerCase()} of a text`,
        () => [
          ['DELEX', 'text', condition, text],
          ['SET', 'text', LONGEST_TEXT],
        ],
        { ...HAS_TEXT, reply: ONE },
      ),
  ),
  redis('pexpire of a text', () => [['PEXPIRE', 'text', HOUR]], HAS_TEXT),
  redis('getrange', () => [['GETRANGE', 'text', '1', '-1']], {
    ...HAS_TEXT,
    ...ALSO_CONNECTIONS,
    reply: /^\$|^-EXECABORT .*the reply has more/,
  }),
  redis('mget one text', (_, width) => [['MGET', ...fill(width, 'text')]], {
    ...HAS_TEXT,
    reply: /^\*|the reply has more/,
    shapes: ['single', 'pipeline', 'connections'],
  }),
  redis('incrbyfloat', () => [['INCRBYFLOAT', 'sum', `${'7'.repeat(1_000)}e-500`]]),
];

/** Nearly the most fields that a hash holds. */
const FIELDS = times(200, (n) => String.fromCharCode(n));
const HAS_HASHES: RedisOptions = {
  seed: () => [
    ['HSET', 'hash', ...FIELDS.flatMap((field) => [field, ''])],
    ['HSET', 'long', 'f', 'x'.repeat(1_000)],
  ],
  reply: /^[+:$*]|the reply has more|ran for more than/,
};

const HASH_CASES = [
  ...['HGETALL', 'HKEYS', 'HVALS', 'HLEN'].map((name) => fixed([name, 'hash'], HAS_HASHES)),
  ...['HGET', 'HEXISTS'].map((name) => fixed([name, 'hash', 'f'], HAS_HASHES)),
  ...['HSETNX', 'HINCRBY'].map((name) => fixed([name, 'hash', 'new', '1'], HAS_HASHES)),
  ...['HSET', 'HMSET', 'HDEL'].map((name) =>
    redis(name.toLowerCase(), (_, width) => [[name, 'hash', ...fill(width, 'f', '1')]], HAS_HASHES),
  ),
  redis('atomic.describe of a hash', () => [['ATOMIC.DESCRIBE', 'hash']], {
    ...HAS_HASHES,
    shapes: ['single', 'pipeline', 'multi', 'script', 'connections'],
  }),
  // Each of these short commands logs the whole hash.
  redis('hincrby of a hash', () => [['HINCRBY', 'hash', 'new', '1']], {
    ...HAS_HASHES,
    shapes: ['connections'],
  }),
  redis(
    'rename of a hash',
    () => [
      ['RENAME', 'hash', 'other'],
      ['RENAME', 'other', 'hash'],
    ],
    HAS_HASHES,
  ),
  fixed(['HGETALL', 'hash'], { ...HAS_HASHES, shapes: ['connections'] }),
  redis('hmget', (_, width) => [['HMGET', 'long', ...fill(width, 'f')]], HAS_HASHES),
  redis(
    'hset too many fields',
    (_, width) => [['HSET', 'new', ...pairs(times(width / 2, String))]],
    {
      reply: /would exceed the limit/,
    },
  ),
  redis('hincrbyfloat', () => [['HINCRBYFLOAT', 'sums', 'f', `${'7'.repeat(1_000)}e-500`]]),
];

const MANY_KEY_CASES = [
  ...['MGET', 'EXISTS', 'DEL', 'UNLINK'].flatMap((name) => [
    redis(`${name.toLowerCase()} long keys`, (_, width) => [[name, ...longKeys(width)]], LONG_KEYS),
    redis(`${name.toLowerCase()} aliased keys`, (_, width) => [[name, ...times(width, aliased)]]),
  ]),
  redis('mget aliased keys', (_, width) => [['MGET', ...times(width, aliased)]], {
    shapes: ['connections'],
  }),
  redis('mget one key', (_, width) => [['MGET', ...fill(width, 'k0')]], {
    shapes: ['single', 'connections'],
  }),
  redis('mset long keys', (_, width) => [['MSET', ...pairs(longKeys(width))]], ROOMY),
  redis('mset aliased keys', (_, width) => [['MSET', ...pairs(times(width / 2, aliased))]], ROOMY),
  redis('mset that is undone', (_, width) => [['MSET', ...pairs(times(width / 2, shortKey))]], {
    ...FULL,
    reply: /OOM/,
  }),
  // It reads and writes each key, within the limit of a script.
  redis(
    'msetnx',
    (n, width) => {
      const keys = times(Math.min(width / 2, 4_096), (at) => aliased(n * width + at));
      return [['MSETNX', ...pairs(keys)]];
    },
    { ...ROOMY, reply: ONE },
  ),
  ...[15, 127, 500].map((length) =>
    redis(
      `scan for ${length} bytes that nearly match`,
      () => [['SCAN', '0', 'COUNT', '1000', 'MATCH', `*${'a'.repeat(length)}[b]`]],
      { ...LONG_KEYS, shapes: ['single', 'pipeline', 'connections'] },
    ),
  ),
  redis('scan with classes', () => [['SCAN', '0', 'MATCH', '[^b]'.repeat(256)]], NOT_IN_MULTI),
  redis('scan for an absent prefix', () => [['SCAN', '0', 'MATCH', `${longKey(9_999)}*`]], {
    ...LONG_KEYS,
    ...NOT_IN_MULTI,
  }),
];

const RESERVATION_CASES = [
  redis('atomic.holders', () => [['ATOMIC.HOLDERS', HELD_KEYS.at(-1) ?? '']], {
    ...MANY_RESERVATIONS,
    ...NOT_IN_MULTI,
  }),
  redis('atomic.reserve', (n) => [reserveRequest(idOf(n + 1))], ROOMY),
  redis('atomic.reserve again', () => [reserveRequest(idOf(0))]),
  redis('atomic.reserve and settle', () => [
    reserveRequest(idOf(1), times(HELD_KEYS.length, aliased)),
    ['ATOMIC.SETTLE', idOf(1), '0'],
  ]),
  redis('atomic.extend', (n) => [['ATOMIC.EXTEND', idOf(0), String(HOUR_MS + n)]], {
    reply: ONE,
    shapes: ['single', 'pipeline', 'multi', 'script', 'connections'],
  }),
  redis('atomic.settle', (n) => [['ATOMIC.SETTLE', idOf(n % MANY), '2']], {
    ...MANY_RESERVATIONS,
    reply: ONE,
    shapes: ['pipeline'],
  }),
  redis('atomic.settle a few', (n) => [['ATOMIC.SETTLE', idOf(n % FEW), '2']], {
    ...FEW_RESERVATIONS,
    reply: ONE,
  }),
  // The new key exceeds the limit, so every transaction finds the reservations again.
  redis(
    'atomic.extend that is undone',
    () => [
      ['MULTI'],
      ...times(1_000, (n): Request => ['ATOMIC.EXTEND', idOf(n % FEW), HOUR]),
      ['MSET', ...pairs(times(2, (n) => longKey(5_000 + n)))],
      ['EXEC'],
    ],
    { ...FULL, checkedAt: 1_002, reply: /OOM/, shapes: ['pipeline', 'connections'] },
  ),
];

const LOCK_CASES = [
  redis('atomic.lock', (n) => [['ATOMIC.LOCK', longKey(n + 1), longKey(n), HOUR]], {
    ...ROOMY,
    reply: /^:\d+\r/,
  }),
  redis('atomic.lock and unlock', (n) => [
    ['ATOMIC.LOCK', aliased(0), aliased(n), HOUR, 'SHARED', 'WAIT', HOUR],
    ['ATOMIC.UNLOCK', aliased(n)],
  ]),
  // The key has a TTL, so it counts as a lock that is taken. Each token keeps its rank.
  redis('atomic.lock that waits', (n) => [['ATOMIC.LOCK', KEY, longKey(n), HOUR, 'WAIT', '5']], {
    reply: /^\$-1/,
    shapes: ['connections'],
  }),
];

const LONGEST_SCRIPT = `local a = 0 ${'a=a+1 '.repeat(SCRIPT_BYTES / 6 - 10)}`;
const LOADS_LONGEST: RedisOptions = { seed: () => [['SCRIPT', 'LOAD', LONGEST_SCRIPT]] };
/** These scripts may end either way, depending on the machine. */
const ENDS = /^[+:$*]|ran for more than|memory/;

const SCRIPT_CASES = [
  ...['EVAL', 'EVAL_RO'].map((name) =>
    redis(
      `${name.toLowerCase()} with many keys`,
      (_, width) => [[name, 'return KEYS', String(width), ...times(width, shortKey)]],
      ALSO_CONNECTIONS,
    ),
  ),
  ...['EVALSHA', 'EVALSHA_RO'].map((name) =>
    fixed([name, digestOf(LONGEST_SCRIPT), '0'], { ...LOADS_LONGEST, reply: ENDS }),
  ),
  redis('eval new long scripts', (n) => [['EVAL', `${LONGEST_SCRIPT}--${n}`, '0']], {
    reply: ENDS,
  }),
  redis('eval with the longest shebang', () => [
    ['EVAL', `#!lua ${'flags= '.repeat(35)}\nreturn 1`, '0'],
  ]),
  lua('an endless loop', 'while true do end', /ran for more than/),
  lua('an endless match', "return string.rep('a', 1e5):find('.-.-.-b')", /ran for more than/),
  lua('all memory', "local t = {} for i = 1, 1e9 do t[i] = ('a'):rep(1e5) .. i end", ENDS),
  lua('a 1 MiB reply', "return string.rep('a', 1040000)"),
  lua('a reply of many elements', 'local t = {} for i = 1, 1e5 do t[i] = 1 end return t', ENDS),
  lua('a long error', "return redis.error_reply(('a\\n'):rep(5e5))", /^-/),
  redis('script load', (n) => [['SCRIPT', 'LOAD', `${LONGEST_SCRIPT}--${n}`]], { reply: ENDS }),
  redis('script load short scripts', (n) => [['SCRIPT', 'LOAD', `return ${n}`]]),
  redis('script exists', (_, width) => [
    ['SCRIPT', 'EXISTS', ...times(width, (n) => digestOf(String(n)))],
  ]),
  redis(
    'script exists of a long script',
    (_, width) => [['SCRIPT', 'EXISTS', ...fill(width, digestOf(LONGEST_SCRIPT))]],
    { ...LOADS_LONGEST, reply: /^\*\d+\r\n:1/ },
  ),
  redis(
    'script exists in a large cache',
    (_, width) => [
      ['INCR', KEY],
      ['SCRIPT', 'EXISTS', ...fill(width, digestOf('return 0'), digestOf('return 1'))],
    ],
    {
      seed: () => times(20_000, (n): Request => ['SCRIPT', 'LOAD', `return ${n}`]),
      shapes: ['connections'],
    },
  ),
  fixed(['SCRIPT', 'SHOW', digestOf(LONGEST_SCRIPT)], {
    ...LOADS_LONGEST,
    shapes: ['single', 'pipeline'],
  }),
  fixed(['SCRIPT', 'FLUSH'], LOADS_LONGEST),
  fixed(['SCRIPT', 'KILL'], { reply: /^-NOTBUSY/ }),
  fixed(['SCRIPT', 'HELP']),
];

const TRANSACTION_CASES = [
  ...Object.entries({ long: longKey, short: shortKey }).map(([kind, keyOf]) =>
    redis(
      `watch ${kind} keys`,
      (n) => [['WATCH', ...times(1_024, (at) => keyOf(n * 1_024 + at))], ['MULTI'], ['EXEC']],
      { shapes: ['single', 'pipeline', 'connections'] },
    ),
  ),
  redis('watch too many keys', (_, width) => [['WATCH', ...times(width, aliased)], ['UNWATCH']], {
    ...NOT_IN_MULTI,
    reply: /at most/,
  }),
  redis(
    'discard',
    () => [['MULTI'], ...times(1_024, (): Request => ['GET', KEY]), ['DISCARD']],
    NOT_IN_MULTI,
  ),
];

/** The member builds these replies by itself. */
const CONNECTION_CASES = [
  fixed(['COMMAND'], ALSO_CONNECTIONS),
  ...['COUNT', 'LIST', 'DOCS', 'INFO'].map((name) => fixed(['COMMAND', name])),
  // `command` has the most subcommands.
  redis('command info of many', (_, width) => [['COMMAND', 'INFO', ...fill(width, 'command')]]),
  redis('command getkeys', (_, width) => [['COMMAND', 'GETKEYS', 'mget', ...fill(width, 'k')]]),
  fixed(['INFO'], ALSO_CONNECTIONS),
  redis('info of many sections', (_, width) => [['INFO', ...fill(width, 'A'.repeat(24))]]),
  ...['PING', 'ECHO'].map((name) => fixed([name, huge('a')])),
  ...['TIME', 'READONLY', 'READWRITE'].map((name) => fixed([name])),
  ...['HELP', 'ID'].map((name) => fixed(['CLIENT', name])),
  fixed(['SELECT', '0']),
  fixed(['WAIT', '1', '0']),
  fixed(['WAITAOF', '1', '1', '0']),
  fixed(['CLIENT', 'SETINFO', 'lib-name', huge('a')]),
  redis('client getname', (n) => [
    n === 0 ? ['CLIENT', 'SETNAME', 'a'.repeat(1_024)] : ['CLIENT', 'GETNAME'],
    ['CLIENT', 'GETNAME'],
  ]),
  fixed(['HELLO', '3']),
  withOptions(['HELLO', '3'], ['SETNAME', 'a']),
  fixed(['AUTH', UNLIMITED, PASSWORD], NOT_IN_MULTI),
  redis('reset', () => [['RESET'], ['AUTH', UNLIMITED, PASSWORD]], NOT_IN_MULTI),
  redis('quit', (_, width) => [['QUIT', ...fill(width, 'a')]], { shapes: ['connections'] }),
  redis('unknown command', (_, width) => [['NONE', ...fill(width, '\n')]], {
    ...NOT_IN_MULTI,
    reply: /unknown command/,
  }),
  redis('error that quotes 1 MiB', () => [['EXPIRE', 'k', '1', huge('\n')]], { reply: /option/ }),
  inline('empty lines', '', /^\$/),
  inline('unknown commands', 'a', /unknown command/),
  inline('many arguments', `EXISTS${' k'.repeat(16_000)}`, /^:0/),
  inline('many quotes', `ECHO ${'""'.repeat(32_000)}`, /^\$0/),
  inline('many escapes', `ECHO "${'\\n'.repeat(32_000)}"`, /^\$32000/),
];

export const REDIS_CASES: readonly Case[] = [
  KEY_CASES,
  TEXT_CASES,
  HASH_CASES,
  MANY_KEY_CASES,
  RESERVATION_CASES,
  LOCK_CASES,
  SCRIPT_CASES,
  TRANSACTION_CASES,
  CONNECTION_CASES,
].flat(2);
