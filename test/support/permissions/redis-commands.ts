// The class of every Redis command. It is written by hand, independently of the server's table.
import { digestOf } from '../../../server/ports/resp/commands/script-cache.ts';
import {
  commandNameOf,
  commandOf,
  EXAMPLES,
  type Example,
} from '../counters/operation-examples.ts';
import { HASH_KEY, HELD_KEY, KEY, RESERVATION, SCRIPT, VALUE } from './victim.ts';

/** Each request is valid, and aims at the victim's data if the command can. */
export type ClassifiedCommand = { readonly name: string; readonly request: readonly string[] } & (
  | { readonly class: 'write' | 'connection' | 'login' }
  /** `absent` matches the reply in an empty keyspace, and not the reply in the victim's. */
  | { readonly class: 'read'; readonly absent: RegExp }
);

const NIL = /^\$-1\r\n$/;
const ZERO = /^:0\r\n$/;
const EMPTY = /^\*0\r\n$/;
const NO_TTL = /^:-2\r\n$/;
const EMPTY_PAGE = /^\*2\r\n\$1\r\n0\r\n\*0\r\n$/;
const NO_SCRIPT = /^-NOSCRIPT/;
const DIGEST = digestOf(SCRIPT);
const LATER_S = 4_000_000_000;

const WRITES = [
  `incr ${KEY}`,
  `decr ${KEY}`,
  `decrby ${KEY} 2`,
  `increx ${KEY}`,
  `incrbyfloat ${KEY} 0.5`,
  `atomic.reserve ${RESERVATION} 1000 KEEP ${KEY} 1 1000000`,
  `atomic.settle ${RESERVATION} 1`,
  `atomic.extend ${RESERVATION} 1`,
  'atomic.lock new token 1000 WAIT 1000',
  `atomic.unlock ${RESERVATION}`,
  `set ${KEY} 1`,
  `setex ${KEY} 9 1`,
  `psetex ${KEY} 9000 1`,
  'setnx new 1',
  `mset ${KEY} 1`,
  'msetnx new 1',
  `getdel ${KEY}`,
  `unlink ${KEY}`,
  `delifeq ${KEY} ${VALUE}`,
  `delex ${KEY} ifne other`,
  `rename ${KEY} new`,
  `renamenx ${KEY} new`,
  `expire ${KEY} 0`,
  `pexpire ${KEY} 0`,
  `expireat ${KEY} ${LATER_S}`,
  `pexpireat ${KEY} ${LATER_S}000`,
  `getex ${KEY} PERSIST`,
  ...['hset', 'hmset', 'hsetnx', 'hincrby', 'hincrbyfloat'].map(
    (name) => `${name} ${HASH_KEY} g 1`,
  ),
  `hdel ${HASH_KEY} f`,
  'script|flush',
];

const READS: readonly (readonly [string | readonly string[], RegExp])[] = [
  [`get ${KEY}`, NIL],
  [`type ${KEY}`, /^\+none/],
  [`strlen ${KEY}`, ZERO],
  [`getrange ${KEY} 0 -1`, /^\$0\r/],
  [`memory|usage ${KEY}`, NIL],
  [`mget ${KEY}`, /^\*1\r\n\$-1\r\n$/],
  [`exists ${KEY}`, ZERO],
  [`hget ${HASH_KEY} f`, NIL],
  [`hmget ${HASH_KEY} f`, /^\*1\r\n\$-1\r\n$/],
  [`hexists ${HASH_KEY} f`, ZERO],
  [`hlen ${HASH_KEY}`, ZERO],
  [`hgetall ${HASH_KEY}`, EMPTY],
  [`hkeys ${HASH_KEY}`, EMPTY],
  [`hvals ${HASH_KEY}`, EMPTY],
  ['dbsize', ZERO],
  [`ttl ${KEY}`, NO_TTL],
  [`pttl ${KEY}`, NO_TTL],
  [`expiretime ${KEY}`, NO_TTL],
  [`pexpiretime ${KEY}`, NO_TTL],
  ['scan 0 COUNT 1000', EMPTY_PAGE],
  [`atomic.holders ${HELD_KEY}`, EMPTY_PAGE],
  [`atomic.describe ${KEY}`, /^\*4\r\n\$4\r\nnone/],
  ['info keyspace', /# Keyspace\r\n\r\n$/],
  [['eval', SCRIPT, '0'], NIL],
  [['eval_ro', SCRIPT, '0'], NIL],
  [`evalsha ${DIGEST} 0`, NO_SCRIPT],
  [`evalsha_ro ${DIGEST} 0`, NO_SCRIPT],
  [`script|show ${DIGEST}`, NO_SCRIPT],
  [`script|exists ${DIGEST}`, /^\*1\r\n:0\r\n$/],
];

/** They need an identity, but return no data. */
const CONNECTION = [
  ...['multi', 'exec', 'discard', `watch ${KEY}`, 'unwatch', 'ping', 'echo a', 'select 0', 'time'],
  ...['script|load return(1)', 'script|kill', 'script|help', 'hello 2', 'readonly', 'readwrite'],
  ...['client|help', 'client|id', 'client|getname', 'client|setname a', 'client|setinfo lib-ver 1'],
  ...['wait 0 0', 'waitaof 0 0 0', 'command', 'command|count', 'command|list', 'command|info get'],
  ...['command|docs', 'command|getkeys get a', 'atomic.keyspace'],
];

/** They need no identity. */
const LOGIN = ['auth other other-password', 'quit', 'reset'];

/** These only have subcommands. */
export const PARENT_COMMANDS = ['client', 'memory', 'script'];

/** A command can appear more than once, with different options. */
export const REDIS_COMMANDS: readonly ClassifiedCommand[] = [
  ...Object.values(EXAMPLES).map(classify),
  ...WRITES.map((text) => ({ ...parse(text), class: 'write' as const })),
  ...READS.map(([text, absent]) => ({ ...parse(text), class: 'read' as const, absent })),
  ...CONNECTION.map((text) => ({ ...parse(text), class: 'connection' as const })),
  ...LOGIN.map((text) => ({ ...parse(text), class: 'login' as const })),
];

function classify(example: Example): ClassifiedCommand {
  const command = { name: commandNameOf(example), request: commandOf(example, KEY) };
  if (example.access === 'write') return { ...command, class: 'write' };
  return { ...command, class: 'read', absent: new RegExp(`^(?!${example.redis[1].source})`) };
}

function parse(text: string | readonly string[]): Pick<ClassifiedCommand, 'name' | 'request'> {
  const [name = '', ...rest] = typeof text === 'string' ? text.split(' ') : text;
  return { name, request: [...name.split('|'), ...rest] };
}
