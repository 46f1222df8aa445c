import type { ResultReader } from '../../../../common/counters/result-reader.ts';
import { REJECTIONS } from '../../../../common/counters/status-table.ts';
import { NEWEST_FORMAT, OLDEST_FORMAT } from '../../../../common/counters/format.ts';
import type { LockRequest, LockResult } from '../../../../common/counters/locks.ts';
import type { RowWriter } from '../../../../common/counters/row-writer.ts';
import type { CounterPage, ListQuery } from '../../../../common/counters/service.ts';
import type { KeyDescription, KeyspaceDescription } from '../../../atomic/service/draft.ts';
import type { Credentials } from '../../access/credentials.ts';
import type { Identity } from '../../access/identity.ts';
import {
  error,
  nil,
  utf8Bytes,
  type Protocol,
  type Reply,
  type Returned,
} from '../protocol/reply.ts';
import type { Request } from '../protocol/request.ts';
import type { ScriptCache } from './script-cache.ts';
import {
  MEMORY_FULL,
  NOT_FOR_SEQUENCE,
  RANGE_EXHAUSTED,
} from '../../../../common/counters/results.ts';
import { formatOfRows } from '../../../../common/counters/row-reader.ts';

/** Returns the error for a status for which `isRejection` holds. */
export function rejectionMessage(status: number): string {
  const { message = '' } = REJECTIONS.get(status) ?? {};
  if (status === MEMORY_FULL) return `OOM ${message}`;
  return status === RANGE_EXHAUSTED ? `ERR not applied: ${message}` : `ERR ${message}`;
}

/** Returns the error if a row of the current command was rejected. It names the rule of a sequence. */
export function rejectionOf(
  results: ResultReader,
  server: Pick<ServerFacts, 'prefixes'>,
): string | undefined {
  const index = results.rejectedIndex;
  if (index === undefined) return undefined;
  const status = results.status(index);
  if (status !== NOT_FOR_SEQUENCE) return rejectionMessage(status);
  // The first row of a reservation has its ID, and a later one the rejected key.
  let at = index;
  while (results.status(at) !== status || results.row(at).layout.subject !== 'key') {
    if (++at === results.count) return rejectionMessage(status);
  }
  const key = String(results.row(at).key());
  const prefix = server.prefixes().find((each) => key.startsWith(each));
  const rule = prefix === undefined ? '' : `. Its rule has the prefix ${JSON.stringify(prefix)}`;
  return rejectionMessage(status) + utf8Bytes(rule);
}

/** The measurements that INFO reports. They describe one keyspace at this member, which may lag. */
export type ServerUsage = {
  readonly uptimeSeconds: number;
  /** The memory that is allocated for the state. */
  readonly allocatedBytes: number;
  /** For each database, its keys and those of them that have a TTL. */
  readonly keys: readonly number[];
  readonly expiringKeys: readonly number[];
};

/** What the commands of one keyspace know about the server. */
export type ServerFacts = {
  /** The version of Atomicraft. */
  readonly version: string;
  /** Returns the wall clock time in Unix milliseconds, for checking the range of arguments. */
  readonly wallTimeMs: () => number;
  /** Returns how many members have synced a write before it is acknowledged. */
  readonly quorumSize: () => number;
  /** Returns the group's format version. A member that is not the leader may learn it late. */
  readonly format: () => number;
  /** Returns the prefixes of the keyspace's sequence rules. */
  readonly prefixes: () => readonly string[];
  readonly usage: () => ServerUsage;
  /** For INFO. The connections keep these up to date, and the totals are since the server started. */
  readonly counts: {
    openConnections: number;
    totalConnections: number;
    totalCommands: number;
    blockedConnections: number;
  };
  readonly scripts: ScriptCache;
};

