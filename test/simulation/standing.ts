import type { Incarnation, Lineage, PeerId } from '../../proto/model/ids.ts';
import { descendsFrom } from '../../proto/model/lineage-path.ts';
import type { Identity } from '../../server/raft/storage/meta/identity-storage.ts';
import { DiskPromises } from './checkers/disk-promises.ts';
import { checkTakenBack } from './checkers/taken-back.ts';
import type { GroupObserver } from './group-observer.ts';
import type { Histories } from './histories.ts';

/**
 * Tracks the current lineage of a server's disk, and the durable state of each of its disks in each
 * lineage. A disk that rolls back to a lineage must still have the state that was durable there.
 */
export class Standing {
  /** The observer of the disk's current lineage. */
  watch: GroupObserver;
  promises: DiskPromises;
  /** The highest commit index known to the server with this disk. */
  committedIndex = 0;
  readonly #peer: PeerId;
  readonly #histories: Histories;
  readonly #promises = new Map<GroupObserver, Map<Incarnation, DiskPromises>>();
  #disks = 1;
  #incarnation: Incarnation | undefined;
  #lineage: Lineage | undefined;

  constructor(peer: PeerId, histories: Histories) {
    this.#peer = peer;
    this.#histories = histories;
    this.watch = histories.first;
    this.promises = new DiskPromises(peer);
  }

  /** Returns whether the disk belongs to no lineage. */
  isEmpty(): boolean {
    return this.#lineage === undefined;
  }

  /** Records that the disk was replaced with an empty one. */
  replaced(): void {
    this.watch.residents.delete(this.#peer);
    this.watch = this.#histories.first;
    this.promises = new DiskPromises(`${this.#peer} (disk ${++this.#disks})`);
    this.committedIndex = 0;
    this.#incarnation = undefined;
    this.#lineage = undefined;
  }

  /** Records the disk's newly persisted identity. */
  identified({ incarnation, lineage, reset }: Identity): void {
    this.#incarnation = incarnation;
    const before = this.#lineage;
    if (lineage !== before) {
      this.#lineage = lineage;
      this.watch.residents.delete(this.#peer);
      if (before === undefined || lineage === undefined) this.watch = this.#histories.of(lineage);
      else if (reset !== undefined && descendsFrom(lineage, before)) this.#goOver(lineage, reset);
      else this.#comeBack(lineage, incarnation);
      this.watch.residents.add(this.#peer);
    }
    this.#remember(incarnation);
  }

  /**
   * Returns the durable state of one of this server's disks in a lineage. Defaults to the current
   * disk.
   */
  promisesIn(watch: GroupObserver, incarnation = this.#incarnation): DiskPromises | undefined {
    if (incarnation === undefined) return watch === this.watch ? this.promises : undefined;
    return this.#promises.get(watch)?.get(incarnation);
  }

  #goOver(lineage: Lineage, { voters, term }: NonNullable<Identity['reset']>): void {
    const from = this.watch;
    const known = this.#histories.of(lineage);
    const isBegun = known.beginning.from === from && known.residents.size > 0;
    this.watch = isBegun
      ? known
      : this.#histories.begin(lineage, { from, sinceTerm: term, voters: new Set(voters) });
    const lastLog = this.promises.lastLog();
    this.watch.joinedBy({ lastLog, committedIndex: this.committedIndex });
    this.promises = this.promises.copy();
  }

  #comeBack(lineage: Lineage, incarnation: Incarnation): void {
    checkTakenBack(this.#peer, this.watch);
    this.watch.isTakenBack = true;
    this.watch = this.#histories.of(lineage);
    this.promises = this.promisesIn(this.watch, incarnation) ?? this.promises;
  }

  #remember(incarnation: Incarnation): void {
    const disks = this.#promises.get(this.watch) ?? new Map<Incarnation, DiskPromises>();
    this.#promises.set(this.watch, disks.set(incarnation, this.promises));
  }
}
