// The Lua source of the scripts in random-commands.ts. A script's reply does not depend on timing or on
// the processor, so these are left out: addresses, the order of `pairs`, the sign of NaN, and
// conversions to an integer type that cannot hold the number.
import * as fc from 'fast-check';

type Source = fc.Arbitrary<string>;

/** Fills a template with random sources. */
function lua(texts: TemplateStringsArray, ...parts: readonly Source[]): Source {
  return fc.tuple(...parts).map((sources) => String.raw(texts, ...sources));
}

function anyOf(...sources: readonly string[]): Source {
  return fc.constantFrom(...sources);
}

function listOf(item: Source, maxLength: number): Source {
  return fc.array(item, { maxLength }).map((items) => items.join(', '));
}

function quoted(bytes: string): string {
  const escape = (byte: string): string => `\\${String(byte.charCodeAt(0)).padStart(3, '0')}`;
  return `'${bytes.replaceAll(/[^ -~]|['\\]/g, escape)}'`;
}

/** A number with up to 17 digits, times a power of ten in the given range. */
function decimal(min: number, max: number): Source {
  const digits = fc.stringMatching(/^[1-9]\.[0-9]{0,16}$/, { size: 'medium' });
  return lua`${digits}e${fc.integer({ min, max }).map(String)}`;
}

const natural = fc.oneof(
  anyOf('0', '1', '2', '65', '2^31-1', '2^31', '2^32', '2^53-1', '2^53', '2^53+2', '2^62'),
  anyOf('99999999999999', '1e14', '1e15', '1e17', '1798761600000', '1798761600123456789'),
);
const integer = fc.oneof(natural, lua`-(${natural})`);
const fraction = fc.oneof(anyOf('0.5', '1.5', '2.5', '0.1+0.2', '1/3', '1e-7'), decimal(-8, 17));
/** Fits a 64-bit integer after truncation. */
const number = fc.oneof(integer, fraction, lua`-(${fraction})`);
const extreme = anyOf('2^63', '-2^63', '2^64', '1e21', '1e22', '5e-324', '1/0', '-1/0');
const anyNumber = fc.oneof({ weight: 3, arbitrary: number }, extreme, decimal(-300, 300));
/** For some other numbers, Valkey passes other digits to a command, which is a documented difference. */
const passedNumber = fc.oneof(
  integer,
  extreme,
  anyOf('0.1+0.2', '-1/3', '12345.678', '12345.1234567', '0.00001234', '1e15+0.5', '1.234567e13'),
  lua`${fc.integer({ min: -99, max: 99 }).map(String)}e${fc.integer({ min: -20, max: 19 }).map(String)}`,
);

const TEXTS = ['', 'a', 'OK', 'a b', 'ERR a', '-MY a', 'a\r\nb', 'a\0b', '\xfe', '12', ' 0x1F '];
const text = fc.oneof(
  anyOf(...TEXTS.map(quoted)),
  anyOf('KEYS[1]', 'KEYS[2]', 'ARGV[1]', 'ARGV[2]'),
);
const scalar = fc.oneof(number, text, anyOf('nil', 'true', 'false'));

const width = anyOf('', '', '5', '-22', '020', '.3', '+', ' 018', '#', '#024', '#.20');
const precision = anyOf('', '.0', '.3', '.14', '.17', '+12.2');
const formatted = fc.oneof(
  lua`tostring(${fc.oneof(anyNumber, scalar)})`,
  lua`(${anyNumber}) .. ''`,
  lua`table.concat({${listOf(anyNumber, 3)}}, ' ')`,
  lua`redis.call('echo', ${passedNumber})`,
  lua`string.format('%.17g', redis.call('echo', ${fraction}))`,
  lua`string.format('%${width}${anyOf('d', 'i')}', ${fc.oneof(number, anyOf('ARGV[1] / 2'))})`,
  lua`string.format('%${width}${anyOf('x', 'X', 'o', 'u')}', ${natural})`,
  lua`string.format('%${precision}${anyOf('f', 'e', 'g', 'G')}', ${anyNumber})`,
  lua`string.format('%${anyOf('s', '5s', '.1s', 'q')} %%', tostring(${scalar}))`,
  lua`tostring(tonumber(${text}))`,
  lua`tostring(math.${anyOf('floor', 'ceil', 'abs')}(${anyNumber}))`,
  lua`tostring((${number}) ${anyOf('+', '-', '*', '/', '%')} ${anyOf('3', '-7', '0.1', "'1000'")})`,
);

