import { DONE } from '../../../common/counters/results.ts';
import type { Clock } from '../../raft/index.ts';
import { outcomeOfLock, type CallOutcome } from '../calls/outcome.ts';
import { LockWait } from '../resources/lock-wait.ts';
import type { PendingLock } from './commands/command.ts';
import type { Submission, SubmissionOwner } from './submission.ts';

export type LockWaitsOwner = Pick<
  SubmissionOwner,
  'commands' | 'server' | 'recordSuccess' | 'complete'
> & {
  /** Lets a connection that is closing end the new wait. */
  waitBegan(): void;
  waitEnded(): void;
};

/** Runs the waits of one connection for locks, one at a time, and shortens those that delay other commands. */
export class LockWaits {
  /** The wait in progress. */
  current: LockWait | undefined;
  /** Makes that wait end early, because more input has arrived. It is undefined if the wait ends soon enough. */
  yieldToInput: (() => void) | undefined;
  readonly #owner: LockWaitsOwner;
  readonly #submission: Submission;
  readonly #clock: Clock;

  constructor(owner: LockWaitsOwner, submission: Submission, clock: Clock) {
    this.#owner = owner;
    this.#submission = submission;
    this.#clock = clock;
  }

  /** Returns for how long the first queued command may still wait. */
  waitMsMax(hasCommandsBehind: boolean): number {
    const { interpreter, arrivedAt } = this.#owner.commands;
    return Math.max(0, interpreter.waits.endOf(arrivedAt, hasCommandsBehind) - this.#now());
  }

  async run(pending: PendingLock, deadline: number): Promise<void> {
    const { lock: request, reply } = pending;
    const clock = this.#clock;
    const submission = this.#submission;
    const wait = (this.current = new LockWait());
    this.#owner.waitBegan();
    let { waitMs } = pending;
    if (pending.yields === true || this.#owner.commands.hasUndecodedInput) {
      waitMs = Math.min(waitMs, this.waitMsMax(true));
    } else if (waitMs > 0) {
      this.yieldToInput = () => {
        this.yieldToInput = undefined;
        clock.after(this.waitMsMax(true), wait.stopWaiting);
      };
    }
    const terms = { request, waitMs, deadline: deadline + waitMs, arrival: submission.arrival };
    const { counts } = this.#owner.server();
    counts.blockedConnections++;
    submission.report?.beginWait();
    const result = await wait.run(submission.sender(), clock, terms);
    counts.blockedConnections--;
    const hasEndedEarly = waitMs < pending.waitMs || wait.isCutShort;
    this.#endWaitReport(request, outcomeOfLock(result), hasEndedEarly);
    this.current = this.yieldToInput = undefined;
    this.#owner.waitEnded();
    if ('outcome' in result) {
      submission.failed(result);
      return;
    }
    if (result.status === DONE) this.#owner.commands.interpreter.waits.granted(this.#now());
    this.#owner.commands.advance();
    this.#owner.recordSuccess(1);
    this.#owner.complete(() => reply(result));
  }

  #endWaitReport(lock: PendingLock['lock'], outcome: CallOutcome, hasEndedEarly: boolean): void {
    const submission = this.#submission;
    submission.report?.endWait();
    if (outcome === 'denied' && hasEndedEarly && !submission.admitsWait(lock.name, lock.database))
      submission.omitFromReport();
    submission.endReport(outcome);
  }

  #now(): number {
    return Math.floor(this.#clock.now());
  }
}
