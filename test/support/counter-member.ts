import { encodeBraftCommand, encodeRegisterSession } from '../../server/atomic/state/command.ts';
import type { Proposal } from '../../server/atomic/proposal.ts';
import { AtomicStateMachine } from '../../server/atomic/state-machine.ts';
import type { HardState } from '../../server/raft/core/event.ts';
import type { Term } from '../../proto/model/ids.ts';
import { silentLogger } from '../../server/raft/node/logger.ts';
import { Node } from '../../server/raft/node/node.ts';
import type { NodeError } from '../../server/raft/node/state-machine.ts';
import type { FileSystem } from '../../server/raft/storage/fs/file-system.ts';
import type { Identity } from '../../server/raft/storage/meta/identity-storage.ts';
import { openStorage, type OpenStorage } from '../../server/raft/storage/open-storage.ts';
import { peer } from './core-cluster.ts';
import { ManualClock } from './manual-clock.ts';
import { MemoryNetwork } from './memory-transport.ts';

const GROUP = 'Test';
const SELF = peer('a');
const ELECTION_MAX_MS = 2_000;
/** A node looks after its disk more often than that. */
const DISK_CARE_MS = 3_000;

/** What a server makes of a data directory: all that a client or a peer could learn from it. */
export type ServedState = {
  readonly hardState: HardState;
  readonly identity: Identity;
  /** The last entry, before this start added one. */
  readonly lastIndex: number;
  /** Of all counters and sessions. */
  readonly hash: bigint;
};

/** The data directory of the only member, without a node on it. */
export function openMemberStorage(fileSystem: FileSystem, dataPath: string): Promise<OpenStorage> {
  return openStorage(fileSystem, {
    dataPath,
    group: GROUP,
    peer: SELF,
    segmentBytesMax: 600,
    generateIncarnation: () => 'disk',
  });
}

/** The counters, which tell when they lead: everything in the log has been applied then. */
class LeadingMachine extends AtomicStateMachine {
  readonly #leading = Promise.withResolvers<undefined>();
  readonly leading = this.#leading.promise;

  override onLeaderStart(term: Term): void {
    super.onLeaderStart(term);
    this.#leading.resolve(undefined);
  }

  override onError(failure: NodeError): void {
    super.onError(failure);
    this.#leading.reject(failure.error);
  }
}

/** A group of one: the product's storage, node and counters on any file system. */
export class CounterMember {
  readonly machine: AtomicStateMachine;
  readonly #node: Node<Proposal>;
  readonly #clock: ManualClock;
  readonly #found: Omit<ServedState, 'hash'>;

  private constructor(
    storage: OpenStorage,
    parts: {
      readonly node: Node<Proposal>;
      readonly machine: AtomicStateMachine;
      readonly clock: ManualClock;
    },
  ) {
    this.#node = parts.node;
    this.#clock = parts.clock;
    this.machine = parts.machine;
    this.#found = {
      hardState: storage.meta.recovered,
      identity: storage.identity.current(),
      lastIndex: Math.max(storage.log.recovered.lastIndex, storage.snapshots.lastIndex()),
    };
  }

  /** Starts on a data directory, which may be empty, and waits until everything in it is applied. */
  static async start(fileSystem: FileSystem, dataPath: string): Promise<CounterMember> {
    const storage = await openMemberStorage(fileSystem, dataPath);
    const machine = new LeadingMachine();
    // Nobody waits for it when the node does not start.
    machine.leading.catch(() => undefined);
    const node = new Node<Proposal>(GROUP, SELF);
    const clock = new ManualClock();
    const member = new CounterMember(storage, { node, machine, clock });
    try {
      await node.init({
        stateMachine: machine,
        storage,
        clock,
        logger: silentLogger,
        seed: 1,
        transport: new MemoryNetwork().transport(),
        snapshotIntervalMs: 0,
        initialVoters: new Set([SELF]),
        initialState: 'new',
      });
      // The first time it elects itself at once, later after a timeout.
      if (member.#found.lastIndex > 0) await clock.advance(ELECTION_MAX_MS, ELECTION_MAX_MS);
      await machine.leading;
      return member;
    } catch (error) {
      await node.shutdown();
      throw error;
    }
  }

  /** What this start has found and applied. */
  served(): ServedState {
    return { ...this.#found, hash: this.machine.stateHash().hash };
  }

  async exchange(id: bigint, value: bigint): Promise<void> {
    await this.#node.apply({ data: encodeBraftCommand({ type: 'exchange', id, value }) });
  }

  async registerSession(): Promise<void> {
    await this.#node.apply({ data: encodeRegisterSession({ sessionsMax: 4, resultsMax: 4 }) });
  }

  /** Writes nothing for as long as it takes until the disk has been looked after. */
  async rest(): Promise<void> {
    await this.#clock.advance(DISK_CARE_MS);
  }

  async snapshot(): Promise<void> {
    await this.#node.snapshot();
  }

  async close(): Promise<void> {
    await this.#node.shutdown();
  }
}
