const ACTOR_WIDTH = 10;

/** Returns the host part of a peer ID. */
export const shortName = (peer: string): string => peer.replace(/:.*$/, '');

/**
 * Records a run as a rolling hash, which must be equal for runs of the same seed, and optionally as
 * readable lines.
 */
export class Trace {
  #hash = 0x811c_9dc5;
  #high = 0x9e37_79b9;
  readonly #lines: string[] | undefined;
  readonly #now: () => number;

  constructor(now: () => number, readable: boolean) {
    this.#now = now;
    this.#lines = readable ? [] : undefined;
  }

  /** Adds a number to the hash. */
  mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x0100_0193);
    this.#high = Math.imul(this.#high ^ this.#hash, 0x85eb_ca6b) ^ (this.#high >>> 13);
  }

  /** Adds the bytes of a message to the hash. */
  mixBytes(bytes: Uint8Array): void {
    let hash = this.#hash;
    for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x0100_0193);
    this.#hash = hash;
    this.mix(this.#now() * 1000);
  }

  /** Adds a line about `actor` if readable lines are enabled. */
  event(actor: string, describe: () => string): void {
    if (this.#lines === undefined) return;
    const time = this.#now().toFixed(3).padStart(10);
    this.#lines.push(`${time}  ${shortName(actor).padEnd(ACTOR_WIDTH)}  ${describe()}`);
  }

  /** Returns the hash as 16 hex digits. */
  hash(): string {
    const hex = (value: number): string => (value >>> 0).toString(16).padStart(8, '0');
    return hex(this.#hash) + hex(this.#high);
  }

  lines(): readonly string[] {
    return this.#lines ?? [];
  }
}
