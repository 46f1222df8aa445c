import type { Metadata } from '@grpc/grpc-js';
import type { OutcomeDetail } from '../../../proto/gen/atomic/v1/atomic.ts';
import { STOPPING } from '../../../common/counters/failure.ts';
import { detailOf } from '../../../common/grpc/failure.ts';
import type { WriteId } from '../../../common/counters/write-id.ts';
import type { ReadConsistency } from '../../../server/raft/core/event.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import type { Result } from '../../../common/counters/results.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import type { CounterPage } from '../../../common/counters/service.ts';
import type { Write } from './write-identity.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Output, Procedure } from '../procedures/procedure.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { LockRequest, LockResult } from '../../../common/counters/locks.ts';

/** A request from a client to a server. */
export type CounterRequest =
  | CounterOperation
  | ListRequest
  | {
      readonly type: 'lock';
      readonly request: LockRequest;
      readonly waitMs: number;
      readonly signal: AbortSignal;
    }
  /** A whole wait, whose calls the member makes, as for a Redis command. */
  | { readonly type: 'lockWait'; readonly request: LockRequest; readonly waitMs: number }
  | { readonly type: 'procedure'; readonly procedure: Procedure }
  | { readonly type: 'registerSession' }
  | { readonly type: 'deleteKeyspace' }
  | { readonly type: 'closeSession'; readonly sessionId: number };

export type CounterOperation =
  | (Write & {
      readonly type: 'write';
      readonly writeId?: WriteId | undefined;
      readonly requestId?: string | undefined;
    })
  | {
      readonly type: 'read';
      readonly operations: readonly RowOperation[];
      readonly consistency: ReadConsistency;
    };

export type ListRequest = {
  readonly type: 'list';
  readonly database: number;
  readonly prefix: string;
  readonly position: number;
  readonly pageSize: number;
};

export type CounterResult = { readonly type: 'results'; readonly results: readonly Result[] };

/** A deferred procedure has no output. */
export type ProcedureResult = { readonly type: 'output'; readonly output: Output | undefined };

/** A server's response. */
export type CounterResponse =
  | CounterResult
  | ProcedureResult
  | (LockResult & { readonly type: 'lock' })
  | { readonly type: 'registered'; readonly sessionId: number }
  | { readonly type: 'closed' }
  | { readonly type: 'page'; readonly page: CounterPage }
  | { readonly type: 'failed'; readonly detail: OutcomeDetail };

/** The outcome of a call. `noResponse` means that the call timed out. */
export type CallOutcome = CounterResponse | { readonly type: 'noResponse' };

/** A request with the client's lineage metadata, as in real calls. */
export type RequestEnvelope = {
  readonly request: CounterRequest;
  /** Stands for the client's credentials. */
  readonly keyspace: string;
  readonly caller: Metadata;
  /** No earlier attempt of a write may have been applied. */
  readonly isOnlyCopy?: boolean;
  /** The highest commit position that the client has seen, as text. */
  readonly position: string | undefined;
  /** Called when a member begins to serve the request. */
  readonly onServed?: (() => void) | undefined;
};

export type Reply<Body = CounterResponse> = {
  readonly body: Body;
  /** The server's origin metadata. Absent if no server responded. */
  readonly server?: Metadata;
  /** The commit position of a successful response, as text. */
  readonly position?: string | undefined;
  /** The leader that the server knows. */
  readonly leader?: PeerId | undefined;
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
