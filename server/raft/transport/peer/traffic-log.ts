import type { MonotonicMs } from '../../../../proto/model/ids.ts';
import type { Clock } from '../../clock/clock.ts';
import type { LogFields, Logger } from '../../../../proto/model/logger.ts';

/** The minimum interval between identical warnings. */
const REPEAT_AFTER_MS = 10_000;
/** Bounds the number of distinct warnings, because remote callers control their text. */
const WARNINGS_MAX = 512;
const TEXT_LENGTH_MAX = 256;

/** The transport's traffic counters. */
export type TrafficEvent =
  | 'framesSent'
  | 'framesReceived'
  | 'bytesSent'
  | 'bytesReceived'
  | 'messagesSent'
  | 'messagesReceived'
  | 'appendsDropped'
  | 'responsesDropped'
  | 'malformed'
  | 'rejectedByUs'
  | 'rejectedByPeer'
  | 'incompatible'
  | 'denied'
  | 'unencrypted'
  | 'connected'
  | 'cut'
  | 'disconnected';

/** Counts traffic events and logs warnings with a rate limit. */
export class TrafficLog {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #logger: Logger;
  readonly #counts = new Map<TrafficEvent, number>();
  readonly #warnings = new Map<string, { readonly loggedAt: MonotonicMs; suppressed: number }>();

  constructor(clock: Pick<Clock, 'now'>, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  count(event: TrafficEvent, by = 1): void {
    this.#counts.set(event, (this.#counts.get(event) ?? 0) + by);
  }

  /** All counts since start. */
  counts(): Readonly<Partial<Record<TrafficEvent, number>>> {
    return Object.fromEntries(this.#counts);
  }

  /**
   * Counts an event and logs a rate-limited warning about a peer, which is an address or has further
   * fields for the log. The address and `why` are escaped and bounded.
   */
  warn(
    event: TrafficEvent,
    message: string,
    peer: string | (LogFields & { readonly peer: string }),
    why: string,
  ): void {
    const { peer: about, ...fields } = typeof peer === 'string' ? { peer } : peer;
    this.count(event);
    const now = this.#clock.now();
    const key = [event, printable(about), printable(why), ...Object.values(fields)].join(' ');
    const known = this.#warnings.get(key);
    if (known !== undefined && now - known.loggedAt < REPEAT_AFTER_MS) {
      known.suppressed++;
      return;
    }
    if (known === undefined && this.#warnings.size >= WARNINGS_MAX) {
      if (!this.#evictExpired(now)) return;
    }
    this.#warnings.set(key, { loggedAt: now, suppressed: 0 });
    this.#logger.warn(message, {
      peer: printable(about),
      ...fields,
      reason: printable(why),
      ...(known !== undefined && known.suppressed > 0 && { suppressed: known.suppressed }),
    });
  }

  /** Counts an event and logs it without a rate limit. */
  info(event: TrafficEvent, message: string, about: string): void {
    this.count(event);
    this.#logger.info(message, { peer: printable(about) });
  }

  /** Evicts expired warnings. Returns false if there is still no space for a new one. */
  #evictExpired(now: MonotonicMs): boolean {
    for (const [key, { loggedAt }] of this.#warnings) {
      if (now - loggedAt >= REPEAT_AFTER_MS) this.#warnings.delete(key);
    }
    return this.#warnings.size < WARNINGS_MAX;
  }
}

/** Truncates and escapes remote text, so that it cannot forge log lines. */
function printable(text: string): string {
  return text.slice(0, TEXT_LENGTH_MAX).replace(/[^\x20-\x7e]/g, '?');
}
