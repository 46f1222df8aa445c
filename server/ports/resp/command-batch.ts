import { ResultReader } from '../../../proto/counters/result-reader.ts';
import type { ResultColumns } from '../../../proto/counters/results.ts';
import type { RowWriter } from '../../../proto/counters/row-writer.ts';
import type { Failure } from '../../../proto/counters/failure.ts';
import { NONE, appended } from '../resources/short-list.ts';
import {
  rejectionMessage,
  type Client,
  type Command,
  type LoginChange,
  type RowsReply,
  type Scan,
} from './commands/command.ts';
import { CommandStep } from './procedures/pending-step.ts';
import { encoded, error, utf8Bytes, type Protocol, type Reply } from './protocol/reply.ts';
import type { Request } from './protocol/request.ts';

/** A connection decodes no further command in one step once it has built this many bytes of replies. */
export const READY_BYTES_MAX = 64 * 1_024;

/** A command or a transaction whose rows are in its connection's forming batch. */
export type PendingRows = {
  readonly type: 'rows';
  /** `reply` may change the `Client`, so the next command must not be decoded before it has run. */
  readonly changesClient: boolean;
  /** Advances `results` to its rows. */
  reply(results: ResultReader): Reply;
};

export class CommandRows implements PendingRows {
  readonly type = 'rows';
  readonly rowCount: number;
  readonly changesClient = false;
  readonly protocol: Protocol;
  readonly #reply: RowsReply;

  constructor(reply: RowsReply, rowCount: number, protocol: Protocol) {
    this.#reply = reply;
    this.rowCount = rowCount;
    this.protocol = protocol;
  }

  reply(results: ResultReader): Reply {
    const { rejection } = results.next(this.rowCount);
    if (rejection !== undefined) return error(rejectionMessage(rejection));
    return encoded(this.#reply(results, this.protocol));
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
      return new CommandRows(decoded, rows.count - count, protocol);
    if (typeof decoded === 'string' || decoded.type !== 'leader') return decoded;
    return new CommandStep(request, client, protocol, decoded);
  } catch (thrown) {
    rows.truncate(count);
    throw thrown;
  }
}

/** Consecutive commands of one connection whose rows are executed together, in order. */
export class CommandBatch {
  /** The connection's writer, which the batch empties once it has its replies. */
  readonly rows: RowWriter;
  readonly #size: number;
  #commands: (Reply | PendingRows)[] = NONE;
  #readyBytes = 0;
  #changesClient = false;

  /** @param size - the batch ends once it has this many commands or rows. */
  constructor(rows: RowWriter, size: number) {
    this.rows = rows;
    this.#size = size;
  }

  get operations(): number {
    return this.rows.count;
  }

  /** Also false after large replies, or after a command whose result decides how the next is decoded. */
  get isOpen(): boolean {
    if (this.#changesClient || this.#readyBytes >= READY_BYTES_MAX) return false;
    return Math.max(this.#commands.length, this.rows.count) < this.#size;
  }

  add(command: Reply | PendingRows): void {
    this.#commands = appended(this.#commands, command);
    if (typeof command === 'string') this.#readyBytes += command.length;
    else this.#changesClient = command.changesClient;
  }

  /** @param at - the position of the first result. */
  takeReplies(columns: ResultColumns, at: number): Reply {
    const results = new ResultReader(this.rows.buffer, columns, at);
    this.rows.truncate(0);
    let replies = '';
    for (const each of this.#commands)
      replies += typeof each === 'string' ? each : each.reply(results);
    return replies;
  }

  /** Returns the replies of all commands after their rows have failed. */
  failureReplies(failure: Reply): Reply {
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
