import { ApiError } from '../../controller/api-error.ts';
import type { Plan } from '../plan/action.ts';
import { ForeignObject, LeavingObject } from './ownership.ts';
import { LOOK_LATER_MS } from '../plan/waiting.ts';

/** Delay before a rejected write is retried. */
export const AGAIN_MS = 10_000;
/** HTTP statuses of transient failures: conflict, throttling, unavailability and timeout. */
const PASSING = [409, 429, 503, 504];

/** The reason why an object could not be written. */
export type Trouble = {
  /** `Terminating` and `Transient` resolve without an administrator's intervention. */
  readonly reason: 'ForeignObject' | 'Rejected' | 'Terminating' | 'Transient';
  readonly message: string;
  /** Earliest time of the next attempt, in monotonic milliseconds. */
  readonly againAtMs: number;
};

/** Write failures by object description, such as `Service counters`. */
export type Troubles = ReadonlyMap<string, Trouble>;

/**
 * Runs the independent writes of one reconciliation. A rejected write does not block the others: it
 * is recorded for the status and retried after a delay.
 */
export class Attempts {
  readonly #before: Troubles;
  readonly #nowMs: number;
  readonly #troubles = new Map<string, Trouble>();

  /** `before` holds the failures of the previous reconciliation; `nowMs` is monotonic. */
  constructor(before: Troubles, nowMs: number) {
    this.#before = before;
    this.#nowMs = nowMs;
  }

  get troubles(): Troubles {
    return this.#troubles;
  }

  /** Failures that need an administrator and did not occur in the previous reconciliation. */
  get news(): readonly Trouble[] {
    return [...this.#troubles]
      .filter(([what, { reason }]) => {
        return isForPerson(reason) && this.#before.get(what)?.reason !== reason;
      })
      .map(([, trouble]) => trouble);
  }

  /** Runs a write unless its retry delay is pending. @throws as `failed` does. */
  async write(what: string, write: () => Promise<unknown>): Promise<void> {
    const known = this.#before.get(what);
    if (known !== undefined && this.#nowMs < known.againAtMs) {
      this.#troubles.set(what, known);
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
    const againAtMs = isForPerson(reason) ? this.#nowMs + AGAIN_MS : this.#nowMs;
    this.#troubles.set(what, { reason, message: error.message, againAtMs });
  }
}

function reasonOf(error: unknown): Trouble['reason'] | undefined {
  if (error instanceof ForeignObject) return 'ForeignObject';
  if (error instanceof LeavingObject) return 'Terminating';
  if (!(error instanceof ApiError) || error.code === 0) return undefined;
  return PASSING.includes(error.code) ? 'Transient' : 'Rejected';
}

function isForPerson(reason: Trouble['reason']): reason is 'ForeignObject' | 'Rejected' {
  return reason === 'ForeignObject' || reason === 'Rejected';
}

/** Returns the plan with the write failures added to its operation or stall reason. */
export function withTroubles(plan: Plan, troubles: Troubles): Plan {
  const known = [...troubles.values()];
  const waiting = known.find(({ reason }) => !isForPerson(reason));
  const bad = known.flatMap(({ reason, message }) =>
    isForPerson(reason) ? [{ reason, message }] : [],
  );
  const [first] = [...bad.filter(({ reason }) => reason === 'ForeignObject'), ...bad];
  const operation = waiting && ({ type: 'Repair', message: waiting.message } as const);
  const requeueAfterMs = Math.min(plan.requeueAfterMs, waiting ? LOOK_LATER_MS : Infinity);
  const told = { ...(operation && { operation }), ...plan, requeueAfterMs };
  if (first === undefined || plan.stalled !== undefined) return told;
  const more = bad.length > 1 ? ` (and ${String(bad.length - 1)} more)` : '';
  return { ...told, stalled: { reason: first.reason, message: `${first.message}${more}` } };
}
