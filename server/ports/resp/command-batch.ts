import { ResultReader } from '../../../common/counters/result-reader.ts';
import { holdsBytes, type ResultColumns } from '../../../common/counters/results.ts';
import { isRejection } from '../../../common/counters/status-table.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import { sizeOf, type RowWriter } from '../../../common/counters/row-writer.ts';
import type { Failure } from '../../../common/counters/failure.ts';
import { NONE, appended } from '../resources/short-list.ts';
import {
  rejectionOf,
  type Client,
  type Command,
  type LoginChange,
  type RowsReply,
  type Scan,
} from './commands/command.ts';
import { CommandStep, type PendingStep } from './procedures/pending-step.ts';
import type { Procedure } from './procedures/procedure.ts';
import { modeOf } from './procedures/step.ts';
import { encoded, error, utf8Bytes, type Protocol, type Reply } from './protocol/reply.ts';
import type { Request } from './protocol/request.ts';
import type { CommandReport } from './command-report.ts';

/** A connection decodes no further command in one step once it has this many bytes of replies or requests. */
export const READY_BYTES_MAX = 64 * 1_024;

/** A command or a transaction whose rows are in its connection's forming batch. */
export type PendingRows = {
  readonly type: 'rows';
  /** `reply` may change the `Client`, so the next command must not be decoded before it has run. */
  readonly changesClient: boolean;
  /** The size of its requests. */
  readonly bytes: number;
  /** Advances `results` to its rows. */
  reply(results: ResultReader): Reply;
  /** Reports its commands, given the reply that the client gets. */
  report(report: CommandReport | undefined, reply: Reply): void;
  /** Returns the same commands, for the leader to evaluate instead. */
  step(): PendingStep;
};

export class CommandRows implements PendingRows {
  readonly type = 'rows';
  readonly rowCount: number;
  readonly changesClient = false;
  readonly #reply: RowsReply;
  readonly #request: Request;
  readonly #client: Client;
  readonly #protocol: Protocol;
  readonly #database: number;

  constructor(reply: RowsReply, rowCount: number, request: Request, client: Client) {
    this.#reply = reply;
    this.rowCount = rowCount;
    this.#request = request;
    this.#client = client;
    this.#protocol = client.protocol;
    this.#database = client.rows.database;
  }

  get bytes(): number {
    return this.#request.size;
  }

