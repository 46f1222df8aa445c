import type { NodeStatus } from '../../../server/raft/node/node-status.ts';
import type { Verifier } from '../checkers/verifier.ts';
import { check } from '../checkers/violation.ts';
import type { SimulatedClient } from '../clients/simulated-client.ts';
import type { FaultTargets } from '../faults/fault-targets.ts';
import type { SimulationRandom } from '../random.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';

/** The length of the history that is lost. A member persists its commit index within this time. */
const LOST_TIMEOUTS = 6;
const WAIT_TIMEOUTS_MAX = 40;
const RETURNS = 2;

type Dependencies = Pick<FaultTargets, 'servers' | 'network' | 'trace' | 'stop' | 'shutDown'> & {
  readonly random: SimulationRandom;
  readonly verifier: Verifier;
  /** A client that takes part in the history that is lost. */
  readonly witness: SimulatedClient;
  /** A client that only uses the history that replaces it. */
  readonly newcomer: SimulatedClient;
  readonly start: (server: SimulatedServer) => void;
  /** Runs the group for one election timeout. Resolves with false after a violation. */
  readonly advance: () => Promise<boolean>;
};

type Roles = {
  readonly intact: SimulatedServer;
  /** A minority of the voters and all other servers. They are down while the group moves on. */
  readonly lagging: readonly SimulatedServer[];
  /** The remaining voters, whose disks are replaced by older copies. */
  readonly copied: readonly SimulatedServer[];
};

/**
 * Lets stale copies of disks form a majority with lagging members, which loses acknowledged writes.
 * Raft cannot prevent that, so the safety checkers are suspended. Instead, the loss must be detected
 * by a client that saw those writes and by the one intact member, which must keep its entries.
 */
export class StaleMajority {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Requires a healthy, idle group. Resolves with false if no writes were lost. */
  async run(): Promise<boolean> {
    const { servers, stop, start, verifier, trace, witness, random } = this.#deps;
    const leader = servers.flatMap((server) => statusOf(server) ?? []).find(isLeader);
    const roles = leader && this.#drawRoles(leader);
    if (leader === undefined || roles === undefined) return false;
    const { intact, lagging, copied } = roles;
    for (const server of lagging) stop(server);
    const copies = copied.map((server) => ({ server, copy: server.copyDisk() }));
    const written = witness.written();
    witness.start();
    // The lost history then has a term that the stale majority will use again.
    if (random.chance(0.5)) await this.#changeLeader();
    await this.#wait(LOST_TIMEOUTS);
    witness.stop();
    await this.#until('liveness', 'a call does not end', () => !witness.isBusy());
    const kept = statusOf(intact);
    if (kept === undefined || witness.written() === written) return false;
    verifier.suspend();
    trace.event(intact.peer, () => `is the only member with the entries up to ${kept.lastIndex}`);
    for (const { server, copy } of copies) {
      stop(server);
      server.putBack(copy);
    }
    await this.#remove(intact);
    for (const server of [...lagging, ...copied]) start(server);
    await this.#checkWitness();
    await this.#checkIntact(intact, kept);
    return true;
  }

  #drawRoles({ peer: leader, configuration }: NodeStatus): Roles | undefined {
    const { servers, random } = this.#deps;
    const { voters } = configuration.configuration;
    const members = random.shuffle(servers.filter(({ peer }) => voters.has(peer)));
    const minority = Math.floor((voters.size - 1) / 2);
    const behind = members.filter(({ peer }) => peer !== leader).slice(0, minority);
    const [intact, ...copied] = random.shuffle(members.filter((one) => !behind.includes(one)));
    if (minority === 0 || intact === undefined) return undefined;
    const lagging = servers.filter((one) => one !== intact && !copied.includes(one));
    return { intact, lagging, copied };
  }

  async #changeLeader(): Promise<void> {
    await this.#wait(this.#deps.random.integer(0, 2));
    const nodes = this.#deps.servers.flatMap((server) => server.node()?.node ?? []);
    const leader = nodes.find((node) => node.isLeader());
    leader?.transferLeadershipTo('any').catch(() => undefined);
  }

  async #remove(intact: SimulatedServer): Promise<void> {
    const { servers, network, random, stop, shutDown } = this.#deps;
    // No power loss: the commit record is not synced, and the simulated disk has no writeback.
    const how = random.pick(['shutdown', 'kill', 'partition'] as const);
    if (how === 'shutdown') {
      void shutDown(intact);
      await this.#until('liveness', 'a shutdown does not end', () => intact.gate() === undefined);
    } else if (how === 'kill') {
      stop(intact);
    } else {
      for (const { peer } of servers) {
        network.setCut(intact.peer, peer, { cut: true });
        network.setCut(peer, intact.peer, { cut: true });
      }
      // Clients still reach it, and the newcomer must not read the lost history under its lease.
      await this.#until('liveness', 'an isolated leader stays', () => {
        return statusOf(intact)?.state !== 'leader';
      });
    }
  }

  async #checkWitness(): Promise<void> {
    const { witness, newcomer, random, servers } = this.#deps;
    const completed = witness.completed();
    const written = newcomer.written();
    newcomer.start();
    await this.#until(
      'liveness',
      'the stale majority accepts no writes',
      () => newcomer.written() > written,
    );
    // The new history may grow beyond the witness's position.
    await this.#wait(random.integer(0, 2 * LOST_TIMEOUTS));
    witness.start();
    await this.#until(
      'stale majority',
      'no member reports the client that is ahead',
      () => witness.completed() > completed || servers.some((one) => reports(one, 'ClientAhead')),
    );
    await this.#wait(2);
    witness.stop();
    check(
      witness.completed() === completed,
      'stale majority',
      () => 'a client that saw the lost writes got results from the history without them',
    );
  }

  async #checkIntact(intact: SimulatedServer, kept: NodeStatus): Promise<void> {
    const { network, start, stop, newcomer } = this.#deps;
    network.restoreAll();
    for (let returns = 0; returns < RETURNS; returns++) {
      if (returns > 0) stop(intact);
      start(intact);
      await this.#until('stale majority', `${intact.peer} reports no conflict`, () =>
        reports(intact, 'HistoryConflict'),
      );
      await this.#wait(2);
      const found = statusOf(intact);
      check(
        found?.lastTerm === kept.lastTerm && found.lastIndex >= kept.committedIndex,
        'stale majority',
        () => `${intact.peer} has not kept its entries up to ${kept.term}/${kept.committedIndex}`,
      );
    }
    newcomer.stop();
  }

  async #wait(timeouts: number): Promise<void> {
    for (let waited = 0; waited < timeouts; waited++) await this.#advance();
  }

  async #until(checker: string, failure: string, isDone: () => boolean): Promise<void> {
    for (let waited = 0; !isDone(); waited++) {
      check(waited < WAIT_TIMEOUTS_MAX, checker, () => failure);
      await this.#advance();
    }
  }

  async #advance(): Promise<void> {
    // The verifier keeps the first violation, so this one only ends the scenario.
    check(await this.#deps.advance(), 'stale majority', () => 'another checker has failed');
  }
}

function statusOf(server: SimulatedServer): NodeStatus | undefined {
  return server.node()?.node.status();
}

function isLeader({ state }: NodeStatus): boolean {
  return state === 'leader';
}

function reports(server: SimulatedServer, kind: 'ClientAhead' | 'HistoryConflict'): boolean {
  return statusOf(server)?.problems.some((problem) => problem.kind === kind) === true;
}
