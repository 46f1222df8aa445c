import type { PeerId } from '../../../common/model/ids.ts';
import type { Clock } from '../../../server/raft/clock/clock.ts';
import { silentLogger } from '../../../common/logging/logger.ts';
import { Node } from '../../../server/raft/node/node.ts';
import type { NodeOptions } from '../../../server/raft/node/node-options.ts';
import type { FileSystem } from '../../../server/raft/storage/fs/file-system.ts';
import { forwardingFile, forwardingFileSystem } from '../disk/forwarding-file-system.ts';
import { openStorage } from '../../../server/raft/storage/open-storage.ts';
import { fetchSnapshot } from '../../../server/raft/transport/snapshot/copier.ts';
import { peer } from './core-cluster.ts';
import { ManualClock, settled } from '../manual-clock.ts';
import { MemoryNetwork } from './memory-transport.ts';
import { RegisterMachine } from './register-machine.ts';
import { SimulatedDisk } from '../disk/simulated-disk.ts';

/** A node of a test group, with its state machine and disk. */
export type Member = {
  readonly letter: string;
  readonly node: Node<string>;
  readonly machine: RegisterMachine;
  readonly disk: SimulatedDisk;
};

/** Real nodes in one process, on simulated disks and a manual clock. */
export class NodeGroup {
  readonly clock = new ManualClock();
  readonly network = new MemoryNetwork();
  readonly members = new Map<string, Member>();
  readonly #voters: string;
  readonly #heldSyncs = new Map<string, Promise<void>>();
  readonly #options: Partial<NodeOptions<string>>;

  constructor(voters: string, options: Partial<NodeOptions<string>> = {}) {
    this.#voters = voters;
    this.#options = options;
  }

  /** Starts every voter on an empty disk. */
  async startAll(): Promise<void> {
    for (const letter of this.#voters.split('')) await this.start(letter);
  }

  /** Starts one node. Pass `voters: ''` for a new member that waits to be added. */
  async start(
    letter: string,
    options: {
      readonly disk?: SimulatedDisk;
      readonly voters?: string;
      readonly clock?: Clock;
      readonly acceptLostVote?: boolean;
    } = {},
  ): Promise<Member> {
    const disk = options.disk ?? new SimulatedDisk();
    const machine = new RegisterMachine(disk);
    const node = new Node<string>('Test', peer(letter));
    const member = { letter, node, machine, disk };
    this.members.set(letter, member);
    const storage = await openStorage(this.#withHeldSyncs(letter, disk), {
      dataPath: '/data',
      group: 'Test',
      peer: peer(letter),
      generateIncarnation: () => `${letter}-${String(Math.random())}`,
      segmentBytesMax: 4_096,
      acceptLostVote: options.acceptLostVote ?? false,
    });
    const voters = options.voters ?? this.#voters;
    await node.init({
      stateMachine: machine,
      storage,
      transport: this.network.transport(),
      clock: options.clock ?? this.clock,
      logger: silentLogger,
      seed: letter.charCodeAt(0),
      initialVoters: new Set(voters.split('').filter(Boolean).map(peer)),
      initialState: 'new',
      copySnapshot: fetchSnapshot,
      ...this.#options,
    });
    return member;
  }

  member(letter: string): Member {
    const member = this.members.get(letter);
    if (member === undefined) throw new Error(`no node ${letter}`);
    return member;
  }

  /** Shuts a node down cleanly and restarts it on the same disk. */
  async restart(letter: string): Promise<Member> {
    const { node, disk } = this.member(letter);
    await node.shutdown();
    return this.start(letter, { disk });
  }

  /**
   * Crashes a node without letting it send anything. Returns its disk, which may lose unsynced
   * data.
   */
  async kill(letter: string): Promise<SimulatedDisk> {
    const { node, disk } = this.member(letter);
    const { deliver } = this.network;
    this.network.deliver = (message) => message.message.from !== node.peer && deliver(message);
    disk.crash(() => 0.5);
    // Not awaited: disk operations begun before a crash never settle.
    void node.shutdown();
    await settled();
    this.network.deliver = deliver;
    this.members.delete(letter);
    return disk;
  }

  /** Waits for exactly one leader outside `except` whose configuration is committed. */
  async leader(except = ''): Promise<Member> {
    for (let waited = 0; waited < 30_000; waited += 50) {
      const leaders = [...this.members.values()].filter(
        ({ node, letter }) => node.isLeader() && !except.includes(letter),
      );
      const [leader] = leaders;
      if (leader !== undefined && leaders.length === 1) {
        const { configuration } = leader.node.status();
        if (leader.node.status().committedIndex >= configuration.index) return leader;
      }
      await this.clock.advance(50);
    }
    throw new Error('no leader within thirty seconds');
  }

  follower(leader: Member): Member {
    const found = [...this.members.values()].find((member) => member !== leader);
    if (found === undefined) throw new Error('no follower');
    return found;
  }

  /** Proposes `text` and advances the clock until it is applied. */
  apply(member: Member, text: string, context?: string): Promise<{ readonly index: number }> {
    const data = new TextEncoder().encode(text);
    return this.during(member.node.apply({ data, ...(context === undefined ? {} : { context }) }));
  }

  /** Advances the clock until `promise` settles. */
  async during<Value>(promise: Promise<Value>): Promise<Value> {
    const state = { settled: false };
    const watched = promise.finally(() => {
      state.settled = true;
    });
    watched.catch(() => undefined);
    for (let waited = 0; waited < 60_000 && !state.settled; waited += 20) {
      await this.clock.advance(20);
    }
    return watched;
  }

  /** Holds every file sync of the member's storage until the returned function is called. */
  holdSyncs({ letter }: Member): () => void {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    this.#heldSyncs.set(letter, promise);
    return () => {
      this.#heldSyncs.delete(letter);
      resolve(undefined);
    };
  }

  #withHeldSyncs(letter: string, disk: FileSystem): FileSystem {
    const open: FileSystem['open'] = async (path, mode) => {
      const file = await disk.open(path, mode);
      const sync = () => this.#heldSyncs.get(letter)?.then(() => file.sync()) ?? file.sync();
      return { ...forwardingFile(file), sync };
    };
    return { ...forwardingFileSystem(disk), open };
  }

  isolate(letters: string): void {
    const inside = (id: PeerId): boolean => letters.includes(id.slice(0, id.indexOf(':')));
    this.network.deliver = ({ message }) => inside(message.from) === inside(message.to);
  }

  heal(): void {
    this.network.deliver = () => true;
  }

  async shutdown(): Promise<void> {
    await Promise.all([...this.members.values()].map(({ node }) => node.shutdown()));
  }
}
