import { expiresAtOf, valueOf } from '../../support/linearizability/counter-model.ts';
import type { Result } from '../../../common/counters/results.ts';
import type { CounterPage } from '../../../common/counters/service.ts';
import { describe, identityOf, isUnique, type Write } from '../clients/write-identity.ts';
import { ABSENT_KEY, type KeysModel, type SeenKey } from '../model/keys-model.ts';
import { databaseAt, keyAt, placeIn, USED_DATABASES, type Place } from '../model/place.ts';
import type { Execution } from '../model/service-model.ts';
import { ProcedureHistory } from '../procedures/history.ts';
import type { Content } from '../procedures/procedure.ts';
import { CANARY } from './canary.ts';
import { ChargedSettlements } from './charged-settlements.ts';
import { LiveReservations, type Listed } from './live-reservations.ts';
import { RecentStates, type Span } from './recent-states.ts';
import { isSameResult, isUnloggedWrite, SEARCHED_MS } from './unlogged-writes.ts';
import { check } from './violation.ts';
import { LockHolders } from '../locks/lock-holders.ts';
import { UnlockedTokens } from '../locks/unlocked-tokens.ts';

type CompletedWrite = Write & { readonly requestId?: string | undefined };

/** The state of a key from the log index `from` on, at which the group time was `timeMs`. */
type Version = SeenKey & { readonly from: number; readonly timeMs: number };

const NEVER_WRITTEN: Version = { ...ABSENT_KEY, from: 0, timeMs: 0 };

/**
 * The states that the model of one keyspace has had. Checks that each response matches the model
 * between its call and its return (Herlihy and Wing), and that each execution is acknowledged at
 * most once. This is stricter than searching for any order that explains the responses.
 */
