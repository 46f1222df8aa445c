import { MEMORY_FULL, type Result } from '../../../../proto/counters/results.ts';
import type { RowOperation } from '../../../../proto/counters/operation.ts';
import { LINKED } from '../../../../proto/counters/rows.ts';
import { MEMORY_FULL_TEXT } from '../../../../proto/counters/failure.ts';
import type { CounterPage, ListCall } from '../../../../proto/counters/service.ts';
import { bulk, error, nil, type Protocol, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import type { ScriptCache } from './script-cache.ts';
import type { Credentials } from '../../access/credentials.ts';
import type { Identity } from '../../access/identity.ts';

export const OOM_MESSAGE = `OOM ${MEMORY_FULL_TEXT}`;
const OOM = error(OOM_MESSAGE);

/** The measurements that INFO reports. They describe one keyspace at this member, which may lag. */
export type ServerUsage = {
  readonly uptimeSeconds: number;
  /** The memory that is allocated for the state. */
  readonly allocatedBytes: number;
  readonly keys: number;
  readonly expiringKeys: number;
};

/** What the commands of one keyspace know about the server. */
export type ServerFacts = {
  /** The version of Atomicraft. */
  readonly version: string;
  /** Returns the wall clock time in Unix milliseconds, for checking the range of arguments. */
  readonly wallTimeMs: () => number;
  /** Returns how many members have synced a write before it is acknowledged. */
  readonly quorumSize: () => number;
  readonly usage: () => ServerUsage;
  /** For INFO. The connections keep these up to date, and the totals are since the server started. */
  readonly counts: { openConnections: number; totalConnections: number; totalCommands: number };
  readonly scripts: ScriptCache;
};

/** What a command needs if it does not depend on its connection. */
export type CommandContext = {
  readonly protocol: Protocol;
  readonly server: Pick<ServerFacts, 'wallTimeMs' | 'scripts'>;
};

/** Who a connection is. Only a `LoginPlan` changes it. */
export type LoginState = {
  /** Undefined until the connection has authenticated. */
  readonly identity: Identity | undefined;
  /** Whether the server has a users file. */
  readonly hasUsers: boolean;
  /** Whether a new connection of this caller would have the same identity. */
  readonly isInitial: boolean;
};

/** The state of one connection that commands read and change. */
export type Client = {
  readonly id: number;
  readonly server: ServerFacts;
  readonly login: LoginState;
  /** Reports a rejection that Valkey would not have given. The label is a command or `other`. */
  readonly sentUnsupported: (label: string) => void;
  protocol: Protocol;
  name: string | undefined;
};

/** Operations that are applied consecutively, and the conversion of their results to a reply. */
export type OperationsPlan = {
  readonly operations: readonly RowOperation[];
  readonly reply: (results: readonly Result[]) => Reply;
  /** `reply` may change the `Client`, so the next command must not be planned before it has run. */
  readonly changesClient?: boolean;
};

export type ScanPlan = {
  readonly query: Pick<ListCall, 'prefix' | 'position' | 'pageSize'>;
  readonly reply: (page: CounterPage) => Reply;
};

/** Changes the identity of a connection, after its earlier commands have completed. */
export type LoginPlan = {
  /** Undefined restores the identity of a new connection. */
  readonly credentials: Credentials | undefined;
  /** Called only if the login succeeds. */
  readonly reply: () => Reply;
};

/** The source of a script, and its SHA-1 digest in lowercase hex. */
export type Script = { readonly source: string; readonly digest: string };

export type ScriptCall = {
  readonly script: Script;
  readonly keys: readonly string[];
  /** ARGV. */
  readonly parameters: readonly string[];
  readonly protocol: Protocol;
  readonly isReadOnly: boolean;
};

/** What a command can use at the leader. Time stands still, and no other command runs meanwhile. */
export type Leader = {
  /** Unix time in milliseconds. */
  readonly wallTimeMs: number;
  /** @throws AbortError if the operations exceed the memory budget or another limit. */
  execute(operations: readonly RowOperation[]): Result[];
  /** Returns a word that changes when the key is written or expires, or another member leads. */
  versionOf(key: string): string;
  /** @throws CommandError if the script does not compile. */
  compile(script: Script): void;
  /** @throws AbortError if the script exceeds a limit. */
  runScript(call: ScriptCall): Reply;
};

/**
 * A command that needs the leader's clock, or whose writes depend on what it reads. Its member
 * sends the request to the leader, which plans it again and calls `run`.
 */
export type LeaderPlan = {
  readonly run: (leader: Leader) => Reply;
  /** The cached scripts that `run` looks up. */
  readonly digests?: readonly string[];
  /** Runs at the connection's member. */
  readonly onReply?: (reply: Reply) => void;
};

/** How to execute a command. A `Reply` means that the command does not need the counters. */
export type Plan = Reply | OperationsPlan | ScanPlan | LeaderPlan;

/** The positions of keys in a request, as in COMMAND INFO. A `last` of -1 is the last argument. */
type KeyRange = { readonly first?: number; readonly last: number; readonly step: number };

export type Command<Context = Client, Planned = Plan | LoginPlan> = {
  /** The length of a valid request. As in COMMAND INFO, -N stands for at least N. */
  readonly arity: number;
  /** Undefined if the command does not use keys, or if that depends on a script. */
  readonly access?: 'read' | 'write';
  /** It writes no key, but changes something else that the users of a keyspace share. */
  readonly changesKeyspace?: true;
  /** `first` is 1 by default. */
  readonly keys?: KeyRange;
  /** Counts a request towards the limit of a transaction, if its keys do not. */
  readonly countOperations?: (request: Request) => number;
  readonly isDeniedInScripts?: true;
  /** @throws CommandError if the request is invalid. */
  readonly plan: (request: Request, context: Context) => Planned;
};

/** Commands by their lowercase names. A subcommand is named `command|subcommand`, as in Redis. */
export type Commands = Readonly<Record<string, Command>>;

export type DataCommand = Command<CommandContext, Plan>;
export type DataCommands = Readonly<Record<string, DataCommand>>;

/** The traits of a command whose first argument is its only key. */
export const READS_KEY = { access: 'read', keys: { last: 1, step: 1 } } as const;
export const WRITES_KEY = { ...READS_KEY, access: 'write' } as const;

export function hasArity({ arity }: Pick<Command, 'arity'>, { length }: Request): boolean {
  return arity < 0 ? length >= -arity : length === arity;
}

/** Returns the positions of the keys in a request that has a valid length. */
export function keyPositions({ keys }: Pick<Command, 'keys'>, request: Request): number[] {
  if (keys === undefined) return [];
  const positions: number[] = [];
  const last = keys.last < 0 ? request.length - 1 : keys.last;
  for (let at = keys.first ?? 1; at <= last; at += keys.step) positions.push(at);
  return positions;
}

/** A command is rejected. The message is the error reply, including its code. */
export class CommandError extends Error {
  override readonly name = 'CommandError';

  /** Records no stack trace, which nothing reads and which costs more than executing a command. */
  constructor(message: string) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** A command is rejected because of a limit that Valkey lacks. It aborts a transaction. */
export class LimitError extends CommandError {}

/** A command is one that this server lacks. */
export class UnsupportedError extends CommandError {}

/** A script or a transaction ends at the leader without an effect. No script can catch this. */
export class AbortError extends CommandError {}

/** Returns the plan of a command that consists of one operation. */
export function planOne(operation: RowOperation, reply: (result: Result) => Reply): OperationsPlan {
  return planAll([operation], (results) => reply(resultOf(results, 0)));
}

/** Returns the plan of a command that changes nothing if one of its keys exceeds the budget. */
export function planAll(
  operations: readonly RowOperation[],
  reply: OperationsPlan['reply'],
): OperationsPlan {
  return { operations, reply: (results) => (results.some(isMemoryFull) ? OOM : reply(results)) };
}

/** Links operations, so that none of them applies if one exceeds the memory budget. */
export function linked(operations: readonly RowOperation[]): RowOperation[] {
  return operations.map((operation, at) =>
    at === operations.length - 1
      ? operation
      : { ...operation, modifiers: (operation.modifiers ?? 0) | LINKED },
  );
}

export function isMemoryFull({ status }: Result): boolean {
  return status === MEMORY_FULL;
}

export function resultOf(results: readonly Result[], index: number): Result {
  const result = results[index];
  if (result === undefined) throw new RangeError(`operation ${index} has no result`);
  return result;
}

/** Returns a function that replies with a result's value as text, or with null if it is absent. */
export function valueReply({ protocol }: CommandContext): (result: Result) => Reply {
  return ({ exists, value }) => (exists ? bulk(String(value)) : nil(protocol));
}
