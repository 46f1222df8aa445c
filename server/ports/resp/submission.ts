import type { SharedArrival } from '../../../common/counters/arrivals.ts';
import {
  DEADLINE_PASSED,
  SLOW_GROUP,
  STOPPING,
  isSlowness,
  notProposed,
  type Failure,
} from '../../../common/counters/failure.ts';
import type { ResultColumns } from '../../../common/counters/results.ts';
import { permits, type Grant } from '../access/identity.ts';
import type { SingleCall } from '../calls/call-report.ts';
import type { CallOutcome } from '../calls/outcome.ts';
import { Backlog, COMMAND_TIMEOUT_MS } from './backlog.ts';
import { CommandBatch, failureReply, type PendingRows } from './command-batch.ts';
import type { CommandReader } from './command-reader.ts';
import { CommandReport, singleCallOf } from './command-report.ts';
import { needsUpgrade, type PendingLock, type Scan, type ServerFacts } from './commands/command.ts';
import type { ConnectionContext, KeyspaceSender } from './connection-context.ts';
import type { Pending } from './interpreter.ts';
import type { PendingStep } from './procedures/pending-step.ts';
import { Procedure } from './procedures/procedure.ts';
import type { Reply } from './protocol/reply.ts';
import { RowsBackoff, fitsProcedure } from './rows-backoff.ts';

/** What a submission needs of its connection. */
export type SubmissionOwner = {
  readonly host: string;
  /** The commands that wait. The connection replaces the reader when it discards its input. */
  readonly commands: CommandReader;
  /** When input last arrived. Unlike the other times, it has a fraction, which latencies need. */
  readonly receivedAt: number;
  readonly server: () => ServerFacts;
  /** @throws TypeError without a login, before which the interpreter decodes no command on the counters. */
  identity(): Grant;
  /** Returns the deadline of a command, by default of the first queued one. */
  deadline(arrivedAt?: number): number;
  recordSuccess(operations: number): void;
  waitForLock(pending: PendingLock, deadline: number): void;
  /** Ends the work in flight with its replies. It does not throw, because a caller completes many connections. */
  complete(replies: () => Reply): void;
  /** Schedules the next step, without replies. */
  proceed(): void;
};

type Work = CommandBatch | Procedure | Scan | PendingLock;

type Forming<Command> = { readonly isOpen: boolean; add(command: Command): void };

/** With more operations waiting at the sender, the connections divide as many again among them. */
const OVERLOAD_OPERATIONS = 4_096;
/** The least share of a connection. The sender always admits a batch of this size. */
export const CONTENDED_BATCH_SIZE = 16;

const READ_ONLY = notProposed({
  code: 'denied',
  reason: 'EACCES',
  message: 'this user may not write',
});
const TOO_LATE: Failure = {
  ...DEADLINE_PASSED,
  message: `too little time was left after the earlier commands of this connection (${SLOW_GROUP})`,
};

function joinsProcedure(next: Exclude<Pending, Reply> | undefined): next is PendingStep {
  return next?.type === 'step' && next.startsProcedure !== true;
}

/** Forms the batches of one connection, sends one at a time to the group, and turns results into replies. */
export class Submission {
  readonly #owner: SubmissionOwner;
  readonly #context: ConnectionContext;
  readonly #rowsBackoff = new RowsBackoff();
  readonly #backlog = new Backlog();
  /** The commands in flight, or those of a procedure that the leader has left for another attempt. */
  #batch: CommandBatch | Procedure | undefined;
  /** Dates the work in flight for all its attempts, so that a later unlock cancels its locks. */
  arrival: SharedArrival = {};
  /** When the batch in flight, or its barrier, was handed to the sender. */
  #submittedAt = 0;
  /** The report of the work in flight, and that work unless it is a batch. */
  report: CommandReport | undefined;
  #singleCall: SingleCall | undefined;
  /** A write of this sender has an unknown outcome, and could still apply after a later command. */
  #barrierSender: KeyspaceSender | undefined;
  /** Later commands are rejected, because the server is about to stop. */
  #executesUntil = Infinity;

  constructor(owner: SubmissionOwner, context: ConnectionContext) {
    this.#owner = owner;
    this.#context = context;
  }

  /** The memory of the batch. */
  get bytes(): number {
    return this.#batch?.bytes ?? 0;
  }

  get hasBatch(): boolean {
    return this.#batch !== undefined;
  }

  /** Rejects the commands that start after `delayMs` as not applied. */
  stopAfter(delayMs: number): void {
    this.#executesUntil = Math.min(this.#executesUntil, this.#now() + delayMs);
  }