export class KeyspaceHistory {
  readonly #reservations = new LiveReservations();
  readonly #states = new RecentStates();
  readonly procedures = new ProcedureHistory(this.#states);
  readonly settlements = new ChargedSettlements();
  readonly locks = new LockHolders(this.#states);
  readonly unlocks = new UnlockedTokens(this.#states);
  /** For each database, the number of keys from each log index on at which it changed. */
  readonly #sizes = new Map<number, { readonly from: number; readonly size: number }[]>(
    USED_DATABASES.map((database) => [database, [{ from: 0, size: 0 }]]),
  );
  readonly #versions = new Map<Place, Version[]>();
  /** Executions that have not been acknowledged to a client, by the identity of their write. */
  readonly #unacknowledged = new Map<string, Execution[]>();

  /** Records the model's keys after the entry at `index`. */
  committed(index: number, keys: KeysModel): void {
    const { timeMs, reservations } = keys;
    this.#reservations.committed(index, reservations);
    this.unlocks.committed(reservations);
    this.#states.add(index, keys);
    for (const [database, sizes] of this.#sizes) {
      const size = keys.sizeOf(database);
      if (size !== sizes.at(-1)?.size) sizes.push({ from: index, size });
    }
    for (const [key, seen] of keys.takeChanges()) {
      append(this.#versions, key, { ...seen, from: index, timeMs });
    }
  }

  executed(execution: Execution): void {
    append(this.#unacknowledged, identityOf(execution.write), execution);
  }

  /** Checks a response, and returns whether an execution in the log explains it. */
  writeCompleted(
    write: CompletedWrite,
    results: readonly Result[],
    span: Span,
  ): 'logged' | 'unlogged' {
    const { calledAfter, returnedAt } = span;
    const unacknowledged = this.#unacknowledged.get(identityOf(write)) ?? [];
    // The execution of a write that is not unique may be that of another client.
    const mayBeUnlogged =
      write.requestId === undefined && (unacknowledged.length === 0 || !isUnique(write));
    const states = mayBeUnlogged ? this.#states.during(span) : [];
    if (mayBeUnlogged && isUnloggedWrite(write, results, states)) return 'unlogged';
    // Match the earliest execution, which leaves the most candidates for later responses.
    const at = unacknowledged.findIndex(
      ({ index, results: expected }) =>
        index > calledAfter &&
        index <= returnedAt &&
        expected.length === results.length &&
        expected.every((one, position) => isSameResult(one, results[position])),
    );
    if (at < 0 && isUnloggedWrite(write, results, states, SEARCHED_MS)) return 'unlogged';
    check(
      at >= 0,
      'linearizability',
      () =>
        `the response to ${describe(write)} between ${calledAfter} and ${returnedAt} is ` +
        `${describe(results)}; the model has ` +
        describe(unacknowledged.map((one) => ({ index: one.index, results: one.results }))),
    );
    unacknowledged.splice(at, 1);
    return 'logged';
  }

  readCompleted(key: Place, result: Result | undefined, span: Span): void {
    const versions = this.#versionsIn(key, span);
    check(
      result !== undefined && versions.some((version) => isVersion(version, result)),
      'read safety',
      () =>
        `a read of ${key} between ${span.calledAfter} and ${span.returnedAt} returned ` +
        `${describe(result ?? 'nothing')}; the model has ${describe(versions)}`,
    );
  }

  countCompleted(database: number, result: Result | undefined, span: Span): void {
    const { calledAfter, returnedAt } = span;
    const all = this.#sizes.get(database) ?? [];
    const sizes = all
      .slice(all.findLastIndex(({ from }) => from <= calledAfter))
      .filter(({ from }) => from <= returnedAt);
    check(
      sizes.some(({ size }) => BigInt(size) === result?.value),
      'read safety',
      () =>
        `a count between ${calledAfter} and ${returnedAt} returned ` +
        `${describe(result ?? 'nothing')}; the model has ${describe(sizes)}`,
    );
  }

  /** Checks that a scan returned every key that existed throughout it, and no invented state. */
  scanCompleted(
    { database, prefix }: { readonly database: number; readonly prefix: string },
    counters: CounterPage['counters'],
    span: Span,
  ): void {
    for (const listed of counters) {
      const { name, kind } = listed;
      check(name.startsWith(prefix), 'list', () => `a scan of "${prefix}" returned ${name}`);
      if (name === `${CANARY.key}`) continue;
      const versions = this.#versionsIn(placeIn(database, name), span);
      check(
        versions.some((one) => one.kind === kind && hasState(one, { ...listed, exists: true })),
        'read safety',
        () =>
          `a scan between ${span.calledAfter} and ${span.returnedAt} returned ` +
          `${describe(listed)}; the model has ${describe(versions)}`,
      );
    }
    for (const key of this.#versions.keys()) {
      const mustAppear =
        databaseAt(key) === database &&
        `${keyAt(key)}`.startsWith(prefix) &&
        this.#versionsIn(key, span).every(({ state }) => state !== undefined);
      check(
        !mustAppear || counters.some(({ name }) => placeIn(database, name) === key),
        'list',
        () => `a scan between ${span.calledAfter} and ${span.returnedAt} missed ${key}`,
      );
    }
  }

  /**
   * Compares all keys and reservations of a state machine after the entry at `index` with the model.
   * This also covers writes whose response was lost, such as a transaction that was applied in part.
   */
  stateReached(
    index: number,
    read: (keys: readonly Place[]) => readonly Content[],
    listed: Listed,
  ): void {
    this.#reservations.stateReached(index, listed);
    const keys = [...this.#versions.keys()];
    const results = keys.length === 0 ? [] : read(keys);
    this.settlements.stateReached(
      index,
      listed,
      new Map(keys.map((key, at) => [key, results[at]])),
    );
    for (const [at, key] of keys.entries()) {
      const [version = NEVER_WRITTEN] = this.#versionsIn(key, {
        calledAfter: index,
        returnedAt: index,
      });
      const result = results[at];
      check(
        result !== undefined && isVersion(version, result) && result.text === version.state?.text,
        'reference model',
        () => `after ${index}, ${key} is ${describe(result)}; the model has ${describe(version)}`,
      );
    }
  }

  /** Returns the versions that `key` had during `span`, newest first. */
  #versionsIn(key: Place, { calledAfter, returnedAt }: Span): readonly Version[] {
    const versions = this.#versions.get(key) ?? [];
    const found: Version[] = [];
    for (let at = versions.length - 1; at >= -1; at--) {
      const version = versions[at] ?? NEVER_WRITTEN;
      if (version.from <= returnedAt) found.push(version);
      if (version.from <= calledAfter) break;
    }
    return found;
  }
}

function append<Name, Value>(lists: Map<Name, Value[]>, name: Name, value: Value): void {
  const list = lists.get(name);
  if (list === undefined) lists.set(name, [value]);
  else list.push(value);
}

function isVersion(version: Version, result: Result): boolean {
  return version.status === result.status && hasState(version, result);
}

/** The remaining TTL depends on when the key was read, so only its limits are known. */
function hasState(
  { state, timeMs }: Version,
  { value, exists, ttlMs }: Omit<Result, 'status'>,
): boolean {
  if (value !== valueOf(state) || exists !== (state !== undefined)) return false;
  const remainingMaxMs = expiresAtOf(state) - timeMs;
  if (ttlMs === undefined) return remainingMaxMs === Infinity;
  return ttlMs > 0 && ttlMs <= remainingMaxMs && remainingMaxMs < Infinity;
}
