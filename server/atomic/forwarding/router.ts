// Lets any member serve `atomic.v1` and Redis calls. The ports give their calls to a `Sender`
// (common/session/), which merges them into batches in queues called lanes. This file tells each
// sender where a batch goes: to the local service (../service/), or to the leader's.
import { laterEntry } from '../../../common/counters/arrivals.ts';
import type { EntryId } from '../../../common/model/ids.ts';
import {
  DEADLINE_PASSED,
  SLOW_GROUP,
  STOPPING,
  TOO_MANY_OPERATIONS,
  isSlowness,
  notProposed,
  type Failure,
} from '../../../common/counters/failure.ts';
import { BATCH_PROCEDURES_MAX } from '../../../common/counters/procedures.ts';
import { NAME_BYTES_MAX } from '../../../common/counters/operation.ts';
import type { Call, LinkService } from '../../../common/counters/service.ts';
import { OVERLOAD_AFTER_MS } from '../../../common/scheduling/overload.ts';
import { KEYSPACES_MAX } from '../../../common/model/keyspace.ts';
import type { Caller } from '../../../common/session/batch.ts';
import { OPERATION_BYTES_MAX, type Pacer } from '../../../common/session/lane.ts';
import { RESEND_BACKOFF } from '../../../common/session/retry.ts';
import type { Route, RoutedBatch } from '../../../common/session/route.ts';
import { Sender } from '../../../common/session/sender.ts';
import { MEMBER_WINDOW } from '../../../common/session/window.ts';
import type { Clock, CommitPosition, NodeApi, Origin, PeerId } from '../../raft/index.ts';
import { BatchPacer } from '../service/writes/batch-pacer.ts';
import { Admission, startedOperations, type AdmissionLimits } from './admission.ts';
import type { Availability } from './availability.ts';
import { LeaderLink, type LeaderConnection, type LeaderStream } from './leader-link.ts';

export type RouterLimits = AdmissionLimits & {
  /** The size above which the leader rejects a batch. */
  readonly batchBytesMax: number;
  /** See common/session/window.ts. */
  readonly window: number;
};

const DEFAULT_LIMITS: RouterLimits = {
  operationsMax: 100_000,
  bytesMax: 64 * (1 << 20),
  batchBytesMax: Infinity,
  window: MEMBER_WINDOW,
};

export type RouterOptions = {
  readonly node: Pick<NodeApi<unknown>, 'peer' | 'leaderId' | 'origin' | 'lastLogId'>;
  /** Returns this member's service for a keyspace. */
  readonly local: (keyspace: string) => LinkService;
  /** The pacer of the local service. Default: the lanes use their own at the leader too. */
  readonly pacer?: Pick<BatchPacer, 'scheduleLane'>;
  /** Must return immediately. */
  readonly connect: (leader: PeerId, origin: Origin) => LeaderConnection;
  readonly clock: Clock;
  /** Default: the member always serves. */
  readonly availability?: Pick<Availability, 'rejection' | 'leaderCandidates' | 'isBehind'>;
  readonly limits?: Partial<RouterLimits>;
  /** See `Route.isUpgraded`. Default: that is never known. */
  readonly isUpgraded?: () => boolean;
};

/** Counts of batches. */
export type RouterStats = {
  /** Attempts that repeated a batch other than a read, since the router started. */
  readonly resent: number;
  /** Batches that wait for a leader or for their next attempt. */
  readonly held: number;
  /** Attempts sent to another member, since the router started. */
  readonly forwarded: number;
  /** Calls that were rejected as busy, since the router started. */
  readonly rejected: number;
};

/** The sender of one keyspace, and the links that it has last used. */
type KeyspaceRoute = {
  readonly keyspace: string;
  readonly sender: Sender;
  readonly local: LinkService;
  /** False if no attempt is in flight at `local`. */
  hasUsedLocal: boolean;
  stream: LeaderStream | undefined;
  /** Whether the latest attempt to complete has failed, other than by a timeout. */
  isRetrying: boolean;
  /** Until when the leader counts as overloaded, because it keeps rejecting a batch as busy. */
  busyUntil: number;
  /** The lineage in which the sender has registered its session. */
  lineage: string;
};

/** Beyond this many senders, the idle ones are forgotten. A group has fewer keyspaces. */
export const SENDERS_MAX = 2 * KEYSPACES_MAX;
/** Longer than the backoff, so that a batch that is still rejected renews it. */
const BUSY_MS = 2 * RESEND_BACKOFF.lastMs;
const MERGED_OPERATIONS_MAX = BATCH_PROCEDURES_MAX;
/** Keeps the batches of one event loop turn within the size of a message. */
const MERGED_BYTES_MAX = 4 * (1 << 20);

const LINEAGE_LOST: Failure = notProposed({
  code: 'unavailable',
  reason: 'ESTALE',
  message: 'the group has moved to another lineage since the call arrived',
});

