// Random Redis commands whose replies do not depend on timing. They avoid the documented limits, such
// as long values, after which the data of two servers would differ.
import * as fc from 'fast-check';
import { createHash } from 'node:crypto';
import { utf8Bytes } from '../../../server/ports/resp/protocol/reply.ts';
import { scriptsCalling } from './random-lua.ts';

/** A command's name and arguments, as byte strings. */
export type Words = readonly string[];
type Part = fc.Arbitrary<Words>;
type Sequence = fc.Arbitrary<readonly Words[]>;

/** Few keys, so that commands meet. `7` is a counter ID, while `07` and 2^63 are names. */
export const KEYS = [
  'k',
  'K',
  '7',
  '07',
  '-1',
  '9223372036854775808',
  'zähler 数 🧮',
  'a\r\n"\'\\\0',
]
  .map(utf8Bytes)
  // These are stored under an alias. Each pair is equal after a lossy decoding or a truncation.
  .concat('', '\xfe', '\xfd', `${'k'.repeat(512)}a`, `${'k'.repeat(512)}b`);

const BOUNDARIES = [31n, 32n, 53n, 62n, 63n]
  .flatMap((bits) => [2n ** bits - 2n, 2n ** bits - 1n, 2n ** bits, 1n - 2n ** bits, -(2n ** bits)])
  .filter((value) => value < 2n ** 63n)
  .map(String);
const NOT_INTEGERS = [
  ...['x', '', '+1', '01', '-0', '-', '1.0', '1e3', ' 1', '1 ', '0x1', '1\n'],
  ...['9223372036854775808', '-9223372036854775809', '18446744073709551616'],
];
/** Two expiry times are equal by rare chance only, and otherwise differ by about this much or more. */
const TIME_STEP_SECONDS = 1_000;
/** About 63 years. */
const TIME_STEPS_MAX = 2_000_000;

function oneOf(...words: Words): Part {
  return fc.constantFrom(...words).map((word) => [word]);
}

function mostly(usual: Part, rare: Part, weight = 7): Part {
  return fc.oneof({ weight, arbitrary: usual }, rare);
}

/** One of the space-separated names, in any case. */
function keyword(names: string): Part {
  return fc.mixedCase(fc.constantFrom(...names.split(' '))).map((name) => [name]);
}

/** Concatenates the parts. A string stands for `keyword`. */
function words(...parts: readonly (Part | string)[]): Part {
  const arbitraries = parts.map((part) => (typeof part === 'string' ? keyword(part) : part));
  return fc.tuple(...arbitraries).map((all) => all.flat());
}

function upTo(maxLength: number, ...choices: readonly Part[]): Part {
  return fc.array(fc.oneof(...choices), { maxLength }).map((all) => all.flat());
}

const key = mostly(oneOf('k'), oneOf(...KEYS), 1);
const counter = mostly(oneOf('0', '1', '2', '-1'), oneOf(...BOUNDARIES), 2);
const number = mostly(counter, oneOf(...NOT_INTEGERS));
// Valkey drops the byte 0xFF from an inline command.
const text = oneOf('a', 'a b', '', 'a\r\nb', '"', '\xfe', 'x'.repeat(200));
/** Texts of every alignment, some of which differ only in their length or in zero bytes. */
const TEXTS = [
  '',
  '\0',
  'a',
  'a\0',
  'token',
  'eight by',
  'nine byte',
  '\xfe\r\n',
  'x'.repeat(1_024),
];
const value = mostly(counter, mostly(oneOf('token'), oneOf(...TEXTS, ...NOT_INTEGERS), 1), 2);
/** The databases that the sequences write to. */
export const DATABASES = ['0', '1', '15'];

