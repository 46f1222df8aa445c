import type { RequestId } from '../../../server/raft/core/event.ts';
import { MonotonicMs, previous, type LogIndex } from '../../../common/model/ids.ts';
import type { MembershipChange } from '../../../server/raft/core/membership.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import { createPrng, type Prng } from '../../../server/raft/core/prng.ts';
import { CoreCluster, letterOf, peer, saveSnapshot } from './core-cluster.ts';

const LETTERS = 'abcde'.split('');
const STEPS = 60;

/** How many entries each check compares. Exceeds the number committed between two checks. */
const CHECKED_ENTRIES = 40;

/** The active faults: message fault probabilities, a partition, and one blocked direction. */
type Faults = {
  readonly lost: number;
  readonly late: number;
  readonly duplicated: number;
  readonly cut: readonly string[];
  readonly blockedLink: string;
};

const NO_FAULTS: Faults = { lost: 0, late: 0, duplicated: 0, cut: [], blockedLink: '' };

/**
 * A randomized run of reads, writes, membership changes and leadership transfers, with lost,
 * delayed and duplicated messages, slow disks and crashes. The seed determines the whole run.
 */
export class FaultyRun {
  readonly cluster: CoreCluster;
  /** The violations of safety or liveness that were observed. Empty after a successful run. */
  readonly violations: string[] = [];
  readonly #prng: Prng;
  readonly #leases: boolean;
  #faults = NO_FAULTS;
  readonly #late: { readonly dueAt: number; readonly message: Message }[] = [];
  readonly #leaderByTerm = new Map<number, string>();
  readonly #committedTerms = new Map<number, number>();
  #highestCommitted = 0;
  #reads: { readonly requestId: RequestId; readonly floor: number }[] = [];

  constructor(seed: number) {
    this.#prng = createPrng(seed);
    this.#leases = this.#happens(0.6);
    const size = 1 + this.#below(4);
    this.cluster = new CoreCluster(LETTERS.slice(0, size).join(''), {
      seed,
      joining: LETTERS.slice(size),
      core: {
        leaderLease: this.#leases,
        clockDriftMaxMs: 50,
        inFlightEntriesMax: this.#happens(0.5) ? 3 : 4_096,
        appendBytesMax: this.#happens(0.5) ? 60 : 1e6,
        recentBytesMax: this.#happens(0.5) ? 100 : 1e7,
        catchUpMarginEntries: this.#happens(0.5) ? 0 : 10,
      },
    });
    this.cluster.deliver = (message) => this.#arrives(message);
  }

  /** Injects faults for a while, then removes them and checks that the group commits again. */
  run(): void {
    this.#advance(3_000);
    for (let step = 0; step < STEPS; step++) {
      this.#act();
      this.#advance(10 + 10 * this.#below(40));
    }
    this.#faults = NO_FAULTS;
    for (const letter of LETTERS) {
      this.cluster.node(letter).diskIsFast = true;
      this.cluster.flushDisk(letter);
      this.#setReadonly(letter, false);
    }
    this.#advance(15_000);
    if (!this.#isServed())
      this.violations.push('no leader commits an entry after the faults have ended');
  }

  #act(): void {
    const { cluster } = this;
    const letter = this.#one(LETTERS) ?? 'a';
    const kind = this.#random();
    if (kind < 0.2) this.#faults = this.#newFaults();
    else if (kind < 0.3) this.#restart(letter);
    else if (kind < 0.4) this.#changeDisk(letter);
    else if (kind < 0.44) cluster.campaign(letter);
    else if (kind < 0.49) this.#saveSnapshot(letter);
    else if (kind < 0.52) this.#setReadonly(letter, this.#happens(0.3));
    else this.#sendLeaderRequest();
  }

  #sendLeaderRequest(): void {
    const { cluster } = this;
    const leader = this.#one(cluster.leaders());
    if (leader === undefined) return;
    const kind = this.#random();
    const target = this.#happens(0.5) ? undefined : this.#one(LETTERS);
    if (kind < 0.35) cluster.change(leader, { target: this.#newMembers(leader) });
    else if (kind < 0.5) cluster.transfer(leader, target);
    else for (let i = 0; i < 5; i++) cluster.propose(leader, `at ${String(cluster.now)}`);
  }

  #newFaults(): Faults {
    const share = (highest: number): number => (this.#happens(0.5) ? 0 : this.#random() * highest);
    return {
      lost: share(0.4),
      late: share(0.6),
      duplicated: share(0.3),
      cut: this.#happens(0.5) ? [] : this.#some(LETTERS, 0.4),
      blockedLink: this.#happens(0.7)
        ? ''
        : `${this.#one(LETTERS) ?? ''}${this.#one(LETTERS) ?? ''}`,
    };
  }

  #newMembers(leader: string): MembershipChange['target'] {
    const letter = this.#one(LETTERS) ?? 'a';
    const kind = this.#random();
    if (kind < 0.25) return { type: 'removeVoter', peer: peer(leader) };
    if (kind < 0.4) return { type: 'addLearner', peer: peer(letter) };
    if (kind < 0.5) return { type: 'promoteLearner', peer: peer(letter) };
    return { type: 'changeVoters', voters: new Set(this.#some(LETTERS, 0.5).map(peer)) };
  }

  #restart(letter: string): void {
    const { state, diskIsFast } = this.cluster.node(letter);
    if (state.joined) this.cluster.restart(letter).diskIsFast = diskIsFast;
  }

  #changeDisk(letter: string): void {
    const node = this.cluster.node(letter);
    node.diskIsFast = !node.diskIsFast;
    if (node.diskIsFast) this.cluster.flushDisk(letter);
  }

