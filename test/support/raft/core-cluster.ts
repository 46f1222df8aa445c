import {
  checkState,
  CORE_DEFAULTS,
  createState,
  Incarnation,
  LogIndex,
  MemoryStorage,
  MonotonicMs,
  parsePeerId,
  step,
  Term,
  type CoreOptions,
  type Effect,
  type Event,
  type LogEntry,
  type LogId,
  type MembershipChange,
  type Message,
  type PeerId,
  type RaftState,
  type ReadConsistency,
  type Recovered,
  type Rejection,
  type RequestId,
} from '../../../server/raft/core/index.ts';
import type { Leader } from '../../../server/raft/core/state.ts';

type Write = Extract<Effect, { type: 'persist' | 'install' }>;

/** The hard state of a new disk. braft numbers terms from 1. */
const FIRST_TERM = { term: Term(1), votedFor: undefined, votedIncarnation: undefined };

/** The fields of a heartbeat response that acknowledges no round and reports nothing unusual. */
export const IDLE_HEARTBEAT_FIELDS = {
  lastLog: { term: Term(0), index: LogIndex(0) },
  round: 0,
  transferId: 0,
  readonly: false,
  installing: false,
  followerLeaseMs: 0,
  hasSpace: true,
};

/** Returns the peer id for a one-letter node name. */
export function peer(letter: string): PeerId {
  const parsed = parsePeerId(`${letter}:1`);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.peer;
}

/** Returns the one-letter name of a test peer. */
export const letterOf = (id: PeerId): string => id.slice(0, id.indexOf(':'));

/** Returns the initial incarnation of a test peer. */
export const diskOf = (letter: string): Incarnation => Incarnation(`disk-${letter}`);

/** Returns the sender and recipient fields of a message, with the initial incarnations. */
export const endpoints = (
  from: string,
  to: string,
): Pick<Message, 'from' | 'fromIncarnation' | 'to' | 'toIncarnation'> => ({
  from: peer(from),
  fromIncarnation: diskOf(from),
  to: peer(to),
  toIncarnation: diskOf(to),
});

/** Creates a data entry whose payload is its own id. */
export function entryAt(index: number, term: number): LogEntry {
  const data = new TextEncoder().encode(`${String(index)}@${String(term)}`);
  return { kind: 'data', id: { index: LogIndex(index), term: Term(term) }, data };
}

/** Creates a disk with one log entry for each of `terms` and the current term `term`. */
export function diskWith(terms: readonly number[], term = terms.at(-1) ?? 1): MemoryStorage {
  const entries = terms.map((one, at) => entryAt(at + 1, one));
  const hardState = { ...FIRST_TERM, term: Term(term) };
  return new MemoryStorage({ entries, hardState });
}

/** The result of a request. */
export type RequestResult =
  | { readonly type: 'proposed'; readonly index: LogIndex }
  | { readonly type: 'read'; readonly index: LogIndex }
  | { readonly type: 'done'; readonly newVoters: readonly string[] }
  | { readonly type: 'rejected'; readonly rejection: Rejection };

/** One node of a test cluster: its core and its in-memory disk. */
export class CoreNode {
  readonly letter: string;
  readonly state: RaftState;
  readonly disk: MemoryStorage;
  /** If false, writes stay pending until `flushDisk` or `flushOne`. */
  diskIsFast = true;
  readonly #unsynced: Write[] = [];

  constructor(letter: string, state: RaftState, disk: MemoryStorage) {
    this.letter = letter;
    this.state = state;
    this.disk = disk;
  }

  enqueue(effect: Write): void {
    this.#unsynced.push(effect);
  }

  /** Removes and returns the oldest pending write, if any. */
  takeWrite(): Write | undefined {
    return this.#unsynced.shift();
  }
}

/** Callbacks for every effect and for every message sent, received or lost. */
export type ClusterObserver = {
  readonly effect?: (letter: string, effect: Effect) => void;
  readonly sent?: (message: Message) => void;
  readonly received?: (message: Message) => void;
  readonly lost?: (message: Message) => void;
};

