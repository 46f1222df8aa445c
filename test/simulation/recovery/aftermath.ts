import type { Histories } from '../histories.ts';
import type { Scheduler } from '../scheduler.ts';
import type { SimulatedOperator } from '../simulated-operator.ts';
import type { SimulatedServer } from '../simulated-server.ts';

const LOOK_MS = 500;

type Surroundings = {
  readonly scheduler: Scheduler;
  readonly histories: Histories;
  readonly servers: readonly SimulatedServer[];
  readonly operator: SimulatedOperator;
  readonly isReachable: (server: SimulatedServer) => boolean;
  /** Returns whether membership changes are allowed. */
  readonly mayAct: () => boolean;
};

/** Re-adds the members that a reset excluded, one at a time, each with an empty disk. */
export class Aftermath {
  readonly #surroundings: Surroundings;

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings;
  }

  start(): void {
    void this.#work();
  }

  /** Returns a reachable server that is not a voter of the newest lineage, if there is one. */
  leftBehind(): SimulatedServer | undefined {
    const { servers, isReachable, histories } = this.#surroundings;
    const watch = histories.newest();
    const { voters } = watch.configurations.latest();
    return servers.find((server) => {
      const { peer, standing } = server;
      const isIn = voters.has(peer) && standing.watch === watch && !standing.isEmpty();
      return !isIn && isReachable(server) && server.node() !== undefined;
    });
  }

  async #work(): Promise<void> {
    const { scheduler, operator, mayAct } = this.#surroundings;
    for (;;) {
      await scheduler.sleep(LOOK_MS);
      if (!mayAct() || !operator.isIdle() || !this.#isLed()) continue;
      const server = this.leftBehind();
      if (server !== undefined) operator.replace(server);
    }
  }

  #isLed(): boolean {
    const { servers, histories } = this.#surroundings;
    const watch = histories.newest();
    return servers.some(
      (server) => server.standing.watch === watch && server.node()?.node.isLeader() === true,
    );
  }
}
