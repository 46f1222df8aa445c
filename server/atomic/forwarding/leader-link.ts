import type { Call, LinkService } from '../../../common/counters/service.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { LinkHealth } from '../../../common/scheduling/link-health.ts';
import type { Clock, NodeApi, PeerId } from '../../raft/index.ts';

/** A stream to another member's local service, which never forwards a call again. */
export type LeaderStream = LinkService & {
  /** Succeeds with the other member's commit position, without using its disk or a quorum. */
  ping(call: Call<void>): void;
  /** Whether the other member reports that it cannot keep up with this stream. */
  readonly isOverloaded?: boolean;
};

/** A connection to another member, which rejects the calls unless it has the same origin. */
export type LeaderConnection = {
  /** Returns the open stream of a keyspace, or a new one. */
  stream(keyspace: string): LeaderStream;
  /** Returns for how many milliseconds a result has been outstanding without any arriving. */
  silentMs(): number;
  /** Returns whether TCP has connected, but the other member has not responded yet. */
  isQueued(): boolean;
  /** Fails the open calls with `reason`, and releases the connection. */
  close(reason: string): void;
};

type LeaderLinkOptions = {
  readonly node: Pick<NodeApi<unknown>, 'peer' | 'leaderId'>;
  readonly clock: Pick<Clock, 'now'>;
  /** See `Availability.leaderCandidates`. */
  readonly candidates: () => readonly PeerId[];
  readonly connect: (leader: PeerId) => LeaderConnection;
  /** Runs before the calls on a connection fail because it is closed. */
  readonly onDisconnect: () => void;
};

/** Chooses the member that gets this member's calls, and owns the connection to it. */
export class LeaderLink {
  /** The leader that the node knows, or the candidate that is being tried. */
  leader: PeerId | undefined;
  readonly #options: LeaderLinkOptions;
  readonly #health = new LinkHealth();
  #connection: LeaderConnection | undefined;
  /** The member to which `#connection` leads. */
  #connectedTo: PeerId | undefined;
  /** Since when all pings on the connection have failed. */
  #failingSince = Infinity;
  #wasRejected = false;

  constructor(options: LeaderLinkOptions) {
    this.#options = options;
  }

  /** Whether this member is the leader. */
  get isLocal(): boolean {
    return this.leader === this.#options.node.peer;
  }

  streamTo(leader: PeerId, keyspace: string): LeaderStream {
    this.#connection ??= this.#options.connect(leader);
    this.#connectedTo = leader;
    return this.#connection.stream(keyspace);
  }

  /** See `ForwardingRouter.ping`. */
  ping(caller: Call<void>): void {
    if (this.leader === undefined) return;
    if (this.isLocal) {
      caller.succeeded();
      return;
    }
    this.streamTo(this.leader, DEFAULT_KEYSPACE).ping({
      ...caller,
      succeeded: (nothing, position) => {
        this.#failingSince = Infinity;
        this.#health.recordResponse();
        caller.succeeded(nothing, position);
      },
      failed: (failure) => {
        this.#failingSince = Math.min(this.#failingSince, this.#options.clock.now());
        caller.failed(failure);
      },
    });
  }

  /** Records that `leader` has not served the calls, so that a search tries the next candidate. */
  recordRejection(): void {
    this.#wasRejected = true;
  }

  /** Closes the connection if `LinkHealth` decides to replace it. */
  checkHealth(): void {
    if (this.#connection === undefined) return;
    const failingMs = this.#options.clock.now() - this.#failingSince;
    const state = this.#isQueued() ? 'queued' : 'failing';
    if (
      this.#health.judge('failing', failingMs) === 'replace' ||
      this.#health.judge(state, this.#connection.silentMs()) === 'replace'
    ) {
      this.disconnect();
      this.recordRejection();
    }
  }

  /**
   * Updates `leader`, and returns whether it has changed to what the node reports. Raft notices a
   * lost leader within an election timeout, which is much sooner than TCP does.
   */
  followLeader(): boolean {
    const candidate = this.#chooseCandidate(this.#options.candidates());
    this.#wasRejected = false;
    const leader = candidate ?? this.#options.node.leaderId();
    if (leader === this.leader) return false;
    this.leader = leader;
    // A slow leader's heartbeats are often late, which must not cost the place in its queue.
    const isKept = leader === undefined ? this.#isQueued() : leader === this.#connectedTo;
    if (!isKept) this.disconnect();
    return candidate === undefined;
  }

  disconnect(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#connectedTo = undefined;
    this.#options.onDisconnect();
    connection?.close('the leader changed or did not respond');
    // The pings that have just failed must not count against the next connection.
    this.#failingSince = Infinity;
  }

  /** Excludes the candidates of a search, which may be frozen and would still accept TCP connections. */
  #isQueued(): boolean {
    return this.#connection?.isQueued() === true && this.#options.candidates().length === 0;
  }

  /** Keeps the current candidate while it serves calls, and otherwise takes the next one. */
  #chooseCandidate(candidates: readonly PeerId[]): PeerId | undefined {
    if (candidates.length === 0) return undefined;
    const at = this.leader === undefined ? -1 : candidates.indexOf(this.leader);
    if (at >= 0 && !this.#wasRejected) return this.leader;
    return candidates[(at + 1) % candidates.length];
  }
}