function time(unit: 'ex' | 'px' | 'exat' | 'pxat'): Part {
  const start = unit.endsWith('at') ? Math.floor(Date.now() / 1000) : 0;
  const scale = unit.startsWith('p') ? 1000 : 1;
  const future = fc
    .noBias(fc.noShrink(fc.integer({ min: 1, max: TIME_STEPS_MAX })))
    .map((steps) => [String((start + steps * TIME_STEP_SECONDS) * scale)]);
  const past = ['0', '-1', '-9223372036854775', '-9223372036854776', '-9223372036854775808'];
  if (start > 0) past.push('1', String((start - TIME_STEP_SECONDS) * scale));
  const overflowing = unit === 'pxat' ? [] : ['9223372036854775807'];
  return mostly(future, mostly(oneOf(...past, ...overflowing), oneOf(...NOT_INTEGERS), 3), 4);
}

const expiry = fc.oneof(...(['ex', 'px', 'exat', 'pxat'] as const).map((u) => words(u, time(u))));
const unknownOption = keyword('foo persist keepttl nx get');
const conditions = upTo(2, mostly(keyword('nx xx gt lt'), unknownOption, 15));
const setOption = fc.oneof(expiry, keyword('nx xx get keepttl'), words('ifeq', value));
const set = words('set', key, value, upTo(3, mostly(setOption, unknownOption, 15)));
const expire = fc.oneof(
  words('expire', key, time('ex'), conditions),
  words('pexpire', key, time('px'), conditions),
  words('expireat', key, time('exat'), conditions),
  words('pexpireat', key, time('pxat'), conditions),
);

/** Valkey keeps the order of the fields only while they and their values have at most 64 bytes. */
const field = mostly(oneOf('a', '1'), oneOf('A', '0', '', '\0', '__proto__', '\xfe\r\n'), 2);
const fieldValue = mostly(number, oneOf(...TEXTS.filter(({ length }) => length <= 64)), 3);
const setFields = words('hset hmset', key, field, fieldValue, upTo(2, words(field, fieldValue)));
const hashCommand = fc.oneof(
  { weight: 2, arbitrary: setFields },
  words('hsetnx', key, field, fieldValue),
  words('hincrby', key, field, number),
  words('hget hexists', key, field),
  words('hmget hdel', key, field, upTo(3, field)),
  words('hgetall hlen hkeys hvals', key),
);

const timelessCommand = fc.oneof(
  { weight: 4, arbitrary: hashCommand },
  { weight: 4, arbitrary: set },
  { weight: 4, arbitrary: expire },
  { weight: 2, arbitrary: words('incr decr get getdel type persist strlen', key) },
  { weight: 2, arbitrary: words('incrby decrby', key, number) },
  words('delifeq', key, value),
  words('getrange', key, number, mostly(number, oneOf('-2', '-5', '4'), 1)),
  words('select', oneOf(...DATABASES)),
  words('setnx getset', key, value),
  fc.oneof(words('setex', key, time('ex'), value), words('psetex', key, time('px'), value)),
  words('rename renamenx', key, key),
  words('mset msetnx', key, value, upTo(3, words(key, value))),
  words('mget exists del unlink', key, upTo(3, key)),
  words('getex', key, upTo(2, expiry, mostly(keyword('persist'), unknownOption))),
);

/** On a key of its own, and with fractions that are exact in binary, so that Valkey does not round. */
const floatCommand = fc.oneof(
  words(
    fc.oneof(words('incrbyfloat', oneOf('f')), words('hincrbyfloat', oneOf('f'), oneOf('a'))),
    oneOf(
      '1',
      '-1',
      '0.5',
      '-.25',
      '+2.',
      '1e3',
      '125E-3',
      '-0',
      '007',
      'x',
      '',
      '.',
      '1e',
      ' 1',
      'nan',
    ),
  ),
  words('set', oneOf('f'), oneOf('3', '1.50', '1e2', 'x'), upTo(1, expiry)),
  words('hset', oneOf('f'), oneOf('a'), oneOf('3', '1.50', '1e2', 'x')),
  words('incr get pttl del', oneOf('f')),
);

const dataCommand = mostly(
  timelessCommand,
  fc.oneof(words('ttl pttl expiretime pexpiretime', key), floatCommand),
  4,
);

