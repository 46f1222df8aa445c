import type { Incarnation, Lineage, PeerId } from '../../../common/model/ids.ts';
import { descendsFrom } from '../../../common/model/lineage-path.ts';
import type { Identity } from '../../../server/raft/storage/meta/identity-storage.ts';
import { DurableState } from '../checkers/durable-state.ts';
import { checkRollback } from '../checkers/rollback.ts';
import type { GroupObserver } from './group-observer.ts';
import type { Lineages } from './lineages.ts';

/**
 * Tracks the current lineage of a server's disk, and the durable state of each of its disks in each
 * lineage. A disk that rolls back to a lineage must still have the state that was durable there.
 */
export class DiskTracker {
  /** The observer of the disk's current lineage. */
  observer: GroupObserver;
  durable: DurableState;
  /** The highest commit index known to the server with this disk. */
  committedIndex = 0;
  readonly #peer: PeerId;
  readonly #lineages: Lineages;
  readonly #durableStates = new Map<GroupObserver, Map<Incarnation, DurableState>>();
  #disks = 1;
  #incarnation: Incarnation | undefined;
  #lineage: Lineage | undefined;

  constructor(peer: PeerId, lineages: Lineages) {
    this.#peer = peer;
    this.#lineages = lineages;
    this.observer = lineages.first;
    this.durable = new DurableState(peer);
  }

  /** Returns whether the disk belongs to no lineage. */
  isEmpty(): boolean {
    return this.#lineage === undefined;
  }

  /** Records that the disk was replaced with an empty one. */
  replaced(): void {
    this.observer.members.delete(this.#peer);
    this.observer = this.#lineages.first;
    this.durable = new DurableState(`${this.#peer} (disk ${++this.#disks})`);
    this.committedIndex = 0;
    this.#incarnation = undefined;
    this.#lineage = undefined;
  }

  /** Records that the disk was replaced with an older copy of itself, from the same lineage. */
  regressed(durable: DurableState): void {
    this.durable = durable;
    this.committedIndex = 0;
    if (this.#incarnation !== undefined) this.#remember(this.#incarnation);
  }

  /** Records the disk's newly persisted identity. */
  identified({ incarnation, lineage, reset }: Identity): void {
    this.#incarnation = incarnation;
    const before = this.#lineage;
    if (lineage !== before) {
      this.#lineage = lineage;
      this.observer.members.delete(this.#peer);
      if (before === undefined || lineage === undefined) this.observer = this.#lineages.of(lineage);
      else if (reset !== undefined && descendsFrom(lineage, before))
        this.#enterNewLineage(lineage, reset);
      else this.#rollBack(lineage, incarnation);
      this.observer.members.add(this.#peer);
    }
    this.#remember(incarnation);
  }

  /**
   * Returns the durable state of one of this server's disks in a lineage. Defaults to the current
   * disk.
   */
  durableIn(observer: GroupObserver, incarnation = this.#incarnation): DurableState | undefined {
    if (incarnation === undefined) return observer === this.observer ? this.durable : undefined;
    return this.#durableStates.get(observer)?.get(incarnation);
  }

  #enterNewLineage(lineage: Lineage, { voters, term }: NonNullable<Identity['reset']>): void {
    const from = this.observer;
    const known = this.#lineages.of(lineage);
    const isBegun = known.beginning.from === from && known.members.size > 0;
    this.observer = isBegun
      ? known
      : this.#lineages.begin(lineage, { from, sinceTerm: term, voters: new Set(voters) });
    const lastLog = this.durable.lastLog();
    this.observer.joinedBy({ lastLog, committedIndex: this.committedIndex });
    this.durable = this.durable.copy();
  }

  #rollBack(lineage: Lineage, incarnation: Incarnation): void {
    checkRollback(this.#peer, this.observer);
    this.observer.isRolledBack = true;
    this.observer = this.#lineages.of(lineage);
    this.durable = this.durableIn(this.observer, incarnation) ?? this.durable;
  }

  #remember(incarnation: Incarnation): void {
    const disks = this.#durableStates.get(this.observer) ?? new Map<Incarnation, DurableState>();
    this.#durableStates.set(this.observer, disks.set(incarnation, this.durable));
  }
}