/** Options of a test cluster. */
export type ClusterOptions = {
  readonly seed?: number;
  readonly core?: Partial<CoreOptions>;
  /** Peers that start with an empty disk and wait for a leader to add them. */
  readonly joining?: readonly string[];
};

/**
 * A cluster of Raft cores with a manual clock, a message queue and in-memory disks. Time passes and
 * messages are delivered only when the test requests it.
 */
export class CoreCluster {
  readonly nodes = new Map<string, CoreNode>();
  readonly messages: Message[] = [];
  readonly results = new Map<RequestId, RequestResult>();
  readonly trace: string[] = [];
  /** Return false to drop a message. */
  deliver: (message: Message) => boolean = () => true;
  /** Used to record transcripts. */
  observer: ClusterObserver = {};
  now = 0;
  #lastRequestId = 0;
  readonly #crashed = new Map<string, CoreNode>();
  readonly #options: ClusterOptions;
  readonly #voters: readonly string[];

  constructor(voters: string, options: ClusterOptions = {}) {
    this.#options = options;
    this.#voters = voters.split('');
    for (const letter of [...this.#voters, ...(options.joining ?? [])]) this.start(letter);
  }

  /** Starts a node, by default on an empty disk. */
  start(
    letter: string,
    {
      disk = new MemoryStorage({ hardState: FIRST_TERM }),
      incarnation = diskOf(letter),
      ...start
    }: Partial<Recovered> & {
      readonly disk?: MemoryStorage;
      readonly incarnation?: Incarnation;
    } = {},
  ): CoreNode {
    const joining = this.#options.joining?.includes(letter) === true;
    const state = createState(this.#coreOptions(letter, incarnation), {
      ...disk.recovered(),
      now: MonotonicMs(this.now),
      reset: undefined,
      initialVoters: joining ? new Set() : new Set(this.#voters.map(peer)),
      joined: !joining,
      ...start,
    });
    const node = new CoreNode(letter, state, disk);
    this.nodes.set(letter, node);
    return node;
  }

  /** Stops a node and discards its pending writes. */
  crash(letter: string): void {
    this.#crashed.set(letter, this.node(letter));
    this.nodes.delete(letter);
  }

  /** Restarts a node from its disk, crashing it first if it is running. */
  restart(letter: string, start: Partial<Recovered> = {}): CoreNode {
    const { disk, state } = this.#crashed.get(letter) ?? this.node(letter);
    this.#crashed.delete(letter);
    const { incarnation } = state.options;
    return this.start(letter, { disk, incarnation, joined: true, ...start });
  }

  node(letter: string): CoreNode {
    const node = this.nodes.get(letter);
    if (node === undefined) throw new Error(`no node ${letter}`);
    return node;
  }

  state(letter: string): RaftState {
    return this.node(letter).state;
  }

  leaderOf(letter: string): Leader {
    const { role } = this.state(letter);
    if (role.type !== 'leader') throw new Error(`${letter} is ${role.type}, not leader`);
    return role;
  }

  /** Passes an event to a node, checks its invariants and performs the effects. */
  event(letter: string, event: Event): void {
    const node = this.node(letter);
    const effects = step(node.state, event);
    checkState(node.state);
    for (const effect of effects) this.#perform(node, effect);
    if (node.diskIsFast) this.flushDisk(letter);
  }

  /** Ticks one node. */
  tick(letter: string, now = this.now, lateByMs = 0): void {
    this.event(letter, { type: 'tick', now: MonotonicMs(now), lateByMs });
  }

  /** Advances time for all nodes in steps of 10 ms, delivering all messages after each step. */
  run(durationMs: number): void {
    const end = this.now + durationMs;
    while (this.now < end) {
      this.now += 10;
      for (const letter of this.nodes.keys()) this.tick(letter);
      this.settle();
    }
  }

  /** Delivers messages until the queue is empty. */
  settle(): void {
    for (let hops = 0; this.messages.length > 0; hops++) {
      if (hops > 100_000) throw new Error('the message queue is not empty after 100000 deliveries');
      const message = this.messages.shift();
      if (message !== undefined) this.receive(message);
    }
  }

  receive(message: Message): void {
    const target = this.nodes.get(letterOf(message.to));
    const { toIncarnation } = message;
    const isAddressed =
      toIncarnation === undefined || toIncarnation === target?.state.options.incarnation;
    if (target === undefined || !this.deliver(message) || !isAddressed) {
      this.observer.lost?.(message);
      return;
    }
    this.observer.received?.(message);
    this.event(target.letter, { type: 'message', now: MonotonicMs(this.now), message });
  }

  /** Makes all pending writes of a node durable. */
  flushDisk(letter: string): void {
    while (this.flushOne(letter));
  }

  /** Makes the oldest pending write of a node durable. Returns false if there is none. */
  flushOne(letter: string): boolean {
    const node = this.node(letter);
    const write = node.takeWrite();
    if (write !== undefined) this.#makeDurable(node, write);
    return write !== undefined;
  }

  /** Makes `letter` the leader by firing only its election timeout. */
  elect(letter: string): void {
    this.now += 2 * this.state(letter).timing.electionTimeoutMs;
    this.tick(letter);
    this.settle();
    this.leaderOf(letter);
  }

  propose(letter: string, text: string, expectedTerm?: Term): RequestId {
    const requestId = ++this.#lastRequestId;
    const data = new TextEncoder().encode(text);
    const expected = expectedTerm === undefined ? {} : { expectedTerm };
    const proposals = [{ requestId, data, ...expected }];
    this.event(letter, { type: 'propose', now: MonotonicMs(this.now), proposals });
    return requestId;
  }

  read(letter: string, consistency: ReadConsistency = 'linearizable'): RequestId {
    const requestId = ++this.#lastRequestId;
    this.event(letter, { type: 'read', now: MonotonicMs(this.now), requestId, consistency });
    return requestId;
  }

  change(letter: string, change: MembershipChange): RequestId {
    const requestId = ++this.#lastRequestId;
    this.event(letter, { type: 'changeMembership', now: MonotonicMs(this.now), requestId, change });
    return requestId;
  }

  transfer(letter: string, target: string | undefined): RequestId {
    const requestId = ++this.#lastRequestId;
    const to = target === undefined ? undefined : peer(target);
    const now = MonotonicMs(this.now);
    this.event(letter, { type: 'transferLeadership', now, requestId, target: to });
    return requestId;
  }

  campaign(letter: string, electionTimeoutMs = 1_000): RequestId {
    const requestId = ++this.#lastRequestId;
    this.event(letter, {
      type: 'campaign',
      now: MonotonicMs(this.now),
      requestId,
      electionTimeoutMs,
    });
    return requestId;
  }

  /** A leader of the new voters must have a log at least as up to date as `lastLog`. */
  resetPeers(letter: string, voters: string, lastLog?: LogId): RequestId {
    const requestId = ++this.#lastRequestId;
    const peers = new Set(voters.split('').map(peer));
    const term = Term(this.node(letter).state.hardState.term + 1);
    const now = MonotonicMs(this.now);
    const kept = lastLog === undefined ? {} : { lastLog };
    this.event(letter, { type: 'resetPeers', now, requestId, voters: peers, term, ...kept });
    return requestId;
  }

  /** Partitions `letters` from the other nodes. */
  isolate(letters: string): void {
    const inside = (id: PeerId): boolean => letters.includes(letterOf(id));
    this.deliver = ({ from, to }) => inside(from) === inside(to);
  }

  heal(): void {
    this.deliver = () => true;
  }

  /** Returns the letters of the nodes that are in the leader role. */
  leaders(): string[] {
    return [...this.nodes.values()]
      .filter(({ state }) => state.role.type === 'leader')
      .map(({ letter }) => letter);
  }

  /** Returns the payloads of the DATA entries that a node knows to be committed. */
  committed(letter: string): string[] {
    const { state, disk } = this.node(letter);
    return disk.entries
      .filter(({ id }) => id.index <= state.commitIndex)
      .flatMap((entry) => (entry.kind === 'data' ? [new TextDecoder().decode(entry.data)] : []));
  }

  #coreOptions(letter: string, incarnation: Incarnation): CoreOptions {
    return {
      ...CORE_DEFAULTS,
      id: peer(letter),
      incarnation,
      seed: (this.#options.seed ?? 1) * 1_000 + letter.charCodeAt(0),
      clockDriftMaxMs: 100,
      catchUpTotalTimeoutMs: 60_000,
      catchUpMarginEntries: 10,
      ...this.#options.core,
    };
  }

  #send(message: Message): void {
    this.observer.sent?.(message);
    this.messages.push(message);
  }

  #perform(node: CoreNode, effect: Effect): void {
    this.observer.effect?.(node.letter, effect);
    switch (effect.type) {
      case 'persist':
      case 'install':
        node.enqueue(effect);
        break;
      case 'send':
        this.#send(effect.message);
        break;
      case 'commit':
        this.event(node.letter, { type: 'applied', index: effect.index });
        break;
      case 'fetch':
        this.event(node.letter, node.disk.read(effect));
        break;
      case 'sendSnapshot':
        this.#offerSnapshot(node, effect);
        break;
      case 'downloadSnapshot':
        this.event(node.letter, {
          type: 'snapshotDownloaded',
          meta: effect.meta,
          copyId: effect.copyId,
        });
        break;
      default:
        this.#recordResult(node, effect);
    }
  }

