import { compareLogIds, type PeerId } from '../../../common/model/ids.ts';
import type { Lineages } from '../observers/lineages.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Trace } from '../runtime/trace.ts';

const POLL_INTERVAL_MS = 300;
const TIMEOUT_MS = 2_000;

type Dependencies = {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly random: SimulationRandom;
  readonly servers: readonly SimulatedServer[];
  readonly lineages: Lineages;
  readonly isReachable: (server: SimulatedServer) => boolean;
};

/**
 * Simulates an administrator who resets the peers of the surviving members by hand, one at a time,
 * without the operator (braft reset_peers). There is no prepare step and no rollback.
 */
export class PlainReset {
  readonly #deps: Dependencies;
  #isInProgress = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  start(): void {
    void this.#work();
  }

  /** Returns whether a reset is in progress, which blocks membership changes. */
  isExclusive(): boolean {
    return this.#isInProgress;
  }

  /** Describes the work in progress, or returns undefined if there is none. */
  activity(): string | undefined {
    return this.#isInProgress ? 'the peers are being reset' : undefined;
  }

  async #work(): Promise<void> {
    const { scheduler } = this.#deps;
    let ledAt = 0;
    for (;;) {
      await scheduler.sleep(POLL_INTERVAL_MS);
      const isLed = this.#reachable().some(({ leader }) => leader !== undefined);
      if (!isLed && scheduler.now() - ledAt > TIMEOUT_MS) await this.#resetSome();
      if (isLed || this.#isInProgress) ledAt = scheduler.now();
      this.#isInProgress = false;
    }
  }

  async #resetSome(): Promise<void> {
    const voters = this.#choose();
    if (voters.size === 0) return;
    this.#isInProgress = true;
    this.#deps.trace.event('admin', () => `resets the peers to ${[...voters].join(' ')}`);
    for (const peer of voters) await this.#reset(peer, voters);
  }

  /**
   * Chooses the one or two members with the most up-to-date logs. Two voters need each other for a
   * quorum, so neither loses committed entries. Considers only members of the newest lineage,
   * because others would start a competing lineage.
   */
  #choose(): ReadonlySet<PeerId> {
    const { servers, lineages } = this.#deps;
    const newest = lineages.newest();
    const members = servers.filter(
      ({ tracker }) => tracker.observer === newest && !tracker.isEmpty(),
    );
    const found = this.#reachable()
      .filter(({ peer }) => members.length === 0 || members.some((one) => one.peer === peer))
      .sort((a, b) => compareLogIds(b.lastLog, a.lastLog));
    return new Set(found.slice(0, this.#deps.random.integer(1, 2)).map(({ peer }) => peer));
  }

  #reachable() {
    const { servers, isReachable } = this.#deps;
    return servers.flatMap((server) => {
      const status = isReachable(server) ? server.node()?.node.status() : undefined;
      if (status?.identity.joined !== true) return [];
      const { peer, leader, lastTerm: term, lastIndex: index } = status;
      return { peer, leader, lastLog: { term, index } };
    });
  }

  async #reset(peer: PeerId, voters: ReadonlySet<PeerId>): Promise<void> {
    const { scheduler, servers, isReachable } = this.#deps;
    const server = servers.find((one) => one.peer === peer);
    for (;;) {
      await scheduler.sleep(POLL_INTERVAL_MS);
      const node = server && isReachable(server) ? server.node()?.node : undefined;
      if (node === undefined) continue;
      // The server has lost its disk in the meantime. Resetting an empty disk would create a new
      // group.
      if (!node.status().identity.joined) return;
      // The reset is idempotent, so it is safe to retry after a failure.
      const isReset = node.resetPeers(voters).then(
        () => true,
        () => false,
      );
      const gaveUp = scheduler.sleep(TIMEOUT_MS).then(() => false);
      if (await Promise.race([isReset, gaveUp])) return;
    }
  }
}
