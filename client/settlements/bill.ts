import { performance } from 'node:perf_hooks';
import type { RowOperation } from '../../common/counters/operation.ts';
import { settleOperations } from '../../common/counters/reservations.ts';
import { DONE, type ResultColumns } from '../../common/counters/results.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import type { PendingCall } from '../../common/session/batch.ts';
import {
  checkCallOptions,
  DIALECT,
  NO_OPTIONS,
  objectOperation,
  OPTION_NAMES,
} from '../api/arguments.ts';
import type { CallOptions } from '../api/call-types.ts';
import { checkNames, invalidArgument } from '../api/option-names.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { clientFailure, errorOf } from '../errors/failure.ts';
import { warn } from '../errors/warning.ts';
import { errorOfResults, type ClientRequest } from '../pipeline/call.ts';
import { CANCELLED, type ClientRoute } from '../pipeline/client-route.ts';
import { traced } from '../tracing/spans.ts';
import { waitFor, type WaitEnd } from '../waiting/wait-for.ts';
import {
  settledAmounts,
  settlementText,
  spentAmounts,
  unchargedAmounts,
  type Amounts,
  type Holding,
} from './amounts.ts';
import { delayProcessEnd, onProcessEnd, onProcessExit } from '../process/process-end.ts';
import type { Settlements } from './settlements.ts';
import { Usage } from './usage.ts';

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

