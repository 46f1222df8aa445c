import type { Lineages } from '../observers/lineages.ts';
import type { SimulatedNetwork } from '../runtime/network.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Trace } from '../runtime/trace.ts';

/**
 * The ways in which a member becomes unavailable to the other members and the operator. Clients
 * still reach every running server, so members that are cut off together may continue as the old
 * group. `outboundCut` and `inboundCut` affect one direction only.
 */
const LOSS_MODES = [
  'down',
  'diskLost',
  'cutOff',
  'cutOff',
  'cutOff',
  'outboundCut',
  'inboundCut',
] as const;
type LossMode = (typeof LOSS_MODES)[number];

/** Healthy time before each loss, during which the group serves requests. */
const HEALTHY_MS = { from: 3_000, to: 8_000 };
const AWAY_MS = { from: 1_000, to: 25_000 };
/** Probability that a partitioned member first reconnects in one direction only. */
const HALF_BACK = 0.4;
const HALF_MS = { from: 500, to: 6_000 };
/** No members are lost after this time, which leaves time for the reset. */
const LAST_LOSS_MS = 42_000;

type Dependencies = {
  readonly scheduler: Scheduler;
  readonly network: SimulatedNetwork;
  readonly trace: Trace;
  readonly servers: readonly SimulatedServer[];
  readonly lineages: Lineages;
  readonly stop: (server: SimulatedServer) => void;
  readonly start: (server: SimulatedServer) => void;
};

/** Repeatedly makes a majority unavailable and restores its members in random order. */
export class LostMajority {
  readonly #deps: Dependencies;
  readonly #random: SimulationRandom;
  readonly #lost = new Map<SimulatedServer, LossMode>();
  #returned = 0;
  #isOver = false;

  constructor(deps: Dependencies, random: SimulationRandom) {
    this.#deps = deps;
    this.#random = random;
  }

  schedule(): void {
    const { scheduler } = this.#deps;
    scheduler.after(this.#random.between(HEALTHY_MS.from, HEALTHY_MS.to), () => {
      if (!this.#isOver && scheduler.now() < LAST_LOSS_MS) this.#loseSome();
    });
  }

  /** Draws which members are lost, how, and for how long. */
  #loseSome(): void {
    const { scheduler, servers } = this.#deps;
    const random = this.#random;
    const survivorsMax = Math.ceil(servers.length / 2) - 1;
    const survivors = random.integer(1, survivorsMax);
    const lost = random.shuffle(servers).slice(survivors);
    // If all are lost in the same way, the old majority stays connected and may return with its own
    // leader.
    const common = random.chance(0.5) ? random.pick(LOSS_MODES) : undefined;
    const together = random.chance(0.3) ? this.#awayMs() : undefined;
    for (const server of lost) {
      const mode = common ?? random.pick(LOSS_MODES) ?? 'down';
      this.#lose(server, mode === 'diskLost' && this.#isLastCopy(server) ? 'down' : mode);
      scheduler.after(together ?? this.#awayMs(), () => {
        if (this.#random.chance(HALF_BACK)) this.#bringHalfBack(server);
        else this.#bringBack(server);
      });
    }
  }

  /** Returns whether the server is unavailable to the operator and the surviving members. */
  isAway(server: SimulatedServer): boolean {
    return this.#lost.has(server);
  }

  /** Returns how a member is currently lost, or undefined if it is available. */
  modeOf(server: SimulatedServer): LossMode | undefined {
    return this.#lost.get(server);
  }

  /** Returns the number of members that have been restored. */
  returned(): number {
    return this.#returned;
  }

  /** Restores all members and stops further losses. */
  bringAllBack(): void {
    this.#isOver = true;
    for (const server of [...this.#lost.keys()]) this.#bringBack(server);
  }

  #awayMs(): number {
    return this.#random.between(AWAY_MS.from, AWAY_MS.to);
  }

  #lose(server: SimulatedServer, mode: LossMode): void {
    const { stop, trace } = this.#deps;
    trace.event(server.peer, () => `is lost: ${mode}`);
    this.#lost.set(server, mode);
    if (mode === 'down' || mode === 'diskLost') {
      server.isOff = true;
      stop(server);
    }
    if (mode === 'diskLost') server.wipe();
    this.#cut();
  }

  /** Restores the member's outbound links first and its inbound links later. */
  #bringHalfBack(server: SimulatedServer): void {
    const { scheduler, trace } = this.#deps;
    if (this.#lost.get(server) === 'cutOff') {
      trace.event(server.peer, () => 'can send again');
      this.#lost.set(server, 'inboundCut');
      this.#cut();
    }
    scheduler.after(this.#random.between(HALF_MS.from, HALF_MS.to), () => {
      this.#bringBack(server);
    });
  }

  #bringBack(server: SimulatedServer): void {
    if (!this.#lost.delete(server)) return;
    const { start, trace } = this.#deps;
    trace.event(server.peer, () => 'comes back');
    this.#returned++;
    this.#cut();
    if (this.#lost.size === 0) this.schedule();
    if (!server.isOff) return;
    server.isOff = false;
    start(server);
  }

  /** Returns whether `server` has the only remaining voter disk of the newest lineage. */
  #isLastCopy(server: SimulatedServer): boolean {
    const observer = this.#deps.lineages.newest();
    const { voters } = observer.configurations.latest();
    return !this.#deps.servers.some(
      (other) =>
        other !== server &&
        voters.has(other.peer) &&
        other.tracker.observer === observer &&
        !other.tracker.isEmpty(),
    );
  }

  /** Cuts lost members off from the survivors, but not from each other. */
  #cut(): void {
    const { network, servers } = this.#deps;
    for (const from of servers) {
      for (const to of servers) {
        if (from === to) continue;
        network.setCut(from.peer, to.peer, { cut: this.#isCut(from, to), by: 'loss' });
      }
    }
  }

  #isCut(from: SimulatedServer, to: SimulatedServer): boolean {
    const sender = this.#lost.get(from);
    const receiver = this.#lost.get(to);
    if (sender !== undefined && receiver !== undefined) return false;
    return (
      sender === 'cutOff' ||
      sender === 'outboundCut' ||
      receiver === 'cutOff' ||
      receiver === 'inboundCut'
    );
  }
}
