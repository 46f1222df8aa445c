import type { SimulationRandom } from '../simulation/random.ts';

/** A log entry, linked to its predecessor, with the configuration that is active at its index. */
export type Entry = {
  readonly index: number;
  readonly term: number;
  readonly parent: Entry | undefined;
  readonly configuration: Configuration;
};

export type Configuration = {
  /** Maps each ordinal to its bound disk incarnation, or to an empty string if it is unbound. */
  readonly voters: ReadonlyMap<number, string>;
  /** The old voters during joint consensus. Undefined otherwise. */
  readonly outgoing: ReadonlyMap<number, string> | undefined;
  readonly fence: number;
  readonly operations: readonly string[];
  readonly index: number;
};

/** The contents of a volume. */
export type Disk = {
  readonly id: string;
  /** The node that the volume is bound to, if any. */
  node: string | undefined;
  incarnation: string;
  clusterId: string;
  lineage: string;
  joined: boolean;
  tail: Entry | undefined;
  knownCommit: number;
  term: number;
  lost: boolean;
  /** Whether the disk is corrupt, so that no server can start from it. */
  corrupt: boolean;
  /** Whether a leader contradicted its committed entries, after which its server takes no part. */
  conflict?: boolean;
};

type Contact = {
  readonly incarnation: string;
  readonly matchIndex: number;
  readonly atMs: number;
};

type Change = {
  readonly voters: readonly number[];
  readonly added: readonly number[];
  readonly operationId: string;
  readonly fence: number;
  readonly startedAtMs: number;
};

/** A running server and its volatile state. */
export type Server = {
  readonly podUid: string;
  readonly ordinal: number;
  readonly disk: Disk;
  leads: boolean;
  heardLeaderAtMs: number;
  quorumAtMs: number;
  contacts: Map<number, Contact>;
  change: Change | undefined;
};

/** The preconditions of a membership change. */
export type Guard = {
  readonly fence: number;
  readonly configurationIndex: number;
  readonly operationId: string;
};

/** The call was rejected and had no effect. */
export class Rejected extends Error {
  override readonly name = 'Rejected';
}

const ELECTION_MS = 2_000;
/** Maximum number of entries replicated to a member in one step. */
const ENTRIES_PER_STEP = 8;
/** A new member is added once it lags by at most this many entries. */
const CATCH_UP_MARGIN = 3;

/**
 * An abstract model of a Raft group. One step is one second, in which all reachable servers
 * communicate.
 */
export class RaftGroup {
  readonly #random: SimulationRandom;
  readonly #servers = new Map<string, Server>();
  /** The last entry that was ever committed. */
  committed: Entry | undefined;
  /** The cluster ID of every group that was bootstrapped. */
  readonly founded: string[] = [];
  #incarnations = 0;

  constructor(random: SimulationRandom) {
    this.#random = random;
  }

