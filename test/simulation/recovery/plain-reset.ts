import { compareLogIds, type PeerId } from '../../../proto/model/ids.ts';
import type { Histories } from '../histories.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../scheduler.ts';
import type { SimulatedServer } from '../simulated-server.ts';
import type { Trace } from '../trace.ts';

const LOOK_MS = 300;
const PATIENCE_MS = 2_000;

type Surroundings = {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly random: SimulationRandom;
  readonly servers: readonly SimulatedServer[];
  readonly histories: Histories;
  readonly isReachable: (server: SimulatedServer) => boolean;
};

/**
 * An administrator without any operator, who gives the members that are left other voters by hand, one
 * after the other (braft reset_peers). Nothing is prepared and nothing can be taken back.
 */
export class PlainReset {
  readonly #surroundings: Surroundings;
  #isUnderWay = false;

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings;
  }

  start(): void {
    void this.#work();
  }

  /** Members are not changed while the peers are reset. */
  actsAlone(): boolean {
    return this.#isUnderWay;
  }

  /** What keeps the administrator busy; undefined: nothing. */
  activity(): string | undefined {
    return this.#isUnderWay ? 'the peers are being reset' : undefined;
  }

  async #work(): Promise<void> {
    const { scheduler } = this.#surroundings;
    let ledAt = 0;
    for (;;) {
      await scheduler.sleep(LOOK_MS);
      const isLed = this.#reachable().some(({ leader }) => leader !== undefined);
      if (!isLed && scheduler.now() - ledAt > PATIENCE_MS) await this.#resetSome();
      if (isLed || this.#isUnderWay) ledAt = scheduler.now();
      this.#isUnderWay = false;
    }
  }

  async #resetSome(): Promise<void> {
    const voters = this.#choose();
    if (voters.size === 0) return;
    this.#isUnderWay = true;
    this.#surroundings.trace.event(
      'somebody',
      () => `resets the peers to ${[...voters].join(' ')}`,
    );
    for (const peer of voters) await this.#reset(peer, voters);
  }

  /**
   * One or two whose logs are the longest: two decide only together, so nothing they hold is lost. Of a
   * group that was reset before only its members: others would begin a rival of it.
   */
  #choose(): ReadonlySet<PeerId> {
    const { servers, histories } = this.#surroundings;
    const newest = histories.newest();
    const members = servers.filter(
      ({ standing }) => standing.watch === newest && !standing.isEmpty(),
    );
    const found = this.#reachable()
      .filter(({ peer }) => members.length === 0 || members.some((one) => one.peer === peer))
      .sort((a, b) => compareLogIds(b.lastLog, a.lastLog));
    return new Set(found.slice(0, this.#surroundings.random.integer(1, 2)).map(({ peer }) => peer));
  }

  #reachable() {
    const { servers, isReachable } = this.#surroundings;
    return servers.flatMap((server) => {
      const status = isReachable(server) ? server.node()?.node.status() : undefined;
      if (status?.identity.joined !== true) return [];
      const { peer, leader, lastTerm: term, lastIndex: index } = status;
      return { peer, leader, lastLog: { term, index } };
    });
  }

  async #reset(peer: PeerId, voters: ReadonlySet<PeerId>): Promise<void> {
    const { scheduler, servers, isReachable } = this.#surroundings;
    const server = servers.find((one) => one.peer === peer);
    for (;;) {
      await scheduler.sleep(LOOK_MS);
      const node = server && isReachable(server) ? server.node()?.node : undefined;
      if (node === undefined) continue;
      // It has lost its disk meanwhile: an empty one would found a group of its own.
      if (!node.status().identity.joined) return;
      // What fails is asked for again: it does no harm twice.
      const isReset = node.resetPeers(voters).then(
        () => true,
        () => false,
      );
      const gaveUp = scheduler.sleep(PATIENCE_MS).then(() => false);
      if (await Promise.race([isReset, gaveUp])) return;
    }
  }
}