  /** A batch ends once it has this many commands or operations. */
  batchSize(): number {
    const { turns } = this.#context;
    const sender = this.sender();
    const isContended =
      sender.operations.forming > OVERLOAD_OPERATIONS ||
      turns.hasLargeInputs(this.#owner.identity().keyspace);
    const size = Math.floor(sender.batchOperationsMax / 2);
    if (!isContended) return size;
    // The same connections come last in each round. With less than their share, they would time out.
    const share = Math.floor(OVERLOAD_OPERATIONS / this.#owner.server().counts.openConnections);
    return Math.min(size, Math.max(CONTENDED_BATCH_SIZE, share));
  }

  sender(): KeyspaceSender {
    return this.#context.senderOf(this.#owner.identity().keyspace);
  }

  /** Submits what is left of the last batch. Call it only if `hasBatch`. */
  resume(): void {
    const batch = this.#batch;
    if (batch !== undefined) this.#submit(batch, this.#owner.deadline(batch.arrivedAt));
  }

  /** Submits `first`, and the following commands that fit a batch of this `size`. */
  start(first: PendingRows | PendingStep | Scan | PendingLock, size: number): void {
    this.arrival = {};
    if (first.type === 'rows') this.#execute(first, size);
    else if (first.type === 'step') this.#evaluate(first);
    else this.#submit(first, this.#owner.deadline());
  }

  /** Takes the following commands too, as far as they can share the batch. */
  #execute(first: PendingRows, size: number): void {
    const deadline = this.#owner.deadline();
    const { interpreter, arrivedAt } = this.#owner.commands;
    const batch = (this.#batch = new CommandBatch(interpreter.rows, arrivedAt, size));
    let next: Pending | undefined = first;
    while (typeof next === 'string' || next?.type === 'rows')
      next = this.#take(next, batch, deadline);
    batch.seal();
    // The commands were checked by their traits. This stops one whose traits are wrong.
    if (batch.rows.hasWrites && !permits(this.#owner.identity(), 'write')) {
      this.#startReport(batch, deadline);
      this.failed(READ_ONLY);
      return;
    }
    // While commits are slow, commands and the scripts behind them cannot afford one commit each.
    if (joinsProcedure(next) && this.#backlog.hasWaited(deadline) && fitsProcedure(batch)) {
      this.#evaluate(next, deadline, batch.moveTo(this.#newProcedure(arrivedAt)));
      return;
    }
    // A batch that needs an upgrade would fail as a whole. In a procedure, each command fails alone.
    if (needsUpgrade(interpreter) || batch.mayDenyOwnLock() || this.#rowsBackoff.skip(batch))
      this.#batch = batch.moveTo(this.#newProcedure(arrivedAt));
    this.#submit(this.#batch, deadline);
  }

  /** Takes the following commands too, so that a pipeline does not wait for one commit each. */
  #evaluate(
    first: PendingStep,
    deadline = this.#owner.deadline(),
    batch = this.#newProcedure(this.#owner.commands.arrivedAt),
  ): void {
    this.#batch = batch;
    let next = this.#take(first, batch, deadline);
    while (typeof next === 'string' || joinsProcedure(next))
      next = this.#take(next, batch, deadline);
    this.#submit(batch, deadline);
  }

  #newProcedure(arrivedAt: number): Procedure {
    return new Procedure(
      arrivedAt,
      this.#owner.commands.interpreter.server.scripts,
      this.#owner.identity(),
    );
  }

  /** Moves the first command to a batch, and returns the next one if the batch is still open for it. */
  #take<Each>(command: Each, batch: Forming<Each>, deadline: number): Pending | undefined {
    batch.add(command);
    this.#owner.commands.advance();
    if (this.#owner.commands.isEmpty || !batch.isOpen) return undefined;
    return this.#owner.commands.peek(
      this.#backlog.arrivalMax(deadline),
      batch instanceof Procedure,
    );
  }

  /** Latency starts with the timeout, so it omits the time behind a lock or unread replies. */
  #startReport(work: Work, deadline: number): void {
    const wholeMs = deadline - COMMAND_TIMEOUT_MS;
    const startedAt =
      Math.floor(this.#owner.receivedAt) === wholeMs ? this.#owner.receivedAt : wholeMs;
    this.report = new CommandReport(
      this.#context,
      this.#owner.identity(),
      this.#owner.host,
      startedAt,
    );
    this.report.admitsWait = this.admitsWait;
    this.#singleCall = 'type' in work ? singleCallOf(work) : undefined;
  }

  /** Ends the report, in which a batch has its commands by now. `outcome` is that of other work. */
  endReport(outcome: CallOutcome = 'ok'): void {
    if (this.#singleCall === undefined) this.report?.end();
    else this.report?.endWith(this.#singleCall, outcome);
    this.report = this.#singleCall = undefined;
  }

  /** Leaves the work in flight out of its report, unless it is a batch. */
  omitFromReport(): void {
    this.#singleCall = undefined;
  }

  #submit(work: Work, deadline: number): void {
    this.#startReport(work, deadline);
    this.#submittedAt = this.#now();
    const failed = this.failed;
    if (work === this.#batch && this.#backlog.sheds(deadline)) {
      failed(TOO_LATE);
    } else if (this.#submittedAt >= this.#executesUntil) {
      failed(STOPPING);
    } else if (this.#barrierSender !== undefined) {
      this.#submitAfterBarrier(this.#barrierSender, work, deadline);
    } else if (work instanceof CommandBatch) {
      // Without --raft-enable-leader-lease, a lease read uses ReadIndex. The reads of a batch with
      // writes also go through the log, which keeps them in order.
      const { rows } = work;
      const path = rows.hasWrites ? 'write' : 'leaseWithTexts';
      this.sender().enqueue({
        path,
        rows,
        arrival: this.arrival,
        deadline,
        isPinned: true,
        succeeded: this.#onResults,
        failed,
      });
    } else if (work instanceof Procedure) {
      const procedure = work.pendingSteps();
      this.sender().evaluate({
        procedure,
        arrival: this.arrival,
        deadline,
        isPinned: true,
        succeeded: this.#onOutput,
        failed,
      });
    } else if (work.type === 'lock') {
      this.#owner.waitForLock(work, deadline);
    } else {
      this.#scan(work, deadline);
    }
  }

  #endRoundTrip(hasTimedOut = false): void {
    this.#backlog.record(this.#submittedAt, this.#now(), this.#owner.receivedAt, hasTimedOut);
  }

  readonly #onResults = (columns: ResultColumns, _position: unknown, at: number): void => {
    const batch = this.#batch;
    if (!(batch instanceof CommandBatch)) return;
    this.#endRoundTrip();
    if (batch.needsProcedure(columns, at)) {
      this.#rowsBackoff.failed(batch);
      this.#batch = batch.moveTo(this.#newProcedure(batch.arrivedAt));
      this.#owner.proceed();
      return;
    }
    this.#batch = undefined;
    this.#rowsBackoff.succeeded(batch);
    this.#owner.recordSuccess(batch.operations);
    this.#owner.complete(() => batch.takeReplies(columns, at, this.report));
  };