  start(podUid: string, ordinal: number, disk: Disk, nowMs: number): void {
    if (disk.incarnation === '') disk.incarnation = `i${String(++this.#incarnations)}`;
    this.#servers.set(podUid, {
      podUid,
      ordinal,
      disk,
      leads: false,
      change: undefined,
      heardLeaderAtMs: nowMs,
      quorumAtMs: nowMs,
      contacts: new Map(),
    });
  }

  stop(podUid: string): void {
    this.#servers.delete(podUid);
  }

  get(podUid: string): Server | undefined {
    return this.#servers.get(podUid);
  }

  /** Returns the voters of the last committed configuration and their disk incarnations. */
  voters(): ReadonlyMap<number, string> {
    return this.committed?.configuration.voters ?? new Map<number, string>();
  }

  /** Returns the target voters of each change in progress, with the incarnations bound so far. */
  plannedVoters(): readonly ReadonlyMap<number, string>[] {
    return [...this.#servers.values()].flatMap(({ change, disk }) => {
      if (change === undefined) return [];
      const bound = votersOf(disk.tail);
      return [new Map(change.voters.map((ordinal) => [ordinal, bound.get(ordinal) ?? '']))];
    });
  }

  step(reachable: readonly Server[], nowMs: number): void {
    const leaders = reachable.filter(({ leads }) => leads);
    leaders.sort((a, b) => b.disk.term - a.disk.term);
    for (const leader of leaders) if (leader.leads) this.#lead(leader, reachable, nowMs);
    this.#campaign(reachable, nowMs);
  }

  /** Appends a client write on every reachable leader. */
  write(reachable: readonly Server[]): void {
    for (const leader of reachable) if (leader.leads) append(leader);
  }

  /** Returns whether a quorum currently confirms this leader. */
  isConfirmed(leader: Server, reachable: readonly Server[]): boolean {
    const { tail, term } = leader.disk;
    if (!leader.leads || tail === undefined) return false;
    if (!this.#ownTerm(tail, leader.disk.knownCommit, term)) return false;
    const responds = (ordinal: number, bound: string): boolean =>
      reachable.some(
        ({ disk, ordinal: other }) =>
          other === ordinal && isBound(bound, disk) && disk.term <= term && disk.joined,
      );
    return decides(tail.configuration, responds);
  }

  bootstrap({ disk, ordinal, ...server }: Server, clusterId: string, nowMs: number): void {
    if (disk.joined && disk.clusterId === clusterId && votersOf(disk.tail).has(ordinal)) return;
    if (disk.joined || disk.tail !== undefined) throw new Rejected('this disk belongs to a group');
    if (disk.clusterId !== '' && disk.clusterId !== clusterId)
      throw new Rejected('another cluster');
    this.founded.push(clusterId);
    const voters = new Map([[ordinal, disk.incarnation]]);
    const configuration = { voters, outgoing: undefined, fence: 0, operations: [], index: 1 };
    Object.assign(disk, {
      clusterId,
      joined: true,
      term: disk.term + 1,
      lineage: `of-${disk.incarnation}`,
      tail: { index: 1, term: disk.term + 1, parent: undefined, configuration },
    });
    const live = this.#servers.get(server.podUid);
    if (live !== undefined) Object.assign(live, { leads: true, quorumAtMs: nowMs });
  }

  /**
   * Wipes the disk unless its server leads or is still a member, like the server's checkMayLeave.
   */
  joinFresh({ disk, leads, ordinal, heardLeaderAtMs }: Server, old: string, nowMs: number): void {
    if (disk.incarnation !== old) throw new Rejected('another incarnation');
    if (leads) throw new Rejected('this server is the leader');
    const hears = nowMs - heardLeaderAtMs < ELECTION_MS;
    const { index = 0, voters, outgoing } = disk.tail?.configuration ?? {};
    const member = voters?.has(ordinal) === true || outgoing?.has(ordinal) === true;
    if (hears && (index > disk.knownCommit || member)) throw new Rejected('still a member');
    wipe(disk);
  }

  claim(leader: Server, guard: Guard): void {
    const { configuration } = this.#guarded(leader, guard) ?? {};
    if (configuration === undefined) return;
    const operations = [...configuration.operations, guard.operationId];
    append(leader, { ...configuration, fence: guard.fence, operations });
  }

  changePeers(leader: Server, voters: readonly number[], guard: Guard, nowMs: number): void {
    if (leader.change?.operationId === guard.operationId) return;
    const { configuration } = this.#guarded(leader, guard) ?? {};
    if (configuration === undefined) return;
    const added = voters.filter((ordinal) => !configuration.voters.has(ordinal));
    leader.change = { ...guard, voters, added, startedAtMs: nowMs };
  }

  transfer(leader: Server, to: number, reachable: readonly Server[]): void {
    if (!leader.leads || leader.change !== undefined) throw new Rejected('busy');
    const transferee = reachable.find(({ ordinal }) => ordinal === to);
    if (transferee === undefined || transferee.disk.tail !== leader.disk.tail)
      throw new Rejected('lags');
    this.#elect(transferee, reachable);
  }

  /**
   * Returns the entry that a guarded change starts from, or undefined if it was already applied.
   */
  #guarded(leader: Server, guard: Guard): Entry | undefined {
    const { tail, knownCommit, term } = leader.disk;
    if (!leader.leads || tail === undefined) throw new Rejected('not the leader');
    const { configuration } = tail;
    const settled = configuration.index <= knownCommit && this.#ownTerm(tail, knownCommit, term);
    if (configuration.operations.includes(guard.operationId)) return undefined;
    if (leader.change !== undefined || !settled || configuration.outgoing !== undefined)
      throw new Rejected('another change is in progress');
    if (guard.fence < configuration.fence) throw new Rejected('the fence is stale');
    if (guard.configurationIndex !== configuration.index)
      throw new Rejected('the configuration has changed');
    return tail;
  }

  #ownTerm(tail: Entry, commitIndex: number, term: number): boolean {
    return ancestor(tail, commitIndex)?.term === term;
  }

  #lead(leader: Server, reachable: readonly Server[], nowMs: number): void {
    for (const other of reachable) {
      if (other !== leader) this.#replicate(leader, other, nowMs);
      if (!leader.leads) return;
    }
    const { tail } = leader.disk;
    if (tail === undefined) return;
    leader.heardLeaderAtMs = nowMs;
    const responds = (ordinal: number): boolean =>
      (ordinal === leader.ordinal ? nowMs : (leader.contacts.get(ordinal)?.atMs ?? -1)) === nowMs;
    if (decides(tail.configuration, responds)) leader.quorumAtMs = nowMs;
    if (nowMs - leader.quorumAtMs > ELECTION_MS) return stepDown(leader);
    this.#commit(leader);
    this.#advanceChange(leader, nowMs);
  }

  #replicate(leader: Server, other: Server, nowMs: number): void {
    const { disk } = leader;
    const { tail } = disk;
    if (tail === undefined || !this.#talks(leader, other)) return;
    if (other.disk.term > disk.term) return stepDown(leader);
    if (other.leads) stepDown(other);
    const common = commonOf(tail, other.disk.tail);
    if ((common?.index ?? 0) < other.disk.knownCommit) {
      other.disk.conflict = true;
      return;
    }
    const reached = Math.min(tail.index, (common?.index ?? 0) + ENTRIES_PER_STEP);
    Object.assign(other.disk, {
      joined: true,
      clusterId: disk.clusterId,
      lineage: disk.lineage,
      term: disk.term,
      tail: ancestor(tail, reached),
      knownCommit: Math.max(other.disk.knownCommit, Math.min(disk.knownCommit, reached)),
    });
    other.heardLeaderAtMs = nowMs;
    const { incarnation } = other.disk;
    leader.contacts.set(other.ordinal, { incarnation, matchIndex: reached, atMs: nowMs });
  }

  /** Returns whether the leader replicates to `other` and `other` accepts its entries. */
  #talks({ disk, change }: Server, other: Server): boolean {
    const bound = bindingOf(disk.tail, other.ordinal);
    const isMeant = bound !== undefined || change?.added.includes(other.ordinal) === true;
    const foreign = other.disk.joined && other.disk.lineage !== disk.lineage;
    return isMeant && !foreign && isBound(bound ?? '', other.disk);
  }

  #commit(leader: Server): void {
    const { disk } = leader;
    for (let at = disk.tail; at !== undefined && at.index > disk.knownCommit; at = at.parent) {
      const { index, term } = at;
      const has = (ordinal: number): boolean =>
        ordinal === leader.ordinal || (leader.contacts.get(ordinal)?.matchIndex ?? 0) >= index;
      if (term !== disk.term || disk.tail === undefined) return;
      if (!decides(at.configuration, has) || !decides(disk.tail.configuration, has)) continue;
      disk.knownCommit = index;
      if (index > (this.committed?.index ?? 0)) this.committed = at;
      return;
    }
  }

  /**
   * Advances a membership change: catch-up, a joint entry if several voters differ, then the final
   * entry.
   */
  #advanceChange(leader: Server, nowMs: number): void {
    const { tail, knownCommit } = leader.disk;
    if (tail === undefined || tail.configuration.index > knownCommit) return;
    const { configuration } = tail;
    if (configuration.outgoing !== undefined) {
      append(leader, { ...configuration, outgoing: undefined });
      return;
    }
    if (!configuration.voters.has(leader.ordinal)) return stepDown(leader);
    if (leader.change !== undefined) this.#beginOrFail(leader, leader.change, nowMs);
    else this.#bind(leader, configuration);
  }

  #beginOrFail(leader: Server, change: Change, nowMs: number): void {
    const { tail } = leader.disk;
    if (tail === undefined) return;
    const { configuration, index } = tail;
    const contacts = change.added.map((ordinal) => leader.contacts.get(ordinal));
    const silent = contacts.some(
      (one) => nowMs - Math.max(one?.atMs ?? 0, change.startedAtMs) > ELECTION_MS,
    );
    if (silent) {
      leader.change = undefined;
      return;
    }
    const close = contacts.every(
      (one) => one?.atMs === nowMs && one.matchIndex + CATCH_UP_MARGIN >= index,
    );
    if (!close) return;
    const old = configuration.voters;
    const voters = new Map(change.voters.map((ordinal) => [ordinal, old.get(ordinal) ?? '']));
    const gone = [...old.keys()].filter((ordinal) => !voters.has(ordinal));
    const joint = gone.length + change.added.length > 1;
    const operations = [...configuration.operations, change.operationId];
    const { fence } = change;
    const outgoing = joint ? old : undefined;
    leader.change = undefined;
    append(leader, { ...configuration, voters, outgoing, fence, operations });
  }

  /** Binds members to their disk incarnations after their first response. */
  #bind(leader: Server, configuration: Configuration): void {
    const voters = bindAll(leader, configuration.voters);
    if ([...voters].some(([ordinal, disk]) => configuration.voters.get(ordinal) !== disk))
      append(leader, configuration);
  }

  #campaign(reachable: readonly Server[], nowMs: number): void {
    for (const server of this.#random.shuffle(reachable)) {
      const { disk, ordinal, leads } = server;
      const waited = nowMs - server.heardLeaderAtMs >= ELECTION_MS;
      const mine = bindingOf(disk.tail, ordinal);
      const may = disk.joined && mine !== undefined && isBound(mine, disk);
      if (leads || !waited || !may || !this.#random.chance(0.6)) continue;
      const free = reachable.filter(
        (one) => one === server || nowMs - one.heardLeaderAtMs >= ELECTION_MS,
      );
      if (this.#elect(server, free)) return;
    }
  }

  #elect(candidate: Server, electorate: readonly Server[]): boolean {
    const { disk } = candidate;
    const { tail } = disk;
    if (tail === undefined) return false;
    const grants = (ordinal: number, bound: string): boolean =>
      electorate.some(
        (one) =>
          one.ordinal === ordinal &&
          isBound(bound, one.disk) &&
          (one === candidate || (one.disk.joined && isUpToDate(tail, one.disk.tail))),
      );
    if (!decides(tail.configuration, grants)) return false;
    const term = Math.max(...electorate.map((one) => one.disk.term)) + 1;
    for (const one of electorate) {
      const { voters, outgoing } = tail.configuration;
      if (!voters.has(one.ordinal) && outgoing?.has(one.ordinal) !== true) continue;
      if (one.leads) stepDown(one);
      one.disk.term = term;
    }
    const heardLeaderAtMs = Math.max(...electorate.map((one) => one.heardLeaderAtMs));
    Object.assign(candidate, { leads: true, change: undefined, contacts: new Map() });
    candidate.quorumAtMs = heardLeaderAtMs + ELECTION_MS * 2;
    append(candidate, tail.configuration);
    return true;
  }
}

