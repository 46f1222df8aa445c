import type { Incarnation, Lineage, PeerId } from '../../proto/model/ids.ts';
import type { DiskPromises } from './checkers/disk-promises.ts';
import type { KeptLog } from './checkers/kept-log.ts';
import { GroupObserver, type Beginning } from './group-observer.ts';
import type { Jury } from './jury.ts';

/** Finds what a disk has promised in the history that `watch` is on. */
export type PromisesOf = (
  watch: GroupObserver,
  peer: PeerId,
  incarnation: Incarnation | undefined,
) => DiskPromises | undefined;

/**
 * The histories of one group, each watched on its own: a reset of the peers begins another one, and
 * the one before may well go on beside it.
 */
export class Histories {
  readonly jury: Jury;
  /** Who watches the history of the group's first start. */
  readonly first: GroupObserver;
  readonly #watches = new Map<Lineage, GroupObserver>();
  readonly #all = new Set<GroupObserver>();
  readonly #promised = new Map<Lineage, KeptLog>();
  readonly #promisesOf: PromisesOf;

  constructor(options: {
    readonly initialVoters: ReadonlySet<PeerId>;
    readonly promisesOf: PromisesOf;
    readonly jury: Jury;
  }) {
    this.jury = options.jury;
    this.#promisesOf = options.promisesOf;
    this.first = this.#watch({ voters: options.initialVoters, sinceTerm: 0, from: undefined });
  }

  /** Who watches `lineage`; a disk that has none yet is watched with the first start. */
  of(lineage: Lineage | undefined): GroupObserver {
    return (lineage && this.#watches.get(lineage)) ?? this.first;
  }

  /** A plan is about to begin `lineage`. */
  expect(lineage: Lineage, kept: KeptLog): void {
    this.#promised.set(lineage, kept);
  }

  /** A reset of the peers has begun `lineage`: perhaps anew, after all had left it again. */
  begin(lineage: Lineage, beginning: Omit<Beginning, 'kept'>): GroupObserver {
    const watch = this.#watch({ ...beginning, kept: this.#promised.get(lineage) });
    this.#watches.set(lineage, watch);
    return watch;
  }

  all(): ReadonlySet<GroupObserver> {
    return this.#all;
  }

  /** How far each of them is committed now. */
  committedIndexes(): ReadonlyMap<GroupObserver, number> {
    const indexes = new Map<GroupObserver, number>();
    for (const watch of this.#all) indexes.set(watch, watch.committed.lastIndex());
    return indexes;
  }

  /** The newest one that a disk is in: where the group goes on. */
  newest(): GroupObserver {
    return [...this.#all].findLast(({ residents }) => residents.size > 0) ?? this.first;
  }

  #watch(beginning: Beginning): GroupObserver {
    const watch: GroupObserver = new GroupObserver({
      beginning,
      jury: this.jury,
      diskOf: (peer, incarnation) => this.#promisesOf(watch, peer, incarnation),
    });
    this.#all.add(watch);
    return watch;
  }
}