/** Has one sender for each keyspace, and one connection to the leader. See docs/design/service.md#forwarding. */
export class ForwardingRouter {
  readonly #options: RouterOptions;
  readonly #limits: RouterLimits;
  readonly #routes = new Map<string, KeyspaceRoute>();
  /** The routes that have had calls since their last tick, including forgotten ones. */
  readonly #active = new Set<KeyspaceRoute>();
  readonly #admission: Admission;
  readonly #link: LeaderLink;
  #forwarded = 0;
  #resent = 0;
  #rejected = 0;
  #origin: Origin;
  /** The newest position in a response, which can be ahead of this member's log. */
  #reportedEntry: EntryId | undefined;
  #isClosed = false;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#origin = options.node.origin();
    this.#admission = new Admission(this.#limits, this.#active);
    this.#link = new LeaderLink({
      node: options.node,
      clock: options.clock,
      candidates: () => options.availability?.leaderCandidates() ?? [],
      connect: (leader) => options.connect(leader, this.#origin),
      onDisconnect: () => {
        for (const route of this.#active) route.stream = undefined;
      },
    });
  }

  /** Operations that were accepted and have no result yet. */
  get operationsInFlight(): number {
    let operations = 0;
    for (const { sender } of this.#active) {
      operations += sender.operations.forming + startedOperations(sender);
    }
    return operations;
  }

  /**
   * Returns the sender that serves a keyspace at this member. It stays usable until `close`, so a
   * connection may keep it.
   */
  senderOf(keyspace: string): Sender {
    return (this.#routes.get(keyspace) ?? this.#addRoute(keyspace)).sender;
  }

  /**
   * Returns whether the leader has been unable to keep up with a keyspace's calls for some time. New
   * calls would then only wait behind those that this member resends.
   */
  isLeaderOverloaded(keyspace: string): boolean {
    const route = this.#routes.get(keyspace);
    if (route === undefined) return false;
    return route.stream?.isOverloaded === true || this.#options.clock.now() < route.busyUntil;
  }

  stats(): RouterStats {
    let held = 0;
    for (const { sender } of this.#active) held += sender.heldBatches;
    return { forwarded: this.#forwarded, resent: this.#resent, rejected: this.#rejected, held };
  }

  /**
   * Pings the leader on the connection that calls use, even while calls are rejected. Succeeds at once
   * at the leader. It is not retried, and does not complete while no leader is known.
   */
  ping(caller: Call<void>): void {
    if (this.#isClosed) return;
    this.#observe();
    this.#link.ping({
      ...caller,
      succeeded: (nothing, position) => {
        this.#observePosition(position);
        caller.succeeded(nothing, position);
      },
    });
  }

  /** Fails all calls, rejects later ones and releases the connection. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const { sender } of this.#active) sender.close(STOPPING);
    this.#link.disconnect();
  }

  #addRoute(keyspace: string): KeyspaceRoute {
    if (this.#routes.size >= SENDERS_MAX) {
      for (const [name, { sender }] of this.#routes) if (sender.isIdle) this.#routes.delete(name);
    }
    const route: KeyspaceRoute = {
      keyspace,
      local: this.#options.local(keyspace),
      hasUsedLocal: false,
      stream: undefined,
      isRetrying: false,
      busyUntil: 0,
      lineage: this.#origin.lineage,
      sender: this.#createSender({
        admit: (caller, operations, bytes) => this.#admit(route, caller, operations, bytes),
        linkFor: (batch) => {
          const link = this.#linkFor(route, batch);
          route.hasUsedLocal ||= link === route.local;
          return link;
        },
        redirect: (link, failure, batch) => {
          route.isRetrying = !isSlowness(failure);
          if (failure.cause === 'callsFull') this.#observeBusy(route, batch);
          return this.#redirect(route, link, batch);
        },
        timeout: (batch) => timeoutOf(batch, this.#link.leader === undefined || route.isRetrying),
        tick: () => {
          this.#tick(route);
        },
        // A result from before a reset must not be reported under the new lineage.
        beforeResult: (position) => {
          route.isRetrying = false;
          this.#observeOrigin();
          this.#observePosition(position);
        },
        newestEntry: () => laterEntry(this.#reportedEntry, this.#options.node.lastLogId()),
        isUpgraded: () => this.#options.isUpgraded?.() === true,
      }),
    };
    this.#routes.set(keyspace, route);
    return route;
  }

  #createSender(route: Route): Sender {
    const { clock } = this.#options;
    const { window, batchBytesMax } = this.#limits;
    const fitting = Math.floor(batchBytesMax / (NAME_BYTES_MAX + OPERATION_BYTES_MAX));
    return new Sender({
      clock,
      route,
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
        createPacer: (release, isRead) =>
          isRead ? new BatchPacer(clock, release) : this.#createWritePacer(release),
      },
    });
  }

  /** At the leader, the service's pacer releases the lane and proposes its batches in one turn. */
  #createWritePacer(release: () => void): Pacer {
    const { clock, pacer } = this.#options;
    const own = new BatchPacer(clock, release);
    return {
      schedule: (waiting) => {
        if (pacer !== undefined && this.#link.isLocal) pacer.scheduleLane(release, waiting);
        else own.schedule(waiting);
      },
      started: own.started.bind(own),
      finished: own.finished.bind(own),
    };
  }

  #admit(
    route: KeyspaceRoute,
    caller: Caller,
    operations: number,
    bytes: number,
  ): Failure | undefined {
    const { availability, clock } = this.#options;
    if (this.#isClosed) return STOPPING;
    const rejection = availability?.rejection();
    if (rejection !== undefined && !this.#mayRelay(caller)) return rejection;
    if (caller.deadline <= clock.now()) return DEADLINE_PASSED;
    this.#observeNode();
    if (!this.#admission.fits(route.sender, caller, operations, bytes)) {
      this.#rejected++;
      return TOO_MANY_OPERATIONS;
    }
    if (route.sender.isIdle) {
      this.#active.add(route);
      this.#observeLineage(route);
    }
    return undefined;
  }

  #linkFor(route: KeyspaceRoute, { isRead, failures }: RoutedBatch): LinkService | undefined {
    const { availability } = this.#options;
    if (isRead && failures === 0 && availability?.isBehind() !== true) return route.local;
    const { leader } = this.#link;
    if (leader === undefined) return undefined;
    if (failures > 0 && !isRead) this.#resent++;
    if (this.#link.isLocal) return route.local;
    this.#forwarded++;
    route.stream = this.#link.streamTo(leader, route.keyspace);
    return route.stream;
  }

  #redirect(route: KeyspaceRoute, link: LinkService, { isRead }: RoutedBatch): boolean {
    if (link === route.local) return isRead && !this.#link.isLocal;
    // The failure of an abandoned stream says nothing about the current leader.
    if (link !== route.stream) return true;
    this.#link.recordRejection();
    return false;
  }

  #observeBusy(route: KeyspaceRoute, { busySince = Infinity }: RoutedBatch): void {
    const now = this.#options.clock.now();
    if (now - busySince >= OVERLOAD_AFTER_MS) route.busyUntil = now + BUSY_MS;
  }

  #tick(route: KeyspaceRoute): void {
    const { availability } = this.#options;
    const { sender } = route;
    this.#observe();
    this.#leaveLocalIfBehind(route);
    if (sender.isIdle) {
      this.#active.delete(route);
      route.stream = undefined;
      sender.resetBackoff();
    }
    const rejection = availability?.rejection();
    if (rejection === undefined || availability?.leaderCandidates().length !== 0) return;
    sender.cancelWhere(rejection, ({ state }) => state === 'held');
  }

  /** A follower's reads, and the calls that it accepted as the leader, would wait for its apply. */
  #leaveLocalIfBehind(route: KeyspaceRoute): void {
    const { availability } = this.#options;
    const isFollower = this.#link.leader !== undefined && !this.#link.isLocal;
    if (!route.hasUsedLocal || !isFollower || availability?.isBehind() !== true) return;
    route.hasUsedLocal = false;
    route.sender.abandon(route.local, 'this member is behind the leader');
  }

  /**
   * A removed member can reach the leader for a while. It does so for callers that cannot move
   * (`isPinned`).
   */
  #mayRelay({ isPinned }: Caller): boolean {
    const candidates = this.#options.availability?.leaderCandidates() ?? [];
    return isPinned === true && candidates.length > 0;
  }

  #observe(): void {
    this.#link.checkHealth();
    this.#observeNode();
  }

  #observeNode(): void {
    this.#observeOrigin();
    if (this.#link.followLeader()) for (const { sender } of this.#active) sender.resetBackoff();
  }

  #observePosition(position: CommitPosition | undefined): void {
    if (position?.lineage !== this.#origin.lineage) return;
    this.#reportedEntry = laterEntry(this.#reportedEntry, position);
  }

  #observeOrigin(): void {
    const previous = this.#origin;
    const origin = this.#options.node.origin();
    if (origin.lineage === previous.lineage && origin.clusterId === previous.clusterId) return;
    this.#origin = origin;
    this.#reportedEntry = undefined;
    for (const route of this.#active) this.#observeLineage(route);
    this.#link.disconnect();
  }

  #observeLineage(route: KeyspaceRoute): void {
    const { lineage } = this.#origin;
    if (route.lineage === lineage) return;
    // A new member learns its first lineage while calls are already waiting.
    const isFirst = route.lineage === '';
    route.lineage = lineage;
    route.sender.forgetSession();
    route.sender.cancelWhere(LINEAGE_LOST, ({ mayBeApplied }) => !isFirst || mayBeApplied);
  }
}

/** With a leader, a batch is also held behind a barrier, a registration or a full window. */
function timeoutOf({ state, lastFailure }: RoutedBatch, lacksLeader: boolean): Failure {
  const noLeader = lacksLeader ? 'the group has no leader that is ready' : undefined;
  const rejection = lastFailure && !isSlowness(lastFailure) ? lastFailure.message : undefined;
  const outage = state === 'sent' ? undefined : (rejection ?? noLeader);
  const message = `${DEADLINE_PASSED.message} (${outage ?? SLOW_GROUP})`;
  return { ...DEADLINE_PASSED, message, ...(outage !== undefined && { isOutage: true }) };
}
