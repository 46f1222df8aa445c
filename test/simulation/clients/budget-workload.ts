import { INT64_MAX, type Key, type RowOperation } from '../../../common/counters/operation.ts';
import { LINKED } from '../../../common/counters/rows.ts';
import type { SimulationRandom } from '../random.ts';
import type { Write } from './write-identity.ts';

/** The parts of a client's other workload that these calls use. */
type Dependencies = {
  readonly client: number;
  readonly random: SimulationRandom;
  /** Returns a key that other operations also write, delete and give a TTL. */
  readonly sharedKey: () => Key;
  readonly lastSeen: (key: Key) => bigint;
  /** The share of keys and IDs that are shared. The black-box checker needs 0. */
  readonly overlapShare: number;
};

type Reserved = {
  readonly id: string;
  readonly keys: readonly Key[];
  readonly rows: RowOperation[];
};

/** Only reservations write these keys. Those on `SLOTS` are a concurrency limit, and return to 0. */
const SLOTS = 'held/slots';
const BUDGETS = ['held/user', 'held/tenant', 102n] as const;
/** IDs that several clients use, with equal and with different arguments. One looks like a key. */
const SHARED_IDS = ['101', 'job/é'] as const;
const TTLS_MS = [1, 60, 400, 2_000, 6_000] as const;
/** A client forgets older reservations, and so abandons those that it has not settled. */
const REMEMBERED = 3;
/** The interval of a token is no whole number of nanoseconds. The last rate is too fine to be exact. */
const RATES = [
  { key: 'rate/slow', count: 3n, periodMs: 2_000, burst: undefined, unit: 1n },
  { key: 'rate/fast', count: 7n, periodMs: 3, burst: 4_000n, unit: 1_000n },
  {
    key: 'rate/fine',
    count: 10_000_000_019n,
    periodMs: 5_000,
    burst: 3_000_000_001n,
    unit: 1_000_000_001n,
  },
] as const;

/** Refunds, debt and these rates all meet on one key. The last rate equals the first. */
const CORRECTED_KEY = 'rate/corrected';
const CORRECTED_RATES = [
  { count: 3n, periodMs: 2_000 },
  { count: 7n, periodMs: 3_000 },
  { count: 10n, periodMs: 10 },
  { count: 6n, periodMs: 4_000 },
] as const;

