import { encodeRegisterSession } from '../../../server/atomic/state/command.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import type { HardState } from '../../../server/raft/core/event.ts';
import type { Term } from '../../../common/model/ids.ts';
import { silentLogger } from '../../../common/logging/logger.ts';
import { Node } from '../../../server/raft/node/node.ts';
import type { NodeError } from '../../../server/raft/node/state-machine.ts';
import type { FileSystem } from '../../../server/raft/storage/fs/file-system.ts';
import type { Identity } from '../../../server/raft/storage/meta/identity-storage.ts';
import { openStorage, type OpenStorage } from '../../../server/raft/storage/open-storage.ts';
import { peer } from '../raft/core-cluster.ts';
import { ManualClock } from '../manual-clock.ts';
import { MemoryNetwork } from '../raft/memory-transport.ts';
import { encodeBraftCommand } from './braft-command.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';

const GROUP = 'Test';
const SELF = peer('a');
const ELECTION_MAX_MS = 2_000;
/** Longer than the interval of a node's periodic disk maintenance. */
const DISK_MAINTENANCE_MS = 3_000;

/** The state that a server recovers from a data directory, as visible to clients and peers. */
export type ServedState = {
  readonly hardState: HardState;
  readonly identity: Identity;
  /** The last log index before this start appended an entry. */
  readonly lastIndex: number;
  /** Hash of all counters and sessions. */
  readonly hash: bigint;
};

/** Opens the member's data directory without starting a node. */
export function openMemberStorage(fileSystem: FileSystem, dataPath: string): Promise<OpenStorage> {
  return openStorage(fileSystem, {
    dataPath,
    group: GROUP,
    peer: SELF,
    segmentBytesMax: 600,
    generateIncarnation: () => 'disk',
  });
}

/** Resolves `leading` on becoming leader, at which point the whole log has been applied. */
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

/** A single-member group with the real storage, node and state machine on any file system. */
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
    // Prevents an unhandled rejection if the node fails to start.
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
      // A new group elects itself at once; a restarted one waits for an election timeout.
      if (member.#found.lastIndex > 0) await clock.advance(ELECTION_MAX_MS, ELECTION_MAX_MS);
      await machine.leading;
      return member;
    } catch (error) {
      await node.shutdown();
      throw error;
    }
  }

  /** Returns the state that was recovered at startup, with the current state hash. */
  served(): ServedState {
    return { ...this.#found, hash: this.machine.stateHash().hash };
  }

  async exchange(id: bigint, value: bigint): Promise<void> {
    await this.#node.apply({ data: encodeBraftCommand({ type: 'exchange', id, value }) });
  }

  async registerSession(): Promise<void> {
    const sessionId = this.machine.appliedIndex + 1;
    await this.#node.apply({
      data: encodeRegisterSession(DEFAULT_KEYSPACE, { sessionId, isMember: false, sessionsMax: 4 }),
    });
  }

  /** Advances the clock until the periodic disk maintenance has run. */
  async rest(): Promise<void> {
    await this.#clock.advance(DISK_MAINTENANCE_MS);
  }

  async snapshot(): Promise<void> {
    await this.#node.snapshot();
  }

  async close(): Promise<void> {
    await this.#node.shutdown();
  }
}
