import {
  LogIndex,
  next,
  type Incarnation,
  type LogId,
  type MonotonicMs,
  type PeerId,
} from '../../../common/model/ids.ts';

/**
 * The leader's replication state for one follower (figure 2: nextIndex, matchIndex; dissertation
 * §10.2.1; braft Replicator). The modes are:
 *
 * - probe: the match index is unknown, so the leader sends one request at a time.
 * - replicate: the leader pipelines requests up to the in-flight limits.
 * - snapshot: the follower needs compacted entries, so appends pause until it installs a snapshot.
 */
export type Progress = {
  readonly peer: PeerId;
  mode: 'probe' | 'replicate' | 'snapshot';
  /** The first acceptable incarnation that responded. Never changes once set. */
  incarnation: Incarnation | undefined;
  /** Last entry known to be durable on the follower. Decreases only if its log has regressed. */
  matchIndex: LogIndex;
  /** Next entry to send. Always above `matchIndex`; runs ahead of responses in replicate mode. */
  nextIndex: LogIndex;
  /** A probe is in flight. Appends pause until its response or a later heartbeat response. */
  probing: boolean;
  /** A `fetch` is outstanding for this follower. Appends pause until it completes. */
  fetching: boolean;
  /** The unacknowledged appends. Empty unless the mode is `replicate`. */
  readonly inFlight: InFlight;
  /** Time of the last response. Starts at the creation of this progress. */
  lastContact: MonotonicMs;
  /** Whether the follower has responded to this leader at all. */
  responded: boolean;
  /** Time and match index of the last loss check. An unchanged match index suggests a loss. */
  checkedAt: MonotonicMs;
  matchAtCheck: LogIndex;
  /** The previous index of the outstanding loss check (an empty append), if there is one. */
  checkedAfter: LogIndex | undefined;
  /** The highest read round that the follower acknowledged. Never decreases. */
  ackedRound: number;
  /** The follower lease duration from the follower's last heartbeat response. */
  followerLeaseMs: number;
  /** Whether the follower reported free disk space in its last heartbeat response. */
  hasSpace: boolean;
  /** The highest transfer id that the follower acknowledged. Never decreases. */
  ackedTransfer: number;
  /** First index withheld from a read-only follower; 0 if it is writable (braft readonly_index). */
  readonlyIndex: number;
  /** Connection failures since the last response. */
  consecutiveErrors: number;
  /** When the snapshot was last offered. */
  snapshotOfferedAt: MonotonicMs;
  /** An entry of the follower that contradicts this leader's history. Appends pause meanwhile. */
  conflict: LogId | undefined;
  /** The match index and the leader's round when the follower last reported a regressed log. */
  regression: { readonly matchIndex: LogIndex; readonly round: number } | undefined;
  /** Whether the follower reported a full or stalled disk or a stalled state machine. */
  impaired: boolean;
  /** The other voters that the follower reported as unreachable. */
  unreachableVoters: readonly PeerId[];
  /** Whether the follower acknowledges new entries within the stall timeout. */
  keepsUp: boolean;
  /** The entry whose acknowledgement decides `keepsUp`, and since when the leader waits for it. */
  awaitedIndex: LogIndex;
  awaitedSince: MonotonicMs;
};

/** Creates the progress of a new follower, which is first probed at the end of the leader's log. */
export function createProgress(
  peer: PeerId,
  start: { readonly lastIndex: LogIndex; readonly now: MonotonicMs },
): Progress {
  return {
    peer,
    mode: 'probe',
    incarnation: undefined,
    matchIndex: LogIndex(0),
    nextIndex: next(start.lastIndex),
    probing: false,
    fetching: false,
    inFlight: new InFlight(),
    lastContact: start.now,
    responded: false,
    checkedAt: start.now,
    matchAtCheck: LogIndex(0),
    checkedAfter: undefined,
    ackedRound: 0,
    followerLeaseMs: 0,
    hasSpace: false,
    ackedTransfer: 0,
    readonlyIndex: 0,
    consecutiveErrors: 0,
    snapshotOfferedAt: start.now,
    conflict: undefined,
    regression: undefined,
    impaired: false,
    unreachableVoters: [],
    keepsUp: false,
    awaitedIndex: LogIndex(Math.max(1, start.lastIndex)),
    awaitedSince: start.now,
  };
}

/** Whether the follower has lost acknowledged entries and has not acknowledged them again. */
export function isRegressed({ regression, matchIndex }: Progress): boolean {
  return regression !== undefined && matchIndex < regression.matchIndex;
}

/** Switches to probing right after the match index, after a rejection or a broken connection. */
export function becomeProbe(progress: Progress): void {
  progress.mode = 'probe';
  progress.probing = false;
  progress.checkedAfter = undefined;
  progress.nextIndex = next(progress.matchIndex);
  progress.inFlight.clear();
}

/** Switches to pipelining once the match index is known. */
export function becomeReplicate(progress: Progress): void {
  progress.mode = 'replicate';
  progress.probing = false;
  progress.checkedAfter = undefined;
  progress.nextIndex = next(progress.matchIndex);
  progress.inFlight.clear();
}

/** A window of unacknowledged appends that counts their entries and bytes (braft flying). */
export class InFlight {
  #requests: { readonly last: LogIndex; readonly entries: number; readonly bytes: number }[] = [];
  #entries = 0;
  #bytes = 0;

  entries(): number {
    return this.#entries;
  }

  bytes(): number {
    return this.#bytes;
  }

  add(last: LogIndex, size: { readonly entries: number; readonly bytes: number }): void {
    this.#requests.push({ last, ...size });
    this.#entries += size.entries;
    this.#bytes += size.bytes;
  }

  /** Releases the requests whose entries are all at or below `index`. */
  freeTo(index: LogIndex): void {
    let freed = 0;
    for (const request of this.#requests) {
      if (request.last > index) break;
      this.#entries -= request.entries;
      this.#bytes -= request.bytes;
      freed++;
    }
    if (freed === this.#requests.length) this.#requests = [];
    else if (freed > 0) this.#requests.splice(0, freed);
  }

  clear(): void {
    this.#requests = [];
    this.#entries = 0;
    this.#bytes = 0;
  }
}
