import { readdirSync, readFileSync } from 'node:fs';
import type { Clock } from '../../raft/clock/clock.ts';

/** The share of the limit that stays free for files, outgoing connections and monitoring. */
const RESERVED_SHARE = 1 / 8;
const RESERVED_MIN = 48;
/** The share of the limit for each monitoring port. It comes out of the reserve. */
const MONITORING_SHARE = 1 / 32;
const MONITORING_CONNECTIONS = { min: 8, max: 128 };
const MEASUREMENT_LIFETIME_MS = 1_000;

/** Returns the process's limit on open files (RLIMIT_NOFILE), or undefined if it is unknown. */
function descriptorLimit(): number | undefined {
  try {
    const found = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'));
    return found === null ? undefined : Number(found[1]);
  } catch {
    // Not Linux, or no descriptor is free.
    return undefined;
  }
}

/** Returns the connection limit of the HTTP port and of the health port. */
export function monitoringConnectionsMax(): number {
  const share = Math.floor((descriptorLimit() ?? Infinity) * MONITORING_SHARE);
  return Math.min(Math.max(share, MONITORING_CONNECTIONS.min), MONITORING_CONNECTIONS.max);
}

/**
 * Derives a port's connection limit from the file descriptors that the rest of the process leaves.
 * It measures repeatedly, because every log segment holds a descriptor and the limit can change.
 */
export class DescriptorBudget {
  readonly #clock: Pick<Clock, 'now'>;
  #limit = Infinity;
  #usedElsewhere = 0;
  #limitReadAt = -Infinity;
  #countedAt = -Infinity;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Returns how many connections the port may have in total, given that it has `open` now. */
  connectionsMax(open: number): number {
    const now = this.#clock.now();
    if (now - this.#limitReadAt >= MEASUREMENT_LIFETIME_MS) {
      this.#limitReadAt = now;
      // If a known limit cannot be read any more, the descriptors are used up.
      this.#limit = descriptorLimit() ?? (this.#limit === Infinity ? Infinity : open);
    }
    if (this.#limit === Infinity) return Infinity;
    const reserved = Math.max(RESERVED_MIN, Math.ceil(this.#limit * RESERVED_SHARE));
    // Counting takes time for each descriptor, so skip it while connections use only a few.
    if (open * 4 < reserved) {
      this.#usedElsewhere = 0;
    } else if (now - this.#countedAt >= MEASUREMENT_LIFETIME_MS) {
      this.#countedAt = now;
      this.#usedElsewhere = this.#countOpen() - open;
    }
    return this.#limit - reserved - this.#usedElsewhere;
  }

  #countOpen(): number {
    try {
      return readdirSync('/proc/self/fd').length;
    } catch {
      // Listing the directory needs a descriptor too.
      return this.#limit;
    }
  }
}