  readonly #onOutput = (output: Uint8Array): void => {
    const batch = this.#batch;
    if (!(batch instanceof Procedure)) return;
    this.#endRoundTrip();
    this.#owner.complete(() => {
      const { operations } = batch;
      const replies = batch.takeReplies(output, this.report);
      if (batch.operations === 0) this.#batch = undefined;
      if (batch.operations < operations) this.#owner.recordSuccess(operations - batch.operations);
      // The remaining commands come after that unlock, which must not cancel them.
      if (batch.followsUnlock) this.arrival = {};
      return replies;
    });
  };

  /** Without a batch, the failure is that of SCAN or of a wait for a lock. */
  readonly failed = (failure: Failure): void => {
    const reply = failureReply(failure);
    const batch = this.#batch;
    const isUnknown = failure.outcome === 'unknown';
    this.#batch = undefined;
    if (batch !== undefined && isSlowness(failure)) this.#endRoundTrip(true);
    if (isUnknown && batch !== undefined) this.#barrierSender = this.sender();
    this.#context.stats.operations[isUnknown ? 'unknown' : 'not_applied'] += batch?.operations ?? 0;
    const outcome = this.#context.calls.recordFailure(failure);
    if (batch === undefined) {
      this.endReport(outcome);
      this.#owner.commands.advance();
    } else if (this.report !== undefined) {
      this.report.failure = outcome;
    }
    this.#owner.complete(() => batch?.failureReplies(reply, this.report) ?? reply);
  };

  #scan(scan: Scan, deadline: number): void {
    this.sender().list({
      ...scan,
      deadline,
      isPinned: true,
      succeeded: (page) => {
        this.#owner.commands.advance();
        this.#owner.complete(() => scan.reply(page));
      },
      failed: this.failed,
    });
  }

  readonly admitsWait = (lock: string, database: number): boolean =>
    this.#owner.commands.interpreter.waits.admitsReport(lock, database, this.#now());

  /** Waits until no earlier write of this connection can still be applied. */
  #submitAfterBarrier(sender: KeyspaceSender, work: Work, deadline: number): void {
    sender.enqueue({
      path: 'barrier',
      arrival: this.arrival,
      deadline,
      isPinned: true,
      succeeded: () => {
        this.#barrierSender = undefined;
        this.#endRoundTrip();
        this.#submit(work, deadline);
      },
      failed: (failure) => {
        const cause = isSlowness(failure)
          ? SLOW_GROUP
          : `the group does not accept writes (${failure.reason})`;
        const message =
          'the outcome of an earlier write on this connection is still unknown, because ' +
          `${cause}; try again later, or read on a new connection`;
        this.failed({ ...failure, outcome: 'notProposed', message });
      },
    });
  }

  /** Whole milliseconds, because V8 stores each fraction in an object of its own. */
  #now(): number {
    return Math.floor(this.#context.clock.now());
  }
}
