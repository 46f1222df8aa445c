import {
  INT64_MAX,
  NAME_BYTES_MAX,
  canonicalKey,
  type Key,
  type Operation,
  type RowOperation,
} from '../../../common/counters/operation.ts';
import { DONE } from '../../../common/counters/results.ts';
import {
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  LINKED,
  REPLACE_TTL,
} from '../../../common/counters/rows.ts';
import type { ReadConsistency } from '../../../server/raft/core/event.ts';
import { CANARY } from '../checkers/canary.ts';
import { inDatabase, USED_DATABASES } from '../model/place.ts';
import type { Output } from '../procedures/procedure.ts';
import { ProcedureWorkload } from '../procedures/workload.ts';
import { BudgetWorkload } from './budget-workload.ts';
import type {
  CounterOperation,
  CounterRequest,
  CounterResult,
  ListRequest,
} from './counter-service.ts';
import type { SimulationRandom } from '../random.ts';
import { drawEventWrite } from './event-workload.ts';
import { drawTextRows } from './text-workload.ts';
import { COUNTERS, uniqueValue } from './write-identity.ts';
import { drawLockWrite } from '../locks/workload.ts';

export type ClientProfile = {
  readonly number: number;
  readonly keyspace: string;
  /** The start of its request IDs. Only clients of other keyspaces have the same. */
  readonly requestIdPrefix: string;
  /** The chance that it deletes its keyspace instead of making a call. */
  readonly deleteChance: number;
  readonly thinkMs: number;
  readonly registers: number;
  readonly leaseReads: boolean;
  /** Whether the client sends some reads to a random member. */
  readonly memberReads: boolean;
  /** Whether the client writes values that need all 64 bits. */
  readonly hugeValues: boolean;
  /** The share of calls that use names, adds, expiry, transactions or list. */
  readonly namedShare: number;
  /** The share of those calls that use the rows that only members may send. */
  readonly modifierShare: number;
  /** The share of the named calls that use texts. Above 0, the client also changes its database. */
  readonly textShare: number;
  /** The share of the other named calls that use reservations or rates. */
  readonly budgetShare: number;
  /** The share of those that use keys or IDs that other operations also change. */
  readonly overlapShare: number;
  /** The share of the named calls on counters that are events, draws or saturating adds. */
  readonly eventShare: number;
  /** The chance that it sends procedures instead of a call. */
  readonly procedureShare: number;
  /** The share of its calls and procedures that use locks without waiting, or their keys. */
  readonly lockShare: number;
  /** What makes it safe for the client to retry a write with an unknown outcome. */
  readonly retries: 'none' | 'session' | 'requestId';
  /** Whether the client sends each call to a random member instead of the leader. */
  readonly anyMember: boolean;
  /** Whether the client's first call writes the canary. */
  readonly writesCanary: boolean;
};

/** Transactions connect these keys. `'101'` is also a counter. */
const STOCK = ['stock/a', 'stock/é', '101'] as const;
/** Short-lived keys of different sizes, which compete for a small memory budget. */
const WINDOWS = [
  'w',
  'window/1',
  'window/2',
  '07',
  '-3',
  'window/'.padEnd(NAME_BYTES_MAX, 'x'),
] as const;
const COUNT = { type: 'count', key: 0n } as const;
const PREFIXES = ['', '', 'stock/', 'w', '1'] as const;
const TTLS_MS = [1, 40, 300, 2_000, 15_000] as const;
/** The chance that a client selects a database before a named call. */
const SELECT_CHANCE = 0.05;

/** Generates the random operations of one client. */
export class ClientWorkload {
  readonly #profile: ClientProfile;
  readonly #random: SimulationRandom;
  readonly #budgets: BudgetWorkload;
  readonly #procedures: ProcedureWorkload;
  #sequence = 0;
  #isFirstCall = true;
  /** That of the named calls. */
  #database = 0;
  /** The last value that the client observed for each key, which it expects in comparisons. */
  readonly #seen = new Map<Key, bigint>();

