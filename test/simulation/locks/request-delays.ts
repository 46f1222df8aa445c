import type { WriteCall } from '../../../common/counters/service.ts';
import { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { Settings } from '../settings.ts';

/** The longest outlasts a restart and an election. */
const LOCK_DELAYS_MS_MAX = [100, 1_000, 8_000] as const;
/** A delayed batch holds up its member's other writes, so it is delayed less often, and briefly. */
const BATCH_DELAY_MS_MAX = 100;
const BATCH_SHARE = 0.25;

/** Delays calls that may ask for a lock between two members, as the retransmissions of TCP do. */
export class RequestDelays {
  readonly #scheduler: Scheduler;
  readonly #random: SimulationRandom;
  #chance: number;

  constructor({ seed, lockQuitters, lockDelayChance }: Settings, scheduler: Scheduler) {
    this.#scheduler = scheduler;
    this.#random = new SimulationRandom(seed, 'request delays');
    this.#chance = lockQuitters > 0 ? lockDelayChance : 0;
  }

  /** Returns whether it will call `send` later, even if the sender has ended by then. */
  postpone(call: Pick<WriteCall, 'arrivals'>, send: () => void): boolean {
    if (call.arrivals === undefined || call.arrivals.length === 0) return false;
    const random = this.#random;
    const isLockCall = 'waitsUntil' in call;
    if (!random.chance(isLockCall ? this.#chance : this.#chance * BATCH_SHARE)) return false;
    const delayMsMax = isLockCall ? (random.pick(LOCK_DELAYS_MS_MAX) ?? 0) : BATCH_DELAY_MS_MAX;
    this.#scheduler.after(random.between(0, delayMsMax), send);
    return true;
  }

  /** Delays no further calls. */
  stop(): void {
    this.#chance = 0;
  }
}
