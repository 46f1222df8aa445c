import type { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import type { Failure } from '../atomic/grpc/failure.ts';
import type { Clock } from '../raft/index.ts';
import { Batch, failureReply } from './batch.ts';
import type { OperationsPlan, ScanPlan, ServerFacts } from './commands/command.ts';
import type { Dispatcher } from './dispatcher.ts';
import { Interpreter } from './interpreter.ts';
import { DEADLINE_SPREAD_MS_MAX } from './lane.ts';
import { PlanReader } from './plan-reader.ts';
import type { Reply } from './protocol/reply.ts';
import { ReplyWriter, type UnsentReplies } from './reply-writer.ts';

/** What the connections of one port share. */
export type ConnectionContext = {
  readonly dispatcher: Dispatcher;
  readonly clock: Clock;
  readonly server: ServerFacts;
  readonly unsent: UnsentReplies;
};

/** redis-py and go-redis resend a command after 5 s, so every reply is due within 4 s. */
const COMMAND_TIMEOUT_MS = 3_800;
/** A batch ends once it has this many commands or operations. */
const BATCH_SIZE_MAX = 1_024;
/** The socket is not read while more input than this waits. */
const QUEUED_BYTES_MAX = 1 << 20;
/** How long a closing connection waits for the client to read the last replies. */
const LINGER_MS = 2_000;

/**
 * Serves one client. At most one batch is in flight, so commands take effect and get their replies
 * in the order in which they arrived, also across a failover. See docs/design/resp.md.
 */
export class Connection {
  readonly #socket: Duplex;
  readonly #context: ConnectionContext;
  readonly #plans: PlanReader;
  readonly #replies: ReplyWriter;
  #isBusy = false;
  /** A write has failed with an unknown outcome, and could still apply after a later command. */
  #needsFence = false;
  /** Time that commands wait for their own client to read does not count towards their timeout. */
  #unblockedAt = 0;
  #state: 'open' | 'inputEnded' | 'draining' | 'finishing' | 'closed' = 'open';

  /** @param socket - must allow half-open use, because a client may end its input and then read. */
  constructor(socket: Duplex, id: number, context: ConnectionContext) {
    this.#socket = socket;
    this.#context = context;
    this.#plans = new PlanReader(new Interpreter(id, context.server));
    this.#replies = new ReplyWriter(socket, context.unsent, () => {
      this.#unblockedAt = context.clock.now();
      this.#advance();
    });
    socket.on('data', (chunk: Buffer) => {
      this.#receive(chunk);
    });
    socket.on('end', () => {
      if (this.#state === 'open' || this.#state === 'draining') this.#state = 'inputEnded';
      this.#advance();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      this.#state = 'closed';
    });
  }

  /**
   * Closes the connection as soon as every command that has arrived has its reply. A client that
   * resends a whole pipeline or transaction then finds none of them half done.
   */
  drain(): void {
    if (this.#state === 'open') this.#state = 'draining';
    this.#advance();
  }

  /** Closes the connection after the replies of the batch in flight, and starts no other. */
  finish(): void {
    if (this.#state !== 'closed') this.#state = 'finishing';
    this.#advance();
  }

  #receive(chunk: Buffer): void {
    if (this.#state === 'closed') return;
    this.#plans.push(chunk.toString('latin1'), this.#context.clock.now());
    if (this.#plans.queuedBytes > QUEUED_BYTES_MAX) this.#socket.pause();
    this.#advance();
  }

  /** Starts the next commands, unless the connection is waiting for something. */
  #advance(): void {
    if (this.#isBusy || this.#state === 'closed') return;
    if (this.#state === 'finishing') this.#close();
    else if (!this.#replies.isBlocked) this.#startNext();
  }

  #startNext(): void {
    this.#replies.write(this.#takeReadyReplies());
    const plan = this.#plans.peek();
    if (plan === undefined) {
      if (this.#isDone()) this.#close();
    } else {
      this.#isBusy = true;
      if (typeof plan === 'string') this.#context.clock.afterPendingInput(this.#continue);
      else if ('query' in plan) this.#scan(plan);
      else this.#execute(plan);
    }
    const hasRoom = this.#plans.queuedBytes <= QUEUED_BYTES_MAX;
    if (hasRoom && this.#socket.isPaused()) this.#socket.resume();
  }

  readonly #continue = (): void => {
    this.#isBusy = false;
    this.#advance();
  };

  #complete(replies: Reply): void {
    this.#replies.write(replies);
    this.#continue();
  }

  /**
   * Takes the leading commands that do not need the counters. Their replies are sent at once, because
   * some clients resend a transaction only if they have not received the reply to MULTI.
   */
  #takeReadyReplies(): Reply {
    let replies = '';
    for (let count = 0; count < BATCH_SIZE_MAX; count++) {
      const plan = this.#plans.peek();
      if (typeof plan !== 'string') break;
      replies += plan;
      this.#plans.advance();
    }
    return replies;
  }

  #execute(first: OperationsPlan): void {
    const { dispatcher } = this.#context;
    const deadline = this.#deadline();
    const isIsolated = dispatcher.mayBeUnsupported(first.operations);
    const batch = new Batch();
    batch.add(first);
    this.#plans.advance();
    if (!isIsolated) this.#fill(batch, deadline);
    const failed = (failure: Failure): void => {
      this.#needsFence ||= failure.outcome === 'unknown';
      this.#complete(batch.failureReplies(failure));
    };
    this.#afterFence(deadline, failed, () => {
      dispatcher.submit(batch.hasWrites ? 'write' : 'read', {
        operations: batch.operations,
        deadline,
        isIsolated,
        succeeded: (results, at) => {
          this.#complete(batch.replies(results, at));
        },
        failed,
      });
    });
  }

  /** Adds the following commands that can share the batch. */
  #fill(batch: Batch, deadline: number): void {
    while (Math.max(batch.commands, batch.operations.length) < BATCH_SIZE_MAX) {
      const plan = this.#plans.peek();
      if (plan === undefined || this.#deadline() > deadline + DEADLINE_SPREAD_MS_MAX) return;
      if (typeof plan !== 'string') {
        if ('query' in plan || this.#context.dispatcher.mayBeUnsupported(plan.operations)) return;
      }
      batch.add(plan);
      this.#plans.advance();
    }
  }

  #scan({ query, reply }: ScanPlan): void {
    const deadline = this.#deadline();
    this.#plans.advance();
    const failed = (failure: Failure): void => {
      this.#complete(failureReply(failure));
    };
    this.#afterFence(deadline, failed, () => {
      this.#context.dispatcher.list({
        ...query,
        deadline,
        succeeded: (page) => {
          this.#complete(reply(page));
        },
        failed,
      });
    });
  }

  /** Calls `proceed` once no earlier write of this connection can still be applied. */
  #afterFence(deadline: number, failed: (failure: Failure) => void, proceed: () => void): void {
    if (!this.#needsFence) {
      proceed();
      return;
    }
    this.#context.dispatcher.submit('fence', {
      operations: [],
      deadline,
      isIsolated: false,
      succeeded: () => {
        this.#needsFence = false;
        proceed();
      },
      failed: ({ status, reason }) => {
        const message =
          'the outcome of an earlier write on this connection is still unknown, because the ' +
          `group does not accept writes (${reason}); try again later`;
        failed({ outcome: 'notProposed', status, reason, message });
      },
    });
  }

  /** Returns the deadline of the first queued command. */
  #deadline(): number {
    return Math.max(this.#plans.arrivedAt, this.#unblockedAt) + COMMAND_TIMEOUT_MS;
  }

  /** Whether an idle connection should be closed. */
  #isDone(): boolean {
    if (this.#plans.hasEnded || this.#state === 'inputEnded') return true;
    return this.#state === 'draining' && !this.#plans.expectsMore;
  }

  /** Keeps reading, because closing with unread input would reset the connection and lose replies. */
  #close(): void {
    this.#state = 'closed';
    this.#socket.resume();
    this.#socket.end(() => {
      const cancel = this.#context.clock.after(LINGER_MS, () => this.#socket.destroy());
      this.#socket.once('close', cancel);
    });
  }
}
