import { performance } from 'node:perf_hooks';
import type { RowOperation } from '../../common/counters/operation.ts';
import { extendOperations, settleOperations } from '../../common/counters/reservations.ts';
import { DONE } from '../../common/counters/results.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import type { PendingCall } from '../../common/session/batch.ts';
import { checkCallOptions, DIALECT, NO_OPTIONS, OPTION_NAMES } from '../api/arguments.ts';
import type { CallOptions } from '../api/call-types.ts';
import { checkNames } from '../api/option-names.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { clientFailure, errorOf } from '../errors/failure.ts';
import { warn } from '../errors/warning.ts';
import { errorOfResults, type ClientRequest } from '../pipeline/call.ts';
import { CANCELLED, type ClientRoute } from '../pipeline/client-route.ts';
import { traced } from '../tracing/spans.ts';
import { waitFor, type WaitEnd } from '../waiting/wait-for.ts';
import {
  lateCharge,
  settledAmounts,
  settlementText,
  spentAmounts,
  type Amounts,
  type Holding,
} from './amounts.ts';
import { delayProcessEnd, onProcessEnd } from './process-end.ts';
import type { Settlements } from './settlements.ts';

export type BillDependencies = {
  readonly route: Pick<ClientRoute, 'check' | 'timeout'> & {
    readonly sender: Pick<ClientRoute['sender'], 'enqueue' | 'cancel'>;
  };
  readonly settlements: Settlements;
  /** How long a caller waits by default, in milliseconds. */
  readonly timeoutMs: number;
};

export type BillTerms = Holding & {
  /** The caller has chosen the ID, and may reserve with it again. */
  readonly mayReuseId?: boolean | undefined;
  /** A lock has no usage to lose. */
  readonly isLock?: boolean | undefined;
};

type Settlement = {
  readonly amounts: readonly bigint[];
  /** Infinity if it continues after its caller has left. */
  readonly deadline: number;
  /** Only a caller of `settle` who still waits learns the result. */
  state: 'awaited' | 'released' | 'postponed';
};

type Started = { readonly settlement: Settlement; readonly result: Promise<boolean> };

/** A healthy group answers within this time. */
const HEALTHY_MS_MAX = 2_000;
const PROCESS_ENDS = clientFailure('closed', 'the process is ending');

const ABANDONMENTS: Partial<Record<AtomicError['code'], string>> = {
  timeout: 'the group has not answered in time',
  tlsFailed: 'TLS has failed at the servers',
  cancelled: 'its caller has cancelled or replaced it',
};

/**
 * The usage of one reservation, and its way to the group. It is charged at most once, and otherwise
 * reported. The Go and Python clients follow the same rules:
 *
 * 1. The bill has the amounts of `settle`, or else the sum of `spend`, or else 0.
 * 2. It is resent under its first write ID until the servers answer, in a session that carries no
 *    new work. Only a lost session or lineage leaves doubt.
 * 3. After `spend`, a late charge follows if the servers definitely report that the settlement
 *    charged nothing, the TTL can have ended by the client's clock, and the lineage is unchanged. In
 *    any other doubt the client adds nothing, and warns.
 * 4. The late charge is one transaction of adds, without the maximum and with the TTLs of the holds.
 *    With `keepOnExpiry`, it adds only what exceeds the estimate. It is resent as the settlement is.
 *
 * An ID that the caller has chosen may be reserved again, and a late settlement would end the new
 * reservation. Such a settlement therefore continues in the background only after `spend`.
 */
export class Bill {
  readonly #deps: BillDependencies;
  readonly #terms: BillTerms;
  readonly #mayHaveExpired: () => boolean;
  readonly #lineageChanges: number;
  #spent: readonly bigint[] | undefined;
  /** What `release` settles. It is undefined until the holder begins to end the reservation. */
  #owed: Amounts | undefined;
  /** What `release` settles without `spend` or a valid `settle`. */
  #substitute: Amounts = 0n;
  #unwatchProcess: (() => void) | undefined;
  /** It stays once the group has answered, so a repeat is not sent: the ID may be in use again. */
  #started: Started | undefined;
  /** The latest write of `#started`. */
  #call: PendingCall | undefined;
  /** Resolves when the earlier callers have left. */
  #callers: Promise<unknown> | undefined;
  /** Set once the group has reported that the reservation no longer exists. */
  #end: 'settled' | 'mayHaveExpired' | 'endedByOther' | undefined;
  /** The error of a write that may have charged the usage, and whose result is lost. */
  #doubt: AtomicError | undefined;

  /** @param mayHaveExpired - whether the TTL can have ended by now. */
  constructor(deps: BillDependencies, terms: BillTerms, mayHaveExpired: () => boolean) {
    this.#deps = deps;
    this.#terms = terms;
    this.#mayHaveExpired = mayHaveExpired;
    this.#lineageChanges = deps.settlements.lineageChanges;
  }

  /** Whether the holder can still `spend`. */
  get isOpen(): boolean {
    return this.#owed === undefined;
  }

