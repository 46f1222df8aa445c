import { DEFAULT_KEYSPACE, KEYSPACES_MAX } from '../../../common/model/keyspace.ts';
import { fail } from '../../raft/index.ts';
import { KeyedHashing } from './table/hashing.ts';
import { KeyTable, type PositionRange } from './table/key-table.ts';
import { Keyspace, type KeyspaceGroup } from './keyspace.ts';
import { BudgetDivision, evictMemberSessions, type Quota } from './quota.ts';
import { ENTRY_HOLDS_MAX } from './reservations/reservations.ts';
import type { Sequence } from './sequences/sequence.ts';
import { forgetOldest } from './reservations/settlements.ts';

/** A keyspace as an administrator sees it. */
export type KeyspaceSummary = {
  readonly name: string;
  readonly keys: number;
  readonly reservations: number;
  readonly usedBytes: number;
  /** The active limit, or undefined if the keyspace shares the remainder of the budget. */
  readonly limitBytes: number | undefined;
};

/** A range of hash positions to sweep, in one keyspace or in all. */
export type Sweep = PositionRange & { readonly keyspace?: string | undefined };

/** The keyspaces of one group, and their parts of its memory and of the work of an entry. */
export class Keyspaces {
  /** Settlements that were forgotten early since this member created or loaded the state. Not replicated. */
  forgottenSettlements = 0;
  readonly #group: KeyspaceGroup;
  readonly #capacity: number;
  readonly #byName = new Map<string, Keyspace>();
  #all: readonly Keyspace[] = [];
  #plan = new BudgetDivision(undefined);
  #sequences: ReadonlyMap<string, readonly Sequence[]> = new Map();
  /** Stands for every keyspace that does not exist. */
  readonly #absent: Keyspace;

  /** @param capacity - number of counters to preallocate memory for in the default keyspace. */
  constructor(group: KeyspaceGroup, capacity: number) {
    this.#group = group;
    this.#capacity = capacity;
    this.#absent = new Keyspace('', group, this.quotaOf);
  }

  /** Sorted by name, so that all members visit them in the same order. */
  get all(): readonly Keyspace[] {
    return this.#all;
  }

  get plan(): BudgetDivision {
    return this.#plan;
  }

  get(name: string): Keyspace | undefined {
    return this.#byName.get(name);
  }

  /** Returns a keyspace for reading. One that does not exist is empty. */
  view(name: string): Keyspace {
    return this.#byName.get(name) ?? this.#absent;
  }

  /** Returns the keyspace with this name if it exists, or all if the name is undefined. */
  selected(name: string | undefined): readonly Keyspace[] {
    return name === undefined ? this.#all : this.#all.filter((each) => each.name === name);
  }

  /** Returns a keyspace for writing, which it may create. Returns undefined if there are too many. */
  open(name: string): Keyspace | undefined {
    const found = this.#byName.get(name);
    if (found !== undefined || this.#all.length >= KEYSPACES_MAX) return found;
    return this.add(name, new KeyTable(new KeyedHashing(this.#group.seed), this.capacityOf(name)));
  }

  /** Creates a keyspace. `table` holds its counters, and is keyed with the group's seed. */
  add(name: string, table: KeyTable): Keyspace {
    if (this.#byName.has(name)) fail(`cannot create the keyspace ${name} again`);
    const keyspace = new Keyspace(name, this.#group, this.quotaOf, table);
    this.#byName.set(name, keyspace);
    this.#reassign();
    return keyspace;
  }

  /** Empties a keyspace; see `Keyspace.clear`. Returns false if it does not exist. */
  delete(name: string): boolean {
    for (const sequence of this.sequencesOf(name)) sequence.close();
    const keyspace = this.#byName.get(name);
    if (keyspace === undefined) return false;
    keyspace.clear();
    this.#removeIfEmpty(keyspace);
    return true;
  }

  /** Returns the rules of a keyspace, which outlast its data. */
  sequencesOf(name: string): readonly Sequence[] {
    return this.#sequences.get(name) ?? [];
  }

  setSequences(byKeyspace: ReadonlyMap<string, readonly Sequence[]>): void {
    this.#sequences = byKeyspace;
    this.#reassign();
  }

  /** Returns the number of counters to preallocate memory for. */
  capacityOf(name: string): number {
    return name === DEFAULT_KEYSPACE ? this.#capacity : 0;
  }

  /** Follows a change of the group's settings. */
  applySettings(): void {
    this.#plan = new BudgetDivision(this.#group.settings);
    this.#reassign();
  }

  /** Returns the quota that a batch would have now. It visits every keyspace. */
  readonly quotaOf = (keyspace: Keyspace): Quota => this.#plan.quotaOf(keyspace, this.#all);

  /** Call it after each batch of writes. */
  limitSettlements({ counters: { settlementTable }, allotment, timeMs }: Keyspace): void {
    this.forgottenSettlements += forgetOldest(
      settlementTable,
      allotment.settlementBytesMax,
      timeMs,
    );
  }

  /**
   * Evicts sessions after those of one kind have changed in a keyspace.
   *
   * @param memberBytes - the size of its members' sessions before. Only growth requires visiting all keyspaces.
   */
  limitSessions({ sessions, allotment }: Keyspace, isMember: boolean, memberBytes = 0): void {
    if (!isMember) sessions.evictBeyond(allotment.clientSessionBytesMax, false);
    else if (sessions.bytesOf(true) > memberBytes) evictMemberSessions(this.#all);
  }

  /** Returns how many holds an entry with this stamp ends in each keyspace that has expired ones. */
  holdsMaxAt(timeMs: number): number {
    let due = 0;
    for (const { counters } of this.#all) if (counters.reservationTable.hasExpired(timeMs)) due++;
    return Math.floor(ENTRY_HOLDS_MAX / Math.max(1, due));
  }

  /**
   * Removes the expired keys and request IDs in a range, and returns their number. A keyspace that
   * loses its last data is removed too.
   */
  sweep(sweep: Sweep): number {
    let total = 0;
    for (const keyspace of this.selected(sweep.keyspace)) {
      const removed = keyspace.sweep(sweep);
      if (removed > 0) this.#removeIfEmpty(keyspace);
      total += removed;
    }
    return total;
  }

  /** Describes the keyspaces that exist or have a limit, sorted by name. */
  summaries(): KeyspaceSummary[] {
    const { limits } = this.#plan;
    return [...new Set([...this.#byName.keys(), ...limits.keys()])].sort().map((name) => {
      const { keys, reservations, usedBytes } = this.view(name).usage();
      return { name, keys, reservations, usedBytes, limitBytes: limits.get(name) };
    });
  }

  #removeIfEmpty(keyspace: Keyspace): void {
    if (!keyspace.isEmpty) return;
    this.#byName.delete(keyspace.name);
    this.#reassign();
  }

  #reassign(): void {
    this.#all = [...this.#byName.values()].sort((first, second) =>
      first.name < second.name ? -1 : 1,
    );
    this.#plan.assign(this.#all);
    for (const keyspace of this.#all) keyspace.sequences = this.sequencesOf(keyspace.name);
  }
}
