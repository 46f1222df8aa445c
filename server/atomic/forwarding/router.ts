import {
  DEADLINE_PASSED,
  STOPPING,
  exhausted,
  notProposed,
  type Failure,
} from '../../../proto/counters/failure.ts';
import { BATCH_PROCEDURES_MAX } from '../../../proto/counters/procedures.ts';
import { NAME_BYTES_MAX } from '../../../proto/counters/operation.ts';
import type { Call, LinkService } from '../../../proto/counters/service.ts';
import type { Caller } from '../../../proto/session/batch.ts';
import { OPERATION_BYTES_MAX } from '../../../proto/session/lane.ts';
import type { Route, RoutedBatch } from '../../../proto/session/route.ts';
import { Sender } from '../../../proto/session/sender.ts';
import { MEMBER_WINDOW } from '../../../proto/session/window.ts';
import type { Clock, NodeApi, Origin, PeerId } from '../../raft/index.ts';
import { BatchPacer } from '../service/batch-pacer.ts';
import type { Availability } from './availability.ts';

/** A stream to another member's local service, which never forwards a call again. */
export type LeaderStream = LinkService & {
  /** Succeeds with the other member's commit position, without using its disk or a quorum. */
  ping(call: Call<void>): void;
  /** Returns for how many milliseconds a result has been outstanding without any arriving. */
  silentMs(): number;
};

/** A connection to another member, which rejects the calls unless it has the same origin. */
export type LeaderConnection = {
  /** Returns the open stream, or a new one. */
  stream(): LeaderStream;
  /** Fails the open calls with `reason`, and releases the connection. */
  close(reason: string): void;
};

export type RouterLimits = {
  /** Operations that the sender has sent or holds. */
  readonly operationsMax: number;
  /** See `Sender.bytes`. */
  readonly bytesMax: number;
  /** The size above which the leader rejects a batch. */
  readonly batchBytesMax: number;
  /** See proto/session/window.ts. */
  readonly window: number;
};

const DEFAULT_LIMITS: RouterLimits = {
  operationsMax: 100_000,
  bytesMax: 64 * (1 << 20),
  batchBytesMax: Infinity,
  window: MEMBER_WINDOW,
};

export type RouterOptions = {
  readonly node: Pick<NodeApi<unknown>, 'peer' | 'leaderId' | 'origin'>;
  readonly local: LinkService;
  /** Must return immediately. */
  readonly connect: (leader: PeerId, origin: Origin) => LeaderConnection;
  readonly clock: Clock;
  /** Default: the member always serves. */
  readonly availability?: Pick<Availability, 'rejection' | 'leaderCandidates' | 'isBehind'>;
  readonly limits?: Partial<RouterLimits>;
};

/** Counts of batches. */
export type RouterStats = ReturnType<Sender['stats']> & {
  /** Attempts sent to another member, since the router started. */
  readonly forwarded: number;
};

/** A connection is replaced if it is silent, or if all pings on it fail, for this long. */
const SILENCE_MAX_MS = 3_000;
const MERGED_OPERATIONS_MAX = BATCH_PROCEDURES_MAX;
/** Keeps the batches of one event loop turn within the size of a message. */
const MERGED_BYTES_MAX = 4 * (1 << 20);

const LINEAGE_LOST: Failure = notProposed({
  code: 'unavailable',
  reason: 'ESTALE',
  message: 'the group has moved to another lineage since the call arrived',
});

/**
 * The route of a member's sender: to the local service or to the leader's, as the Raft node knows it.
 * See docs/design/forwarding.md.
 */
export class ForwardingRouter implements Route {
  /** Serves the group's counters at this member. */
  readonly sender: Sender;
  readonly #options: RouterOptions;
  readonly #limits: RouterLimits;
  #forwarded = 0;
  #origin: Origin;
  #leader: PeerId | undefined;
  #connection: LeaderConnection | undefined;
  #stream: LeaderStream | undefined;
  /** Since when all pings on the connection have failed. */
  #failingSince = Infinity;
  /** The member that was last tried as the leader has not served the calls. */
  #wasRejected = false;
  #isClosed = false;

  constructor(options: RouterOptions) {
    const { node, clock } = options;
    this.#options = options;
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#origin = node.origin();
    const { window, batchBytesMax } = this.#limits;
    const fitting = Math.floor(batchBytesMax / (NAME_BYTES_MAX + OPERATION_BYTES_MAX));
    this.sender = new Sender({
      clock,
      route: this,
      role: 'member',
      window,
      // The members are few, so their retries need no jitter.
      random: () => 1,
      lanes: {
        operationsMax: Math.min(MERGED_OPERATIONS_MAX, fitting),
        bytesMax: Math.min(MERGED_BYTES_MAX, batchBytesMax),
        // A batch has a large fixed cost, so under load it is faster to let the next one grow.
        inFlightMax: 2,
        marginMs: 200,
        createPacer: (release) => new BatchPacer(clock, release),
      },
    });
  }

  /** Operations that were accepted and have no result yet. */
  get operationsInFlight(): number {
    const { forming, held, sent } = this.sender.operations;
    return forming + held + sent;
  }

