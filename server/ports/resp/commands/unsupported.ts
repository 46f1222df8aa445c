import { LimitError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';

/** Redis commands that this server lacks, with the reason and the alternative. */
const UNSUPPORTED: readonly (readonly [names: string, message: string])[] = [
  ['fcall fcall_ro function', 'functions are not supported; use EVAL or EVALSHA'],
  ['keys randomkey', 'this command is not supported; use SCAN'],
  ['flushdb flushall', 'this command is not supported; use SCAN and DEL'],
  ['msetex', 'this command is not supported; use SET in MULTI'],
  ['delex', 'DELEX is not supported; use DEL or DELIFEQ'],
  [
    'copy move swapdb dump restore migrate',
    'keys cannot be copied or exported; use RENAME, or GET and PTTL and then SET with PX',
  ],
  [
    'sync psync replconf save bgsave bgrewriteaof',
    'RDB and AOF files and Redis replication are not supported; use `atomic admin backup`',
  ],
  [
    'append setrange substr lcs digest setbit getbit bitcount bitpos bitop ' +
      'bitfield bitfield_ro',
    'a value can only be replaced as a whole; use GET, GETRANGE, SET and INCRBY',
  ],
  [
    'hsetex hgetex hexpire hpexpire hexpireat hpexpireat hpersist httl hpttl hexpiretime hpexpiretime',
    'the fields of a hash have no TTLs; use EXPIRE on the hash, or one key for each field',
  ],
  ['hgetdel hstrlen hscan hrandfield', 'this command is not supported; use HGET, HGETALL and HDEL'],
  [
    'lpush rpush lpushx rpushx lpop rpop blpop brpop llen lrange lindex linsert lset lrem ltrim ' +
      'lpos lmove blmove lmpop blmpop rpoplpush brpoplpush sort sadd srem scard smembers sismember ' +
      'smismember spop srandmember smove sscan sinter sunion sdiff sinterstore sunionstore ' +
      'sdiffstore zadd zrem zcard zcount zscore zmscore zincrby zrank zrevrank zrange zrevrange ' +
      'zrangebyscore zrevrangebyscore zrangebylex zremrangebyscore zremrangebyrank zpopmin zpopmax ' +
      'bzpopmin bzpopmax zscan zunion zinter zunionstore zinterstore xadd xdel xlen xrange ' +
      'xrevrange xread xreadgroup xgroup xack xtrim xinfo pfadd pfcount pfmerge geoadd geodist ' +
      'geopos geosearch json.set json.get',
    'other data types are not supported; use INCRBY for counters, and Redis or Valkey for other data',
  ],
  [
    'publish subscribe unsubscribe psubscribe punsubscribe spublish ssubscribe pubsub',
    'Pub/Sub is not supported; use Redis or Valkey for messages',
  ],
  [
    'cluster asking sentinel',
    'This instance has cluster support disabled; connect to any member as a standalone server',
  ],
  [
    'config acl replicaof slaveof failover shutdown monitor debug slowlog commandlog latency module role lastsave',
    'administration commands are not supported; use the server flags and `atomic admin`',
  ],
];

const MESSAGES: ReadonlyMap<string, string> = new Map(
  UNSUPPORTED.flatMap(([names, message]) => names.split(' ').map((name) => [name, message])),
);

/** An error quotes at most this many bytes of the name, and about as many of the arguments. */
const QUOTED_BYTES_MAX = 128;

/** Whether Redis has a command with this lowercase name, and this server lacks it. */
export function isKnownUnsupported(name: string): boolean {
  return MESSAGES.has(name);
}

/** Returns the error for a command that is not in the table. */
export function unsupportedError(request: Request): LimitError {
  const message = MESSAGES.get(request.word(0));
  if (message !== undefined) return new LimitError(`ERR ${message}`);
  let quoted = '';
  for (let at = 1; at < request.length && quoted.length < QUOTED_BYTES_MAX; at++) {
    quoted += `'${request.text(at).slice(0, QUOTED_BYTES_MAX - quoted.length)}' `;
  }
  const shown = request.text(0).slice(0, QUOTED_BYTES_MAX);
  return new LimitError(`ERR unknown command '${shown}', with args beginning with: ${quoted}`);
}

export function unknownSubcommandError(parent: string, name: string): LimitError {
  const shown = name.slice(0, QUOTED_BYTES_MAX);
  return new LimitError(`ERR unknown subcommand '${shown}'. Try ${parent.toUpperCase()} HELP.`);
}
