import type { Incarnation, Lineage, PeerId } from '../../proto/model/ids.ts';
import { descendsFrom } from '../../proto/model/lineage-path.ts';
import type { Identity } from '../../server/raft/storage/meta/identity-storage.ts';
import { DiskPromises } from './checkers/disk-promises.ts';
import { checkTakenBack } from './checkers/taken-back.ts';
import type { GroupObserver } from './group-observer.ts';
import type { Histories } from './histories.ts';

/**
 * Where the disk of one server stands: the history that it holds now, and what each disk that was ever
 * there has promised in each history. A disk that comes back to a history must keep what it promised
 * there.
 */
export class Standing {
  /** Who watches the history of this disk. */
  watch: GroupObserver;
  promises: DiskPromises;
  /** The highest index that this disk's server ever knew to be committed. */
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

  /** The disk holds nothing of any history. */
  isEmpty(): boolean {
    return this.#lineage === undefined;
  }

  /** An empty disk is put in the place of the one that was there. */
  replaced(): void {
    this.watch.residents.delete(this.#peer);
    this.watch = this.#histories.first;
    this.promises = new DiskPromises(`${this.#peer} (disk ${++this.#disks})`);
    this.committedIndex = 0;
    this.#incarnation = undefined;
    this.#lineage = undefined;
  }

  /** The disk calls itself so from now on. */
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

  /** What a disk of this server promised in a history; the present disk when none is named. */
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
