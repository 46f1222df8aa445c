import type { ResultColumns } from '../../../proto/counters/results.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import { MEMBER_WINDOW } from '../../../proto/session/window.ts';
import type { Clock, NodeApi, Origin, PeerId } from '../../raft/index.ts';
import {
  DEADLINE_PASSED,
  STOPPING,
  exhausted,
  notProposed,
  type Failure,
} from '../../../proto/counters/failure.ts';
import { LinkedList } from '../../../proto/model/linked-list.ts';
import type {
  Call,
  CounterService,
  ListCall,
  ReadCall,
  WriteCall,
} from '../../../proto/counters/service.ts';
import type { Availability } from './availability.ts';
import { ForwarderSession } from './forwarder-session.ts';
import { RoutedCall, isTransient, replyTo, type Attempt, type CallRequest } from './routed-call.ts';
import type { ForwardingTransport, LeaderLink, LeaderService } from './transport.ts';

/** Limits of the calls that one router has accepted and not yet completed. */
export type RouterLimits = {
  readonly operationsMax: number;
  /** Bytes of encoded operations, and `CALL_BYTES` for each call. */
  readonly bytesMax: number;
  /** Sequence numbers from the oldest incomplete write to the newest. Later writes are held. */
  readonly windowMax: number;
};

/** The memory of a call in the port, the router and the service, without its operations. */
export const CALL_BYTES = 2_048;

const DEFAULT_LIMITS: RouterLimits = {
  operationsMax: 100_000,
  bytesMax: 64 * (1 << 20),
  windowMax: MEMBER_WINDOW,
};

export type RouterOptions = {
  readonly node: Pick<NodeApi<unknown>, 'peer' | 'leaderId' | 'origin'>;
  readonly local: LeaderService;
  readonly transport: ForwardingTransport;
  readonly clock: Clock;
  /** Default: the member always serves. */
  readonly availability?: Pick<Availability, 'rejection' | 'leaderCandidates' | 'isBehind'>;
  readonly limits?: Partial<RouterLimits>;
};

/** Counts of calls. A batch of operations is one call. */
export type RouterStats = {
  /** Attempts sent to another member, since the router started. */
  readonly forwarded: number;
  /** Attempts that repeated a failed one, since the router started. */
  readonly resent: number;
  /** Calls that are now waiting for a leader, a session or a retry. */
  readonly held: number;
};

/** How often the router checks the leader and the deadlines while it has calls. */
const TICK_MS = 10;
const BACKOFF_MAX_MS = 200;
/** A link that owes responses and sends none for this long is replaced. */
const LINK_SILENCE_MAX_MS = 3_000;
const REGISTRATION_TIMEOUT_MS = 5_000;

const LINK_ABANDONED: Failure = {
  outcome: 'unknown',
  code: 'unknown',
  reason: 'EHOSTUNREACH',
  message: 'the leader changed or did not respond',
};

const LINEAGE_LOST: Failure = notProposed({
  code: 'unavailable',
  reason: 'ESTALE',
  message: 'the group has moved to another lineage since the call arrived',
});

const SESSION_LOST: Failure = notProposed({
  code: 'unavailable',
  reason: 'SESSION_EXPIRED',
  message: "the group no longer stores the results of this member's writes",
});

const FENCE_ROWS = encodeRows([{ type: 'get', key: 0n }]);

type OpenLink = { readonly link: LeaderLink; owed: number; progressAt: number };

/**
 * Serves a group's counters at any member. It sends each call to the local service or to the
 * leader's, and holds and resends it until it has a result or its deadline passes. Writes carry
 * sequence numbers, so the group applies a resent write once. See docs/design/forwarding.md.
 */
