import type { Incarnation, Lineage, PeerId } from '../../../common/model/ids.ts';
import type { DurableState } from '../checkers/durable-state.ts';
import type { RealTime } from '../checkers/group-time.ts';
import type { KeptLog } from '../checkers/kept-log.ts';
import { GroupObserver, type LineageStart } from './group-observer.ts';
import type { Verifier } from '../checkers/verifier.ts';
import { LineageFences } from '../locks/lineage-fences.ts';

/** Returns the durable state of a disk within the lineage of `observer`. */
export type DurableStateLookup = (
  observer: GroupObserver,
  peer: PeerId,
  incarnation: Incarnation | undefined,
) => DurableState | undefined;

/**
 * The lineages of one group, each with its own observer. A peer reset starts a new lineage, and the
 * old one may keep running in parallel.
 */
export class Lineages {
  readonly verifier: Verifier;
  /** The observer of the group's first lineage. */
  readonly first: GroupObserver;
  readonly fences = new LineageFences();
  readonly #observers = new Map<Lineage, GroupObserver>();
  readonly #all = new Set<GroupObserver>();
  readonly #keptLogs = new Map<Lineage, KeptLog>();
  readonly #durableStateOf: DurableStateLookup;
  readonly #realTime: RealTime;

  constructor(options: {
    readonly initialVoters: ReadonlySet<PeerId>;
    readonly durableStateOf: DurableStateLookup;
    readonly verifier: Verifier;
    readonly realTime: RealTime;
  }) {
    this.#realTime = options.realTime;
    this.verifier = options.verifier;
    this.#durableStateOf = options.durableStateOf;
    this.first = this.#createObserver({
      voters: options.initialVoters,
      sinceTerm: 0,
      from: undefined,
    });
  }

  /** Returns the observer of `lineage`. Disks without a lineage use the first observer. */
  of(lineage: Lineage | undefined): GroupObserver {
    return (lineage && this.#observers.get(lineage)) ?? this.first;
  }

  /** Records which log a recovery plan claims to keep in the new `lineage`. */
  expect(lineage: Lineage, kept: KeptLog): void {
    this.#keptLogs.set(lineage, kept);
  }

  /**
   * Creates the observer of a lineage that a peer reset has started, or restarted after a rollback.
   */
  begin(lineage: Lineage, beginning: Omit<LineageStart, 'kept'>): GroupObserver {
    const observer = this.#createObserver({ ...beginning, kept: this.#keptLogs.get(lineage) });
    this.#observers.set(lineage, observer);
    this.fences.began(observer, this.#realTime.now());
    return observer;
  }

  all(): ReadonlySet<GroupObserver> {
    return this.#all;
  }

  /** Returns the current commit index of each lineage. */
  committedIndexes(): ReadonlyMap<GroupObserver, number> {
    const indexes = new Map<GroupObserver, number>();
    for (const observer of this.#all) indexes.set(observer, observer.committed.lastIndex());
    return indexes;
  }

  /** Returns the observer of the newest lineage that still has a disk. */
  newest(): GroupObserver {
    return [...this.#all].findLast(({ members }) => members.size > 0) ?? this.first;
  }

  #createObserver(beginning: LineageStart): GroupObserver {
    const observer: GroupObserver = new GroupObserver({
      beginning,
      verifier: this.verifier,
      realTime: this.#realTime,
      diskOf: (peer, incarnation) => this.#durableStateOf(observer, peer, incarnation),
    });
    this.#all.add(observer);
    return observer;
  }
}