  #saveSnapshot(letter: string): void {
    const { appliedIndex, snapshot } = this.cluster.state(letter);
    if (appliedIndex > (snapshot?.lastIncluded.index ?? 0)) saveSnapshot(this.cluster, letter);
  }

  #setReadonly(letter: string, readonly: boolean): void {
    const now = MonotonicMs(this.cluster.now);
    this.cluster.event(letter, { type: 'setReadonly', now, readonly });
  }

  /** Advances time, randomly delaying some ticks and writes. */
  #advance(durationMs: number): void {
    const { cluster } = this;
    for (const end = cluster.now + durationMs; cluster.now < end;) {
      cluster.now += 10;
      this.#deliverLate();
      for (const letter of cluster.nodes.keys()) if (this.#happens(0.9)) cluster.tick(letter);
      cluster.settle();
      for (const letter of cluster.nodes.keys()) if (this.#happens(0.1)) cluster.flushOne(letter);
      cluster.settle();
      this.#observe();
      this.#checkReads();
      if (this.#happens(0.1)) this.#read();
    }
  }

  #arrives(message: Message): boolean {
    const [from, to] = [letterOf(message.from), letterOf(message.to)];
    const { cut, blockedLink, lost, late, duplicated } = this.#faults;
    if (cut.includes(from) !== cut.includes(to) || blockedLink === from + to) return false;
    if (this.#happens(duplicated)) this.#postpone(message);
    const isLate = this.#happens(late);
    if (isLate) this.#postpone(message);
    return !isLate && !this.#happens(lost);
  }

  #postpone(message: Message): void {
    const delay = this.#random() * this.#random() * 1_500;
    this.#late.push({ dueAt: this.cluster.now + delay, message });
  }

  /** Delivers the delayed messages that are due, without delaying them again. */
  #deliverLate(): void {
    const due = this.#late.filter(({ dueAt }) => dueAt <= this.cluster.now);
    if (due.length === 0) return;
    const faults = this.#faults;
    this.#late.splice(0, this.#late.length, ...this.#late.filter((late) => !due.includes(late)));
    this.#faults = { ...NO_FAULTS, cut: faults.cut, blockedLink: faults.blockedLink };
    for (const { message } of due) this.cluster.receive(message);
    this.#faults = faults;
  }

  #read(): void {
    const leader = this.#one(this.cluster.leaders());
    if (leader === undefined) return;
    const floor = this.#highestCommitted;
    const how = this.#leases && this.#happens(0.7) ? 'lease' : 'linearizable';
    this.#reads.push({ requestId: this.cluster.read(leader, how), floor });
    this.#checkReads();
  }

  /** A read must see everything committed before it was requested (dissertation §6.4). */
  #checkReads(): void {
    const { results } = this.cluster;
    for (const { requestId, floor } of this.#reads) {
      const result = results.get(requestId);
      if (result?.type !== 'read' || result.index >= floor) continue;
      this.violations.push(
        `stale read at index ${String(result.index)} after ${String(floor)} was committed`,
      );
    }
    this.#reads = this.#reads.filter(({ requestId }) => !results.has(requestId));
  }

  /** Checks that each term has one leader (§5.2) and that committed entries agree (§5.4.3). */
  #observe(): void {
    for (const { letter, state } of this.cluster.nodes.values()) {
      const { term } = state.hardState;
      if (state.role.type === 'leader') {
        const known = this.#leaderByTerm.get(term) ?? letter;
        if (known !== letter)
          this.violations.push(`${known} and ${letter} both lead term ${String(term)}`);
        this.#leaderByTerm.set(term, letter);
      }
      this.#highestCommitted = Math.max(this.#highestCommitted, state.commitIndex);
      this.#observeCommitted(letter, state.commitIndex);
    }
  }

  #observeCommitted(letter: string, commitIndex: LogIndex): void {
    const { log } = this.cluster.state(letter);
    const oldest = Math.max(0, commitIndex - CHECKED_ENTRIES);
    for (let index = commitIndex; index > oldest; index = previous(index)) {
      const term = log.termAt(index);
      if (term === undefined) return;
      const known = this.#committedTerms.get(index);
      if (known !== undefined && known !== term) {
        this.violations.push(`${letter} committed a different entry at index ${String(index)}`);
      }
      this.#committedTerms.set(index, term);
    }
  }

  #isServed(): boolean {
    return this.cluster.leaders().some((letter) => {
      const before = this.cluster.state(letter).commitIndex;
      this.cluster.propose(letter, 'last');
      this.#advance(300);
      return this.cluster.state(letter).commitIndex > before;
    });
  }

  #random(): number {
    return this.#prng.next();
  }

  #happens(share: number): boolean {
    return this.#random() < share;
  }

  #below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  #one(letters: readonly string[]): string | undefined {
    return letters[this.#below(letters.length)];
  }

  #some(letters: readonly string[], share: number): readonly string[] {
    return letters.filter(() => this.#happens(share));
  }
}