  report(report: CommandReport | undefined, reply: Reply): void {
    report?.add(this.#request, this.#database, reply);
  }

  step(): CommandStep {
    return new CommandStep(this.#request, this.#client, modeOf(this.#protocol, this.#database));
  }

  reply(results: ResultReader): Reply {
    const rejection = rejectionOf(results.next(this.rowCount), this.#client.server);
    if (rejection !== undefined) return error(rejection);
    return encoded(this.#reply(results, this.#protocol));
  }
}

/** Decodes a command into the client's forming batch. @throws CommandError, and then adds no row. */
export function decodeCommand(
  command: Command,
  request: Request,
  client: Client,
): Reply | CommandRows | CommandStep | Scan | LoginChange {
  const { rows, protocol } = client;
  const { count } = rows;
  try {
    const decoded = command.decode(request, client);
    if (typeof decoded === 'function')
      return new CommandRows(decoded, rows.count - count, request, client);
    if (typeof decoded === 'string' || decoded.type !== 'leader') return decoded;
    return new CommandStep(request, client, modeOf(protocol, rows.database), decoded);
  } catch (thrown) {
    rows.truncate(count);
    throw thrown;
  }
}

/**
 * Consecutive commands of one connection whose rows are executed together, in order.
 *
 * The results of writes have no texts or hashes. A batch that writes and also reads one therefore has
 * no effect, and becomes a procedure. So does a read whose results lack one; see `ReadCall.withTexts`.
 */
export class CommandBatch {
  /** The connection's writer, which the batch empties once it has its replies. */
  readonly rows: RowWriter;
  /** When the first command arrived. */
  readonly arrivedAt: number;
  /** The size of the requests, which it keeps for a procedure, and of the replies that are ready. */
  bytes = 0;
  readonly #size: number;
  #commands: (Reply | PendingRows)[] = NONE;
  #changesClient = false;

  /** @param size - the batch ends once it has this many commands or rows. */
  constructor(rows: RowWriter, arrivedAt: number, size: number) {
    this.rows = rows;
    this.arrivedAt = arrivedAt;
    this.#size = size;
  }

  get operations(): number {
    return this.rows.count;
  }

  get readsAndWrites(): boolean {
    return this.rows.hasReads && this.rows.hasWrites;
  }

  /** Also false after large commands, or after a command whose result decides how the next is decoded. */
  get isOpen(): boolean {
    if (this.#changesClient || this.bytes >= READY_BYTES_MAX) return false;
    return Math.max(this.#commands.length, this.rows.count) < this.#size;
  }

  add(command: Reply | PendingRows): void {
    this.#commands = appended(this.#commands, command);
    this.bytes += typeof command === 'string' ? command.length : command.bytes;
    if (typeof command !== 'string') this.#changesClient = command.changesClient;
  }

  /** Call it after the last command. It lets a read that finds a text undo the writes. */
  seal(): void {
    if (this.readsAndWrites) this.rows.linkAfter(0);
  }

  /**
   * Whether the rows can be undone, and both lock and unlock one token. The leader remembers an unlock
   * that was undone, so it would deny the lock in the procedure that repeats the commands.
   */
  mayDenyOwnLock(): boolean {
    if (!this.readsAndWrites) return false;
    const tokens = { lock: new Set<string>(), settle: new Set<string>() };
    for (const row = new RowReader(this.rows.buffer.subarray(0, sizeOf(this.rows))); row.next();) {
      const { type } = row.layout;
      if (type === 'lock' || type === 'settle') tokens[type].add(String(row.key()));
    }
    return [...tokens.lock].some((token) => tokens.settle.has(token));
  }

  /** Whether the rows have had no effect, and only a procedure can give each command its reply. */
  needsProcedure({ statuses, texts }: ResultColumns, at: number): boolean {
    for (let row = 0; this.rows.hasReads && row < this.rows.count; row++) {
      const status = statuses[at + row] ?? 0;
      if (isRejection(status)) return true;
      if (holdsBytes(status) && (this.rows.hasWrites || texts?.[at + row] === undefined))
        return true;
    }
    return false;
  }

  /** Moves the commands to an empty procedure, and returns that. */
  moveTo(procedure: Procedure): Procedure {
    this.rows.truncate(0);
    for (const each of this.#commands) procedure.add(typeof each === 'string' ? each : each.step());
    return procedure;
  }

  /** @param at - the position of the first result. */
  takeReplies(columns: ResultColumns, at: number, report?: CommandReport): Reply {
    const results = new ResultReader(this.rows.buffer, columns, at);
    this.rows.truncate(0);
    let replies = '';
    for (const each of this.#commands) {
      const reply = typeof each === 'string' ? each : each.reply(results);
      if (typeof each !== 'string') each.report(report, reply);
      replies += reply;
    }
    return replies;
  }

  /** Returns the replies of all commands after their rows have failed. */
  failureReplies(failure: Reply, report?: CommandReport): Reply {
    for (const each of this.#commands) if (typeof each !== 'string') each.report(report, failure);
    this.rows.truncate(0);
    return this.#commands.map((each) => (typeof each === 'string' ? each : failure)).join('');
  }
}

/**
 * The code is always ERR. Clients resend after codes such as TRYAGAIN and LOADING, and go-redis
 * then resends a whole pipeline, including the commands that have succeeded.
 */
export function failureReply({ outcome, message }: Failure): Reply {
  const summary = outcome === 'unknown' ? 'outcome unknown' : 'not applied';
  return error(`ERR ${summary}: ${utf8Bytes(message)}`);
}
