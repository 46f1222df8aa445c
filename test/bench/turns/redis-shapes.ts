// The ways in which the benchmark sends each row of redis-cases.ts.
import { keyPositions } from '../../../server/ports/resp/commands/command.ts';
import { COMMANDS, DATA_COMMANDS, fullNameOf } from '../../../server/ports/resp/commands/table.ts';
import { REQUEST_LIMITS, requestOf } from '../../../server/ports/resp/protocol/request-parser.ts';
import { ARGUMENT_OVERHEAD_BYTES } from '../../../server/ports/resp/protocol/request.ts';
import type { Request } from '../../support/resp/raw-client.ts';
import type { Case, Setup } from './case.ts';
import { KEY, MIB, times } from './data.ts';
import { inputOf, sendPipeline, type Pipeline } from './redis-sender.ts';

/**
 * Returns the commands that a shape repeats. The first one is checked.
 *
 * @param n - counts the repetitions.
 * @param width - how many keys or other repeated arguments the shape allows in one command.
 */
export type Commands = (n: number, width: number) => readonly Request[];

export type RedisOptions = Setup & {
  /** Matches the first command's reply. Default: anything but an error. */
  readonly reply?: RegExp;
  /** Checks the reply of this command instead. */
  readonly checkedAt?: number;
  /** Default: `single`, `pipeline`, `multi`, and `script` if scripts may call the command. */
  readonly shapes?: readonly (keyof typeof SHAPES)[];
};

const WIDTH_MAX = REQUEST_LIMITS.argumentsMax - 8;
/** What a connection reads ahead, and two of its batches. A longer pipeline only repeats that. */
const PIPELINE = { bytes: MIB, commands: 2_048 };
const MULTI = { bytes: MIB, operations: 1_024 };
const SCRIPT_OPERATIONS_MAX = 8_192;
/** Lua's `unpack` returns fewer than 8,000 values. */
const SCRIPT_WIDTH = 2_048;
const CONNECTIONS = 16;

/** ARGV has the number of repetitions, and then each command after its length. */
const CALLING_SCRIPT = `
  local first
  for _ = 1, tonumber(ARGV[1]) do
    local at = 2
    while ARGV[at] do
      local last = at + ARGV[at]
      local reply = redis.pcall(unpack(ARGV, at + 1, last))
      if first == nil then first = reply end
      at = last + 1
    end
  end
  return first`;

const pipelineOf = (requests: readonly Request[]): Pipeline => ({ input: inputOf(requests) });

const nameOf = (request: Request): string =>
  fullNameOf(request[0].toLowerCase(), requestOf(request));

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

function bytesOf(requests: readonly Request[]): number {
  return sum(requests.flat().map(({ length }) => length + ARGUMENT_OVERHEAD_BYTES));
}

function operationsOf(requests: readonly Request[]): number {
  const counts = requests.map((request) => {
    const command = COMMANDS.get(nameOf(request));
    return (
      command?.countOperations?.(request) ?? keyPositions(command ?? {}, request.length).length
    );
  });
  return sum(counts.map((count) => Math.max(1, count)));
}

function repeated(commands: Commands, count: number, width: number): Request[] {
  return times(Math.max(1, Math.floor(count)), (n) => commands(n, width)).flat();
}

function pipeline(commands: Commands, share = 1): Pipeline {
  const first = commands(0, WIDTH_MAX);
  const count = Math.min(PIPELINE.commands / first.length, PIPELINE.bytes / bytesOf(first));
  return pipelineOf(repeated(commands, Math.max(2, count * share), WIDTH_MAX));
}

/** The largest transaction, and the same with a watched key, which the leader evaluates. */
function multi(commands: Commands): Pipeline {
  const width = MULTI.operations / commands(0, 1).length;
  const first = commands(0, width);
  // Later repetitions can have longer numbers.
  const bytes = bytesOf(commands(MULTI.operations, width));
  const count = Math.min(MULTI.operations / operationsOf(first), MULTI.bytes / bytes);
  const transaction: Request[] = [['MULTI'], ...repeated(commands, count, width), ['EXEC']];
  const requests: Request[] = [...transaction, ['WATCH', KEY], ...transaction];
  return { input: inputOf(requests), checkedAt: transaction.length - 1 };
}

/** A script that exceeds its time has no effect, so shorter ones precede the longest. */
function script(commands: Commands): Pipeline {
  const called = commands(0, SCRIPT_WIDTH);
  const parameters = called.flatMap((request) => [String(request.length), ...request]);
  const countMax = Math.floor(SCRIPT_OPERATIONS_MAX / operationsOf(called));
  const counts = [1, Math.ceil(countMax / 8), countMax];
  return pipelineOf(counts.map((n) => ['EVAL', CALLING_SCRIPT, '0', String(n), ...parameters]));
}

const SHAPES = {
  single: (commands: Commands) => pipelineOf(commands(0, WIDTH_MAX)),
  pipeline,
  multi,
  script,
  connections: (commands: Commands) => pipeline(commands, 1 / 2),
};

function usualShapes(commands: Commands): NonNullable<RedisOptions['shapes']> {
  const isCallable = commands(0, 1).every((request) => {
    const command = DATA_COMMANDS.get(nameOf(request));
    return command !== undefined && command.isDeniedInScripts !== true;
  });
  return ['single', 'pipeline', 'multi', ...(isCallable ? (['script'] as const) : [])];
}

/** Returns the cases of one row. */
export function redis(title: string, commands: Commands, options: RedisOptions = {}): Case[] {
  const { reply = /^[+:$*%_=]/, checkedAt = 0, shapes = usualShapes(commands), ...setup } = options;
  return shapes.map((shape) => ({
    ...setup,
    name: `redis ${title}: ${shape}`,
    covers: () => commands(0, 1).map((request) => `command ${nameOf(request)}`),
    expected: reply,
    isSingle: shape === 'single',
    build: () => {
      const connections = shape === 'connections' ? CONNECTIONS : 1;
      const load = { checkedAt, connections, ...SHAPES[shape](commands) };
      return async (caller, signal) => {
        const checked = await sendPipeline(caller, load, signal);
        return shape === 'multi' ? checked.replace(/^\*\d+\r\n/, '') : checked;
      };
    },
  }));
}

/** Returns a case that repeats an inline command, which has no lengths, or an empty line. */
export function inline(title: string, line: string, expected: RegExp): Case[] {
  const build: Case['build'] = () => {
    const input = `${line}\r\n`.repeat(Math.ceil(MIB / (line.length + 2)));
    return (caller, signal) => sendPipeline(caller, { input }, signal);
  };
  return [{ name: `redis inline ${title}`, covers: () => [], expected, isSingle: false, build }];
}