  #recordResult(node: CoreNode, effect: Effect): void {
    if (effect.type === 'proposed') {
      this.results.set(effect.requestId, { type: 'proposed', index: effect.id.index });
    } else if (effect.type === 'readReady') {
      this.results.set(effect.requestId, { type: 'read', index: effect.index });
    } else if (effect.type === 'rejected') {
      this.results.set(effect.requestId, { type: 'rejected', rejection: effect.rejection });
    } else if (effect.type === 'done') {
      const newVoters = (effect.newVoters ?? []).map(letterOf).sort();
      this.results.set(effect.requestId, { type: 'done', newVoters });
    } else if (effect.type === 'roleChanged') {
      const { previousRole, role, term } = effect;
      this.trace.push(`${node.letter}: ${previousRole} -> ${role}, term ${String(term)}`);
    }
  }

  #makeDurable(node: CoreNode, write: Write): void {
    const persisted = node.disk.write(write);
    if (write.type === 'install') {
      this.event(node.letter, { type: 'applied', index: write.meta.lastIncluded.index });
    }
    for (const message of write.thenSend) this.#send(message);
    this.event(node.letter, persisted);
  }

  #offerSnapshot(node: CoreNode, effect: Extract<Effect, { type: 'sendSnapshot' }>): void {
    const { state } = node;
    if (state.snapshot === undefined) throw new Error(`${node.letter} has no snapshot to offer`);
    this.#send({
      type: 'installSnapshotRequest',
      term: effect.term,
      from: state.options.id,
      fromIncarnation: state.options.incarnation,
      to: effect.to,
      toIncarnation: effect.toIncarnation,
      meta: state.snapshot,
      copyId: 'copy',
    });
  }
}

/** Saves a snapshot of everything a node has applied. */
export function saveSnapshot(cluster: CoreCluster, letter: string): void {
  const state = cluster.state(letter);
  const index = state.appliedIndex;
  const term = state.log.termAt(index);
  if (term === undefined) throw new Error('the last applied entry has been compacted');
  const { index: configurationIndex, ...configuration } = state.configurations.at(index);
  const meta = { lastIncluded: { index, term }, configuration, configurationIndex };
  cluster.event(letter, { type: 'snapshotSaved', meta });
}