  constructor(profile: ClientProfile, random: SimulationRandom) {
    this.#profile = profile;
    this.#random = random;
    this.#procedures = new ProcedureWorkload(profile, random, () => this.#anyKey());
    this.#budgets = new BudgetWorkload({
      client: profile.number,
      random,
      sharedKey: () => this.#anyKey(),
      lastSeen: (key) => this.#lastSeen(key),
      overlapShare: profile.overlapShare,
    });
  }

  /** As `draw`, for procedures that are sent at once. Returns none if the next call is another one. */
  drawProcedures(): (() => CounterRequest)[] {
    const plans = this.#procedures.draw(this.#profile.procedureShare, this.#database);
    return plans.map((plan) => () => ({
      type: 'procedure',
      procedure: { id: `${this.#unique()}`, ...plan },
    }));
  }

  learnOutput(output: Output): void {
    this.#procedures.learn(output);
  }

  /** Returns the first request of a scan, if the next call is to be one. */
  drawScan(): ListRequest | undefined {
    if (!this.#random.chance(this.#profile.namedShare / 25)) return undefined;
    const pageSize = this.#pick([2, 5, 100]);
    return {
      type: 'list',
      database: this.#database,
      prefix: this.#pick(PREFIXES),
      position: 0,
      pageSize,
    };
  }

  /**
   * Draws the next call and returns a function that builds its request. Except for the increments
   * of `COUNTERS` and the canary, each request that it builds is unique.
   */
  draw(): () => CounterOperation {
    const isCanary = this.#isFirstCall && this.#profile.writesCanary;
    this.#isFirstCall = false;
    if (isCanary) return () => single({ type: 'exchange', ...CANARY });
    const { lockShare } = this.#profile;
    if (lockShare > 0 && this.#random.chance(lockShare)) return this.#drawOnLocks();
    return this.#random.chance(this.#profile.namedShare) ? this.#drawNamed() : this.#drawPlain();
  }

  /** Returns a write of a unique value to a register. */
  overwrite(key: Key): CounterOperation {
    return single({ type: 'exchange', key, value: this.#unique() });
  }

  /** Records the values that the keys have after a call. */
  learn({ operations }: CounterOperation, { results }: CounterResult): void {
    for (const [at, { status, value }] of results.entries()) {
      const operation = operations[at];
      // The value of a throttle's result is not that of its key.
      if (operation === undefined || operation.type === 'throttle') continue;
      const stored = status === DONE ? storedBy(operation) : undefined;
      this.#seen.set(canonicalKey(operation.key), stored ?? value);
    }
  }

  /** Draws one of braft's operations. */
  #drawPlain(): () => CounterOperation {
    const choice = this.#random.fraction();
    const key = BigInt(this.#random.integer(1, this.#profile.registers));
    if (choice < 0.3) return this.#read([key]);
    if (choice < 0.5) return () => this.overwrite(key);
    if (choice < 0.75) return () => single(this.#compareExchange(key, this.#unique()));
    const counter = this.#pick(COUNTERS);
    if (choice < 0.8) return this.#read([counter]);
    return () => single(this.#compareExchange(counter, successorOf(this.#lastSeen(counter))));
  }

  #drawNamed(): () => CounterOperation {
    const { textShare } = this.#profile;
    if (textShare === 0) return this.#drawOnCounters();
    if (this.#random.chance(SELECT_CHANCE)) this.#database = this.#pick<number>(USED_DATABASES);
    const build = this.#random.chance(textShare) ? this.#drawOnTexts() : this.#drawOnCounters();
    return () => {
      const call = build();
      return { ...call, operations: call.operations.map((row) => inDatabase(this.#database, row)) };
    };
  }

  #drawOnLocks(): () => CounterOperation {
    const { operations, transaction } = drawLockWrite(
      this.#random,
      `owner ${this.#profile.number}`,
    );
    const rows = operations.map((row) => inDatabase(this.#database, row));
    return this.#marked(rows, transaction);
  }

  #drawOnTexts(): () => CounterOperation {
    const rows = drawTextRows(this.#random, () => this.#anyKey());
    return this.#marked(rows, false);
  }

  #drawOnCounters(): () => CounterOperation {
    const { modifierShare, budgetShare, eventShare } = this.#profile;
    if (eventShare > 0 && this.#random.chance(eventShare)) {
      const { operations, transaction } = drawEventWrite(this.#random, () => this.#anyKey());
      return this.#marked(operations, transaction);
    }
    if (modifierShare > 0 && this.#random.chance(modifierShare)) return this.#drawModified();
    if (budgetShare > 0 && this.#random.chance(budgetShare)) return this.#drawBudget();
    const choice = this.#random.fraction();
    const count = this.#random.integer(2, 4);
    const anyKey = (): Key => this.#anyKey();
    if (choice < 0.25)
      return this.#read(choice < 0.05 ? Array.from({ length: count }, anyKey) : [anyKey()]);
    const transaction = choice >= 0.8;
    const keys = Array.from(
      { length: choice < 0.7 ? 1 : count },
      transaction ? () => this.#pick(STOCK) : anyKey,
    );
    return this.#marked(
      keys.map((key) => this.#operationOn(key)),
      transaction,
    );
  }

  #drawBudget(): () => CounterOperation {
    if (this.#random.chance(0.15)) return this.#read(this.#budgets.drawKeys());
    const { operations, transaction } = this.#budgets.drawWrite();
    return this.#marked(operations, transaction);
  }

  #drawModified(): () => CounterOperation {
    const choice = this.#random.fraction();
    if (choice < 0.1) {
      const consistency = this.#consistency();
      return () => ({ type: 'read', operations: [COUNT], consistency });
    }
    const keys = Array.from({ length: this.#random.integer(1, 3) }, () => this.#anyKey());
    const rows = keys.map((key) => this.#modifiedOn(key));
    if (choice >= 0.4) return this.#marked(rows, false);
    const linked = rows.map((row) => ({ ...row, modifiers: (row.modifiers ?? 0) | LINKED }));
    return this.#marked([...linked, { type: 'exchange', key: this.#anyKey(), value: 4n }], false);
  }

  #modifiedOn(key: Key): RowOperation {
    const ttlMs = this.#random.chance(0.6) ? this.#pick([0, ...TTLS_MS]) : undefined;
    const replace = this.#pick([0, REPLACE_TTL]);
    const condition = this.#pick([IF_TTL, IF_NO_TTL, IF_LATER, IF_EARLIER]);
    const compare = this.#compareExchange(key, 5n);
    return this.#pick<RowOperation>([
      COUNT,
      { type: 'add', key, delta: 1n, ttlMs, modifiers: REPLACE_TTL },
      {
        type: 'add',
        key,
        delta: this.#pick([-4n, 4n, INT64_MAX]),
        min: 0n,
        max: 6n,
        ttlMs,
        saturate: true,
        modifiers: replace,
      },
      { type: 'exchange', key, value: 2n, ttlMs, modifiers: IF_EXISTS | replace },
      { ...compare, ttlMs, modifiers: IF_EXISTS | replace },
      { type: 'expire', key, ttlMs, modifiers: condition },
      { type: 'expire', key, ttlMs, modifiers: condition, marginMs: 500 },
    ]);
  }

  #anyKey(): string {
    return this.#pick(this.#random.chance(0.5) ? STOCK : WINDOWS);
  }

  #marked(operations: readonly RowOperation[], transaction: boolean): () => CounterOperation {
    return () => {
      const marker: Operation = { type: 'get', key: this.#unique() };
      return { type: 'write', operations: [...operations, marker], transaction };
    };
  }

  #operationOn(key: Key): Operation {
    const ttlMs = this.#random.chance(0.4) ? this.#pick(TTLS_MS) : undefined;
    const seen = this.#lastSeen(key);
    return this.#pick<Operation>([
      { type: 'add', key, delta: 1n, ttlMs },
      { type: 'add', key, delta: 1n, ttlMs },
      { type: 'add', key, delta: 2n, max: 6n, ttlMs },
      { type: 'add', key, delta: -1n, min: 0n },
      // The sum overflows if the value is positive, and exceeds the bound otherwise.
      { type: 'add', key, delta: INT64_MAX, max: 0n },
      { type: 'exchange', key, value: 3n, ttlMs, ifAbsent: this.#random.chance(0.7) },
      this.#compareExchange(key, successorOf(seen)),
      { type: 'delete', key, expectedValue: this.#random.chance(0.5) ? seen : undefined },
      { type: 'expire', key, ttlMs },
      { type: 'add', key, delta: 0n, ttlMs },
    ]);
  }

  #read(keys: readonly Key[]): () => CounterOperation {
    const consistency = this.#consistency();
    const operations = keys.map((key): Operation => ({ type: 'get', key }));
    return () => ({ type: 'read', operations, consistency });
  }

  #consistency(): ReadConsistency {
    const { leaseReads, memberReads } = this.#profile;
    if (leaseReads && this.#random.chance(0.5)) return 'lease';
    return memberReads && this.#random.chance(0.5) ? 'member' : 'linearizable';
  }

  #compareExchange(key: Key, newValue: bigint): Extract<Operation, { type: 'compareExchange' }> {
    return { type: 'compareExchange', key, expectedValue: this.#lastSeen(key), newValue };
  }

  #lastSeen(key: Key): bigint {
    return this.#seen.get(canonicalKey(key)) ?? 0n;
  }

  #unique(): bigint {
    const { number, hugeValues } = this.#profile;
    return uniqueValue({ client: number, sequence: ++this.#sequence, huge: hugeValues });
  }

  #pick<T>(from: readonly [T, ...T[]]): T {
    return this.#random.pick(from) ?? from[0];
  }
}

function single(operation: Operation): CounterOperation {
  return { type: 'write', operations: [operation], transaction: false };
}

/** A draw can fill a counter, and a client cannot send a larger value. */
function successorOf(value: bigint): bigint {
  return value < INT64_MAX ? value + 1n : value;
}

function storedBy(operation: RowOperation): bigint | undefined {
  if (operation.type === 'exchange') return operation.value;
  return operation.type === 'compareExchange' ? operation.newValue : undefined;
}
