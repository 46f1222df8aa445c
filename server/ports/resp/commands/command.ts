import { MEMORY_FULL, type Result } from '../../../../proto/counters/results.ts';
import type { RowOperation } from '../../../../proto/counters/operation.ts';
import { LINKED } from '../../../../proto/counters/rows.ts';
import { MEMORY_FULL_TEXT } from '../../../../proto/counters/failure.ts';
import type { CounterPage, ListCall } from '../../../../proto/counters/service.ts';
import { bulk, error, nil, type Protocol, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';

export const OOM_MESSAGE = `OOM ${MEMORY_FULL_TEXT}`;
const OOM = error(OOM_MESSAGE);

/** The measurements that INFO reports. They describe this member, whose state may lag behind. */
export type ServerUsage = {
  readonly uptimeSeconds: number;
  /** The open RESP connections. */
  readonly connections: number;
  /** The memory that is allocated for the state. */
  readonly allocatedBytes: number;
  readonly keys: number;
  readonly expiringKeys: number;
};

/** What commands know about the server. */
export type ServerFacts = {
  /** The version of Atomicraft. */
  readonly version: string;
  /** Returns the wall clock time in Unix milliseconds, for checking the range of arguments. */
  readonly wallTimeMs: () => number;
  /** Returns how many members have synced a write before it is acknowledged. */
  readonly quorumSize: () => number;
  readonly usage: () => ServerUsage;
  /** Totals for INFO since the server started, which the interpreters count. */
  readonly received: { connections: number; commands: number };
  /** Checks a password, given as a byte string. Undefined if none is required. */
  readonly acceptsPassword: ((password: string) => boolean) | undefined;
};

/** The state of one connection that commands read and change. */
export type Client = {
  readonly id: number;
  readonly server: ServerFacts;
  readonly sentWrongPassword: () => void;
  protocol: Protocol;
  isAuthenticated: boolean;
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

/** How to execute a command. A `Reply` means that the command does not need the counters. */
export type Plan = Reply | OperationsPlan | ScanPlan;

export type Command = {
  /** The length of a valid request. As in COMMAND INFO, -N stands for at least N. */
  readonly arity: number;
  /** Returns the number of keys in a request, if that can exceed 1. */
  readonly keyCount?: (request: Request) => number;
  /** @throws CommandError if the request is invalid. */
  readonly plan: (request: Request, client: Client) => Plan;
};

/** Commands by their lowercase names. */
export type Commands = Readonly<Record<string, Command>>;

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
export function valueReply({ protocol }: Client): (result: Result) => Reply {
  return ({ exists, value }) => (exists ? bulk(String(value)) : nil(protocol));
}
