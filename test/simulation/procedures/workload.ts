import type { SimulationRandom } from '../random.ts';
import type { Output, Procedure, Program } from './procedure.ts';
import { drawLockRequest } from '../locks/workload.ts';

/** A procedure without its ID, which differs for each attempt. */
type Plan = Omit<Procedure, 'id'>;

const LOCKS = ['lock/a', 'lock/b'] as const;
const TTLS_MS = [40, 300, 2_000] as const;
const TRAITS = ['slow', 'failing', 'large', 'large'] as const;

/** Generates the procedures of one client. */
export class ProcedureWorkload {
  readonly #client: number;
  readonly #lockShare: number;
  readonly #random: SimulationRandom;
  readonly #sharedKey: () => string;
  /** The EXEC after each WATCH, and the release after each attempt to take a lock. */
  readonly #followUps: Plan[] = [];

  /** @param sharedKey - draws a key that other operations also change. */
  constructor(
    client: { readonly number: number; readonly lockShare: number },
    random: SimulationRandom,
    sharedKey: () => string,
  ) {
    this.#client = client.number;
    this.#lockShare = client.lockShare;
    this.#random = random;
    this.#sharedKey = sharedKey;
  }

  /** Returns the procedures that the client sends at once instead of its next call, or none. */
  draw(share: number, database: number): Plan[] {
    const random = this.#random;
    if (this.#followUps.length > 0 && random.chance(0.5)) return this.#followUps.splice(0);
    if (share === 0 || !random.chance(share)) return [];
    return Array.from({ length: random.integer(1, 3) }, () => ({
      database,
      program: this.#drawProgram(),
      trait: random.chance(0.4) ? random.pick(TRAITS) : undefined,
    }));
  }

  learn({ procedure: { id, database, program }, version }: Output): void {
    if (program.type === 'acquire') {
      const { key, token } = program;
      this.#followUps.push({ database, program: { type: 'release', key, token } });
    } else if (program.type === 'lock') {
      this.#followUps.push({ database, program: { type: 'unlock', token: program.request.token } });
    } else if (program.type === 'watch' && version !== undefined) {
      const { key } = program;
      const watched = { key, version, watchId: id };
      this.#followUps.push({ database, watched, program: this.#drawOn(key) });
    }
  }

  #drawProgram(): Program {
    const random = this.#random;
    if (this.#lockShare > 0 && random.chance(this.#lockShare))
      return { type: 'lock', request: drawLockRequest(random, `owner ${this.#client}`) };
    const choice = random.fraction();
    if (choice < 0.6) return this.#drawOn(this.#anyKey());
    if (choice < 0.8) return { type: 'watch', key: this.#anyKey() };
    const ttlMs = random.pick(TTLS_MS) ?? TTLS_MS[0];
    return { type: 'acquire', key: this.#lock(), token: `owner ${this.#client}`, ttlMs };
  }

  #drawOn(key: string): Program {
    const random = this.#random;
    if (random.chance(0.4)) return { type: 'read', keys: [key, this.#anyKey()] };
    const ttlMs = random.chance(0.3) ? random.pick(TTLS_MS) : undefined;
    return { type: 'increment', from: key, to: this.#sharedKey(), ttlMs };
  }

  #anyKey(): string {
    return this.#random.chance(0.2) ? this.#lock() : this.#sharedKey();
  }

  #lock(): string {
    return this.#random.pick(LOCKS) ?? LOCKS[0];
  }
}
