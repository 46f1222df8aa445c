import { addAbortListener } from 'node:events';
import { loggerWith, type Logger } from '../../common/logging/logger.ts';
import type { Clock } from './clock.ts';
import type { WorkQueue } from './work-queue.ts';

const WORKERS = 1;
/** Time after which a reconciliation's signal is aborted. */
const RECONCILE_TIMEOUT_MS = 60_000;

export type ReconcileContext = {
  /** Aborted at the reconciliation's deadline or on loss of leadership. Do not write afterwards. */
  readonly signal: AbortSignal;
  /** Adds the object and the reconcile id to every line. */
  readonly logger: Logger;
};

/** `requeueAfterMs` schedules another reconciliation even if the object does not change. */
export type ReconcileResult = { readonly requeueAfterMs?: number };

/** Moves one object towards its desired state. If it throws, it is retried with backoff. */
export type Reconcile = (key: string, context: ReconcileContext) => Promise<ReconcileResult>;

export type ReconcileOutcome = 'success' | 'requeue_after' | 'error' | 'timeout';

export type ReconcileMetrics = {
  started(): void;
  finished(outcome: ReconcileOutcome, seconds: number): void;
};

export type ControllerOptions = {
  readonly name: string;
  readonly queue: WorkQueue;
  readonly reconcile: Reconcile;
  /** Number of keys reconciled concurrently. Default 1. */
  readonly workers?: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Generates the ID that identifies a reconciliation in the log. */
  readonly newReconcileId: () => string;
  readonly metrics?: ReconcileMetrics;
};

/** Reconciles the keys from a queue. No key is processed by two workers at once. */
export class Controller {
  readonly name: string;
  readonly #options: ControllerOptions;
  readonly #queue: WorkQueue;

  constructor(options: ControllerOptions) {
    this.name = options.name;
    this.#options = options;
    this.#queue = options.queue;
  }

  /**
   * Runs until either signal is aborted, and resolves when all reconciliations have finished.
   *
   * @param stop stops taking keys and lets running reconciliations finish.
   * @param lost also aborts running reconciliations, because another leader may have taken over.
   */
  async run(stop: AbortSignal, lost: AbortSignal = new AbortController().signal): Promise<void> {
    const ending = AbortSignal.any([stop, lost]);
    if (ending.aborted) this.#queue.shutDown();
    using _listener = addAbortListener(ending, () => {
      this.#queue.shutDown();
    });
    const { workers = WORKERS } = this.#options;
    await Promise.all(Array.from({ length: workers }, () => this.#work(lost)));
  }

  async #work(lost: AbortSignal): Promise<void> {
    for (;;) {
      const key = await this.#queue.get();
      if (key === undefined) return;
      try {
        await this.#reconcile(key, lost);
      } finally {
        this.#queue.done(key);
      }
    }
  }

  async #reconcile(key: string, lost: AbortSignal): Promise<void> {
    const { clock, metrics, newReconcileId } = this.#options;
    const logger = loggerWith(this.#options.logger, {
      controller: this.name,
      object: key,
      reconcileId: newReconcileId(),
    });
    const deadline = this.#deadline(logger);
    const signal = AbortSignal.any([deadline.signal, lost]);
    const startedAt = clock.now();
    metrics?.started();
    let outcome: ReconcileOutcome = 'success';
    try {
      const result = await this.#options.reconcile(key, { signal, logger });
      if (result.requeueAfterMs !== undefined) outcome = 'requeue_after';
      this.#queue.forget(key);
      if (result.requeueAfterMs !== undefined) this.#queue.addAfter(key, result.requeueAfterMs);
    } catch (error) {
      outcome = deadline.signal.aborted ? 'timeout' : 'error';
      this.#queue.addRateLimited(key);
      const failures = this.#queue.failures(key);
      logger.error('reconcile failed, retrying', { error: describe(error), failures });
    } finally {
      deadline.cancel();
      metrics?.finished(outcome, (clock.now() - startedAt) / 1000);
    }
  }

  #deadline(logger: Logger): { readonly signal: AbortSignal; readonly cancel: () => void } {
    const controller = new AbortController();
    const cancel = this.#options.clock.after(RECONCILE_TIMEOUT_MS, () => {
      logger.warn('reconcile timed out, aborting it', { reconcileTimeoutMs: RECONCILE_TIMEOUT_MS });
      controller.abort(new Error(`reconcile took longer than ${RECONCILE_TIMEOUT_MS} ms`));
    });
    return { signal: controller.signal, cancel };
  }
}

function describe(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
