import type { ResultReader } from '../../../../common/counters/result-reader.ts';
import { expire } from '../../../../common/counters/operations/expire.ts';
import { get } from '../../../../common/counters/operations/get.ts';
import { IF_EARLIER, IF_LATER, IF_NO_TTL, IF_TTL } from '../../../../common/counters/rows.ts';
import { CommandError, syntaxError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import { beginRow } from './arguments.ts';
import {
  READS_KEY,
  WRITES_KEY,
  changedReply,
  valueReply,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type LeaderPart,
  type RowsReply,
} from './command.ts';
import {
  expiryOf,
  isTimeUnit,
  optionExpiryOf,
  type ExpiryTime,
  type TimeUnit,
} from './expiry-time.ts';
import { readsKey } from './keys.ts';

const FIELD = expire.layout.field;

const CONDITIONS: ReadonlyMap<string, number> = new Map([
  ['nx', IF_NO_TTL],
  ['xx', IF_TTL],
  ['gt', IF_LATER],
  ['lt', IF_EARLIER],
]);

/**
 * GT and LT treat times within this margin as equal. The leader converts an absolute time with two
 * clocks, so the same time given twice yields slightly different expiry times.
 */
const MARGINS_MS: Readonly<Partial<Record<TimeUnit, number>>> = { exat: 500, pxat: 100 };

export const EXPIRE_COMMANDS: DataCommands = {
  expire: expireCommand('ex'),
  pexpire: expireCommand('px'),
  expireat: expireCommand('exat'),
  pexpireat: expireCommand('pxat'),
  persist: { ...WRITES_KEY, arity: 2, decode: decodePersist },
  getex: { ...WRITES_KEY, arity: -2, decode: decodeGetAndExpire },
  ttl: readsKey((results) => expiryIn(results, 0, 1000)),
  pttl: readsKey((results) => results.ttl()),
  expiretime: expiryTimeCommand(1000),
  pexpiretime: expiryTimeCommand(1),
};

function expireCommand(unit: TimeUnit): DataCommand {
  const time = { unit, at: 2 };
  return {
    ...WRITES_KEY,
    arity: -3,
    decode: (request, context) => {
      const conditions = conditionsOf(request);
      const { ttlMs, modifiers } = expiryOf(request, time, context);
      beginRow(context.rows, expire.layout, request)
        .set(FIELD.ttlMs, ttlMs)
        .set(FIELD.marginMs, (conditions & (IF_LATER | IF_EARLIER)) !== 0 && MARGINS_MS[unit])
        .modify(modifiers | conditions);
      return changedReply;
    },
  };
}

function conditionsOf(request: Request): number {
  let conditions = 0;
  for (let at = 3; at < request.length; at++) {
    const condition = CONDITIONS.get(request.word(at));
    if (condition === undefined)
      throw new CommandError(`ERR Unsupported option ${request.text(at)}`);
    conditions |= condition;
  }
  if ((conditions & IF_NO_TTL) !== 0 && conditions !== IF_NO_TTL) {
    throw new CommandError('ERR NX and XX, GT or LT options at the same time are not compatible');
  }
  if ((conditions & IF_LATER) !== 0 && (conditions & IF_EARLIER) !== 0) {
    throw new CommandError('ERR GT and LT options at the same time are not compatible');
  }
  return conditions;
}

const hadTtlReply: RowsReply = (results) => Number(results.ttl() >= 0);

function decodePersist(request: Request, { rows }: CommandContext): RowsReply {
  beginRow(rows, get.layout, request);
  beginRow(rows, expire.layout, request);
  return hadTtlReply;
}

function decodeGetAndExpire(request: Request, context: CommandContext): RowsReply {
  const option = parseGetexOptions(request);
  const { ttlMs, modifiers } = optionExpiryOf(request, option, context);
  beginRow(context.rows, get.layout, request);
  if (option !== undefined)
    beginRow(context.rows, expire.layout, request).set(FIELD.ttlMs, ttlMs).modify(modifiers);
  return valueReply;
}

function parseGetexOptions(request: Request): 'persist' | ExpiryTime | undefined {
  let expiry: 'persist' | ExpiryTime | undefined;
  for (let at = 2; at < request.length; at++) {
    const option = request.word(at);
    if (option !== request.word(2)) throw syntaxError();
    if (option === 'persist') expiry = option;
    else if (isTimeUnit(option)) expiry = { unit: option, at: ++at };
    else throw syntaxError();
  }
  return expiry;
}

/** Only the leader can convert group time to Unix time. */
function expiryTimeCommand(unitMs: number): DataCommand {
  const part: LeaderPart = {
    type: 'leader',
    run: (request, leader) => {
      beginRow(leader.rows, get.layout, request);
      return expiryIn(leader.execute(), leader.server.wallTimeMs(), unitMs);
    },
  };
  return { ...READS_KEY, arity: 2, decode: () => part };
}

function expiryIn(results: ResultReader, nowMs: number, unitMs: number): number {
  const ttl = results.ttl();
  return ttl < 0 ? ttl : Math.round((nowMs + ttl) / unitMs);
}
