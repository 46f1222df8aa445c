/**
 * The result of a Raft execution, reduced to what matters for data loss: terms, logs and commits.
 */
export type RaftExecution = {
  readonly members: readonly {
    readonly term: number;
    /** The term of each entry, starting at index 1. */
    readonly log: readonly number[];
    readonly commitIndex: number;
  }[];
  /** The term of each committed, and therefore possibly acknowledged, entry. */
  readonly committed: readonly number[];
  /** The term and commit index that an outside observer last recorded. */
  readonly watermark: { readonly term: number; readonly commitIndex: number } | undefined;
};

/** One step of an execution. Out-of-range numbers wrap around. */
export type RaftStep =
  | { readonly type: 'elect'; readonly candidate: number; readonly voters: number }
  | { readonly type: 'append'; readonly entries: number }
  | { readonly type: 'replicate'; readonly to: number; readonly upTo: number | 'all' }
  | { readonly type: 'recordWatermark' };

type Member = { term: number; log: number[]; commitIndex: number };

/** Executes steps on a minimal model of Raft (figure 2 of the paper). */
export function executeRaft(size: number, steps: readonly RaftStep[]): RaftExecution {
  const group = new Group(size);
  for (const step of steps) group.execute(step);
  return group;
}

class Group implements RaftExecution {
  readonly members: Member[];
  committed: readonly number[] = [];
  watermark: RaftExecution['watermark'];
  #leader: Member | undefined;

  constructor(size: number) {
    this.members = Array.from({ length: size }, () => ({ term: 0, log: [], commitIndex: 0 }));
  }

  execute(step: RaftStep): void {
    if (step.type === 'elect') {
      this.#leader = elect(this.members, step) ?? this.#leader;
      return;
    }
    const leader = this.#leader;
    if (leader === undefined) return;
    if (step.type === 'recordWatermark') this.#recordWatermark(leader);
    if (step.type === 'append') {
      for (let entry = 0; entry < step.entries; entry++) leader.log.push(leader.term);
    }
    if (step.type === 'replicate') this.#replicate(leader, step);
    this.#commit(leader);
  }

  #recordWatermark({ term, commitIndex }: Member): void {
    if (commitIndex > 0) this.watermark = { term, commitIndex };
  }

  #replicate(leader: Member, { to, upTo }: Extract<RaftStep, { type: 'replicate' }>): void {
    const follower = this.members[to % this.members.length];
    if (follower === undefined || follower === leader) return;
    const { length } = leader.log;
    replicate(leader, follower, upTo === 'all' ? length : upTo % (length + 1));
  }

  #commit(leader: Member): void {
    const { log, term, commitIndex } = leader;
    for (let index = log.length; index > commitIndex; index--) {
      // Only an entry of the leader's own term is counted (§5.4.2).
      if (log[index - 1] !== term) return;
      const holders = this.members.filter((one) => agrees(one, log, index));
      if (holders.length * 2 <= this.members.length) continue;
      leader.commitIndex = index;
      if (index > this.committed.length) this.committed = log.slice(0, index);
      return;
    }
  }
}

/**
 * Asks the members after the candidate for their votes. Returns undefined if the candidate loses.
 */
function elect(
  members: readonly Member[],
  { candidate, voters }: Extract<RaftStep, { type: 'elect' }>,
): Member | undefined {
  const size = members.length;
  const one = members[candidate % size];
  if (one === undefined) return undefined;
  const term = Math.max(one.term, 0) + 1;
  one.term = term;
  let votes = 1;
  for (let next = 1; next <= voters % size; next++) {
    const other = members[(candidate + next) % size];
    if (other === undefined || other.term >= term) continue;
    other.term = term;
    if (isUpToDate(one.log, other.log)) votes++;
  }
  return votes * 2 > size ? one : undefined;
}

function replicate(leader: Member, follower: Member, upTo: number): void {
  // A follower ignores a deposed leader.
  if (follower.term > leader.term) return;
  follower.term = leader.term;
  if (!agrees(follower, leader.log, upTo)) follower.log = leader.log.slice(0, upTo);
  follower.commitIndex = Math.max(follower.commitIndex, Math.min(leader.commitIndex, upTo));
}

/** Whether a log has the first `upTo` entries of another. Terms identify entries (log matching). */
function agrees(
  { log }: { readonly log: readonly number[] },
  other: readonly number[],
  upTo: number,
) {
  return log.length >= upTo && other.slice(0, upTo).every((term, at) => log[at] === term);
}

function isUpToDate(a: readonly number[], b: readonly number[]): boolean {
  const [lastA = 0, lastB = 0] = [a.at(-1), b.at(-1)];
  return lastA > lastB || (lastA === lastB && a.length >= b.length);
}
