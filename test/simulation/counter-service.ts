import type { Metadata } from '@grpc/grpc-js';
import type { OutcomeDetail } from '../../proto/gen/atomic/v1/atomic.ts';
import { STOPPING, detailOf } from '../../server/atomic/grpc/failure.ts';
import type { WriteId } from '../../server/atomic/state/write-id.ts';
import type { ReadConsistency } from '../../server/raft/core/event.ts';
import type { PeerId } from '../../proto/model/ids.ts';
import type { Write, WriteResult } from './checkers/counter-history.ts';
import type { GroupObserver } from './group-observer.ts';
import type { SimulationRandom } from './random.ts';
import type { Scheduler } from './scheduler.ts';

/** What a client asks of a server. */
export type CounterRequest = CounterOperation | { readonly type: 'registerSession' };

export type CounterOperation =
  | { readonly type: 'write'; readonly write: Write; readonly writeId?: WriteId | undefined }
  | { readonly type: 'read'; readonly id: bigint; readonly consistency: ReadConsistency };

export type CounterResult =
  | { readonly type: 'written'; readonly result: WriteResult }
  | { readonly type: 'read'; readonly value: bigint };

/** What it is told. */
export type CounterResponse =
  | CounterResult
  | { readonly type: 'registered'; readonly sessionId: number }
  | { readonly type: 'failed'; readonly detail: OutcomeDetail };

/** What came of a call; without an answer nothing is known. */
export type CallOutcome = CounterResponse | { readonly type: 'noAnswer' };

/** A request with what its client has seen of the group, as the product's calls carry it. */
export type Asked = { readonly request: CounterRequest; readonly caller: Metadata };

export type Told<Words = CounterResponse> = {
  readonly words: Words;
  /** What the server says of itself; absent when none has answered. */
  readonly server?: Metadata;
  /** Who watches the history that the answer really came from. */
  readonly watch?: GroupObserver;
};

/** One call of a client: resolves with the answer, or with `noAnswer` after `timeoutMs`. */
export type Call = (peer: PeerId, asked: Asked, timeoutMs: number) => Promise<Told<CallOutcome>>;

/** Takes a request on one server; `undefined` when nothing listens there. */
export type ServerLookup = (
  peer: PeerId,
) => ((asked: Asked, respond: (told: Told) => void) => void) | undefined;

/** What a client finds where no server listens, or none that is ready. */
export const NOBODY: Told = { words: { type: 'failed', detail: detailOf(STOPPING) } };

/** The way from the clients to the servers and back. */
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

  readonly call: Call = (peer, asked, timeoutMs) =>
    new Promise((resolve) => {
      const cancelTimeout = this.#scheduler.after(timeoutMs, () => {
        resolve({ words: { type: 'noAnswer' } });
      });
      const answer = (told: Told): void => {
        this.#carry(() => {
          cancelTimeout();
          resolve(told);
        });
      };
      this.#carry(() => {
        const server = this.#serverAt(peer);
        if (server === undefined) answer(NOBODY);
        else server(asked, answer);
      });
    });

  #carry(deliver: () => void): void {
    if (!this.#random.chance(this.lossChance)) this.#scheduler.after(this.#delayMs(), deliver);
  }
}