  /** Whether the group is known to no longer have the reservation. */
  get hasEnded(): boolean {
    return this.#end !== undefined;
  }

  /** A late settlement could end the ID's next reservation. Only usage is worth that risk. */
  get #mayContinue(): boolean {
    return this.#terms.mayReuseId !== true || this.#spent !== undefined;
  }

  /** Records that the group has not found the reservation. */
  recordAbsence(): void {
    this.#end ??= this.#mayHaveExpired() ? 'mayHaveExpired' : 'endedByOther';
  }

  /** See `Reservation.spend`. */
  spend(amounts: Amounts): void {
    this.#spent = spentAmounts(this.#terms, this.#spent, amounts);
    this.#deps.settlements.unsettled.add(this);
    this.#unwatchProcess ??= onProcessEnd(() => void this.release());
  }

  /** See `Reservation.settle`. */
  settle(amounts: Amounts, options: CallOptions): Promise<boolean> {
    const settled = this.#settle(amounts, options, 'awaited');
    this.#callers = Promise.allSettled([this.#callers, settled]).then(() => undefined);
    return settled;
  }

  /** See `Reservation.release`. */
  async release(): Promise<void> {
    this.#owed ??= this.#spent ?? this.#substitute;
    const settle = (): Promise<unknown> =>
      this.#settle(this.#owed ?? 0n, NO_OPTIONS, 'released').catch(() => undefined);
    // The previous call may still fail, and must not be overtaken.
    this.#callers = this.#callers?.then(settle) ?? settle();
    await this.#callers;
  }

  async #settle(
    given: Amounts,
    options: CallOptions,
    state: Settlement['state'],
  ): Promise<boolean> {
    // If the amounts are invalid, the cost is not known, and the estimate is the best substitute.
    this.#substitute = this.#terms.holds.map(({ amount }) => amount);
    const amounts = settledAmounts(this.#terms, given);
    this.#owed = amounts;
    checkNames('options', options, OPTION_NAMES.call);
    checkCallOptions(options);
    const { timeoutMs = this.#deps.timeoutMs, signal } = options;
    const isSame = ({ settlement }: Started): boolean =>
      settlement.amounts.join() === amounts.join();
    if (this.#started !== undefined && !isSame(this.#started)) await this.#withdraw(this.#started);
    if (signal?.aborted === true && this.#started === undefined && !this.#mayContinue)
      throw errorOf(CANCELLED);
    const started = (this.#started ??= this.#start(amounts, timeoutMs, state));
    const wait = (): Promise<boolean> =>
      waitFor(started.result, { timeoutMs, signal }, (end) => this.#giveUp(started, end));
    return (await (this.hasEnded ? wait() : traced('settle', wait))) && isSame(started);
  }

  /** Makes way for other amounts, if the settlement is postponed and cannot have been applied. */
  async #withdraw({ settlement, result }: Started): Promise<void> {
    const call = this.#call;
    if (settlement.state !== 'postponed' || this.hasEnded) return;
    if (call === undefined || call.batch.mayBeApplied) return;
    this.#deps.route.sender.cancel(call, CANCELLED);
    await result.catch(() => undefined);
  }

  #start(amounts: readonly bigint[], timeoutMs: number, state: Settlement['state']): Started {
    const deadline = this.#mayContinue ? Infinity : performance.now() + timeoutMs;
    const settlement = { amounts, deadline, state };
    const result = this.#run(settlement).catch((error: unknown) => {
      if (error instanceof AtomicError) this.#recordFailure(settlement, error);
      throw error;
    });
    this.#deps.settlements.unsettled.delete(this);
    this.#unwatchProcess?.();
    this.#deps.settlements.add(this.#terms.id, result);
    return { settlement, result };
  }

  /** Returns the error for a caller who leaves, unless the settlement ends too and has its own. */
  #giveUp({ settlement, result }: Started, end: WaitEnd): AtomicError | undefined {
    const { route, settlements } = this.#deps;
    const call = this.#call;
    if (call === undefined) return undefined;
    const cause = end === 'timeout' ? route.timeout(call.batch) : CANCELLED;
    // The session's window bounds the writes that may have been applied.
    const hasRoom =
      settlement.state === 'postponed' || call.batch.mayBeApplied || !settlements.isFull;
    if (settlement.deadline !== Infinity || !hasRoom) {
      route.sender.cancel(call, cause);
      return undefined;
    }
    settlement.state = 'postponed';
    if (settlements.postpone(result)) void this.#follow({ settlement, result }, end);
    const message = `the settlement continues in the background: ${cause.message}`;
    return errorOf({ ...cause, outcome: 'unknown', message });
  }

  /** Follows a postponed settlement until it ends. */
  async #follow({ settlement, result }: Started, end: WaitEnd): Promise<void> {
    const report = (): void => {
      this.#warn(settlement, 'is postponed; the client keeps trying until it is closed');
    };
    if (end === 'timeout') report();
    // A caller who hangs up says nothing about the group.
    const timer = end === 'cancelled' ? setTimeout(report, HEALTHY_MS_MAX).unref() : undefined;
    const { isLock, keepOnExpiry } = this.#terms;
    // Otherwise the expiry has the same effect.
    if (isLock !== true && (keepOnExpiry === true || settlement.amounts.some(Boolean))) {
      void delayProcessEnd(result, () => {
        if (this.#call !== undefined) this.#deps.route.sender.cancel(this.#call, PROCESS_ENDS);
      });
    }
    await Promise.allSettled([result]);
    clearTimeout(timer);
  }

  async #run(settlement: Settlement): Promise<boolean> {
    const earlierDoubt = this.#doubt;
    if (!this.hasEnded && (await this.#sendSettlement(settlement))) {
      this.#end = 'settled';
      return true;
    }
    this.recordAbsence();
    if (this.#terms.isLock === true || settlement.amounts.every((amount) => amount === 0n))
      return false;
    if (this.#doubt !== undefined && this.#doubt !== earlierDoubt) throw this.#doubt;
    const doubt = this.#causeOfDoubt();
    if (doubt !== undefined) this.#warn(settlement, `is in doubt, because ${doubt}`);
    else if (this.#spent !== undefined) return this.#chargeLate(settlement);
    else if (settlement.state !== 'awaited')
      this.#warn(settlement, 'was dropped, because the reservation had expired or ended');
    return false;
  }

  /** Returns why a settlement that has not found its reservation may have been charged all the same. */
  #causeOfDoubt(): string | undefined {
    if (this.#doubt !== undefined) return 'an earlier attempt may have charged it';
    if (this.#spent === undefined) return undefined;
    if (this.#deps.settlements.lineageChanges !== this.#lineageChanges)
      return 'the group has been recovered since the reservation was made';
    return this.#end === 'endedByOther' ? 'the reservation has ended before its TTL' : undefined;
  }

  /** Unlike an add, a settlement can be repeated in another session, because it ends its reservation. */
  async #sendSettlement({ amounts, deadline }: Settlement): Promise<boolean> {
    for (;;) {
      try {
        return await this.#send(this.#requestOf(amounts, deadline), deadline);
      } catch (error) {
        if (!(error instanceof AtomicError) || error.code !== 'sessionExpired') throw error;
        if (error.outcome === 'unknown') this.#doubt = error;
      }
    }
  }

  #requestOf(amounts: readonly bigint[], deadline: number): ClientRequest<RowOperation> {
    const { id, mayReuseId } = this.#terms;
    const operations = settleOperations(id, amounts, DIALECT);
    if (mayReuseId !== true || this.#spent === undefined || this.#doubt !== undefined)
      return { operations, path: deadline === Infinity ? 'endlessWrite' : 'write' };
    // The group would take this for a repeat if another holder of the ID has settled equal amounts.
    // An extension succeeds only while the reservation exists.
    const ifLive = [...extendOperations(id, 1, DIALECT), ...operations];
    return { operations: ifLive, path: 'write', transaction: true, method: 'settle' };
  }

  async #chargeLate({ amounts }: Settlement): Promise<boolean> {
    const operations = lateCharge(this.#terms, amounts);
    if (operations.length === 0) return true;
    return this.#send({ operations, path: 'write', transaction: true, method: 'settle' }, Infinity);
  }

  /** Resends a write under one write ID until `deadline`. Returns whether it was applied. */
  #send(request: ClientRequest<RowOperation>, deadline: number): Promise<boolean> {
    const { route } = this.#deps;
    return new Promise((resolve, reject) => {
      // No caller could repeat the write, so a full queue admits it.
      const rejection = route.check(undefined, true);
      if (rejection !== undefined) throw errorOf(rejection);
      this.#call = route.sender.enqueue({
        path: request.path,
        rows: encodeRows(request.operations),
        transaction: request.transaction,
        deadline,
        succeeded: (results, _position, at) => {
          this.#call = undefined;
          const error = errorOfResults(request, results, at);
          if (error === undefined) resolve(results.statuses[at] === DONE);
          else reject(error);
        },
        failed: (failure) => {
          this.#call = undefined;
          reject(errorOf(failure));
        },
      });
    });
  }

  #recordFailure(settlement: Settlement, error: AtomicError): void {
    // After `closed`, a repeat would only report the same loss again.
    if (!this.hasEnded && error.code !== 'closed') this.#started = undefined;
    if (error.outcome === 'unknown') this.#doubt = error;
    const cause = error.code === 'closed' ? error.message : ABANDONMENTS[error.code];
    if (this.#doubt !== undefined)
      this.#warn(settlement, `is in doubt, because ${cause ?? 'its result is not known'}`);
    else if (cause !== undefined) this.#warn(settlement, `was dropped, because ${cause}`);
    else this.#warn(settlement, `was rejected: ${error.message}`);
  }

  #warn({ amounts }: Settlement, text: string): void {
    const { id, isLock } = this.#terms;
    const subject = isLock
      ? `the unlock of ${JSON.stringify(id)}`
      : settlementText(this.#terms, amounts);
    warn(`${subject} ${text}`);
  }
}
