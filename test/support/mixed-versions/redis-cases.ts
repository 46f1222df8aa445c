// Redis commands with the replies that every member of a mixed group must give.
import { expect } from '@jest/globals';
import { createHash } from 'node:crypto';
import type { VersionNumber } from '../releases/releases.ts';
import { encodeRequest } from '../resp/raw-client.ts';
import { logIn, PASSWORD } from './member-caller.ts';
import { OTHER_USER, type Target } from './target.ts';

/** Who sends a command. Only `atLeader`, who is also a writer, does not connect to the target. */
type Sender = 'writer' | 'reader' | 'other' | 'atLeader';

/** A request as words or arguments, its reply with spaces for line ends, and by default the writer. */
type Exchange = readonly [string | readonly string[], string | RegExp, Sender?];

const LATER_S = 4_000_000_000;
const NUMBER = /^:[1-9]\d*$/;
const LIST = /^\*[1-9]/;
const UNKNOWN_COMMAND = /^-ERR unknown command '[A-Z.]+', with args beginning with: /;
const OVERWRITE = `for i = 1, 100 do
  redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 1000 * i)
  redis.call('SET', KEYS[2], i) redis.call('DEL', KEYS[2])
end`;
const READ = "return redis.call('GET', KEYS[1])";
const WRITE = "return redis.call('INCRBY', KEYS[1], ARGV[1])";
const RELAY = 'return redis.call(unpack(ARGV))';
const digestOf = (script: string): string => createHash('sha1').update(script).digest('hex');