/** What a bill asks and tells the holder of its reservation. */
type Lease = {
  /** Whether the TTL can have ended by now. */
  readonly mayHaveExpired: () => boolean;
  /** Runs if a report of usage finds the reservation gone. */
  readonly onGone?: () => void;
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
 * 1. The bill has the amounts of `settle`, or else the sum of `spend`, or else 0. Until it is
 *    settled, usage-reporter.ts has the group record that sum, which an expiry then charges.
 * 2. It is resent under its first write ID until the servers answer, in a session that carries no
 *    new work. Only a lost session or lineage leaves doubt.
 * 3. After `spend`, a late charge follows if the servers definitely report that the settlement
 *    charged nothing, the TTL can have ended by the client's clock, and the lineage is unchanged. In
 *    any other doubt the client adds nothing, and warns.
 * 4. The late charge adds to each key what the expiry has not charged, without the maximum and with
 *    the TTL of the hold. It waits for the last report, and takes one that is in doubt as recorded.
 *    It refunds nothing, each key succeeds or fails alone, and it is resent as the settlement is.
 *
 * An ID that the caller has chosen may be reserved again, and a late settlement would end the new
 * reservation. Such a settlement therefore does not continue in the background. Two callers can also
 * hold that ID at once, and only one of them can settle, so it accepts no `spend`.
 */
export class Bill {
  readonly #deps: BillDependencies;
  readonly #terms: BillTerms;
  readonly #lease: Lease;
  readonly #lineageChanges: number;
  /** Undefined until the first `spend`. */
  #usage: Usage | undefined;
  /** The positions of the keys that a late charge has left nothing to add to. */
  #chargedKeys: Set<number> | undefined;
  /** What `release` settles. It is undefined until the holder begins to end the reservation. */
  #owed: Amounts | undefined;
  /** What `release` settles without `spend` or a valid `settle`. */
  #substitute: Amounts = 0n;
  /** Whether `#owed` comes from the holder's `settle`. */
  #hasCost = false;
  /** Stops reporting the usage, and watching for the end of the client or the process. */
  #endUsage: (() => void) | undefined;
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

  constructor(deps: BillDependencies, terms: BillTerms, lease: Lease) {
    this.#deps = deps;
    this.#terms = terms;
    this.#lease = lease;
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

  /** A late settlement could end the ID's next reservation. */
  get #mayContinue(): boolean {
    return this.#terms.mayReuseId !== true;
  }

  /** Records that the group has not found the reservation. */
  recordAbsence(): void {
    this.#end ??= this.#lease.mayHaveExpired() ? 'mayHaveExpired' : 'endedByOther';
  }

  /** See `Reservation.spend`. */
  spend(amounts: Amounts): void {
    if (this.#terms.mayReuseId === true) {
      const cause = 'two callers can hold the same `id`, and one would lose its usage';
      throw invalidArgument('spend', `${cause}; reserve without \`id\`, or only call settle`);
    }
    const totals = spentAmounts(this.#terms, this.#usage?.totals, amounts);
    (this.#usage ??= this.#beginUsage()).raiseTo(totals);
  }

  #beginUsage(): Usage {
    const { settlements } = this.#deps;
    const usage = new Usage(this.#terms.id, this.#terms.holds.length, () => {
      // The holder's own settlement can overtake a report.
      if (!this.isOpen) return;
      this.recordAbsence();
      this.#lease.onGone?.();
    });
    const link = settlements.unsettled.add(this);
    settlements.reporter.add(usage);
    const unwatchProcess = onProcessEnd(() => void this.release());
    const unwatchExit = onProcessExit(() => {
      if (usage.totals.every((total, at) => total === usage.recorded[at])) return;
      this.#warn({ amounts: usage.totals }, 'was dropped, because the process is exiting');
    });
    this.#endUsage = () => {
      settlements.unsettled.remove(link);
      settlements.reporter.delete(usage);
      unwatchProcess();
      unwatchExit();
    };
    return usage;
  }

  /** See `Reservation.settle`. */
  settle(amounts: Amounts, options: CallOptions): Promise<boolean> {
    const settled = this.#settle(amounts, options, 'awaited');
    const earlier = this.#callers;
    const afterEarlier = (): unknown => earlier;
    this.#callers = settled.then(afterEarlier, afterEarlier);
    return settled;
  }

  /** See `Reservation.release`. */
  async release(): Promise<void> {
    this.#owed ??= this.#usage?.totals ?? this.#substitute;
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
    this.#hasCost ||= state === 'awaited';
    checkNames('options', options, OPTION_NAMES.call);
    checkCallOptions(options);
    const { timeoutMs = this.#deps.timeoutMs, signal } = options;
    const isSame = ({ settlement }: Started): boolean =>
      settlement.amounts === amounts || settlement.amounts.join() === amounts.join();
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
    this.#endUsage?.();
    this.#deps.settlements.add(this.#terms.id, result);
    if (this.#hasStake(settlement)) this.#guard({ settlement, result });
    return { settlement, result };
  }

  /** Whether the settlement charges anything, or the expiry does after `spend`. */
  #hasAmounts({ amounts }: Settlement): boolean {
    if (amounts.some(Boolean)) return true;
    if (this.#usage === undefined) return false;
    return this.#terms.keepOnExpiry === true || this.#usage.assumed.some(Boolean);
  }

  /** Whether the expiry could charge something other than the settlement does. */
  #hasStake(settlement: Settlement): boolean {
    const { isLock, keepOnExpiry } = this.#terms;
    return isLock !== true && (keepOnExpiry === true || this.#hasAmounts(settlement));
  }

  /** Makes `close` wait for a settlement, and warns if the process exits before its end. */
  #guard({ settlement, result }: Started): void {
    const { owed } = this.#deps.settlements;
    const link = owed.add(result);
    const unwatch = onProcessExit(() => {
      const mayBeCharged = this.#doubt !== undefined || this.#call?.batch.mayBeApplied === true;
      const fate = mayBeCharged ? 'is in doubt' : 'was dropped';
      this.#warn(settlement, `${fate}, because the process is exiting`);
    });
    const end = (): void => {
      unwatch();
      owed.remove(link);
    };
    // This runs before the caller continues, who may exit at once.
    result.then(end, end);
  }

  /** Returns the error for a caller who leaves, unless the settlement ends too and has its own. */
  #giveUp({ settlement, result }: Started, end: WaitEnd): AtomicError | undefined {
    const { route, settlements } = this.#deps;
    // A late charge first waits for a report, which it shares with other reservations.
    const call = this.#call ?? this.#usage?.report?.call;
    if (call === undefined) return undefined;
    const cause = end === 'timeout' ? route.timeout(call.batch) : CANCELLED;
    // The session's window bounds the writes that may have been applied.
    const hasRoom =
      settlement.state === 'postponed' ||
      call !== this.#call ||
      call.batch.mayBeApplied ||
      !settlements.isFull;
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
      if (this.#deps.settlements.isClosed) return;
      this.#warn(settlement, 'is postponed; the client keeps trying until it is closed');
    };
    if (end === 'timeout') report();
    // A caller who hangs up says nothing about the group.
    const timer = end === 'cancelled' ? setTimeout(report, HEALTHY_MS_MAX).unref() : undefined;
    if (this.#hasStake(settlement)) {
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
    const usage = this.#usage;
    if (usage?.report !== undefined) await usage.report.ended;
    if (this.#terms.isLock === true || !this.#hasAmounts(settlement)) return false;
    if (this.#doubt !== undefined && this.#doubt !== earlierDoubt) throw this.#doubt;
    const doubt = this.#causeOfDoubt();
    if (doubt !== undefined) this.#warn(settlement, `is in doubt, because ${doubt}`);
    else if (usage !== undefined) return this.#chargeLate(settlement, usage);
    else if (settlement.state !== 'awaited')
      this.#warn(settlement, 'was dropped, because the reservation had expired or ended');
    return false;
  }

  /** Returns why a settlement that has not found its reservation may have been charged all the same. */
  #causeOfDoubt(): string | undefined {
    if (this.#doubt !== undefined) return 'an earlier attempt may have charged it';
    if (this.#usage === undefined) return undefined;
    if (this.#deps.settlements.lineageChanges !== this.#lineageChanges)
      return 'the group has been recovered since the reservation was made';
    return this.#end === 'endedByOther' ? 'the reservation has ended before its TTL' : undefined;
  }

  /** Unlike an add, a settlement can be repeated in another session, because it ends its reservation. */
  async #sendSettlement({ amounts, deadline }: Settlement): Promise<boolean> {
    const operations = settleOperations(this.#terms.id, amounts, DIALECT);
    const path = deadline === Infinity ? 'endlessWrite' : 'write';
    for (;;) {
      try {
        const { results, at } = await this.#send({ operations, path }, deadline);
        const error = errorOfResults({ operations, path }, results, at);
        if (error !== undefined) throw error;
        return results.statuses[at] === DONE;
      } catch (error) {
        if (!(error instanceof AtomicError) || error.code !== 'sessionExpired') throw error;
        if (error.outcome === 'unknown') this.#doubt = error;
      }
    }
  }

  /** Returns false if the expiry has charged more than the settlement. */
  async #chargeLate(settlement: Settlement, usage: Usage): Promise<boolean> {
    const rest = unchargedAmounts(this.#terms, settlement.amounts, usage);
    const owing = this.#terms.holds
      .entries()
      .filter(([at]) => (rest[at] ?? 0n) > 0n)
      .toArray();
    const operations = owing.map(([at, { key, ttlMs }]) =>
      objectOperation({ type: 'add', key, delta: rest[at] ?? 0n, ttlMs }),
    );
    if (operations.length > 0) {
      const request = { operations, path: 'endlessWrite' } as const;
      const { results, at: first } = await this.#send(request, Infinity);
      const failed = owing.filter((_, at) => results.statuses[first + at] !== DONE);
      const error = errorOfResults(request, results, first);
      if (error !== undefined) {
        this.#chargedKeys = new Set(rest.keys()).difference(new Map(failed));
        throw error;
      }
    }
    if (usage.isInDoubt) {
      const cause = 'a report has lost its result, and the client takes its totals as charged';
      this.#warn(settlement, `is in doubt, because ${cause}`);
    }
    // A release with `keepOnExpiry` has asked for the estimate to stay.
    if (!this.#hasCost || rest.every((amount) => amount >= 0n)) return true;
    const excess = rest.map((amount) => (amount < 0n ? -amount : 0n)).join(', ');
    this.#warn(
      settlement,
      `was exceeded: the expiry has charged ${excess} more, and nothing is refunded`,
    );
    return false;
  }

  /** Resends a write under one write ID until `deadline`. Its results start at `at`. */
  #send(
    request: Pick<ClientRequest<RowOperation>, 'path' | 'operations'>,
    deadline: number,
  ): Promise<{ readonly results: ResultColumns; readonly at: number }> {
    const { route } = this.#deps;
    return new Promise((resolve, reject) => {
      // No caller could repeat the write, so a full queue admits it.
      const rejection = route.check(undefined, true);
      if (rejection !== undefined) throw errorOf(rejection);
      this.#call = route.sender.enqueue({
        path: request.path,
        rows: encodeRows(request.operations),
        deadline,
        succeeded: (results, _position, at) => {
          this.#call = undefined;
          resolve({ results, at });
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

  #warn({ amounts }: Pick<Settlement, 'amounts'>, text: string): void {
    const { id, isLock } = this.#terms;
    const subject = isLock
      ? `the unlock of ${JSON.stringify(id)}`
      : settlementText(this.#terms, amounts, this.#usage, this.#chargedKeys);
    warn(`${subject} ${text}`);
  }
}