/** What a command needs if it does not depend on its connection. */
export type CommandContext = {
  /** The forming batch, which receives the command's rows. It also has the selected database. */
  readonly rows: RowWriter;
  readonly protocol: Protocol;
  readonly server: Pick<ServerFacts, 'wallTimeMs' | 'scripts' | 'format' | 'prefixes'>;
};

/** Who a connection is. Only a `LoginChange` changes it. */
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
  readonly rows: RowWriter;
  readonly server: ServerFacts;
  readonly login: LoginState;
  /** Reports a rejection that Valkey would not have given. The label is a command or `other`. */
  readonly sentUnsupported: (label: string) => void;
  /** Reports a request that has failed before it was sent to the group. */
  readonly rejected: (request: Request, reply: Reply) => void;
  protocol: Protocol;
  name: string | undefined;
};

/** Makes the reply of a command from the results of its rows. An integer stands for its reply. */
export type RowsReply = (results: ResultReader, protocol: Protocol) => Returned;

/** Reads one page of a list. */
export type Scan = Omit<ListQuery, 'signal'> & {
  readonly type: 'scan';
  readonly reply: (page: CounterPage) => Reply;
};

/** Waits for a lock. The later commands of its connection wait too. */
export type PendingLock = {
  readonly type: 'lock';
  readonly lock: LockRequest;
  readonly waitMs: number;
  /** It shares its connection with other commands, and ends early; see `WaitYield`. */
  readonly yields?: boolean;
  readonly reply: (result: LockResult) => Reply;
};

/** Changes the identity of a connection, after its earlier commands have completed. */
export type LoginChange = {
  readonly type: 'login';
  /** Undefined restores the identity of a new connection. */
  readonly credentials: Credentials | undefined;
  /** Called only if the login succeeds. */
  readonly reply: () => Reply;
};

/** The source of a script, and its SHA-1 digest in lowercase hex. */
export type Script = { readonly source: string; readonly digest: string };

export type ScriptCall = {
  readonly script: Script;
  /** KEYS are its arguments from `keysAt` to `parametersAt`, and ARGV are the rest. */
  readonly request: Request;
  readonly keysAt: number;
  readonly parametersAt: number;
  readonly protocol: Protocol;
  readonly isReadOnly: boolean;
};

/** What a command can use at the leader. Time stands still, and no other command runs meanwhile. */
export type Leader = CommandContext & {
  /** Group time. */
  readonly timeMs: number;
  /**
   * Executes and removes `rows`. The results are valid until the next call.
   *
   * @throws AbortError if the rows exceed the memory budget or another limit.
   */
  execute(): ResultReader;
  /** Returns a word that changes when a key of the selected database is written or expires, or another member leads. */
  versionOf(key: string): string;
  /** Describes a key of the selected database, unless it is absent. Execute a row with that key first. */
  describe(key: string): KeyDescription | undefined;
  describeKeyspace(): KeyspaceDescription & { readonly name: string };
  /** @throws CommandError if the script does not compile. */
  compile(script: Script): void;
  /** @throws AbortError if the script exceeds a limit. */
  runScript(call: ScriptCall): Reply;
};

/**
 * The part of a command that needs the leader's clock, or whose writes depend on what it reads. Its
 * member sends the request to the leader, which decodes it again and calls `run`.
 */
export type LeaderPart = {
  readonly type: 'leader';
  readonly run: (request: Request, leader: Leader) => Returned;
  /** Returns the cached scripts that `run` looks up. */
  readonly digestsOf?: (request: Request) => string[];
  /** Runs at the connection's member. */
  readonly onReply?: (request: Request, context: CommandContext, reply: Reply) => void;
};

/** What remains to be done after `decode`. A `Reply` means that the command needs no counters. */
export type Decoded = Reply | RowsReply | Scan | LeaderPart;

/** The positions of keys in a request, as in COMMAND INFO. A `last` of -1 is the last argument. */
type KeyRange = { readonly first?: number; readonly last: number; readonly step: number };