const script = scriptsCalling(withAnyArity(timelessCommand));
const usualInput = words(oneOf('2'), key, key, value, value);
const keyOrValue = oneOf('7', '-1');
const otherInput = words(oneOf('0', '1', '3', '-1', 'x'), keyOrValue, keyOrValue);
const scriptInput = mostly(usualInput, otherInput, 15);
/** Few scripts, so that the commands on the script cache meet. */
const CACHED = ['return ARGV', "return redis.call('incr', 'k')", 'return ('];
const DIGESTS = CACHED.map(digestOf);
const digest = mostly(oneOf(...DIGESTS), oneOf(...DIGESTS.map((hex) => hex.toUpperCase()), 'x'), 3);
const evalName = mostly(keyword('eval'), keyword('eval_ro'));
const evalshaName = mostly(keyword('evalsha'), keyword('evalsha_ro'));

const scriptCommand = mostly(
  words(
    evalName,
    script.map((source) => [source]),
    scriptInput,
  ),
  fc.oneof(
    words(evalName, oneOf(...CACHED), scriptInput),
    words(evalshaName, digest, scriptInput),
    words('script', 'load', oneOf(...CACHED)),
    words('script', 'exists', digest, upTo(2, digest)),
    words('script', 'flush flush foo', upTo(1, keyword('sync async foo'))),
  ),
  2,
);

const loadAndCall = fc.tuple(script, evalshaName, scriptInput).map(([source, name, input]) => [
  ['script', 'load', source],
  [...name, digestOf(source), ...input],
]);

function digestOf(source: string): string {
  return createHash('sha1').update(source, 'latin1').digest('hex');
}

const scanOptions = upTo(
  2,
  words('count', number),
  words('match', text),
  words('type', keyword('string hash list set zset stream foo')),
  unknownOption,
);
// Unlike in Valkey, another user's name logs the connection out; see no-users.test.ts.
const credentials = words(oneOf('default'), text);
const helloOptions = upTo(2, words('auth', credentials), words('setname', text), unknownOption);

const watch = words('watch', key, upTo(2, key));

const otherCommand = fc.oneof(
  watch,
  words('dbsize time unwatch'),
  words('memory', 'usage', key, upTo(1, words('samples foo', number))),
  // With one name less, it must still not list all commands.
  words('command', 'info', 'get mset eval foo', 'del rename'),
  words('readonly readwrite'),
  words('scan', mostly(oneOf('0'), oneOf('x', '1.0', '18446744073709551616'), 2), scanOptions),
  words('ping echo', upTo(1, text)),
  words('hello', upTo(1, words(mostly(oneOf('2', '3'), number, 3), helloOptions))),
  words('auth', fc.oneof(text, credentials)),
  words('select', mostly(oneOf('0', '-1', '16'), oneOf(...BOUNDARIES, ...NOT_INTEGERS), 2)),
  words('client', fc.oneof(words('getname id foo'), words('setname', text))),
  words('client', 'setinfo', 'lib-name lib-ver foo', text),
  words('info', upTo(1, keyword('server foo'))),
  // With other numbers, a Valkey that has no replicas would block.
  fc.oneof(
    words('wait', oneOf('0', '-1', 'x'), number),
    words('waitaof', oneOf('0', '2', '-1', 'x'), oneOf('0', '-1', 'x'), number),
  ),
  words('foo client|id', upTo(3, text)),
  words('multi exec discard reset'),
);

const increx = words(
  'increx',
  key,
  upTo(1, words('byint', number)),
  upTo(
    3,
    words('lbound ubound', number),
    keyword('saturate'),
    expiry,
    mostly(keyword('enx persist'), fc.oneof(unknownOption, words('byint', number)), 4),
  ),
);

/** Sometimes removes the last argument or adds one. An added one is never stored as a value. */
function withAnyArity(command: Part): Part {
  const shorter = command.map((all) => (all.length > 1 ? all.slice(0, -1) : all));
  return mostly(command, fc.oneof(shorter, words(command, oneOf('x'))), 12);
}

const transactionEnd = mostly(words('exec'), words('discard'));

/** Whether a command loads the generated script that has a digest. */
function loads([, subcommand, source = '']: Words = [], sha: string | undefined): boolean {
  return subcommand === 'load' && !CACHED.includes(source) && sha === digestOf(source);
}

