import type { PeerId } from '../../../common/model/ids.ts';
import type { NodeApi } from '../../../server/raft/node/node-api.ts';
import type { Lineages } from '../observers/lineages.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { SimulatedServer } from './simulated-server.ts';
import type { Trace } from '../runtime/trace.ts';

/** The administrative API of a leader. */
type Leader = Omit<NodeApi<unknown>, 'apply'>;

export type OperatorDependencies = {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly lineages: Lineages;
  readonly servers: readonly SimulatedServer[];
  /** Kills a server's process and breaks its connections. */
  readonly stop: (server: SimulatedServer) => void;
  readonly start: (server: SimulatedServer) => void;
};

const RETRY_MS = 300;
const TIMEOUT_MS = 5_000;
/** Probability that two membership changes are requested concurrently. */
const CONCURRENT_CHANGE_CHANCE = 0.5;
const MOMENT_MS = 200;
/** Minimum number of voters that keeps a majority after one disk is lost. */
const VOTERS_TO_LOSE_ONE = 3;

/**
 * Changes the group's membership through the public node API, one operation at a time. A member
 * that loses its disk is removed before it is re-added, and no second disk may be lost in the
 * meantime.
 */
export class SimulatedOperator {
  readonly #deps: OperatorDependencies;
  readonly #random: SimulationRandom;
  #busy = false;
  /** The server whose disk was corrupted, until its next start shows whether it is usable. */
  #suspect: SimulatedServer | undefined;

  constructor(deps: OperatorDependencies, random: SimulationRandom) {
    this.#deps = deps;
    this.#random = random;
  }

  /** Returns whether no operation is in progress. */
  isIdle(): boolean {
    return !this.#busy && this.#suspect === undefined;
  }