export type Command<Context = Client, Result = Decoded | LoginChange> = {
  /** The length of a valid request. As in COMMAND INFO, -N stands for at least N. */
  readonly arity: number;
  /** Undefined if the command does not use keys, or if that depends on a script. */
  readonly access?: 'read' | 'write';
  /** Set if the command runs a script: whether that counts as a read or as a write. */
  readonly scriptAccess?: 'read' | 'write';
  /** Whether a reply other than an error says that a limit has denied the request. */
  readonly isDenial?: (reply: Reply, request: Request) => boolean;
  /** Returns the position of the key that caused a denial. Only a command with several keys needs it. */
  readonly deniedKeyAt?: (reply: Reply, request: Request) => number | undefined;
  /** Whether the caller repeats the request after a denial, because it has not waited as long as it asked. */
  readonly keepsWaiting?: (request: Request) => boolean;
  /** It writes no key, but changes something else that the users of a keyspace share. */
  readonly changesKeyspace?: true;
  /** `first` is 1 by default. */
  readonly keys?: KeyRange;
  /** Counts a request towards the limit of a transaction, if its keys do not. */
  readonly countOperations?: (request: Pick<Request, 'length'>) => number;
  readonly isDeniedInScripts?: true;
  /**
   * Validates a request, and writes its rows to the context if it returns a `RowsReply`.
   *
   * @throws CommandError if the request is invalid. The caller then removes its rows.
   */
  readonly decode: (request: Request, context: Context) => Result;
  /** Replaces `decode` outside of transactions and scripts, unless it returns undefined. */
  readonly decodeWait?: (request: Request, context: Context) => PendingLock | undefined;
};

/** Commands by their lowercase names. A subcommand is named `command|subcommand`, as in Redis. */
export type Commands = Readonly<Record<string, Command>>;

export type DataCommand = Command<CommandContext, Decoded>;
export type DataCommands = Readonly<Record<string, DataCommand>>;

/** The traits of a command whose first argument is its only key. */
export const READS_KEY = { access: 'read', keys: { last: 1, step: 1 } } as const;
export const WRITES_KEY = { ...READS_KEY, access: 'write' } as const;

/** Whether the forming batch needs a format version that the group is not known to have. */
export function needsUpgrade({ rows, server }: CommandContext): boolean {
  // A state in a format that is only stored is opened before the first write.
  const format = Math.max(server.format(), OLDEST_FORMAT);
  return format < NEWEST_FORMAT && formatOfRows(rows) > format;
}

export function hasArity({ arity }: Pick<Command, 'arity'>, { length }: Request): boolean {
  return arity < 0 ? length >= -arity : length === arity;
}

/** Returns the positions of the keys in a request of a valid length. */
export function keyPositions({ keys }: Pick<Command, 'keys'>, length: number): number[] {
  if (keys === undefined) return [];
  const { first = 1, last, step } = keys;
  if (first === last) return [first];
  const positions: number[] = [];
  for (let at = first; at <= (last < 0 ? length - 1 : last); at += step) positions.push(at);
  return positions;
}

/** Replies with a result's value as text, or with null if it is absent. */
export function valueReply(results: ResultReader, protocol: Protocol, index = 0): Returned {
  if (results.foundHash(index)) return WRONG_TYPE;
  return results.exists(index) ? { bulk: results.text(index) } : nil(protocol);
}

export const WRONG_TYPE_MESSAGE =
  'WRONGTYPE Operation against a key holding the wrong kind of value';
/** The reply of a command for strings that has found a hash, or the reverse. The command has no effect. */
export const WRONG_TYPE = error(WRONG_TYPE_MESSAGE);

/** The reply of a command that needs a counter and has found a text. */
export const NOT_AN_INTEGER = error('ERR value is not an integer or out of range');

/** Replies with 1 if the operation has succeeded on a key that existed. */
export function changedReply(results: ResultReader): Returned {
  if (results.foundHash()) return WRONG_TYPE;
  return Number(results.isDone() && results.exists());
}