/** Generates the reservations and throttles of one client. */
export class BudgetWorkload {
  readonly #deps: Dependencies;
  #recent: Reserved[] = [];
  #ids = 0;
  #lastSettle: RowOperation[] | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Returns the keys of a read. */
  drawKeys(): Key[] {
    return [SLOTS, this.#pick<Key>(BUDGETS)];
  }

  drawWrite(): Write {
    const { random, sharedKey } = this.#deps;
    const first = this.#operation();
    if (!this.#isShared()) {
      if (first[0]?.type !== 'throttle') return { operations: first, transaction: false };
      // A rate and a quota.
      const quota = { type: 'add', key: 'quota', delta: 2n, max: 5n, ttlMs: 2_000 } as const;
      const transaction = random.chance(0.3);
      const both = random.chance(0.5) ? [quota, ...first] : [...first, quota];
      return { operations: transaction ? both : first, transaction };
    }
    const rows = [...first, ...this.#operation()];
    const last = { type: 'add', key: sharedKey(), delta: 1n, max: 6n } as const;
    if (random.chance(0.6)) return { operations: [...rows, last], transaction: true };
    const linked = rows.map((row) => ({ ...row, modifiers: LINKED }));
    return { operations: [...linked, last], transaction: false };
  }

  #operation(): RowOperation[] {
    const { random } = this.#deps;
    const choice = random.fraction();
    const earlier = random.pick(this.#recent);
    if (choice < 0.3) return [this.#isShared() ? this.#correction() : this.#throttle()];
    if (choice < 0.36 && this.#lastSettle !== undefined) return this.#lastSettle;
    if (choice < 0.6 || earlier === undefined) return this.#reserve();
    // The black-box checker does not know reports.
    if (this.#isShared()) return this.#report(earlier);
    if (choice < 0.72) return [{ type: 'extend', key: earlier.id, ttlMs: this.#pick(TTLS_MS) }];
    if (this.#isShared() && choice < 0.85) return earlier.rows;
    return (this.#lastSettle = this.#settle(earlier));
  }

  #reserve(): RowOperation[] {
    const { client, random, sharedKey } = this.#deps;
    const id = this.#isShared() ? this.#pick(SHARED_IDS) : `job/${client}/${++this.#ids}`;
    const budgets = random.chance(0.5) ? BUDGETS.filter(() => random.chance(0.6)) : [];
    const own: readonly Key[] = budgets.length === 0 ? [SLOTS] : budgets;
    const keys = this.#isShared() ? [sharedKey(), sharedKey()] : own;
    const keepOnExpiry = !keys.includes(SLOTS) && random.chance(0.3);
    const ttlMs = this.#pick(TTLS_MS);
    const rows: RowOperation[] = [
      { type: 'reserve', key: id, parts: BigInt(keys.length), ttlMs, keepOnExpiry },
      ...keys.map((key) => this.#hold(key, keys !== own)),
    ];
    this.#recent = [...this.#recent, { id, keys, rows }].slice(-REMEMBERED);
    return rows;
  }

  #hold(key: Key, isShared: boolean): RowOperation {
    if (key === SLOTS) return { type: 'hold', key, amount: 1n, max: 2n };
    const { random, lastSeen } = this.#deps;
    // Settled amounts accumulate, so only a maximum near the value both admits and rejects.
    const max = lastSeen(key) + BigInt(random.integer(1, 12));
    const ttlMs = isShared && random.chance(0.4) ? this.#pick(TTLS_MS) : undefined;
    const amount = BigInt(random.integer(1, 3));
    return { type: 'hold', key, amount, max: max > INT64_MAX ? INT64_MAX : max, ttlMs };
  }

  #settle({ id, keys }: Reserved): RowOperation[] {
    const parts = this.#isShared() ? 2 : this.#pick([1, keys.length]);
    const amounts = keys.includes(SLOTS) ? ([0n] as const) : ([0n, 0n, 1n, 5n] as const);
    return [
      { type: 'settle', key: id, parts: BigInt(parts) },
      ...Array.from({ length: parts }, (): RowOperation => {
        return { type: 'settlement', key: 0n, amount: this.#pick<bigint>(amounts) };
      }),
    ];
  }

  /** Some totals are below earlier ones, and some above the estimate. */
  #report({ id, keys }: Reserved): RowOperation[] {
    const parts = this.#pick([1, 2, keys.length]);
    const totals = keys.includes(SLOTS) ? ([0n] as const) : ([0n, 1n, 2n, 4n, 7n] as const);
    return [
      { type: 'report', key: id, parts: BigInt(parts) },
      ...Array.from({ length: parts }, (): RowOperation => {
        return { type: 'settlement', key: 0n, amount: this.#pick<bigint>(totals) };
      }),
    ];
  }

  #throttle(): RowOperation {
    const { key, count, periodMs, burst, unit } = this.#pick<(typeof RATES)[number]>(RATES);
    // The last cost is above each burst.
    const cost = unit * this.#pick([0n, 1n, 1n, 1n, 2n, 5n]);
    const target = this.#isShared() ? this.#deps.sharedKey() : key;
    return { type: 'throttle', key: target, count, periodMs, burst, cost };
  }

  #correction(): RowOperation {
    const { random, sharedKey } = this.#deps;
    return {
      type: 'throttle',
      key: random.chance(0.2) ? sharedKey() : CORRECTED_KEY,
      ...this.#pick<(typeof CORRECTED_RATES)[number]>(CORRECTED_RATES),
      cost: this.#pick([-20n, -2n, -1n, 0n, 1n, 2n, 3n, 11n]),
      allowDebt: random.chance(0.3),
    };
  }

  #isShared(): boolean {
    return this.#deps.random.chance(this.#deps.overlapShare);
  }

  #pick<T>(from: readonly [T, ...T[]]): T {
    return this.#deps.random.pick(from) ?? from[0];
  }
}
