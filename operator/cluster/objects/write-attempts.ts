import { ApiError } from '../../controller/api-error.ts';
import type { Reconciliation } from '../../observation/reconciliation.ts';
import { SecretLost } from './secret-lost.ts';
import type { Outcome } from '../plan/action.ts';
import { FieldNotStored } from './gated-fields.ts';
import { ForeignObject, TerminatingObject } from './ownership.ts';
import { REQUEUE_LATER_MS } from '../plan/waiting.ts';
import { explained, finding, type Finding } from '../diagnose/finding.ts';

/** Delay before a rejected write is retried. */
export const WRITE_RETRY_MS = 10_000;
/** HTTP statuses of transient failures: conflict, throttling, server errors and timeout. */
const TRANSIENT_CODES = [409, 429, 500, 502, 503, 504];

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

  /** Makes every retry due. */
  invalidate(): void {
    this.#failures = new Map(
      [...this.#failures].map(([of, one]) => [of, { ...one, retryAtMs: 0 }]),
    );
  }

  /** Remembers the failed writes of a reconciliation, and adds them to its outcome. */
  report(outcome: Outcome, { attempts }: Writing): Outcome {
    this.#failures = attempts.failures;
    const failures = [...this.#failures].map(([subject, failure]) => problemOf(subject, failure));
    const retryMs = failures.some(({ kind }) => kind === 'Retrying') ? REQUEUE_LATER_MS : Infinity;
    return {
      ...outcome,
      failures: [...(outcome.failures ?? []), ...failures],
      requeueAfterMs: Math.min(outcome.requeueAfterMs, retryMs),
    };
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

function needsAdministrator(reason: WriteFailure['reason']): boolean {
  return reason !== 'Terminating' && reason !== 'Transient';
}

function problemOf(subject: string, { reason, message }: WriteFailure): Finding {
  if (reason === 'Rejected') return finding('ObjectRejected', message, { subject });
  if (reason === 'ForeignObject' || reason === 'SecretLost')
    return explained(reason, message, { subject });
  return finding('Retrying', message, { subject });
}