export class ForwardingRouter implements CounterService {
  readonly #options: RouterOptions;
  readonly #limits: RouterLimits;
  readonly #calls = new LinkedList<RoutedCall>();
  readonly #held = new Set<RoutedCall>();
  #operations = 0;
  #bytes = 0;
  #arrivals = 0;
  #forwarded = 0;
  #resent = 0;
  #origin: Origin;
  #leader: PeerId | undefined;
  #link: OpenLink | undefined;
  #session: ForwarderSession | undefined;
  #isRegistering = false;
  #earliestDeadline = Infinity;
  #retryAt = 0;
  #backoffMs = TICK_MS;
  /** The member that was last tried as the leader has not served the calls. */
  #wasRejected = false;
  #isClosed = false;
  #cancelTick: (() => void) | undefined;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#origin = options.node.origin();
  }

  /** Operations that were accepted and have no result yet. */
  get operationsInFlight(): number {
    return this.#operations;
  }

  stats(): RouterStats {
    return { forwarded: this.#forwarded, resent: this.#resent, held: this.#held.size };
  }

  write(caller: WriteCall): void {
    this.#write(caller, false);
  }

  /**
   * Succeeds once no write that this router has so far failed with an unknown outcome can be applied
   * any more. It commits a write whose lowest pending number is above all of theirs, after which the
   * state machine rejects them. Other new writes wait until it is sent. It does not cover writes with
   * a `writeId`, which the router does not number.
   */
  fence(caller: Call<ResultColumns>): void {
    this.#write({ ...caller, batch: { rows: FENCE_ROWS } }, true);
  }

  #write(caller: WriteCall, isFence: boolean): void {
    const { rows, transaction, writeId, requestId } = caller.batch;
    this.#accept({
      kind: writeId === undefined ? 'write' : 'repeatable',
      operations: rows.count,
      rows,
      isFence,
      caller,
      send: (attempt) => {
        const { deadline, seen, succeeded, failed } = replyTo(caller, attempt);
        const batch = { rows, transaction, writeId: writeId ?? attempt.writeId, requestId };
        attempt.service.write({ deadline, seen, succeeded, failed, batch });
      },
    });
  }

  read(caller: ReadCall): void {
    const { rows, consistency } = caller;
    this.#accept({
      kind: 'read',
      operations: rows.count,
      rows,
      caller,
      send: (attempt) => {
        const { deadline, seen, succeeded, failed } = replyTo(caller, attempt);
        attempt.service.read({ deadline, seen, succeeded, failed, rows, consistency });
      },
    });
  }

  list(caller: ListCall): void {
    const { prefix, position, pageSize, signal } = caller;
    this.#acceptOne('read', caller, (attempt) => {
      attempt.service.list({ ...replyTo(caller, attempt), prefix, position, pageSize, signal });
    });
  }

  registerSession(caller: Call<number>): void {
    this.#acceptOne('repeatable', caller, (attempt) => {
      attempt.service.registerSession(replyTo(caller, attempt));
    });
  }

  closeSession(caller: Call<void> & { readonly sessionId: number }): void {
    this.#acceptOne('repeatable', caller, (attempt) => {
      attempt.service.closeSession({ ...replyTo(caller, attempt), sessionId: caller.sessionId });
    });
  }

  /**
   * Pings the leader on the link that calls use, even while calls are rejected. Succeeds at once if
   * this member forwards nothing. It is not retried, and never completes if the link is silent.
   */
  ping(caller: Call<void>): void {
    const { node, clock } = this.#options;
    this.#abandonSilentLink();
    this.#observeNode();
    if (this.#leader === undefined || this.#isClosed) return;
    if (this.#leader === node.peer) {
      caller.succeeded();
      return;
    }
    const link = this.#linkTo(this.#leader);
    if (link.owed++ === 0) link.progressAt = clock.now();
    // A ping that fails stays owed, so that a link on which all of them fail is replaced too.
    const succeeded: typeof caller.succeeded = (nothing, position) => {
      link.owed--;
      link.progressAt = clock.now();
      caller.succeeded(nothing, position);
    };
    link.link.ping({ ...caller, succeeded });
  }

  /** Fails all calls, rejects later ones and releases the link and the timer. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const call of this.#calls.items()) this.#fail(call, STOPPING);
    this.#abandonLink();
    this.#cancelTick?.();
  }

  #acceptOne(
    kind: CallRequest['kind'],
    caller: CallRequest['caller'],
    send: CallRequest['send'],
  ): void {
    this.#accept({ kind, operations: 1, caller, send });
  }

  #accept(request: CallRequest): void {
    const rejection = this.#checkAdmission(request);
    if (rejection !== undefined) {
      request.caller.failed(rejection);
      return;
    }
    this.#observeNode();
    const call = this.#add(request);
    const mustQueue = this.#held.size > 0 && request.kind !== 'read';
    if (mustQueue || !this.#route(call)) this.#held.add(call);
  }

  #checkAdmission(request: CallRequest): Failure | undefined {
    const { caller, operations } = request;
    const bytes = bytesOf(request);
    if (this.#isClosed) return STOPPING;
    const rejection = this.#options.availability?.rejection();
    if (rejection !== undefined && !this.#mayRelay(request)) return rejection;
    if (caller.deadline <= this.#options.clock.now()) return DEADLINE_PASSED;
    const { operationsMax, bytesMax } = this.#limits;
    const fits = this.#operations + operations <= operationsMax && this.#bytes + bytes <= bytesMax;
    // A batch that can never fit goes to the local service, whose error states the limit.
    if (fits || this.#calls.isEmpty) return undefined;
    return exhausted('EBUSY', 'too many operations are in flight; try again later');
  }

  /** A removed member can reach the leader for a while, which lets pinned callers finish. */
  #mayRelay({ caller }: CallRequest): boolean {
    const candidates = this.#options.availability?.leaderCandidates() ?? [];
    return caller.isPinned === true && candidates.length > 0;
  }

  #add(request: CallRequest): RoutedCall {
    const call = new RoutedCall(request, this.#arrivals++);
    call.entry = this.#calls.add(call);
    this.#operations += request.operations;
    this.#bytes += bytesOf(request);
    this.#earliestDeadline = Math.min(this.#earliestDeadline, request.caller.deadline);
    this.#scheduleTick();
    return call;
  }

  /** Returns false if the call was already removed. */
  #remove(call: RoutedCall): boolean {
    if (call.entry === undefined || !this.#calls.remove(call.entry)) return false;
    this.#held.delete(call);
    this.#operations -= call.request.operations;
    this.#bytes -= bytesOf(call.request);
    call.attempt = undefined;
    if (call.reservation !== undefined) call.reservation.isReleased = true;
    return true;
  }

  #fail(call: RoutedCall, cause: Failure): void {
    const failure = call.failureFor(cause);
    if (this.#remove(call)) call.request.caller.failed(failure);
  }

  /** Sends or fails a call. Returns false if it must be held. */
  #route(call: RoutedCall): boolean {
    const { local, availability } = this.#options;
    const isNewRead = call.request.kind === 'read' && call.lastFailure === undefined;
    if (isNewRead && availability?.isBehind() !== true) return this.#send(call, local);
    if (this.#leader === undefined) return false;
    if (this.#needsNumbers(call)) return this.#routeWithNewNumbers(call, this.#leader);
    return this.#send(call, this.#serviceOf(this.#leader));
  }

  #needsNumbers({ request, reservation }: RoutedCall): boolean {
    if (request.kind !== 'write') return false;
    return reservation === undefined || reservation.session !== this.#session;
  }

  #routeWithNewNumbers(call: RoutedCall, leader: PeerId): boolean {
    // The group could not recognize the write under other numbers, and would apply it again.
    if (call.mayBeApplied) {
      this.#fail(call, SESSION_LOST);
      return true;
    }
    if (call.request.isFence === true && this.#session?.isIdle === false) return false;
    call.reservation = this.#session?.reserve(call.request.operations);
    if (call.reservation !== undefined) return this.#send(call, this.#serviceOf(leader));
    if (this.#session === undefined) this.#register();
    return false;
  }

  #register(): void {
    if (this.#isRegistering) return;
    this.#isRegistering = true;
    const caller: Call<number> = {
      deadline: this.#options.clock.now() + REGISTRATION_TIMEOUT_MS,
      succeeded: (id) => {
        this.#isRegistering = false;
        this.#session = new ForwarderSession(id, this.#limits.windowMax);
        this.#options.clock.afterPendingInput(() => {
          this.#observeNode();
          this.#routeHeld();
        });
      },
      failed: (failure) => {
        this.#isRegistering = false;
        if (failure.reason === 'ETIMEDOUT' || isTransient(failure)) return;
        // For example, the group is read-only, which would reject the writes too.
        for (const call of [...this.#held]) {
          if (call.request.kind === 'write') this.#fail(call, failure);
        }
      },
    };
    const send = (attempt: Attempt): void => {
      attempt.service.registerSession({ ...replyTo(caller, attempt), isMember: true });
    };
    const call = this.#add({ kind: 'repeatable', operations: 0, caller, send });
    if (!this.#route(call)) this.#held.add(call);
  }

  #serviceOf(leader: PeerId): LeaderService {
    const { node, local } = this.#options;
    return leader === node.peer ? local : this.#linkTo(leader).link;
  }

  #linkTo(leader: PeerId): OpenLink {
    const { transport } = this.#options;
    this.#link ??= { link: transport.connect(leader, this.#origin), owed: 0, progressAt: 0 };
    return this.#link;
  }

  #send(call: RoutedCall, service: LeaderService): true {
    const { clock } = this.#options;
    const link = service === this.#link?.link ? this.#link : undefined;
    const isAwaited = (): boolean => {
      if (link !== undefined) {
        link.owed--;
        link.progressAt = clock.now();
      }
      // A result from before a reset must not be reported under the new lineage.
      this.#observeOrigin();
      return call.attempt === attempt;
    };
    const attempt: Attempt = {
      service,
      writeId: call.reservation?.session.writeIdOf(call.reservation),
      succeeded: () => {
        if (!isAwaited()) return false;
        this.#backoffMs = TICK_MS;
        return this.#remove(call);
      },
      failed: (failure) => {
        if (!isAwaited()) return;
        call.endAttempt(failure);
        this.#retryOrFail(call, service, failure);
      },
    };
    this.#count(call, link);
    this.#held.delete(call);
    call.attempt = attempt;
    call.request.send(attempt);
    return true;
  }

  #count(call: RoutedCall, link: OpenLink | undefined): void {
    if (call.lastFailure !== undefined && call.request.kind !== 'read') this.#resent++;
    if (link === undefined) return;
    this.#forwarded++;
    if (link.owed++ === 0) link.progressAt = this.#options.clock.now();
  }

  #retryOrFail(call: RoutedCall, service: LeaderService, failure: Failure): void {
    const { node, local } = this.#options;
    if (failure.reason === 'SESSION_EXPIRED' && call.reservation !== undefined) {
      if (call.reservation.session === this.#session) this.#session = undefined;
    } else if (!isTransient(failure)) {
      this.#fail(call, failure);
      return;
    }
    const isLeaderRead =
      call.request.kind === 'read' && service === local && this.#leader !== node.peer;
    if (isLeaderRead && this.#route(call)) return;
    this.#held.add(call);
    this.#wasRejected ||= service !== local;
    this.#backOff();
  }

  /** Delays the held calls. Failures during one delay count once. */
  #backOff(): void {
    const now = this.#options.clock.now();
    if (now < this.#retryAt) return;
    this.#retryAt = now + this.#backoffMs;
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MAX_MS);
  }

  #routeHeld(): void {
    if (this.#held.size === 0 || this.#options.clock.now() < this.#retryAt) return;
    const retryAt = this.#retryAt;
    let areWritesHeld = false;
    for (const call of [...this.#held].sort((first, second) => first.arrival - second.arrival)) {
      // A synchronous failure has started another backoff.
      if (this.#retryAt !== retryAt) return;
      if (!this.#held.has(call)) continue;
      // Small batches must not keep a large one out of the window.
      const isNewWrite = call.request.kind === 'write' && call.reservation === undefined;
      if (isNewWrite && areWritesHeld) continue;
      if (!this.#route(call) && isNewWrite) areWritesHeld = true;
    }
  }

  #scheduleTick(): void {
    this.#cancelTick ??= this.#options.clock.after(TICK_MS, () => {
      this.#cancelTick = undefined;
      this.#tick();
      if (!this.#calls.isEmpty) this.#scheduleTick();
    });
  }

  #tick(): void {
    const now = this.#options.clock.now();
    this.#observeNode();
    if (now >= this.#earliestDeadline) this.#expire(now);
    this.#abandonSilentLink();
    const { availability } = this.#options;
    const rejection = availability?.rejection();
    if (rejection !== undefined && availability?.leaderCandidates().length === 0) {
      for (const call of [...this.#held]) this.#fail(call, rejection);
    }
    this.#routeHeld();
  }

  #expire(now: number): void {
    this.#earliestDeadline = Infinity;
    for (const call of this.#calls.items()) {
      const { deadline } = call.request.caller;
      if (deadline <= now) this.#fail(call, call.deadlineFailure());
      else this.#earliestDeadline = Math.min(this.#earliestDeadline, deadline);
    }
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
    this.#abandonLink();
    if (candidate !== undefined) return;
    this.#retryAt = 0;
    this.#backoffMs = TICK_MS;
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
    this.#abandonLink();
    if (origin.lineage === previous.lineage) return;
    this.#session = undefined;
    for (const call of this.#calls.items()) {
      // A new member learns its first lineage while calls are already waiting.
      if (previous.lineage !== '' || call.mayBeApplied) this.#fail(call, LINEAGE_LOST);
    }
  }

  #abandonSilentLink(): void {
    const link = this.#link;
    if (link === undefined || link.owed === 0) return;
    if (this.#options.clock.now() - link.progressAt < LINK_SILENCE_MAX_MS) return;
    this.#abandonLink();
    this.#wasRejected = true;
  }

  /** Closes the link and holds the calls that were in flight on it. */
  #abandonLink(): void {
    const link = this.#link?.link;
    if (link === undefined) return;
    this.#link = undefined;
    for (const call of this.#calls.items()) {
      if (call.attempt?.service !== link) continue;
      call.endAttempt(LINK_ABANDONED);
      this.#held.add(call);
    }
    link.close();
  }
}

function bytesOf({ rows }: CallRequest): number {
  return CALL_BYTES + (rows?.bytes.length ?? 0);
}
