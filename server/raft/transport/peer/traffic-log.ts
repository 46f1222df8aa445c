import type { Clock } from '../../clock/clock.ts';
import type { Logger } from '../../../../common/logging/logger.ts';
import { escaped, LogLimiter, type LoggedPeer } from '../../../../common/logging/log-limiter.ts';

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
  readonly #logger: Logger;
  readonly #counts = new Map<TrafficEvent, number>();
  readonly #limited: LogLimiter;

  constructor(clock: Pick<Clock, 'now'>, logger: Logger) {
    this.#logger = logger;
    this.#limited = new LogLimiter(clock, logger);
  }

  count(event: TrafficEvent, by = 1): void {
    this.#counts.set(event, (this.#counts.get(event) ?? 0) + by);
  }

  /** All counts since start. */
  counts(): Readonly<Partial<Record<TrafficEvent, number>>> {
    return Object.fromEntries(this.#counts);
  }

  /** Counts an event and logs a rate-limited warning about a peer. */
  warn(event: TrafficEvent, message: string, peer: LoggedPeer, why: string): void {
    this.count(event);
    this.#limited.warn(message, peer, why);
  }

  /** Counts an event and logs it without a rate limit. */
  info(event: TrafficEvent, message: string, about: string): void {
    this.count(event);
    this.#logger.info(message, { peer: escaped(about) });
  }
}