function append(leader: Server, configuration?: Configuration): void {
  const { disk } = leader;
  const { tail, term } = disk;
  if (tail === undefined) return;
  const index = tail.index + 1;
  disk.tail = {
    index,
    term,
    parent: tail,
    configuration:
      configuration === undefined
        ? tail.configuration
        : { ...configuration, index, voters: bindAll(leader, configuration.voters) },
  };
}

function bindAll(
  { ordinal: own, disk, contacts }: Server,
  voters: ReadonlyMap<number, string>,
): ReadonlyMap<number, string> {
  const heard = (ordinal: number): string =>
    ordinal === own ? disk.incarnation : (contacts.get(ordinal)?.incarnation ?? '');
  return new Map(
    [...voters].map(([ordinal, bound]) => [ordinal, bound === '' ? heard(ordinal) : bound]),
  );
}

function stepDown(server: Server): void {
  Object.assign(server, { leads: false, change: undefined, contacts: new Map() });
}

/** Empties a disk, as quarantining its data does. */
export function wipe(disk: Disk): void {
  Object.assign(disk, {
    incarnation: '',
    clusterId: '',
    lineage: '',
    joined: false,
    corrupt: false,
    conflict: false,
    tail: undefined,
    knownCommit: 0,
    term: 0,
  });
}

