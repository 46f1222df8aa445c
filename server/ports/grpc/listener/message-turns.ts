import type { Readable } from 'node:stream';
import { MEMBER_METADATA } from '../../../../common/grpc/call-metadata.ts';
import { LinkedList } from '../../../../common/scheduling/linked-list.ts';
import { Overload } from '../../../../common/scheduling/overload.ts';
import type { Clock } from '../../../raft/clock/clock.ts';
import type { InputClock } from '../../resources/input-clock.ts';
import type { ServedCall } from './served-call.ts';

/** Behind fewer messages, one waits because of other callers, and sending less gains nothing. */
const AHEAD_MIN = 4;

type Arrival = { readonly at: number; readonly ahead: number; readonly unreadMs: number };

/** Measures how long the messages of a stream wait, most of which is behind each other. */
export class MessageWaits {
  /** The wait of the message that the handler has received last. */
  latestMs = 0;
  /** How long before that wait it may have arrived, during a pause of the process. */
  unreadMs = 0;
  /** Whether the waits have been long for so long that the caller should send less. */
  isOverloaded = false;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #input: InputClock | undefined;
  readonly #arrivals = new LinkedList<Arrival>();
  readonly #overload = new Overload();
  #waiting = 0;

  constructor(clock: Pick<Clock, 'now'>, input?: InputClock) {
    this.#clock = clock;
    this.#input = input;
  }

  arrived(): void {
    const at = this.#clock.now();
    this.#arrivals.add({ at, ahead: this.#waiting++, unreadMs: this.#input?.unreadMs(at) ?? 0 });
  }

  started(): void {
    const now = this.#clock.now();
    const { at, ahead, unreadMs } = this.#arrivals.shift() ?? { at: now, ahead: 0, unreadMs: 0 };
    this.#waiting--;
    this.latestMs = now - at;
    this.unreadMs = unreadMs;
    this.isOverloaded = this.#overload.observe(ahead < AHEAD_MIN ? 0 : this.latestMs, now);
  }
}

/**
 * Makes the messages of a request stream wait for a turn that has time left. A stream buffers several
 * messages and would emit them all at once, so it is paused while one of them waits.
 */
export function takeTurns(call: Readable, served: ServedCall, waits: MessageWaits): void {
  const emit = call.emit.bind(call);
  const pause = call.pause.bind(call);
  const resume = call.resume.bind(call);
  // Another member has already accepted the calls that it forwards.
  const stage = served.headers[MEMBER_METADATA] === undefined ? 'new' : 'started';
  let isPausedByHandler = false;
  /** Defined while a message waits. A stream emits its end even while it is paused. */
  let waiting: { hasEnded: boolean } | undefined;
  call.pause = () => {
    isPausedByHandler = true;
    return pause();
  };
  call.resume = () => {
    isPausedByHandler = false;
    return waiting === undefined ? resume() : call;
  };
  const receive = (bytes: Buffer): void => {
    const own: NonNullable<typeof waiting> = { hasEnded: false };
    waiting = own;
    const start = (): void => {
      waiting = undefined;
      waits.started();
      emit('data', bytes);
      if (own.hasEnded) emit('end');
      else if (call.isPaused() && !isPausedByHandler) resume();
    };
    served.inTurn(bytes.length, start, stage);
    if (waiting === own) pause();
  };
  call.emit = (event: string | symbol, ...args: unknown[]): boolean => {
    const [bytes] = args;
    if (event === 'data' && bytes instanceof Buffer) receive(bytes);
    else if (event === 'end' && waiting !== undefined) waiting.hasEnded = true;
    else emit(event, ...args);
    return true;
  };
}
