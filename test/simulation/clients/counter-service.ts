import type { Metadata } from '@grpc/grpc-js';
import type { OutcomeDetail } from '../../../proto/gen/atomic/v1/atomic.ts';
import { STOPPING, detailOf } from '../../../server/atomic/grpc/failure.ts';
import type { WriteId } from '../../../server/atomic/state/write-id.ts';
import type { ReadConsistency } from '../../../server/raft/core/event.ts';
import type { PeerId } from '../../../proto/model/ids.ts';
import type { Write, WriteResult } from '../checkers/counter-history.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';

/** A request from a client to a server. */
export type CounterRequest = CounterOperation | { readonly type: 'registerSession' };

export type CounterOperation =
  | { readonly type: 'write'; readonly write: Write; readonly writeId?: WriteId | undefined }
  | { readonly type: 'read'; readonly id: bigint; readonly consistency: ReadConsistency };

export type CounterResult =
  | { readonly type: 'written'; readonly result: WriteResult }
  | { readonly type: 'read'; readonly value: bigint };

/** A server's response. */
export type CounterResponse =
  | CounterResult
  | { readonly type: 'registered'; readonly sessionId: number }
  | { readonly type: 'failed'; readonly detail: OutcomeDetail };

/** The outcome of a call. `noResponse` means that the call timed out. */
export type CallOutcome = CounterResponse | { readonly type: 'noResponse' };

/** A request with the client's lineage metadata, as in real calls. */
export type RequestEnvelope = { readonly request: CounterRequest; readonly caller: Metadata };

export type Reply<Body = CounterResponse> = {
  readonly body: Body;
  /** The server's origin metadata. Absent if no server responded. */
  readonly server?: Metadata;
  /** The observer of the lineage that produced the response. */
  readonly observer?: GroupObserver;
};

/** Calls a server. Resolves with its response, or with `noResponse` after `timeoutMs`. */
export type Call = (
  peer: PeerId,
  envelope: RequestEnvelope,
  timeoutMs: number,
) => Promise<Reply<CallOutcome>>;

/** Returns a server's request handler, or `undefined` if the server is not listening. */
export type ServerLookup = (
  peer: PeerId,
) => ((envelope: RequestEnvelope, respond: (reply: Reply) => void) => void) | undefined;

/** The reply that a client gets from a server that is not listening or not ready. */
export const UNAVAILABLE_REPLY: Reply = { body: { type: 'failed', detail: detailOf(STOPPING) } };

/** The simulated network between clients and servers. */
export class ClientNetwork {
  lossChance = 0;
  readonly #scheduler: Scheduler;
  readonly #random: SimulationRandom;
  readonly #serverAt: ServerLookup;
  readonly #delayMs: () => number;

  constructor(options: {
    readonly scheduler: Scheduler;
    readonly random: SimulationRandom;
    readonly serverAt: ServerLookup;
    readonly delayMs: () => number;
  }) {
    this.#scheduler = options.scheduler;
    this.#random = options.random;
    this.#serverAt = options.serverAt;
    this.#delayMs = options.delayMs;
  }

  readonly call: Call = (peer, envelope, timeoutMs) =>
    new Promise((resolve) => {
      const cancelTimeout = this.#scheduler.after(timeoutMs, () => {
        resolve({ body: { type: 'noResponse' } });
      });
      const response = (reply: Reply): void => {
        this.#carry(() => {
          cancelTimeout();
          resolve(reply);
        });
      };
      this.#carry(() => {
        const server = this.#serverAt(peer);
        if (server === undefined) response(UNAVAILABLE_REPLY);
        else server(envelope, response);
      });
    });

  #carry(deliver: () => void): void {
    if (!this.#random.chance(this.lossChance)) this.#scheduler.after(this.#delayMs(), deliver);
  }
}
