import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { status, type MethodDefinition } from '@grpc/grpc-js';
import type { TurnQueues } from '../../../../common/scheduling/turn-queue.ts';
import { trailersOf, type CallStatus } from './call-status.ts';
import type { CallPages } from './page-turns.ts';
import { STALLED_AFTER_MS, type Account } from '../../resources/caller-memory.ts';
import type { Identity } from '../../access/identity.ts';
import type { ErrorKind } from '../../calls/error-kind.ts';

/** The memory of an open call or stream without its headers and messages, as measured on the heap. */
const CALL_BYTES = 10_240;
/** A rejected call ends at once. Counted in full, a burst of them would close honest connections. */
const REJECTED_CALL_BYTES = 256;
/** A connection that holds less is served even if others have nearly filled the caller memory. */
const MODEST_BYTES = 16_384;

/** How far a call has come. The further, the more work is wasted if it ends too late. */
type Stage = 'new' | 'started' | 'executed';
const PRIORITIES = { new: 0, started: 1, executed: 2 } as const;

/** UNKNOWN, because the handler may already have proposed a write. */
const INTERNAL_ERROR: CallStatus = {
  code: status.UNKNOWN,
  details: 'internal error; see the log of the server',
};

export type ServedCallDependencies = {
  /** A call that has waited this long for its caller to send or to read is cancelled. */
  readonly stallMaxMs: number;
  readonly turns: TurnQueues;
  readonly onException: (path: string, error: unknown) => void;
  /** Called for each call of a served method that the port rejects before a service sees it. */
  readonly onRejected?: ((call: ServedCall, kind: ErrorKind) => void) | undefined;
};

/** What an HTTP/2 server passes to its `stream` listener. */
export type Http2Request = {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  /** The names and values of `headers` in one list, which is much faster to iterate. */
  readonly rawHeaders: readonly string[];
};

/**
 * One call on an HTTP/2 stream. It counts the call's memory, and ends the call if its caller stalls
 * or its handler throws.
 */
export class ServedCall {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  readonly path: string;
  /** The decoded request of a call that has exactly one. */
  request: unknown;
  /** Set once the caller is known, if its method uses a keyspace. */
  identity: Identity | undefined;
  /** The caller's IP address. Set with `identity`. */
  host = 'unknown';
  /** How long the call has waited for its start. */
  waitedMs = 0;
  /** How long before the server read it the call may have arrived, during a pause of the process. */
  unreadMs = 0;
  /** Whether the server waits for the rest of a request. */
  isReceiving = false;
  /** Set once the caller has asked for a page, so that large responses are not urgent. */
  pages: CallPages | undefined;
  /** Receives the result of the handler, which a caller that does not read may never get. */
  onResult: ((result: CallStatus) => void) | undefined;
  /** Sends a status. Replaced once grpc-js serves the call, because it then owns the response. */
  end = (ending: CallStatus): void => {
    if (!this.isOpen || this.stream.headersSent) return;
    this.stream.respond(trailersOf(ending), { endStream: true });
  };
  #account: Account;
  readonly #deps: ServedCallDependencies;
  #heldBytes = 0;
  #unsentBytes = 0;
  #sentBytes = 0;
  /** The callbacks of `whenSent`, in order, with the `#sentBytes` that each waits for. */
  #afterSent: { readonly bytes: number; readonly callback: () => void }[] | undefined;
  #isClosed = false;
  #isExecuting = false;
  #waitingSteps = 0;
  /** The memory that counts although the stream has closed, because work on the call remains. */
  #abandonedBytes = 0;
  #waitingSince: number | undefined;

  constructor(
    { stream, headers, rawHeaders }: Http2Request,
    account: Account,
    deps: ServedCallDependencies,
  ) {
    this.stream = stream;
    this.headers = headers;
    this.path = headers[':path'] ?? '';
    this.#account = account;
    this.#deps = deps;
    // Header compression makes large headers cheap to send, so their decoded size counts.
    this.hold(rawHeaders.reduce((bytes, text) => bytes + text.length, REJECTED_CALL_BYTES));
  }

  /** Counts the call's memory in another account of its connection. This can close the connection. */
  moveTo(account: Account): void {
    const heldBytes = this.#heldBytes;
    this.release(heldBytes);
    this.#account = account;
    this.hold(heldBytes);
  }

  /** Counts the memory of a call that will be served, or returns false if too little is left. */
  admit(callBytes = CALL_BYTES): boolean {
    const { memory, heldBytes, isAuthenticated, keyspace } = this.#account;
    // A rejected liveness probe would let clients get the server restarted.
    const isExhausted = memory.isExhausted(keyspace) && isAuthenticated;
    if (isExhausted || (memory.isNearlyFull(keyspace) && heldBytes > MODEST_BYTES)) {
      this.#reportShortage();
      return false;
    }
    this.hold(callBytes);
    return true;
  }

  /** Counts the memory of a message that is about to arrive, or returns false if it does not fit. */
  admitMessage(bytes: number): boolean {
    const { memory } = this.#account;
    if (bytes > MODEST_BYTES && !memory.makeRoom(this.keyspace, bytes)) {
      this.#reportShortage();
      return false;
    }
    this.hold(bytes);
    return true;
  }

