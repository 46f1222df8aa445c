import { performance } from 'node:perf_hooks';
import { z } from 'zod';

/** An operation that a client invoked on one register. */
export type HistoryCall =
  | { readonly kind: 'get' }
  | { readonly kind: 'exchange'; readonly newValue: bigint }
  | {
      readonly kind: 'compareExchange';
      readonly expectedValue: bigint;
      readonly newValue: bigint;
    };

/**
 * Result of a call. `failed` had no effect. `ambiguous` may have taken effect at any time after it
 * was invoked.
 */
export type HistoryResult =
  | { readonly outcome: 'ok'; readonly oldValue: bigint; readonly exchanged: boolean }
  | { readonly outcome: 'failed' }
  | { readonly outcome: 'ambiguous' };

/** One recorded call. All times in a history come from the same clock, in any unit. */
export type HistoryOperation = {
  readonly process: number;
  readonly key: bigint;
  readonly call: HistoryCall;
  readonly invokedAt: number;
  readonly returnedAt: number;
  readonly result: HistoryResult;
};

/** Recorded operations and the initial values of the registers (0 unless listed). */
export type History = {
  readonly initialValues: ReadonlyMap<bigint, bigint>;
  readonly operations: readonly HistoryOperation[];
};

/** A call that was invoked and has not returned. */
export type OpenCall = Omit<HistoryOperation, 'returnedAt' | 'result'>;

/** Minimum time between recorded events, which preserves their order despite clock resolution. */
const TICK_MS = 1e-5;

/**
 * Records client operations. Calls that are still open when `history()` is called are ambiguous.
 */
export class HistoryRecorder {
  readonly #now: () => number;
  readonly #initialValues = new Map<bigint, bigint>();
  readonly #operations: HistoryOperation[] = [];
  readonly #open = new Set<OpenCall>();
  #last = -Infinity;

  /** @param now - a monotonic clock in milliseconds. */
  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  get size(): number {
    return this.#operations.length;
  }

  /** Records the initial value of a register. */
  startsWith(key: bigint, value: bigint): void {
    this.#initialValues.set(key, value);
  }

  invoke(process: number, key: bigint, call: HistoryCall): OpenCall {
    const open = { process, key, call, invokedAt: this.#tick() };
    this.#open.add(open);
    return open;
  }

  return(open: OpenCall, result: HistoryResult): void {
    this.#open.delete(open);
    this.#operations.push({ ...open, returnedAt: this.#tick(), result });
  }

  history(): History {
    const returnedAt = this.#tick();
    const result: HistoryResult = { outcome: 'ambiguous' };
    const unfinished = [...this.#open].map((open) => ({ ...open, returnedAt, result }));
    return {
      initialValues: this.#initialValues,
      operations: [...this.#operations, ...unfinished],
    };
  }

  #tick(): number {
    this.#last = Math.max(this.#now(), this.#last + TICK_MS);
    return this.#last;
  }
}

/** Serializes a history to JSON, with 64-bit integers as decimal strings. */
export function historyToJson(history: History): string {
  const lines = history.operations.map((operation) => JSON.stringify(operation, int64AsText));
  const initialValues = [...history.initialValues].map(([key, value]) => [`${key}`, `${value}`]);
  return (
    `{"version":1,"initialValues":${JSON.stringify(initialValues)},` +
    `"operations":[\n${lines.join(',\n')}\n]}\n`
  );
}

function int64AsText(_name: string, value: unknown): unknown {
  return typeof value === 'bigint' ? value.toString() : value;
}

const int64 = z
  .string()
  .regex(/^-?\d{1,19}$/, 'expected a 64-bit integer as a decimal string')
  .transform((text) => BigInt(text));

const operationSchema = z.object({
  process: z.number(),
  key: int64,
  call: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('get') }),
    z.object({ kind: z.literal('exchange'), newValue: int64 }),
    z.object({ kind: z.literal('compareExchange'), expectedValue: int64, newValue: int64 }),
  ]),
  invokedAt: z.number(),
  returnedAt: z.number(),
  result: z.discriminatedUnion('outcome', [
    z.object({ outcome: z.literal('ok'), oldValue: int64, exchanged: z.boolean().default(false) }),
    z.object({ outcome: z.literal('failed') }),
    z.object({ outcome: z.literal('ambiguous') }),
  ]),
});

const historySchema = z.object({
  version: z.literal(1, 'expected version 1'),
  initialValues: z.array(z.tuple([int64, int64])),
  operations: z.array(operationSchema),
});

/**
 * Parses the output of `historyToJson`.
 *
 * @throws Error that names the first invalid field, or SyntaxError if the text is not JSON.
 */
export function historyFromJson(text: string): History {
  const { data, error } = historySchema.safeParse(JSON.parse(text));
  if (error !== undefined) {
    const firstIssue = z.prettifyError({ issues: error.issues.slice(0, 1) });
    throw new Error(`invalid history: ${firstIssue}`, { cause: error });
  }
  return { initialValues: new Map(data.initialValues), operations: data.operations };
}
