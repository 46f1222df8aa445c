import type { Incarnation, Lineage, PeerId } from '../../proto/model/ids.ts';
import type { DiskPromises } from './checkers/disk-promises.ts';
import type { KeptLog } from './checkers/kept-log.ts';
import { GroupObserver, type Beginning } from './group-observer.ts';
import type { Jury } from './jury.ts';

/** Returns the durable state of a disk within the lineage of `observer`. */
export type PromisesOf = (
  watch: GroupObserver,
  peer: PeerId,
  incarnation: Incarnation | undefined,
) => DiskPromises | undefined;

/**
 * The lineages of one group, each with its own observer. A peer reset starts a new lineage, and the
 * old one may keep running in parallel.
 */
export class Histories {
  readonly jury: Jury;
  /** The observer of the group's first lineage. */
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

  /** Returns the observer of `lineage`. Disks without a lineage use the first observer. */
  of(lineage: Lineage | undefined): GroupObserver {
    return (lineage && this.#watches.get(lineage)) ?? this.first;
  }

  /** Records which log a recovery plan claims to keep in the new `lineage`. */
  expect(lineage: Lineage, kept: KeptLog): void {
    this.#promised.set(lineage, kept);
  }

  /**
   * Creates the observer of a lineage that a peer reset has started, or restarted after a rollback.
   */
  begin(lineage: Lineage, beginning: Omit<Beginning, 'kept'>): GroupObserver {
    const watch = this.#watch({ ...beginning, kept: this.#promised.get(lineage) });
    this.#watches.set(lineage, watch);
    return watch;
  }

  all(): ReadonlySet<GroupObserver> {
    return this.#all;
  }

  /** Returns the current commit index of each lineage. */
  committedIndexes(): ReadonlyMap<GroupObserver, number> {
    const indexes = new Map<GroupObserver, number>();
    for (const watch of this.#all) indexes.set(watch, watch.committed.lastIndex());
    return indexes;
  }

  /** Returns the observer of the newest lineage that still has a disk. */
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