/** The commands of the oldest peer release. The cases run in order, on the same connections. */
const CASES: Readonly<Record<string, readonly Exchange[]>> = {
  'the keyspace': [
    ['DBSIZE', ':0'],
    ['MSET a 1 b 2', '+OK'],
    ['DBSIZE', ':2'],
    ['SCAN 0 MATCH a COUNT 100000', '*2 $1 0 *1 $1 a'],
    ['INFO keyspace', /# Keyspace/],
    ['MEMORY USAGE a', NUMBER],
    ['MGET a b c', '*3 $1 1 $1 2 $-1', 'reader'],
    ['GET a', '$-1', 'other'],
    ['INCR a', /^-NOPERM/, 'reader'],
  ],
  counting: [
    ['INCR n', ':1'],
    ['INCRBY n 10', ':11'],
    ['DECR n', ':10'],
    ['DECRBY n 3', ':7'],
    ['INCREX n BYINT 9 UBOUND 10 SATURATE EX 1000', '*2 :10 :3'],
    ['INCRBY n 9223372036854775807', /^-ERR .*overflow/],
    ['GET n', '$2 10'],
    ['STRLEN n', ':2'],
    ['TYPE n', '+string'],
    ['EXISTS n none', ':1'],
    [['INCR', '\u00ff'.repeat(600)], ':1'],
  ],
  storing: [
    ['SET s 1 NX', '+OK'],
    ['SET s 2 IFEQ 1 GET', '$1 1'],
    ['SET s 9 IFEQ text', '$-1'],
    ['SET s 9 IFEQ text GET', '$1 2'],
    ['DELIFEQ s text', ':0'],
    ['SETNX s 3', ':0'],
    ['GETSET s 4', '$1 2'],
    ['MSETNX s 5 t 5', ':0'],
    ['RENAME s t', '+OK'],
    ['RENAMENX t u', ':1'],
    ['DELIFEQ u 3', ':0'],
    ['GETDEL u', '$1 4'],
    ['MSETNX s 1 t 1', ':1'],
    ['DEL s none', ':1'],
    ['UNLINK t', ':1'],
  ],
  expiry: [
    ['SETEX e 1000 1', '+OK'],
    ['PSETEX e 1000000 2', '+OK'],
    ['EXPIRE e 2000 GT', ':1'],
    ['PEXPIRE e 3000000 LT', ':0'],
    ['TTL e', /^:(?:1\d{3}|2000)$/],
    ['PTTL e', /^:\d{7}$/],
    [`EXPIREAT e ${LATER_S}`, ':1'],
    [`PEXPIREAT e ${LATER_S}000`, ':1'],
    ['EXPIRETIME e', /^:[34]\d{9}$/],
    ['PEXPIRETIME e', /^:[34]\d{12}$/],
    ['PERSIST e', ':1'],
    ['GETEX e EX 1000', '$1 2'],
    ['EXPIRE e 0', ':1'],
    ['TTL e', ':-2'],
  ],
  'reservations and rates': [
    ['ATOMIC.RESERVE r 1000000 RELEASE stock 6 10 jobs 1 5', '*3 :1 :6 :1'],
    ['ATOMIC.RESERVE q 1000000 KEEP stock 6 10', '*2 :0 :6'],
    ['ATOMIC.EXTEND r 2000000', ':1'],
    ['ATOMIC.SETTLE r 4 1', ':1'],
    ['ATOMIC.SETTLE r 4 0', ':0'],
    ['MGET stock jobs', '*2 $1 4 $1 1'],
    ['CL.THROTTLE rate 4 1 100000 3', /^\*5 :0 :5 :2 :-1 :\d+$/],
    ['CL.THROTTLE rate 4 1 100000 3', /^\*5 :1 :5 :2 :\d+ :\d+$/],
  ],
  transactions: [
    ['MULTI', '+OK'],
    ['INCR m', '+QUEUED'],
    ['ATOMIC.RESERVE m 1000000 KEEP m 2 10', '+QUEUED'],
    ['GET m', '+QUEUED'],
    ['EXEC', '*3 :1 *2 :1 :3 $1 3'],
    ['MULTI', '+OK'],
    ['INCR m', '+QUEUED'],
    ['DISCARD', '+OK'],
    ['ATOMIC.SETTLE m 2', ':1'],
    ['MULTI', '+OK'],
    [['EVAL', WRITE, '1', 'm', '2'], '+QUEUED'],
    ['RENAME m moved', '+QUEUED'],
    ['EXEC', '*2 :5 +OK'],
  ],
  WATCH: [
    ['WATCH w other', '+OK'],
    ['MULTI', '+OK'],
    ['INCR w', '+QUEUED'],
    ['EXEC', '*1 :1'],
    ['WATCH other w', '+OK'],
    ['INCR w', ':2', 'atLeader'],
    ['MULTI', '+OK'],
    ['INCR w', '+QUEUED'],
    ['EXEC', '*-1'],
    ['WATCH w', '+OK'],
    ['UNWATCH', '+OK'],
    ['GET w', '$1 2'],
  ],
  scripts: [
    [['EVAL', WRITE, '1', 'x', '5'], ':5'],
    [['EVAL', READ, '1', 'x'], '$1 5'],
    [['EVAL_RO', READ, '1', 'x'], '$1 5', 'reader'],
    [['EVAL', READ, '1', 'x'], '$-1', 'other'],
    [['EVAL', RELAY, '0', ...'ATOMIC.RESERVE x 1000000 RELEASE x 1 9'.split(' ')], '*2 :1 :6'],
    [['EVAL', RELAY, '0', ...'ATOMIC.SETTLE x 0'.split(' ')], ':1'],
    [['EVAL', RELAY, '0', ...'CL.THROTTLE x-rate 0 1 100000'.split(' ')], /^\*5 :0 :1 :0 /],
    [['EVAL', 'return ARGV[1]', '0', '\u0000\u00ff'], '$2 \u0000\u00ff'],
  ],
  'scripts that overwrite their writes': [
    [['EVAL', OVERWRITE, '2', 'often', 'brief'], '$-1'],
    ['MGET often brief', '*2 $3 100 $-1'],
    ['TTL often', /^:\d{5,6}$/],
  ],
  'scripts that fail': [
    [['EVAL', WRITE, '1', 'f', '1'], /^-ERR ACL failure in script: User reader-\d /, 'reader'],
    [['EVAL_RO', WRITE, '1', 'f', '1'], /^-ERR Write commands are not allowed/],
    [['EVAL', 'return (', '0'], /^-ERR Error compiling script/],
    [['EVAL', "redis.call('INCR', 'f') error('late')", '0'], /^-ERR .*late/],
    [
      ['EVAL', "redis.call('INCR', 'f') redis.call('ZADD', 'z', 1, 'a')", '0'],
      /^-ERR .*other data types/,
    ],
    ['GET f', '$1 1'],
  ],
  'the script cache': [
    ['SCRIPT FLUSH', '+OK'],
    [`EVALSHA ${digestOf(WRITE)} 1 c 1`, /^-NOSCRIPT/],
    [['SCRIPT', 'LOAD', WRITE], `$40 ${digestOf(WRITE)}`],
    [['SCRIPT', 'LOAD', READ], `$40 ${digestOf(READ)}`, 'atLeader'],
    [`SCRIPT EXISTS ${digestOf(WRITE)} ${digestOf(RELAY)}`, '*2 :1 :0'],
    [`EVALSHA ${digestOf(WRITE)} 1 c 1`, ':1'],
    [`EVALSHA_RO ${digestOf(READ)} 1 c`, '$1 1', 'reader'],
    ['SCRIPT FLUSH', /^-NOPERM/, 'reader'],
    ['SCRIPT KILL', /^-NOTBUSY/],
    ['SCRIPT HELP', LIST],
  ],
  'the server': [
    ['TIME', /^\*2 \$10 \d+ /],
    ['WAIT 0 0', ':1'],
    ['WAITAOF 0 0 0', '*2 :1 :1'],
    ['COMMAND', LIST],
    ['COMMAND COUNT', NUMBER],
    ['COMMAND LIST', LIST],
    ['COMMAND INFO get', /^\*1 \*\d+ \$3 get /],
    ['COMMAND DOCS', '*0'],
    ['COMMAND GETKEYS get a', '*1 $1 a'],
  ],
  'the connection': [
    ['PING', '+PONG'],
    ['ECHO a', '$1 a'],
    ['SELECT 0', '+OK'],
    ['READONLY', '+OK'],
    ['READWRITE', '+OK'],
    ['CLIENT ID', NUMBER],
    ['CLIENT SETNAME a', '+OK'],
    ['CLIENT GETNAME', '$1 a'],
    ['CLIENT SETINFO lib-ver 1', '+OK'],
    ['CLIENT HELP', LIST],
    ['HELLO 3', /^%/, 'reader'],
    [['EVAL', READ, '1', 'none'], '_', 'reader'],
    ['RESET', '+RESET', 'reader'],
    ['GET a', /^-NOAUTH/, 'reader'],
    [`AUTH ${OTHER_USER} ${PASSWORD}`, '+OK', 'reader'],
    ['QUIT', '+OK', 'reader'],
  ],
  'descriptions, locks, conditions and hashes': [
    ['ATOMIC.DESCRIBE a', /^\*4 \$7 counter /],
    ['ATOMIC.KEYSPACE', /^\*5 /],
    ['ATOMIC.HOLDERS a', /^\*/],
    ['ATOMIC.LOCK l t 1000000', /^:[1-9]\d*$/],
    ['ATOMIC.UNLOCK t', /^:[01]$/],
    ['DELEX n IFEQ 9', ':0'],
    ['DELEX b IFNE 9', ':1'],
    ['SET b 2 IFNE 9', '+OK'],
    ['GETRANGE n 1 1', '$1 0'],
    ['HSET h a 1', ':1'],
    ['HMSET h b 2', '+OK'],
    ['HSETNX h a 9', ':0'],
    ['HINCRBY h a 2', ':3'],
    ['HINCRBYFLOAT h b 0.5', '$3 2.5'],
    ['HDEL h b', ':1'],
    ['HGET h a', '$1 3'],
    ['HMGET h a b', '*2 $1 3 $-1'],
    ['HGETALL h', '*2 $1 a $1 3'],
    ['HEXISTS h a', ':1'],
    ['HLEN h', ':1'],
    ['HKEYS h', '*1 $1 a'],
    ['HVALS h', '*1 $1 3'],
    ['INCRBYFLOAT a 0.5', '$3 1.5'],
    [`SCRIPT SHOW ${digestOf(WRITE)}`, `$${WRITE.length} ${WRITE}`],
  ],
};

type AddedCommand = {
  readonly since: VersionNumber;
  /** Which members must have that version. The command is rejected otherwise. */
  readonly needs: readonly ('memberHas' | 'leaderHas' | 'groupHas')[];
  readonly exchange: Exchange;
  /** The error, if it is not that of an unknown command. */
  readonly rejection?: RegExp;
};

/**
 * The later commands, as COMMAND LIST names them, and options. They use what `CASES` have written.
 * The command of a new operation needs no entry, because example-cases.ts sends it.
 */
export const ADDED_COMMANDS: Readonly<Record<string, AddedCommand>> = {};

/** The leader lacks a script that the follower has, so the follower supplies it. */
const AT_FOLLOWER: readonly Exchange[] = [
  [['SCRIPT', 'LOAD', WRITE], `$40 ${digestOf(WRITE)}`],
  ['SCRIPT FLUSH', '+OK', 'atLeader'],
  [`EVALSHA ${digestOf(WRITE)} 1 supplied 1`, ':1'],
];

/** The writer sends these at once, so that one procedure has several steps. */
const PIPELINE: readonly Exchange[] = [
  ['INCR p', ':1'],
  [['EVAL', WRITE, '1', 'p', '2'], ':3'],
  [['EVAL', 'error()', '0'], /^-ERR/],
  ['INCR p', ':4'],
  [['EVAL', READ, '1', 'p'], '$1 4'],
];

/** Returns whether the cases send a command, given its name in COMMAND LIST. */
export function hasRedisCase(command: string): boolean {
  const words = command.toUpperCase().split('|');
  const added = Object.values(ADDED_COMMANDS).map(({ exchange }) => exchange);
  return [...Object.values(CASES).flat(), ...added].some((exchange) =>
    words.every((word, at) => requestOf(exchange)[at] === word),
  );
}

export async function runRedisCases(target: Target): Promise<void> {
  const { member, leader, keyspace, reader } = target;
  using connections = new DisposableStack();
  const senders = {
    writer: connections.use(await logIn(member.server, keyspace)),
    reader: connections.use(await logIn(member.server, reader)),
    other: connections.use(await logIn(member.server, OTHER_USER)),
    atLeader: connections.use(await logIn(leader, keyspace)),
  };
  const added = Object.values(ADDED_COMMANDS).map((command): Exchange => {
    const { since, needs, exchange, rejection = UNKNOWN_COMMAND } = command;
    if (needs.every((has) => target[has](since))) return exchange;
    return [requestOf(exchange), rejection];
  });
  const cases = {
    ...CASES,
    'added commands': added,
    ...(member.server !== leader && { 'a follower': AT_FOLLOWER }),
  };
  const wrong: object[] = [];
  const check = (title: string, [request, expected]: Exchange, bytes: string): void => {
    const reply = bytes.replaceAll('\r\n', ' ').trimEnd();
    const isRight = typeof expected === 'string' ? reply === expected : expected.test(reply);
    if (!isRight) wrong.push({ title, request, expected, reply });
  };
  for (const [title, exchanges] of Object.entries(cases)) {
    for (const exchange of exchanges) {
      const [, , sender = 'writer'] = exchange;
      check(title, exchange, await senders[sender].call(...requestOf(exchange)));
    }
  }
  senders.writer.write(PIPELINE.map(requestOf).map(encodeRequest).join(''));
  for (const exchange of PIPELINE) check('a pipeline', exchange, await senders.writer.reply());
  expect(wrong).toEqual([]);
}

function requestOf([request]: Exchange): readonly string[] {
  return typeof request === 'string' ? request.split(' ') : request;
}
