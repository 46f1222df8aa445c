import type { LogId, PeerId } from '../../../common/model/ids.ts';
import type { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import type { FaultKind } from '../settings.ts';
import { SimulatedDisk, type DiskOperation } from '../../support/disk/simulated-disk.ts';
import { UNAVAILABLE_REPLY, type RequestEnvelope, type Reply } from '../clients/counter-service.ts';
import type { DurableState } from '../checkers/durable-state.ts';
import { ProcessGate } from '../runtime/process-gate.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { CounterNode } from './counter-node.ts';
import type { DiskTracker } from '../observers/disk-tracker.ts';

/** Starts a node of the group in a new process on the server's disk. */
export type StartNode = (server: SimulatedServer, gate: ProcessGate) => Promise<CounterNode>;

/** The current mean latencies of a disk. Those of a steady disk, such as a throttled one, hardly vary. */
export type DiskSpeed = { syncMs: number; otherMs: number; isSteady?: boolean };

/** Latency of a healthy disk for operations other than sync. */
export const OTHER_MS = 0.02;

/** A crash-consistent copy of the disk `source`, as a volume snapshot makes it. */
export type DiskCopy = {
  readonly source: SimulatedDisk;
  readonly disk: SimulatedDisk;
  readonly durable: DurableState;
};

/** One process lifetime on a server. */
type Process = {
  readonly gate: ProcessGate;
  node: CounterNode | undefined;
  isStopping: boolean;
  /** A node that shuts down reports no status, but still writes the entries up to this one. */
  lastAtShutdown?: LogId | undefined;
};

/** One simulated machine, with a disk that persists across process restarts. */
export class SimulatedServer {
  readonly peer: PeerId;
  readonly number: number;
  readonly speed: DiskSpeed;
  readonly tracker: DiskTracker;
  disk = new SimulatedDisk();
  /** The number of processes started on this server. */
  starts = 0;
  /** Whether the disk was corrupted, which permits the node to stop or fail to start. */
  diskIsFaulty = false;
  /** The file that was corrupted under the running process, until the process repairs it. */
  rottenFile: string | undefined;
  /** The states in which a bit was flipped. */
  readonly corruptStates = new WeakSet<AtomicState>();
  /** The kinds of fault that have ever affected this server's disk or memory. */
  readonly suffered = new Set<FaultKind>();
  /** The number of upcoming syncs that fail with EIO. */
  failingSyncs = 0;
  /** Whether the machine is powered off or lost, which prevents automatic restarts. */
  isOff = false;
  /** Whether the server started with an empty disk and is waiting to be added. */
  isJoining = false;
  /** Whether a node has started on this disk, and so has created its reserves. */
  isInitialized = false;
  /** The last entry that the node had accepted when another writer last took the free space. */
  lastIndexAtFill = 0;
  /** The size of the entries that were not durable at that time. */
  backlogBytesAtFill = 0;
  readonly #scheduler: Scheduler;
  readonly #random: SimulationRandom;
  readonly #startNode: StartNode;
  #process: Process | undefined;
  /** The syncs that are waiting for the end of a stall, or undefined if there is no stall. */
  #stalledSyncs: (() => void)[] | undefined;

  constructor(options: {
    readonly peer: PeerId;
    readonly number: number;
    readonly scheduler: Scheduler;
    readonly random: SimulationRandom;
    readonly speed: DiskSpeed;
    readonly tracker: DiskTracker;
    readonly startNode: StartNode;
  }) {
    this.peer = options.peer;
    this.number = options.number;
    this.speed = { ...options.speed };
    this.#scheduler = options.scheduler;
    this.#random = options.random;
    this.#startNode = options.startNode;
    this.tracker = options.tracker;
  }

  /** Returns the node if its process is running and has finished starting. */
  node(): CounterNode | undefined {
    const process = this.#process;
    return process?.gate.isAlive() === true && !process.isStopping ? process.node : undefined;
  }

  /** Returns the gate of the running or starting process. */
  gate(): ProcessGate | undefined {
    return this.#process?.gate.isAlive() === true ? this.#process.gate : undefined;
  }

  /** Starts a process; rejects when the node cannot start. */
  async start(): Promise<void> {
    const gate = new ProcessGate(this.#scheduler);
    const process: Process = { gate, node: undefined, isStopping: false };
    this.#process = process;
    // Starting a lost server means that its machine was replaced.
    this.isOff = false;
    this.starts++;
    this.disk.delay = (operation) => this.#delay(gate, operation);
    this.disk.fault = (operation) => this.#faultOf(operation);
    process.node = await this.#startNode(this, gate);
    this.isInitialized = true;
  }

  /** Stops accepting requests, shuts the node down gracefully and then ends the process. */
  async shutDown(): Promise<void> {
    const process = this.#process;
    const node = this.node();
    if (process === undefined || node === undefined) return;
    process.lastAtShutdown = this.#lastAccepted();
    process.isStopping = true;
    await node.shutDown();
    this.kill();
  }

  /** Kills the process. Unsynced writes remain in the page cache. */
  kill(): void {
    this.#process?.gate.kill();
    this.#process = undefined;
    if (this.rottenFile !== undefined) this.diskIsFaulty = true;
    this.rottenFile = undefined;
    this.disk.closeAll();
  }

  /** Kills the process and loses a random part of the unsynced writes. */
  losePower(): void {
    this.kill();
    this.suffered.add('powerLoss');
    this.disk.crash(() => this.#random.fraction());
  }

  /** Replaces the disk by an empty one. */
  wipe(): void {
    this.kill();
    this.disk = new SimulatedDisk();
    this.tracker.replaced();
    this.isJoining = true;
    this.isInitialized = false;
    this.diskIsFaulty = false;
  }

  copyDisk(): DiskCopy {
    const { disk, tracker } = this;
    return { source: disk, disk: disk.durableCopy(), durable: tracker.durable.copy() };
  }

  /** Replaces the disk by an older copy of it. */
  putBack({ disk, durable }: DiskCopy): void {
    this.kill();
    disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    this.disk = disk;
    this.suffered.add('staleCopy');
    this.tracker.regressed(durable);
  }

  /** Returns whether the running process still uses the state in which a bit was flipped. */
  hasCorruptMemory(): boolean {
    const state = this.#process?.node?.machine.state;
    return state !== undefined && this.corruptStates.has(state);
  }

  /** Lets another writer take the space beyond `capacityBytes`. */
  fillDisk(capacityBytes: number): void {
    this.disk.capacityBytes = capacityBytes;
    const last = this.#lastAccepted();
    const { durable, observer } = this.tracker;
    this.lastIndexAtFill = last?.index ?? 0;
    this.backlogBytesAtFill = last ? observer.logs.bytesAfter(durable.durableIndex(), last) : 0;
  }

  /** Returns the node's last entry. The log may not have it yet, if it waits for a new term's write. */
  #lastAccepted(): LogId | undefined {
    const status = this.node()?.node.status();
    if (status === undefined) return this.#process?.lastAtShutdown;
    return { term: status.lastTerm, index: status.lastIndex };
  }

  /** Keeps every sync from completing until `resumeSyncs` is called. */
  stallSyncs(): void {
    this.#stalledSyncs ??= [];
  }

  resumeSyncs(): void {
    const stalled = this.#stalledSyncs ?? [];
    this.#stalledSyncs = undefined;
    for (const proceed of stalled) proceed();
  }

  /** Delivers a client's request to the node. Returns false if no process is running. */
  request(envelope: RequestEnvelope, respond: (reply: Reply) => void): boolean {
    const gate = this.gate();
    if (gate === undefined) return false;
    gate.enter('input', () => {
      const node = this.node();
      if (node === undefined) respond(UNAVAILABLE_REPLY);
      else node.handle(envelope, respond);
    });
    return true;
  }

  #delay(gate: ProcessGate, operation: DiskOperation): Promise<void> {
    const isSync = operation.type === 'sync' || operation.type === 'syncDirectory';
    const mean = isSync ? this.speed.syncMs : this.speed.otherMs;
    const spread = this.speed.isSteady === true ? 0.02 : 0.5;
    return new Promise((resolve) => {
      const proceed = (): void => {
        this.#scheduler.after(mean * this.#random.between(1 - spread, 1 + spread), () => {
          gate.enter('input', resolve);
        });
      };
      if (isSync && this.#stalledSyncs !== undefined) this.#stalledSyncs.push(proceed);
      else proceed();
    });
  }

  #faultOf(operation: DiskOperation): string | undefined {
    if (operation.type !== 'sync' || this.failingSyncs === 0) return undefined;
    this.failingSyncs--;
    return 'EIO';
  }
}