function votersOf(tail: Entry | undefined): ReadonlyMap<number, string> {
  return tail?.configuration.voters ?? new Map<number, string>();
}

/** Returns the incarnation bound to a member, or undefined for a non-member. */
function bindingOf(tail: Entry | undefined, ordinal: number): string | undefined {
  const { voters, outgoing } = tail?.configuration ?? {};
  return voters?.get(ordinal) ?? outgoing?.get(ordinal);
}

function isBound(bound: string, disk: Disk): boolean {
  return bound === '' || bound === disk.incarnation;
}

function isUpToDate(candidate: Entry, voter: Entry | undefined): boolean {
  if (voter === undefined) return true;
  if (candidate.term !== voter.term) return candidate.term > voter.term;
  return candidate.index >= voter.index;
}

function decides(
  { voters, outgoing }: Configuration,
  agrees: (ordinal: number, bound: string) => boolean,
): boolean {
  const majority = (of: ReadonlyMap<number, string>): boolean =>
    [...of].filter(([ordinal, bound]) => agrees(ordinal, bound)).length * 2 > of.size;
  return majority(voters) && (outgoing === undefined || majority(outgoing));
}

/** Returns the entry at `index` of the log that ends with `tail`. */
export function ancestor(tail: Entry | undefined, index: number): Entry | undefined {
  let at = tail;
  while (at !== undefined && at.index > index) at = at.parent;
  return at;
}

/** Returns whether the log that ends with `tail` contains `entry`. */
export function holds(tail: Entry | undefined, entry: Entry): boolean {
  return ancestor(tail, entry.index) === entry;
}

function commonOf(a: Entry, b: Entry | undefined): Entry | undefined {
  let [left, right] = [ancestor(a, b?.index ?? 0), ancestor(b, a.index)];
  while (left !== right) [left, right] = [left?.parent, right?.parent];
  return left;
}
