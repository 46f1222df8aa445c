import type { Clock } from '../../raft/index.ts';
import type { Reply } from './protocol/reply.ts';

/**
 * The longest delay of a reply such as that to MULTI. It is short, because some clients resend a
 * transaction after a broken connection unless they have received this reply.
 */
const HELD_REPLY_MS = 20;
/** The delays end at multiples of this, so that the connections share their timers. */
const HOLD_TICK_MS = 5;
/** Larger replies are written at once, because `Connection.heldBytes` does not count those that wait. */
const HELD_REPLY_BYTES_MAX = 2_048;

type ReplyWriter = { write(replies: Reply): void };

/** Keeps the replies of a connection for the socket write of the next ones, which costs more than a command. */
export class HeldReplies {
  readonly #clock: Clock;
  readonly #writer: ReplyWriter;
  #held: Reply = '';
  #heldUntil = 0;
  #hasTimer = false;

  constructor(clock: Clock, writer: ReplyWriter) {
    this.#clock = clock;
    this.#writer = writer;
  }

  /** Keeps replies until the connection's next step, which must call `flush`. */
  add(replies: Reply): void {
    this.#held += replies;
    if (this.#held.length > HELD_REPLY_BYTES_MAX) this.flush();
  }

  /** Keeps replies until the commands in flight have theirs, for at most `HELD_REPLY_MS`. */
  hold(replies: Reply): void {
    this.add(replies);
    if (this.#held === '') return;
    const latest = Math.floor(this.#clock.now()) + HELD_REPLY_MS;
    this.#heldUntil = latest - (latest % HOLD_TICK_MS);
    if (!this.#hasTimer) this.#check();
  }

  /** Writes the held replies, followed by `replies`. */
  flush(replies: Reply = ''): void {
    const all = this.#held + replies;
    this.#held = '';
    if (all !== '') this.#writer.write(all);
  }

  /** One timer serves consecutive transactions, because setting and cancelling one costs much. */
  readonly #check = (): void => {
    const leftMs = this.#heldUntil - Math.floor(this.#clock.now());
    this.#hasTimer = this.#held !== '' && leftMs > 0;
    if (this.#hasTimer) this.#clock.after(leftMs, this.#check);
    else this.flush();
  };
}