  /** Requests a random membership change, which the leader may reject. */
  change(): boolean {
    const leader = this.#leader();
    if (leader === undefined || !this.isIdle()) return false;
    this.#busy = true;
    void this.#requestChanges(leader).finally(() => {
      this.#busy = false;
    });
    return true;
  }

  /** Requests a change, and sometimes a conflicting second change shortly afterwards. */
  async #requestChanges(leader: Leader): Promise<void> {
    const first = this.#withTimeout(this.#drawChange(leader));
    if (this.#random.chance(CONCURRENT_CHANGE_CHANCE)) {
      await this.#deps.scheduler.sleep(this.#random.between(0, MOMENT_MS));
      await this.#withTimeout(this.#drawChange(leader));
    }
    await first;
  }

  /** Destroys a member's disk and replaces the member. Returns false if that is not safe now. */
  loseDisk(server: SimulatedServer): boolean {
    if (!this.mayLose(server)) return false;
    this.replace(server);
    return true;
  }

  /** Reserves a member for disk corruption. Returns false if losing its disk is not safe now. */
  suspect(server: SimulatedServer): boolean {
    if (!this.mayLose(server)) return false;
    this.#suspect = server;
    return true;
  }

  /** Records that a server started, so any corruption on its disk was harmless. */
  started(server: SimulatedServer): void {
    if (this.#suspect === server) this.#suspect = undefined;
  }

  /** Replaces the disk of a failed server if it was corrupted. Returns false otherwise. */
  failed(server: SimulatedServer): boolean {
    if (this.#suspect !== server) return false;
    this.#suspect = undefined;
    this.replace(server);
    return true;
  }

  async #drawChange(leader: Leader): Promise<unknown> {
    const { configuration } = leader.status().configuration;
    const { voters, learners } = configuration;
    const peers = this.#deps.servers.map(({ peer }) => peer);
    const nonMembers = peers.filter((peer) => !voters.has(peer) && !learners.has(peer));
    const nonMember = this.#random.pick(nonMembers);
    const voter = this.#random.pick([...voters]);
    const learner = this.#random.pick([...learners]);
    switch (this.#random.integer(0, 6)) {
      case 0:
        return nonMember && leader.addPeer(nonMember);
      case 1:
        return voter && leader.removePeer(voter);
      case 2:
        return nonMember && leader.addLearner(nonMember);
      case 3:
        return learner && leader.promoteLearner(learner);
      case 4:
        return learner && leader.removeLearner(learner);
      default:
        return leader.changePeers(this.#drawVoters(peers));
    }
  }

  #drawVoters(peers: readonly PeerId[]): ReadonlySet<PeerId> {
    const size = this.#random.integer(1, peers.length);
    return new Set(this.#random.shuffle(peers).slice(0, size));
  }

  /** Replaces a member's disk with an empty one and re-adds the member. */
  replace(server: SimulatedServer): void {
    this.#deps.stop(server);
    this.#busy = true;
    // This promise rejects only on a violation, which already ends the run.
    void this.#replaceStepByStep(server).finally(() => {
      this.#busy = false;
    });
  }

  async #replaceStepByStep(server: SimulatedServer): Promise<void> {
    const { lineages, trace, start } = this.#deps;
    const { peer } = server;
    const isMember = (): boolean => {
      const { voters, outgoing, learners } = lineages.newest().configurations.latest();
      return [voters, outgoing, learners].some((members) => members?.has(peer));
    };
    trace.event('operator', () => `replaces the disk of ${peer}`);
    // Sometimes start the empty disk before the member is removed. It must not count towards a
    // quorum.
    const early = this.#random.chance(0.5);
    server.wipe();
    if (early) start(server);
    await this.#retryUntil(
      () => !isMember(),
      (leader) => leader.removePeer(peer),
    );
    if (!early) start(server);
    // The disk may join a lineage that is superseded before the member is added. Stop retrying
    // then.
    const isSuperseded = (): boolean =>
      !server.tracker.isEmpty() && server.tracker.observer !== lineages.newest();
    await this.#retryUntil(
      () => isMember() || isSuperseded(),
      (leader) => leader.addPeer(peer),
    );
    trace.event('operator', () => `has replaced the disk of ${peer}`);
  }

  /** Retries a request on the current leader until `isDone` returns true. */
  async #retryUntil(
    isDone: () => boolean,
    ask: (leader: Leader) => Promise<unknown>,
  ): Promise<void> {
    while (!isDone()) {
      const leader = this.#leader();
      if (leader !== undefined) await this.#withTimeout(ask(leader));
      await this.#deps.scheduler.sleep(RETRY_MS);
    }
  }

  /**
   * Waits for a request with a timeout, because a crashed leader never responds. Ignores
   * rejections.
   */
  async #withTimeout(request: Promise<unknown>): Promise<void> {
    const response = request.catch(() => undefined);
    await Promise.race([response, this.#deps.scheduler.sleep(TIMEOUT_MS)]);
  }

  #leader(): Leader | undefined {
    const { servers, lineages } = this.#deps;
    const observer = lineages.newest();
    const leaders = servers
      .filter(({ tracker }) => tracker.observer === observer)
      .flatMap((server) => server.node()?.node ?? [])
      .filter((node) => node.isLeader());
    return leaders.toSorted((a, b) => b.status().term - a.status().term)[0];
  }

  /** Only while no change is under way anywhere, and others hold all that is committed. */
  mayLose({ peer }: SimulatedServer): boolean {
    const leader = this.#leader();
    if (leader === undefined || !this.isIdle()) return false;
    const { term, configuration, committedIndex, changeStage } = leader.status();
    const { voters, outgoing } = configuration.configuration;
    const { committed } = this.#deps.lineages.newest();
    const isSettled =
      outgoing === undefined &&
      changeStage === 'none' &&
      configuration.index <= committedIndex &&
      committed.at(committed.lastIndex())?.entry.id.term === term;
    return isSettled && voters.has(peer) && voters.size >= VOTERS_TO_LOSE_ONE;
  }
}
