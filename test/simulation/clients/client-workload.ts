import type { ReadConsistency } from '../../../server/raft/core/event.ts';
import type { Write } from '../checkers/counter-history.ts';
import type { CounterOperation, CounterResult } from './counter-service.ts';
import type { SimulationRandom } from '../random.ts';
import { FIRST_COUNTER_ID, uniqueValue } from './written-values.ts';

export type ClientProfile = {
  readonly number: number;
  readonly thinkMs: number;
  readonly registers: number;
  readonly leaseReads: boolean;
  /** Whether the client sends some reads to a random member. */
  readonly memberReads: boolean;
  /** Whether the client writes values that need all 64 bits. */
  readonly hugeValues: boolean;
  /** Whether the client numbers its writes and retries those with an unknown outcome. */
  readonly exactlyOnce: boolean;
};

const COUNTERS = 2;

/** Generates the random operations of one client. */
export class ClientWorkload {
  readonly #profile: ClientProfile;
  readonly #random: SimulationRandom;
  #sequence = 0;
  /**
   * The last value that the client observed for each ID, used as the expected value of a
   * compare-exchange.
   */
  readonly #seen = new Map<bigint, bigint>();

  constructor(profile: ClientProfile, random: SimulationRandom) {
    this.#profile = profile;
    this.#random = random;
  }

  /**
   * Draws the next operation and returns a function that builds its request. Register writes get a
   * new value on each call.
   */
  draw(): () => CounterOperation {
    const choice = this.#random.fraction();
    const register = BigInt(this.#random.integer(1, this.#profile.registers));
    if (choice < 0.3) return this.#readRequest(register);
    if (choice < 0.5) return () => this.#writeRequest('exchange', register);
    if (choice < 0.75) return () => this.#writeRequest('compareExchange', register);
    const counter = BigInt(FIRST_COUNTER_ID + this.#random.integer(0, COUNTERS - 1));
    if (choice < 0.8) return this.#readRequest(counter);
    return () => this.#countRequest(counter);
  }

  #readRequest(id: bigint): () => CounterOperation {
    const consistency = this.#consistency();
    return () => ({ type: 'read', id, consistency });
  }

  #consistency(): ReadConsistency {
    const { leaseReads, memberReads } = this.#profile;
    if (leaseReads && this.#random.chance(0.5)) return 'lease';
    return memberReads && this.#random.chance(0.5) ? 'member' : 'linearizable';
  }

  #writeRequest(type: Write['type'], id: bigint): CounterOperation {
    const { number, hugeValues } = this.#profile;
    const value = uniqueValue({ client: number, sequence: ++this.#sequence, huge: hugeValues });
    const expected = this.#seen.get(id) ?? 0n;
    const write: Write = type === 'exchange' ? { type, id, value } : { type, id, expected, value };
    return { type: 'write', write };
  }

  #countRequest(id: bigint): CounterOperation {
    const expected = this.#seen.get(id) ?? 0n;
    return {
      type: 'write',
      write: { type: 'compareExchange', id, expected, value: expected + 1n },
    };
  }

  /** Records the current value of the counter or register after an operation. */
  learn(request: CounterOperation, outcome: CounterResult): void {
    if (outcome.type === 'read' && request.type === 'read') {
      this.#seen.set(request.id, outcome.value);
    } else if (outcome.type === 'written' && request.type === 'write') {
      const { id, value } = request.write;
      this.#seen.set(id, outcome.result.exchanged ? value : outcome.result.oldValue);
    }
  }
}
