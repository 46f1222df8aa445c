import type { OutgoingHttpHeaders } from 'node:http2';
import { performance } from 'node:perf_hooks';
import type { StatusObject } from '@grpc/grpc-js';
import { withoutRetry } from '../../../../common/grpc/pushback.ts';
import { SharedCapacity } from '../../../../common/scheduling/fair-share.ts';
import { Overload } from '../../../../common/scheduling/overload.ts';
import type { TurnQueues } from '../../../../common/scheduling/turn-queue.ts';
import type { Clock } from '../../../raft/clock/clock.ts';
import { trailersOf } from './call-status.ts';
import type { MethodRule } from './method-rules.ts';
import type { ServedCall } from './served-call.ts';
import { timeoutMsOf } from './timeout-header.ts';

/**
 * How many calls of an overloaded keyspace may be open while the event loop is never idle. Much of a
 * large call's work, such as applying it, waits in other queues than that of the turns.
 */
const OPEN_CALLS_MAX = 64;
/** With fewer waiting steps, a keyspace waits because of others, and rejecting its calls gains nothing. */
const STEPS_MIN = 32;
/** Exempt calls are admitted up to this number. */
const EXEMPT_CALLS_MAX = 512;
/** The longest that a call waits for its start in an overload. */
const BACKLOG_MS_MAX = 1_000;
/** The event loop is saturated if it has not been idle for this long. */
const SATURATED_MS = 20;

const OVERLOADED =
  'the group is overloaded, and the call was not applied; send fewer calls, or batch them';

export type OverloadDependencies = {
  readonly clock: Pick<Clock, 'now'>;
  /** Returns the status with which calls are rejected. */
  readonly overloadStatus: (reason: string) => StatusObject;
  /** Returns whether the leader, to which the call would be forwarded, is overloaded. */
  readonly isLeaderOverloaded?: ((call: ServedCall) => boolean) | undefined;
};

/** Rejects the new calls of a keyspace whose accepted calls wait too long. See docs/design/service.md#bounded-turns. */
export class OverloadGuard {
  rejectedCalls = 0;
  readonly #deps: OverloadDependencies;
  readonly #turns: TurnQueues;
  /** The whole response is prepared once, because rejecting must cost far less than serving. */
  readonly #rejection: OutgoingHttpHeaders;
  /** Has only the keyspaces that have had to wait recently. */
  readonly #overloads = new Map<string, Overload>();
  /** The open calls that were admitted during an overload. */
  readonly #openCalls = new SharedCapacity();
  /** The open calls that were admitted only because they are exempt. */
  readonly #exemptCalls = new SharedCapacity();
  /** The event loop's total idle time, and when it was seen to grow. */
  #idle = { totalMs: 0, at: 0 };

  constructor(turns: TurnQueues, deps: OverloadDependencies) {
    this.#turns = turns;
    this.#deps = deps;
    this.#rejection = trailersOf(withoutRetry(deps.overloadStatus(OVERLOADED)));
  }

  /** Returns whether a call may be served. Otherwise it ends the call. */
  admit(call: ServedCall, { inOverload, mayWait = false }: MethodRule): boolean {
    if (inOverload === undefined) return true;
    const { keyspace } = call;
    if (!this.#isOverloaded(call)) {
      const isLasting = this.#overloads.get(keyspace)?.isLasting === true;
      if (isLasting && !mayWait) countWhileOpen(this.#openCalls, call);
      return true;
    }
    if (inOverload === 'exempt' && this.#exemptCalls.of(keyspace) < EXEMPT_CALLS_MAX) {
      countWhileOpen(this.#exemptCalls, call);
      return true;
    }
    this.#reject(call);
    return false;
  }

  /**
   * Like `admit`, for a call that has waited for its start. The calls from before an overload was
   * recognized would otherwise be applied just too late, and delay the renewals behind them.
   */
  admitAfterWait(call: ServedCall, { inOverload }: MethodRule): boolean {
    if (inOverload !== 'reject' || this.#overloads.get(call.keyspace)?.isLasting !== true)
      return true;
    const timeoutMs = timeoutMsOf(call.headers) ?? Infinity;
    if (call.waitedMs <= Math.min(timeoutMs / 2, BACKLOG_MS_MAX)) return true;
    this.#reject(call);
    return false;
  }

  /** Call it periodically. */
  forgetCalmKeyspaces(): void {
    const now = this.#deps.clock.now();
    for (const [keyspace, overload] of this.#overloads) {
      if (overload.isCalm(now)) this.#overloads.delete(keyspace);
    }
  }

  #reject(call: ServedCall): void {
    this.rejectedCalls++;
    call.reportRejection('overload');
    call.stream.respond(this.#rejection, { endStream: true });
  }

  #isOverloaded(call: ServedCall): boolean {
    const { keyspace } = call;
    return this.#isBacklogged(keyspace) || this.#deps.isLeaderOverloaded?.(call) === true;
  }

  #isBacklogged(keyspace: string): boolean {
    const isModest = this.#turns.waitingSteps(keyspace) < STEPS_MIN;
    const waitMs = isModest ? 0 : this.#turns.waitMs(keyspace);
    if (waitMs > 0 && !this.#overloads.has(keyspace)) this.#overloads.set(keyspace, new Overload());
    const overload = this.#overloads.get(keyspace);
    if (overload === undefined) return false;
    const now = this.#deps.clock.now();
    const isFull =
      overload.isLasting &&
      this.#openCalls.of(keyspace) >= OPEN_CALLS_MAX &&
      this.#isSaturated(now);
    return overload.observe(isFull ? Infinity : waitMs, now);
  }

  /** Calls that wait for a disk or for other members leave the event loop idle. */
  #isSaturated(now: number): boolean {
    const totalMs = performance.nodeTiming.idleTime;
    if (totalMs > this.#idle.totalMs) this.#idle = { totalMs, at: now };
    return now - this.#idle.at > SATURATED_MS;
  }
}

function countWhileOpen(calls: SharedCapacity, { keyspace, stream }: ServedCall): void {
  calls.add(keyspace, 1);
  stream.once('close', () => calls.add(keyspace, -1));
}
