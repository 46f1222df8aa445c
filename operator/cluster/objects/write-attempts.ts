import { ApiError } from '../../controller/api-error.ts';
import { recordEvent, type Reconciliation } from '../../observation/reconciliation.ts';
import { SecretLost } from './secret-lost.ts';
import type { Plan } from '../plan/action.ts';
import { FieldNotStored } from './gated-fields.ts';
import { ForeignObject, TerminatingObject } from './ownership.ts';
import { REQUEUE_LATER_MS } from '../plan/waiting.ts';

/** Delay before a rejected write is retried. */
export const WRITE_RETRY_MS = 10_000;
/** HTTP statuses of transient failures: conflict, throttling, server errors and timeout. */
const TRANSIENT_CODES = [409, 429, 500, 502, 503, 504];
const STALLS_ABOUT_DATA = ['QuorumLost', 'HistoryConflict', 'ClaimDeleted'];

export const REJECTION_REMEDY =
  'correct the spec, or the quota, admission policy or RBAC rule that rejects the request';

/** The reason why an object could not be written. */
export type WriteFailure = {
  /** `Terminating` and `Transient` resolve without an administrator's intervention. */
  readonly reason: 'ForeignObject' | 'Rejected' | 'SecretLost' | 'Terminating' | 'Transient';
  readonly message: string;
  /** Earliest time of the next attempt, in monotonic milliseconds. */
  readonly retryAtMs: number;
};

/** Write failures by object description, such as `Service counters`. */
export type WriteFailures = ReadonlyMap<string, WriteFailure>;

/** A reconciliation, for the steps whose failed writes the status reports. */
export type Writing = Reconciliation & { readonly attempts: WriteAttempts };

/**
 * Runs the independent writes of one reconciliation. A rejected write does not block the others: it
 * is recorded for the status and retried after a delay.
 */
export class WriteAttempts {
  readonly #before: WriteFailures;
  readonly #nowMs: number;
  readonly #failures = new Map<string, WriteFailure>();

  /** `before` holds the failures of the previous reconciliation; `nowMs` is monotonic. */
  constructor(before: WriteFailures, nowMs: number) {
    this.#before = before;
    this.#nowMs = nowMs;
  }

  get failures(): WriteFailures {
    return this.#failures;
  }

  /** Failures that need an administrator and did not occur in the previous reconciliation. */
  get newFailures(): readonly WriteFailure[] {
    return [...this.#failures]
      .filter(([what, { reason }]) => {
        return needsAdministrator(reason) && this.#before.get(what)?.reason !== reason;
      })
      .map(([, failure]) => failure);
  }

  /** Runs a write unless its retry delay is pending. @throws as `failed` does. */
  async write(what: string, write: () => Promise<unknown>): Promise<void> {
    const known = this.#before.get(what);
    if (known !== undefined && this.#nowMs < known.retryAtMs) {
      this.#failures.set(what, known);
      return;
    }
    try {
      await write();
    } catch (error) {
      this.failed(what, error);
    }
  }

  /** Records a failure. @throws the error unless it is an API response or an ownership conflict. */
  failed(what: string, error: unknown): void {
    const reason = reasonOf(error);
    if (reason === undefined || !(error instanceof Error)) throw error;
    // The watch reports when a terminating object is gone, and a transient failure may be over by
    // the next reconciliation, so neither needs a delay.
    const retryAtMs = needsAdministrator(reason) ? this.#nowMs + WRITE_RETRY_MS : this.#nowMs;
    this.#failures.set(what, { reason, message: error.message, retryAtMs });
  }
}

/** Keeps the write failures of one cluster from one reconciliation to the next. */
export class FailedWrites {
  #failures: WriteFailures = new Map();

  /** The failures of the last reconciliation that called `report`. */
  get failures(): WriteFailures {
    return this.#failures;
  }

  begin(nowMs: number): WriteAttempts {
    return new WriteAttempts(this.#failures, nowMs);
  }

  /** Makes every retry due. The failures stay known, so that no event is repeated. */
  invalidate(): void {
    this.#failures = new Map(
      [...this.#failures].map(([of, one]) => [of, { ...one, retryAtMs: 0 }]),
    );
  }

  /** Reports write failures in the returned plan's status, and each new one in an event. */
  report(next: Plan, run: Writing): Plan {
    for (const { reason, message: note } of run.attempts.newFailures) {
      const name = reason === 'Rejected' ? 'ObjectRejected' : reason;
      recordEvent(run, { type: 'Warning', reason: name, action: 'KeepObject', note });
    }
    this.#failures = run.attempts.failures;
    return withWriteFailures(next, this.#failures);
  }
}

function reasonOf(error: unknown): WriteFailure['reason'] | undefined {
  if (error instanceof ForeignObject) return 'ForeignObject';
  if (error instanceof TerminatingObject) return 'Terminating';
  if (error instanceof SecretLost) return 'SecretLost';
  if (error instanceof FieldNotStored) return 'Rejected';
  if (!(error instanceof ApiError) || error.code === 0) return undefined;
  return TRANSIENT_CODES.includes(error.code) ? 'Transient' : 'Rejected';
}

function needsAdministrator(
  reason: WriteFailure['reason'],
): reason is 'ForeignObject' | 'Rejected' | 'SecretLost' {
  return reason !== 'Terminating' && reason !== 'Transient';
}

/** Returns the plan with the write failures added to its operation or stall reason. */
function withWriteFailures(plan: Plan, failures: WriteFailures): Plan {
  const known = [...failures.values()];
  const waiting = known.find(({ reason }) => !needsAdministrator(reason));
  const blocking = known.flatMap(({ reason, message }) =>
    needsAdministrator(reason) ? [{ reason, message }] : [],
  );
  const [first] = [...blocking.filter(({ reason }) => reason === 'ForeignObject'), ...blocking];
  const operation = waiting && ({ type: 'Repair', message: waiting.message } as const);
  const requeueAfterMs = Math.min(plan.requeueAfterMs, waiting ? REQUEUE_LATER_MS : Infinity);
  const reported = { ...(operation && { operation }), ...plan, requeueAfterMs };
  const lost = blocking.filter(({ reason }) => reason === 'SecretLost');
  // The disruption budget depends on this reason, and most others would only be its consequences.
  if (lost.length > 0 && !STALLS_ABOUT_DATA.includes(plan.stalled?.reason ?? '')) {
    const message = lost.map((one) => one.message).join('. Also, ');
    return { ...reported, stalled: { reason: 'SecretLost', message } };
  }
  if (first === undefined || plan.stalled !== undefined) return reported;
  const more = blocking.length > 1 ? ` (and ${blocking.length - 1} more)` : '';
  const remedy = first.reason === 'Rejected' ? `; ${REJECTION_REMEDY}` : '';
  const message = `${first.message}${more}${remedy}`;
  return { ...reported, stalled: { reason: first.reason, message } };
}