  #reportShortage(): void {
    this.#account.memory.rejectedCalls++;
    this.reportRejection('overload');
  }

  reportRejection(kind: ErrorKind): void {
    this.#deps.onRejected?.(this, kind);
  }

  /** The keyspace against whose share the call counts, or `NO_KEYSPACE`. */
  get keyspace(): string {
    return this.#account.keyspace;
  }

  get isOpen(): boolean {
    return !this.stream.destroyed && !this.stream.closed;
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  /** Counts memory until `release` or the end of the call. This can close the connection. */
  hold(bytes: number): void {
    if (this.#isClosed) return;
    this.#heldBytes += bytes;
    this.#account.change(bytes);
  }

  release(bytes: number): void {
    this.hold(-bytes);
  }

  /** Counts a response until `sent` or the end of the call. This can close the connection. */
  sending(bytes: number): void {
    this.#unsentBytes += bytes;
    this.hold(bytes);
  }

  sent(bytes: number): void {
    this.#unsentBytes -= bytes;
    this.#sentBytes += bytes;
    this.#waitingSince = undefined;
    this.release(bytes);
    while ((this.#afterSent?.[0]?.bytes ?? Infinity) <= this.#sentBytes) {
      this.#afterSent?.shift()?.callback();
    }
  }

  /** Calls back once the responses so far have been sent. That may be never if the call ends. */
  whenSent(callback: () => void): void {
    if (this.#unsentBytes === 0) callback();
    else (this.#afterSent ??= []).push({ bytes: this.#sentBytes + this.#unsentBytes, callback });
  }

  /** Records that a whole request has arrived. Responses that remain unread still stall the call. */
  received(): void {
    if (this.#unsentBytes === 0) this.#waitingSince = undefined;
  }

  /** Call it when the stream has closed. */
  closed(): void {
    this.#isClosed = true;
    this.#abandonedBytes = this.#hasWork ? this.#heldBytes : 0;
    this.#account.memory.abandoned.add(this.keyspace, this.#abandonedBytes);
    this.#account.change(-this.#heldBytes);
  }

  /** Keeps counting the call's memory until `executed`, even if the caller cancels or disconnects. */
  executing(): void {
    this.#isExecuting = !this.#isClosed;
  }

  executed(): void {
    this.#isExecuting = false;
    this.#releaseAbandoned();
  }

  /** Call it periodically. */
  checkProgress(now: number): void {
    const isWaiting = this.isReceiving || this.#unsentBytes > 0 || this.stream.writableEnded;
    this.#waitingSince = isWaiting ? (this.#waitingSince ?? now) : undefined;
    const waitedMs = now - (this.#waitingSince ?? now);
    if (waitedMs >= STALLED_AFTER_MS) this.#account.isStalled = true;
    if (waitedMs >= this.#deps.stallMaxMs) this.#cancel();
  }

  /** Runs code of this call. An exception is logged and ends only this call. */
  guard(code: () => void): void {
    try {
      code();
    } catch (error) {
      this.executed();
      this.#deps.onException(this.path, error);
      try {
        this.end(INTERNAL_ERROR);
      } catch {
        this.#cancel();
      }
    }
  }

  /** Returns the request in `bytes`, or ends the call if they do not match the method's type. */
  decode(method: MethodDefinition<unknown, unknown>, bytes: Buffer): unknown {
    try {
      return method.requestDeserialize(bytes);
    } catch {
      const details = `cannot decode the request; generate the client from the .proto file of ${this.path}, keep uint64 fields below 2^53, and send no field thousands of times`;
      this.end({ code: status.INTERNAL, details });
      return undefined;
    }
  }

  /**
   * As `guard`, in a turn that has time left for work on a message of `bytes`. The call's memory
   * counts until then, even if its caller cancels it.
   */
  inTurn(bytes: number, code: () => void, stage: Stage = 'new'): void {
    this.retain();
    const step = (): void => {
      this.guard(code);
      this.unretain();
    };
    // The memory of a member's stream has no keyspace, but it must not queue behind public calls.
    const keyspace = this.identity?.keyspace ?? this.keyspace;
    this.#deps.turns.run(keyspace, bytes, step, PRIORITIES[stage]);
  }

  /** Keeps counting the call's memory until `unretain`, because a queue refers to it. */
  retain(): void {
    this.#waitingSteps++;
  }

  unretain(): void {
    this.#waitingSteps--;
    this.#releaseAbandoned();
  }

  get #hasWork(): boolean {
    return this.#isExecuting || this.#waitingSteps > 0;
  }

  #releaseAbandoned(): void {
    if (this.#hasWork) return;
    this.#account.memory.abandoned.add(this.keyspace, -this.#abandonedBytes);
    this.#abandonedBytes = 0;
  }

  #cancel(): void {
    this.stream.close(constants.NGHTTP2_CANCEL);
    this.stream.destroy();
  }
}