  stats(): RouterStats {
    return { ...this.sender.stats(), forwarded: this.#forwarded };
  }

  /**
   * Pings the leader on the stream that calls use, even while calls are rejected. Succeeds at once
   * at the leader. It is not retried, and does not complete while no leader is known.
   */
  ping(caller: Call<void>): void {
    if (this.#isClosed) return;
    this.#observe();
    if (this.#leader === undefined) return;
    if (this.#leader === this.#options.node.peer) {
      caller.succeeded();
      return;
    }
    this.#streamTo(this.#leader).ping({
      ...caller,
      succeeded: (nothing, position) => {
        this.#failingSince = Infinity;
        caller.succeeded(nothing, position);
      },
      failed: (failure) => {
        this.#failingSince = Math.min(this.#failingSince, this.#options.clock.now());
        caller.failed(failure);
      },
    });
  }

  /** Fails all calls, rejects later ones and releases the connection. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.sender.close(STOPPING);
    this.#disconnect();
  }

  admit(caller: Caller, operations: number, bytes: number): Failure | undefined {
    const { availability, clock } = this.#options;
    const rejection = availability?.rejection();
    if (rejection !== undefined && !this.#mayRelay(caller)) return rejection;
    if (caller.deadline <= clock.now()) return DEADLINE_PASSED;
    this.#observeNode();
    // The Redis port limits the operations that it has merged.
    if (caller.operations !== undefined || this.#fits(operations, bytes)) return undefined;
    return exhausted('EBUSY', 'too many operations are in flight; try again later');
  }

  linkFor({ isRead, failures }: RoutedBatch): LinkService | undefined {
    const { node, local, availability } = this.#options;
    if (isRead && failures === 0 && availability?.isBehind() !== true) return local;
    if (this.#leader === undefined) return undefined;
    if (this.#leader === node.peer) return local;
    this.#forwarded++;
    return this.#streamTo(this.#leader);
  }

  redirect(link: LinkService, _failure: Failure, { isRead }: RoutedBatch): boolean {
    const { node, local } = this.#options;
    if (link === local) return isRead && this.#leader !== node.peer;
    // The failure of an abandoned stream says nothing about the current leader.
    if (link !== this.#stream) return true;
    this.#wasRejected = true;
    return false;
  }

  timeout({ state, lastFailure }: RoutedBatch): Failure {
    if (state !== 'held') return DEADLINE_PASSED;
    const cause = lastFailure?.message ?? 'the group has no leader that is ready';
    return { ...DEADLINE_PASSED, message: `${DEADLINE_PASSED.message} (${cause})` };
  }

  tick(): void {
    const { availability } = this.#options;
    this.#observe();
    const rejection = availability?.rejection();
    if (rejection === undefined || availability?.leaderCandidates().length !== 0) return;
    this.sender.cancelWhere(rejection, ({ state }) => state === 'held');
  }

  /** A result from before a reset must not be reported under the new lineage. */
  beforeResult(): void {
    this.#observeOrigin();
  }

  /** A removed member can reach the leader for a while, which lets pinned callers finish. */
  #mayRelay({ isPinned }: Caller): boolean {
    const candidates = this.#options.availability?.leaderCandidates() ?? [];
    return isPinned === true && candidates.length > 0;
  }

  #fits(operations: number, bytes: number): boolean {
    const { operationsMax, bytesMax } = this.#limits;
    const { held, sent } = this.sender.operations;
    // A batch that can never fit goes to the service, whose error states the limit.
    if (held + sent === 0) return true;
    return held + sent + operations <= operationsMax && this.sender.bytes + bytes <= bytesMax;
  }

  #streamTo(leader: PeerId): LeaderStream {
    this.#connection ??= this.#options.connect(leader, this.#origin);
    this.#stream = this.#connection.stream();
    return this.#stream;
  }

  #observe(): void {
    const failingMs = this.#options.clock.now() - this.#failingSince;
    if (Math.max(this.#stream?.silentMs() ?? 0, failingMs) >= SILENCE_MAX_MS) {
      this.#disconnect();
      this.#wasRejected = true;
    }
    this.#observeNode();
  }

  /** Raft notices a lost leader within an election timeout, which is much sooner than TCP does. */
  #observeNode(): void {
    this.#observeOrigin();
    const { node, availability } = this.#options;
    const candidate = this.#chooseCandidate(availability?.leaderCandidates() ?? []);
    this.#wasRejected = false;
    const leader = candidate ?? node.leaderId();
    if (leader === this.#leader) return;
    this.#leader = leader;
    this.#disconnect();
    if (candidate === undefined) this.sender.resetBackoff();
  }

  /** Keeps the current candidate while it serves calls, and otherwise takes the next one. */
  #chooseCandidate(candidates: readonly PeerId[]): PeerId | undefined {
    if (candidates.length === 0) return undefined;
    const at = this.#leader === undefined ? -1 : candidates.indexOf(this.#leader);
    if (at >= 0 && !this.#wasRejected) return this.#leader;
    return candidates[(at + 1) % candidates.length];
  }

  #observeOrigin(): void {
    const previous = this.#origin;
    const origin = this.#options.node.origin();
    if (origin.lineage === previous.lineage && origin.clusterId === previous.clusterId) return;
    this.#origin = origin;
    if (origin.lineage !== previous.lineage) {
      this.sender.forgetSession();
      // A new member learns its first lineage while calls are already waiting.
      const isFirst = previous.lineage === '';
      this.sender.cancelWhere(LINEAGE_LOST, ({ mayBeApplied }) => !isFirst || mayBeApplied);
    }
    this.#disconnect();
  }

  #disconnect(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#stream = undefined;
    this.#failingSince = Infinity;
    connection?.close('the leader changed or did not respond');
  }
}
