import { DONE, KEY_ABSENT, NO_TTL, type Result } from '../../../../proto/counters/results.ts';
import type { RowOperation } from '../../../../proto/counters/operation.ts';
import { IF_EARLIER, IF_LATER, IF_NO_TTL, IF_TTL } from '../../../../proto/counters/rows.ts';
import { integer, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, firstKey, syntaxError } from './arguments.ts';
import {
  CommandError,
  READS_KEY,
  WRITES_KEY,
  planOne,
  resultOf,
  valueReply,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type OperationsPlan,
  type Plan,
} from './command.ts';
import {
  NO_EXPIRY,
  expiryOf,
  isTimeUnit,
  optionExpiryOf,
  type ExpiryTime,
  type TimeUnit,
} from './expiry-time.ts';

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
  expire: expireCommand('expire', 'ex'),
  pexpire: expireCommand('pexpire', 'px'),
  expireat: expireCommand('expireat', 'exat'),
  pexpireat: expireCommand('pexpireat', 'pxat'),
  persist: { ...WRITES_KEY, arity: 2, plan: planPersist },
  getex: { ...WRITES_KEY, arity: -2, plan: planGetAndExpire },
  ttl: ttlCommand(1000),
  pttl: ttlCommand(1),
  expiretime: expiryTimeCommand(1000),
  pexpiretime: expiryTimeCommand(1),
};

function expireCommand(name: string, unit: TimeUnit): DataCommand {
  return {
    ...WRITES_KEY,
    arity: -3,
    plan: (request, context) => {
      const conditions = conditionsOf(request.slice(3));
      const expiry = expiryOf({ unit, text: argument(request, 2) }, name, context);
      const key = firstKey(request);
      const marginMs = (conditions & (IF_LATER | IF_EARLIER)) === 0 ? undefined : MARGINS_MS[unit];
      const modifiers = expiry.modifiers | conditions;
      const operation: RowOperation = { type: 'expire', key, ...expiry, modifiers, marginMs };
      return planOne(operation, ({ status, exists }) => integer(status === DONE && exists ? 1 : 0));
    },
  };
}

function conditionsOf(options: readonly string[]): number {
  let conditions = 0;
  for (const option of options) {
    const condition = CONDITIONS.get(option.toLowerCase());
    if (condition === undefined) throw new CommandError(`ERR Unsupported option ${option}`);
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

function planPersist(request: Request): OperationsPlan {
  const key = firstKey(request);
  return {
    operations: [
      { type: 'get', key },
      { type: 'expire', key },
    ],
    reply: (results) => integer(resultOf(results, 0).ttlMs === undefined ? 0 : 1),
  };
}

function planGetAndExpire(request: Request, context: CommandContext): Plan {
  const expiry = parseGetexOptions(request);
  const time = typeof expiry === 'object' ? optionExpiryOf(expiry, 'getex', context) : NO_EXPIRY;
  const key = firstKey(request);
  const operation: RowOperation =
    expiry === undefined ? { type: 'get', key } : { type: 'expire', key, ...time };
  return planOne(operation, valueReply(context));
}

function parseGetexOptions(request: Request): 'persist' | ExpiryTime | undefined {
  const first = request[2]?.toLowerCase();
  let expiry: 'persist' | ExpiryTime | undefined;
  for (let at = 2; at < request.length; at++) {
    const option = argument(request, at).toLowerCase();
    if (option !== first) throw syntaxError();
    if (option === 'persist') expiry = option;
    else if (isTimeUnit(option)) expiry = { unit: option, text: argument(request, ++at) };
    else throw syntaxError();
  }
  return expiry;
}

function ttlCommand(unitMs: number): DataCommand {
  return {
    ...READS_KEY,
    arity: 2,
    plan: (request) =>
      planOne({ type: 'get', key: firstKey(request) }, (result) => expiryReply(result, 0, unitMs)),
  };
}

/** Only the leader can convert group time to Unix time. */
function expiryTimeCommand(unitMs: number): DataCommand {
  return {
    ...READS_KEY,
    arity: 2,
    plan: (request) => ({
      run: (leader) => {
        const results = leader.execute([{ type: 'get', key: firstKey(request) }]);
        return expiryReply(resultOf(results, 0), leader.wallTimeMs, unitMs);
      },
    }),
  };
}

function expiryReply({ exists, ttlMs }: Result, nowMs: number, unitMs: number): Reply {
  if (!exists) return integer(KEY_ABSENT);
  return integer(ttlMs === undefined ? NO_TTL : Math.round((nowMs + ttlMs) / unitMs));
}