/** SCAN or an absent script would discard a transaction, which are documented differences. */
function withoutDiscardingCommands(sequence: readonly Words[]): Words[] {
  let isQueuing = false;
  return sequence.filter(([first = '', ...rest], at) => {
    const name = first.toLowerCase();
    if (name === 'multi') isQueuing = true;
    if (['exec', 'discard', 'reset'].includes(name) && rest.length === 0) isQueuing = false;
    const mayDiscard = name.startsWith('evalsha') && !loads(sequence[at - 1], rest[0]);
    return !isQueuing || (name !== 'scan' && !mayDiscard);
  });
}

function transactionsOf(command: Part, end: Part): Sequence {
  return fc
    .tuple(words('multi'), fc.array(command, { maxLength: 6 }), end)
    .map(([multi, queued, last]) => [multi, ...queued, last]);
}

function sequencesOf(command: Part, ...groups: readonly Sequence[]): Sequence {
  const step = fc.oneof({ weight: 8, arbitrary: fc.tuple(command) }, ...groups);
  return fc
    .array(step, { maxLength: 30, size: 'max' })
    .map((steps) => withoutDiscardingCommands(steps.flat()));
}

const valkeyCommand = withAnyArity(
  fc.oneof(
    { weight: 4, arbitrary: dataCommand },
    { weight: 3, arbitrary: scriptCommand },
    otherCommand,
  ),
);
const valkeyTransaction = transactionsOf(valkeyCommand, withAnyArity(transactionEnd));
const watchedTransaction = fc
  .tuple(watch, fc.array(valkeyCommand, { maxLength: 2 }), valkeyTransaction)
  .map(([first, between, transaction]) => [first, ...between, ...transaction]);

/** Sequences of all supported commands, except QUIT and those that only Redis has. */
export const valkeySequences = sequencesOf(
  valkeyCommand,
  valkeyTransaction,
  watchedTransaction,
  fc.oneof(
    { weight: 4, arbitrary: loadAndCall },
    loadAndCall.map((commands) => [['multi'], ...commands, ['exec']]),
  ),
);

/** Sequences in which most commands find a hash. In the others, a string soon replaces it. */
export const hashSequences = fc
  .array(fc.array(withAnyArity(fc.oneof(hashCommand, dataCommand, floatCommand)), { maxLength: 5 }))
  .map((groups): readonly Words[] =>
    groups.flatMap((commands) => [
      ['DEL', 'k', 'f'],
      ['HSET', 'k', 'a', '1'],
      ['EXPIRE', 'k', String(TIME_STEP_SECONDS / 2)],
      ...commands,
      ['HGETALL', 'k'],
      ['TTL', 'k'],
      ['EVAL', "redis.setresp(3) return redis.pcall('HGETALL', 'f')", '0'],
    ]),
  );

const delex = words('delex', key, upTo(1, words('ifeq ifeq ifne ifne foo', value)));
const otherSetOptions = upTo(
  1,
  expiry,
  keyword('get keepttl'),
  keyword('get nx xx'),
  words('ifne ifeq', value),
);
const setIfDifferent = words('set', key, value, otherSetOptions, 'ifne', value, otherSetOptions);

const increxCommand = fc.oneof(
  { weight: 5, arbitrary: withAnyArity(increx) },
  words('set', key, value, upTo(1, expiry)),
  words('get pttl del', key),
);

/** Sequences of INCREX and of commands that behave alike in Redis and Valkey. */
export const increxSequences = sequencesOf(
  increxCommand,
  // An invalid DISCARD would leave the transaction open, and the two differ on a nested MULTI.
  transactionsOf(increxCommand, transactionEnd),
);

const comparingCommand = fc.oneof(
  withAnyArity(delex),
  withAnyArity(setIfDifferent),
  words('set', key, value, upTo(1, expiry)),
  words('get pttl', key),
  words('hset', key, oneOf('a'), counter),
);

/** The same for DELEX and SET with IFNE. */
export const comparingSequences = sequencesOf(
  comparingCommand,
  transactionsOf(comparingCommand, transactionEnd),
);