const key = anyOf('KEYS[1]', 'KEYS[2]', "'k'");
/** Calls with Lua values as arguments. They store only integers, and set no expiry that a test reaches. */
const typedArguments = fc.oneof(
  lua`'set', ${key}, ${fc.oneof(integer, anyOf('ARGV[1]', 'ARGV[2]'))}`,
  lua`'${anyOf('incrby', 'DECRBY')}', ${key}, ${fc.oneof(passedNumber, scalar, anyOf('{}'))}`,
  lua`'${anyOf('get', 'incr', 'del', 'type', 'strlen')}', ${key}`,
  lua`'mget', unpack(KEYS)`,
  anyOf("'ping'", "'dbsize'", "'foo'", "'get'", '', "'multi'", "'watch', 'k'", "'eval', '', 0"),
);

/** Reads the time in ways whose results do not depend on it. */
const timeless = fc.oneof(
  lua`math.min(redis.call('${anyOf('ttl', 'pttl', 'expiretime', 'pexpiretime')}', ${key}), 1)`,
  lua`redis.call('pttl', 'k') - redis.call('pttl', 'k')`,
  lua`redis.call('time')[2] - redis.call('time')[2]`,
  lua`type(redis.call('time')[1])`,
);

/** Returns scripts that call these commands among others, and use two keys and two arguments. */
export function scriptsCalling(commands: fc.Arbitrary<readonly string[]>): Source {
  const listed = commands.map((words) => words.map(quoted).join(', '));
  const call = lua`redis.${anyOf('call', 'pcall')}(${fc.oneof(listed, typedArguments)})`;
  const leaf = fc.oneof(
    { weight: 3, arbitrary: call },
    { weight: 3, arbitrary: formatted },
    { weight: 2, arbitrary: scalar },
    fc.oneof(timeless, anyOf('KEYS', 'ARGV', '#ARGV', 'redis.replicate_commands()')),
    lua`type(${call})`,
    lua`redis.${anyOf('status_reply', 'error_reply', 'sha1hex')}(${listOf(scalar, 2)})`,
    fc.oneof(
      lua`{${anyOf('ok', 'err', 'big_number', 'other')} = ${scalar}}`,
      lua`{double = ${passedNumber}}`,
      lua`{${anyOf('map', 'set')} = {a = ${scalar}}}`,
      lua`{verbatim_string = {format = 'txt', string = ${text}}}`,
    ),
  );
  const flat = fc.oneof(leaf, lua`{${listOf(leaf, 4)}}`);
  const value = fc.oneof({ weight: 3, arbitrary: flat }, lua`{${listOf(flat, 3)}}`);
  const failure = fc.oneof(
    lua`error(${scalar}${anyOf('', ', 0')})`,
    lua`error(${fc.oneof(lua`{err = ${text}}`, lua`redis.error_reply(${text})`, anyOf('{}'))})`,
    lua`assert(${call})`,
    anyOf('local a = b', 'b = 1', 'local a = {} + 1', 'local a = KEYS[3].b', 'redis.setresp(4)'),
  );
  const statement = fc.oneof(
    { weight: 6, arbitrary: lua`results[#results + 1] = ${value}` },
    { weight: 2, arbitrary: lua`redis.setresp(${anyOf('2', '3', '3')})` },
    lua`results[#results + 1] = {pcall(function() ${fc.oneof(failure, lua`return ${call}`)} end)}`,
    fc.oneof({ weight: 4, arbitrary: failure }, anyOf('local = 1', "local a = 'b")),
  );
  // Each statement has its own line, since errors report line numbers.
  const statements = fc.array(statement, { maxLength: 4 }).map((all) => all.join('\n'));
  return fc.oneof(
    lua`return ${value}`,
    lua`local results = {}${anyOf('\n', '\r\n')}${statements} return {results, ${value}}`,
  );
}
