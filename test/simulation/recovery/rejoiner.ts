import type { Lineages } from '../observers/lineages.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { SimulatedOperator } from '../servers/simulated-operator.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';

const POLL_INTERVAL_MS = 500;

type Dependencies = {
  readonly scheduler: Scheduler;
  readonly lineages: Lineages;
  readonly servers: readonly SimulatedServer[];
  readonly operator: SimulatedOperator;
  readonly isReachable: (server: SimulatedServer) => boolean;
  /** Returns whether membership changes are allowed. */
  readonly mayAct: () => boolean;
};

/** Re-adds the members that a reset excluded, one at a time, each with an empty disk. */
export class Rejoiner {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  start(): void {
    void this.#work();
  }

  /** Returns a reachable server that is not a voter of the newest lineage, if there is one. */
  leftBehind(): SimulatedServer | undefined {
    const { servers, isReachable, lineages } = this.#deps;
    const observer = lineages.newest();
    const { voters } = observer.configurations.latest();
    return servers.find((server) => {
      const { peer, tracker } = server;
      const isIn = voters.has(peer) && tracker.observer === observer && !tracker.isEmpty();
      return !isIn && isReachable(server) && server.node() !== undefined;
    });
  }

  async #work(): Promise<void> {
    const { scheduler, operator, mayAct } = this.#deps;
    for (;;) {
      await scheduler.sleep(POLL_INTERVAL_MS);
      if (!mayAct() || !operator.isIdle() || !this.#isLed()) continue;
      const server = this.leftBehind();
      if (server !== undefined) operator.replace(server);
    }
  }

  #isLed(): boolean {
    const { servers, lineages } = this.#deps;
    const observer = lineages.newest();
    return servers.some(
      (server) => server.tracker.observer === observer && server.node()?.node.isLeader() === true,
    );
  }
}
