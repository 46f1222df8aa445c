import type { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import { notProposed, type Failure } from '../../../proto/counters/failure.ts';
import type { Sender } from '../../../proto/session/sender.ts';
import { permits, type Grant } from '../access/identity.ts';
import type { Users } from '../access/users.ts';
import {
  NO_KEYSPACE,
  STALLED_AFTER_MS,
  type CallerMemory,
  type MemoryHolder,
} from '../resources/caller-memory.ts';
import type { TurnQueues } from '../../../proto/model/turn-queue.ts';
import type { CallerIdentity } from '../tls/caller-role.ts';
import type { Clock } from '../../raft/index.ts';
import { CommandBatch, READY_BYTES_MAX, failureReply } from './command-batch.ts';
import type { LoginPlan, OperationsPlan, ScanPlan, ServerFacts } from './commands/command.ts';
import { Interpreter, type InterpreterEvents } from './interpreter.ts';
import { Login, TOO_MANY_CLIENTS } from './login.ts';
import { CHUNK_OVERHEAD_BYTES, PlanReader } from './plan-reader.ts';
import { Procedure } from './procedures/procedure.ts';
import type { StepPlan } from './procedures/step.ts';
import type { Reply } from './protocol/reply.ts';
import { ReplyWriter } from './reply-writer.ts';
import type { OperationOutcome, RespStats } from './stats.ts';

type KeyspaceSender = Pick<
  Sender,
  'enqueue' | 'evaluate' | 'list' | 'operations' | 'batchOperationsMax'
>;

/** What the connections of one port share. */
export type ConnectionContext = {
  readonly senderOf: (keyspace: string) => KeyspaceSender;
  readonly clock: Clock;
  /** The keyspace is `NO_KEYSPACE` for a connection that has not authenticated. */
  readonly serverOf: (keyspace: string) => ServerFacts;
  readonly memory: CallerMemory;
  readonly users: Users;
  readonly turns: TurnQueues;
  readonly owner?: ConnectionOwner;
};

/** The monitoring of the port. */
type ConnectionOwner = {
  readonly operations: RespStats['operations'];
  /** Called just before a connection is closed because of an unexpected exception. */
  readonly crashed: (connection: Connection, thrown: unknown) => void;
  readonly evicted: (connection: Connection, reason: string) => void;
  readonly wrongPassword: (host: string) => void;
  readonly overUserLimit: (host: string, reason: string) => void;
  readonly unsupported: (label: string, host: string, clientName: string | undefined) => void;
};

/** go-redis up to 9.21 resends a command after 3 s, and later versions and redis-py after 5 s. */
const COMMAND_TIMEOUT_MS = 2_800;
/** A batch has the deadline of its first command, so much later commands do not join it. */
const DEADLINE_SPREAD_MS_MAX = 250;
/** With more operations waiting at the sender, connections submit small batches. */
const OVERLOAD_OPERATIONS = 8_192;
/** A command with more operations does not join a procedure. */
const STEP_OPERATIONS_MAX = 32;
/** The size of a batch while other connections wait, which bounds their delay and the memory. */
const CONTENDED_BATCH_SIZE = 16;
/**
 * The longest delay of a reply such as that to MULTI. It is short, because some clients resend a
 * transaction after a broken connection unless they have received this reply.
 */
const HELD_REPLY_MS = 20;
const HELD_REPLY_BYTES_MAX = 2_048;
/** The socket is not read while more input than this waits. */
const QUEUED_BYTES_MAX = 1 << 20;
/**
 * Many clients send a whole pipeline before they read any reply, and would deadlock if the server
 * stopped as soon as the socket is full. This limit allows for some millions of replies.
 */
const UNSENT_BYTES_MAX = 32 * (1 << 20);
/** Behind unsent replies, the kernel's buffers are full too, and `CallerMemory` omits those. */
const UNREAD_MS_MAX = 60_000;
/** How long a closing connection waits for room in the socket for its last replies. */
const FLUSH_TIMEOUT_MS = 30_000;
/** How long it then waits for the client to read them. */
const LINGER_MS = 2_000;

const READ_ONLY = notProposed({
  code: 'denied',
  reason: 'EACCES',
  message: 'this user may not write',
});

/**
 * Serves one client. At most one batch is in flight, so commands take effect and get their replies
 * in the order in which they arrived, also across a failover. See docs/design/resp.md.
 */
export class Connection implements MemoryHolder {
  readonly #socket: Duplex;
  readonly #host: string;
  readonly #context: ConnectionContext;
  readonly #replies: ReplyWriter;
  readonly #login: Login;
  #plans: PlanReader;
  /** The commands at the leader, or those of them that it has left for another attempt. */
  #procedure: Procedure | undefined;
  /** Replies that wait for those of the commands in flight. */
  #held: Reply = '';
  #cancelHold: (() => void) | undefined;
  #isBusy = false;
  /** A write of this sender has an unknown outcome, and could still apply after a later command. */
  #barrierSender: KeyspaceSender | undefined;
  /** The pipeline is longer than the server reads ahead, so its commands have no true arrival time. */
  #isStreaming = false;
  /** Timeouts start again when a blocked client has read, and when a streaming one gets a result. */
  #restartedAt = 0;
  /** When the connection last received input, added unsent replies or sent all of them. */
  #progressAt = 0;
  /** When the client last had read all its replies, if some are unsent now. */
  #unsentSince = 0;
  #state: 'open' | 'inputEnded' | 'draining' | 'finishing' | 'closed' = 'open';

  /** @param socket - must allow half-open use, because a client may end its input and then read. */
  constructor(
    socket: Duplex & { readonly remoteAddress?: string | undefined },
    id: number,
    context: ConnectionContext,
    caller: CallerIdentity,
  ) {
    this.#socket = socket;
    this.#host = socket.remoteAddress ?? 'unknown';
    this.#context = context;
    this.#login = new Login(context.users, caller, this.#host, {
      wrongPassword: () => context.owner?.wrongPassword(this.#host),
      overLimit: (reason) => context.owner?.overUserLimit(this.#host, reason),
      finish: () => {
        this.finish();
      },
    });
    const events: InterpreterEvents = {
      unsupported: (label, name) => context.owner?.unsupported(label, this.#host, name),
    };
    this.#plans = new PlanReader(new Interpreter(id, this.#server, this.#login, events));
    this.#replies = new ReplyWriter(socket, () => {
      this.#restartedAt = this.#progressAt = context.clock.now();
      this.#advance();
    });
    socket.on('data', (chunk: Buffer) => {
      this.#receive(chunk);
    });
    socket.on('end', () => {
      // An abandoned guess must not delay the logins behind it.
      if (this.#login.isThrottled) this.#destroy();
      if (this.#state === 'open' || this.#state === 'draining') this.#state = 'inputEnded';
      this.#advance();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      this.#state = 'closed';
      context.memory.delete(this);
      this.#login.close();
      this.#server().counts.openConnections--;
    });
    context.memory.add(this);
    this.#start();
  }

  /** Whether the client has authenticated, or need not. */
  get isAuthenticated(): boolean {
    return this.#login.hasAuthenticated;
  }

  /** The keyspace against whose share the connection counts. */
  get keyspace(): string {
    return this.#login.identity?.keyspace ?? NO_KEYSPACE;
  }

  /** Whether the connection has written its last reply. */
  get isClosing(): boolean {
    return this.#state === 'closed';
  }

  /** An estimate of the memory of the input that waits and of the unsent replies. */
  get heldBytes(): number {
    if (this.#socket.destroyed) return 0;
    return this.#plans.heldBytes + (this.#procedure?.bytes ?? 0) + this.#replies.unsentBytes;
  }

  get isStalled(): boolean {
    const now = this.#context.clock.now();
    if (this.#replies.unsentBytes > 0) return now - this.#unsentSince >= STALLED_AFTER_MS;
    return !this.#isBusy && now - this.#progressAt >= STALLED_AFTER_MS;
  }

  /** Closes the connection if its replies have been unread for long. Call it periodically. */
  checkProgress(): void {
    if (this.#replies.unsentBytes === 0 || this.#socket.destroyed) return;
    if (this.#context.clock.now() - this.#progressAt < UNREAD_MS_MAX) return;
    this.evict(`it has not read its replies for ${UNREAD_MS_MAX} ms`);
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
    this.#discardInput();
    this.#advance();
  }

  /** Releases `heldBytes` at once. Replies are lost only if the client is not reading them. */
  evict(reason: string): void {
    this.#context.owner?.evicted(this, reason);
    if (this.#replies.unsentBytes > 0) this.#destroy();
    else this.finish();
  }

  /** A certificate may name a user that has too many connections. */
  #start(): void {
    this.#isBusy = true;
    const reply = this.#login.reset() ? '' : TOO_MANY_CLIENTS;
    this.#countConnection();
    this.#isBusy = false;
    if (reply !== '') this.#complete(() => reply);
  }

  #countConnection(): void {
    const { counts } = this.#server();
    counts.openConnections++;
    counts.totalConnections++;
  }

  /** The interpreter plans no command on the counters without an identity. */
  get #identity(): Grant {
    const { identity } = this.#login;
    if (identity === undefined) throw new TypeError('the connection has not authenticated');
    return identity;
  }

  readonly #server = (): ServerFacts => this.#context.serverOf(this.keyspace);

  get #sender(): KeyspaceSender {
    return this.#context.senderOf(this.#identity.keyspace);
  }

  #receive(chunk: Buffer): void {
    if (this.#state === 'closed' || this.#state === 'finishing') return;
    this.#progressAt = this.#context.clock.now();
    this.#plans.push(chunk.toString('latin1'), this.#progressAt);
    this.#advance();
    if (!this.#hasRoom()) {
      this.#socket.pause();
      this.#isStreaming = true;
    }
    this.#context.memory.changed(chunk.length + CHUNK_OVERHEAD_BYTES);
  }

  #hasRoom(): boolean {
    return this.#plans.queuedBytes <= (this.#context.memory.isTight ? 0 : QUEUED_BYTES_MAX);
  }

  /** Whether the connection must not execute more commands until the client has read. */
  #isBlocked(): boolean {
    const { unsentBytes } = this.#replies;
    if (unsentBytes === 0) return false;
    return unsentBytes > UNSENT_BYTES_MAX || this.#context.memory.isNearlyFull(this.keyspace);
  }

  /** Starts the next commands, unless the connection is waiting for something. */
  #advance(): void {
    if (this.#isBusy || this.#state === 'closed') return;
    this.#isBusy = true;
    this.#context.turns.run(this.keyspace, this.#plans.heldBytes, this.#step);
  }

  readonly #step = (): void => {
    this.#isBusy = false;
    if (this.#state === 'closed') return;
    try {
      if (this.#state === 'finishing') this.#close();
      else if (!this.#isBlocked()) this.#startNext();
    } catch (thrown) {
      this.#crash(thrown);
    }
  };

  /** A batch ends once it has this many commands or operations. */
  #batchSize(): number {
    if (this.#login.identity === undefined) return CONTENDED_BATCH_SIZE;
    const { turns } = this.#context;
    const sender = this.#sender;
    const isContended =
      sender.operations.forming > OVERLOAD_OPERATIONS || turns.isOverloaded(this.keyspace);
    return isContended ? CONTENDED_BATCH_SIZE : Math.floor(sender.batchOperationsMax / 2);
  }

  #startNext(): void {
    if (this.#procedure !== undefined) {
      this.#evaluate(this.#procedure);
      return;
    }
    const ready = this.#takeReadyReplies();
    const plan = this.#plans.peek();
    if (typeof plan === 'object') this.#hold(ready);
    else this.#write(ready);
    if (plan === undefined) {
      this.#isStreaming &&= this.#plans.expectsMore;
      if (this.#isDone()) this.#close();
    } else {
      this.#isBusy = true;
      if (typeof plan === 'string') this.#context.clock.afterPendingInput(this.#continue);
      else if ('credentials' in plan) this.#logIn(plan);
      else if ('query' in plan) this.#scan(plan);
      else if ('step' in plan) this.#evaluate(this.#takeProcedure(plan));
      else this.#execute(plan);
    }
    if (this.#socket.isPaused() && this.#hasRoom()) this.#socket.resume();
  }

  readonly #continue = (): void => {
    this.#isBusy = false;
    this.#advance();
  };

  /** The caller also completes the batches of other connections, so this must not throw. */
  #complete(replies: () => Reply): void {
    try {
      this.#write(replies());
    } catch (thrown) {
      this.#crash(thrown);
    }
    this.#continue();
  }

  /** The sender can reject a call synchronously, and a long pipeline must not become a recursion. */
  #completeLater(replies: () => Reply): void {
    this.#context.clock.afterPendingInput(() => {
      this.#complete(replies);
    });
  }

  /** Keeps replies for the socket write of the next ones, which costs more than a command. */
  #hold(replies: Reply): void {
    if (replies.length > HELD_REPLY_BYTES_MAX) {
      this.#write(replies);
    } else if (replies !== '') {
      this.#held = replies;
      this.#cancelHold = this.#context.clock.after(HELD_REPLY_MS, this.#sendHeld);
    }
  }

  readonly #sendHeld = (): void => {
    this.#write('');
  };

  #write(replies: Reply): void {
    const wasDrained = this.#replies.unsentBytes === 0;
    const unsentBytes = this.#replies.write(this.#held + replies);
    this.#cancelHold?.();
    this.#cancelHold = undefined;
    this.#held = '';
    if (unsentBytes === 0) return;
    this.#progressAt = this.#context.clock.now();
    if (wasDrained) this.#unsentSince = this.#progressAt;
    this.#context.memory.changed(unsentBytes);
  }

  #count(operations: number, outcome: OperationOutcome): void {
    const { owner } = this.#context;
    if (owner !== undefined) owner.operations[outcome] += operations;
  }

  #recordFailure({ outcome }: Failure, operations: number): void {
    if (outcome === 'unknown') this.#barrierSender = this.#sender;
    this.#count(operations, outcome === 'unknown' ? 'unknown' : 'not_applied');
  }

  /** Takes the leading commands that do not need the counters, such as MULTI. */
  #takeReadyReplies(): Reply {
    let replies = '';
    for (let left = this.#batchSize(); left > 0 && replies.length < READY_BYTES_MAX; left--) {
      const plan = this.#plans.peek();
      if (typeof plan !== 'string') break;
      replies += plan;
      this.#plans.advance();
    }
    return replies;
  }

  #logIn(plan: LoginPlan): void {
    this.#plans.advance();
    const { keyspace } = this;
    this.#login.execute(plan, (reply) => {
      if (this.keyspace !== keyspace) {
        this.#context.serverOf(keyspace).counts.openConnections--;
        this.#countConnection();
      }
      this.#completeLater(reply);
    });
  }

  #execute(first: OperationsPlan): void {
    const sender = this.#sender;
    const deadline = this.#deadline();
    const batch = new CommandBatch();
    batch.add(first);
    this.#plans.advance();
    this.#fill(batch, deadline);
    const failed = (failure: Failure): void => {
      this.#recordFailure(failure, batch.operations.length);
      this.#completeLater(() => batch.failureReplies(failure));
    };
    const { hasWrites } = batch;
    // The commands were checked by their traits. This stops one whose traits are wrong.
    if (hasWrites && !permits(this.#identity, 'write')) {
      failed(READ_ONLY);
      return;
    }
    this.#afterBarrier(deadline, failed, () => {
      sender.enqueue({
        // Without --raft_enable_leader_lease, a lease read uses ReadIndex.
        path: hasWrites ? 'write' : 'lease',
        operations: batch.operations,
        deadline,
        isPinned: true,
        succeeded: (results, _position, at) => {
          this.#count(batch.operations.length, 'succeeded');
          if (this.#isStreaming) this.#restartedAt = this.#context.clock.now();
          this.#complete(() => batch.replies(results, at));
        },
        failed,
      });
    });
  }

  /** Adds the following commands that can share the batch. */
  #fill(batch: CommandBatch, deadline: number): void {
    const size = this.#batchSize();
    while (batch.isOpen && Math.max(batch.commands, batch.operations.length) < size) {
      const plan = this.#plans.peek();
      if (plan === undefined || this.#deadline() > deadline + DEADLINE_SPREAD_MS_MAX) return;
      if (typeof plan !== 'string' && !('operations' in plan)) return;
      batch.add(plan);
      this.#plans.advance();
    }
  }

  /** Takes the following commands too, so that a pipeline does not wait for one commit each. */
  #takeProcedure(first: StepPlan): Procedure {
    const deadline = this.#deadline();
    const procedure = new Procedure(this.#plans.arrivedAt, this.#server().scripts, this.#identity);
    for (let plan: Reply | StepPlan | undefined = first; plan !== undefined;) {
      procedure.add(plan);
      this.#plans.advance();
      plan = procedure.isOpen ? this.#peekStep() : undefined;
      if (this.#deadline() > deadline + DEADLINE_SPREAD_MS_MAX) break;
    }
    return procedure;
  }

  #peekStep(): Reply | StepPlan | undefined {
    const plan = this.#plans.peek();
    if (plan === undefined || typeof plan === 'string') return plan;
    if ('step' in plan) return plan.startsProcedure === true ? undefined : plan;
    const isSmall = 'operations' in plan && plan.operations.length <= STEP_OPERATIONS_MAX;
    return isSmall ? this.#plans.peekAsStep() : undefined;
  }

  #evaluate(procedure: Procedure): void {
    const deadline = this.#deadline(procedure.arrivedAt);
    const { steps } = procedure;
    this.#isBusy = true;
    this.#procedure = procedure;
    const failed = (failure: Failure): void => {
      this.#procedure = undefined;
      this.#recordFailure(failure, steps);
      this.#completeLater(() => procedure.takeFailureReplies(failureReply(failure)));
    };
    const takeReplies = (output: Uint8Array): Reply => {
      const replies = procedure.takeReplies(output);
      const left = procedure.steps;
      if (left === 0) this.#procedure = undefined;
      if (left < steps && this.#isStreaming) this.#restartedAt = this.#context.clock.now();
      this.#count(steps - left, 'succeeded');
      return replies;
    };
    this.#afterBarrier(deadline, failed, () => {
      this.#sender.evaluate({
        procedure: procedure.encode(),
        deadline,
        isPinned: true,
        succeeded: (output) => {
          this.#complete(() => takeReplies(output));
        },
        failed,
      });
    });
  }

  #scan({ query, reply }: ScanPlan): void {
    const deadline = this.#deadline();
    this.#plans.advance();
    const failed = (failure: Failure): void => {
      this.#completeLater(() => failureReply(failure));
    };
    this.#afterBarrier(deadline, failed, () => {
      this.#sender.list({
        ...query,
        deadline,
        isPinned: true,
        succeeded: (page) => {
          this.#complete(() => reply(page));
        },
        failed,
      });
    });
  }

  /** Calls `proceed` once no earlier write of this connection can still be applied. */
  #afterBarrier(deadline: number, failed: (failure: Failure) => void, proceed: () => void): void {
    if (this.#barrierSender === undefined) {
      proceed();
      return;
    }
    this.#barrierSender.enqueue({
      path: 'barrier',
      operations: [],
      deadline,
      isPinned: true,
      succeeded: () => {
        this.#barrierSender = undefined;
        proceed();
      },
      failed: ({ code, reason }) => {
        const message =
          'the outcome of an earlier write on this connection is still unknown, because the ' +
          `group does not accept writes (${reason}); try again later, or read on a new connection`;
        failed({ outcome: 'notProposed', code, reason, message });
      },
    });
  }

  /** Returns the deadline of a command, by default of the first queued one. */
  #deadline(arrivedAt = this.#plans.arrivedAt): number {
    return Math.max(arrivedAt, this.#restartedAt) + COMMAND_TIMEOUT_MS;
  }

  /** Whether an idle connection should be closed. */
  #isDone(): boolean {
    if (this.#plans.hasEnded || this.#state === 'inputEnded') return true;
    return this.#state === 'draining' && !this.#plans.expectsMore;
  }

  /** Keeps reading, because closing with unread input would reset the connection and lose replies. */
  #close(): void {
    this.#state = 'closed';
    this.#discardInput();
    this.#socket.resume();
    this.#destroyAfter(FLUSH_TIMEOUT_MS);
    this.#socket.end(() => {
      this.#destroyAfter(LINGER_MS);
    });
  }

  #discardInput(): void {
    this.#plans = new PlanReader(new Interpreter(0, this.#server, this.#login));
  }

  #destroyAfter(delayMs: number): void {
    if (this.#socket.destroyed) return;
    const cancel = this.#context.clock.after(delayMs, () => this.#socket.destroy());
    this.#socket.once('close', cancel);
  }

  #destroy(): void {
    this.#state = 'closed';
    this.#socket.destroy();
  }

  /** A connection's code shares no state with the group, so the server can continue without it. */
  #crash(thrown: unknown): void {
    const { owner } = this.#context;
    if (owner === undefined) throw thrown;
    owner.crashed(this, thrown);
    this.#destroy();
  }
}
