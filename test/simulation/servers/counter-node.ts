import { DEFAULT_SESSION_LIMITS } from '../../../server/atomic/limits.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import { AtomicServiceCore } from '../../../server/atomic/service/service-core.ts';
import { detailOf, type Failure } from '../../../server/atomic/grpc/failure.ts';
import { UnaryOperations, type UnaryResult } from '../../../server/atomic/grpc/unary.ts';
import type { CreateFile } from '../../../server/atomic/snapshot/files.ts';
import { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import { step } from '../../../server/raft/core/step.ts';
import { silentLogger } from '../../../server/raft/node/logger.ts';
import { Node } from '../../../server/raft/node/node.ts';
import type { NodeOptions } from '../../../server/raft/node/node-options.ts';
import type { FileSystem } from '../../../server/raft/storage/fs/file-system.ts';
import type { Identity } from '../../../server/raft/storage/meta/identity-storage.ts';
import { openStorage, type OpenStorage } from '../../../server/raft/storage/open-storage.ts';
import { fetchSnapshot } from '../../../server/raft/transport/snapshot/copier.ts';
import type { Lineage, PeerId } from '../../../proto/model/ids.ts';
import type { NodeError } from '../../../server/raft/node/state-machine.ts';
import type { Transport } from '../../../server/raft/transport/transport.ts';
import { auditedStateMachine } from '../observers/audited-state-machine.ts';
import { auditedStorage } from '../observers/audited-storage.ts';
import type { StepListener } from '../report/branches.ts';
import { tamperedTransport, type Bug } from '../mutants/bug.ts';
import { checkBounded } from '../checkers/bounded-resources.ts';
import { checkOpen } from '../checkers/closed-disk.ts';
import { checkNoLeaks } from '../checkers/no-leaks.ts';
import type {
  RequestEnvelope,
  CounterOperation,
  CounterResponse,
  Reply,
} from '../clients/counter-service.ts';
import type { Verifier } from '../checkers/verifier.ts';
import type { Settings } from '../settings.ts';
import { checkErasedTail } from '../checkers/erased-tail.ts';
import type { SimulatedClock } from '../runtime/simulated-clock.ts';
import type { DiskTracker } from '../observers/disk-tracker.ts';
import type { SimulatedDisk } from '../../support/simulated-disk.ts';

const GROUP = 'simulated';
const DATA_PATH = '/data';
/** Shorter than the client's timeout, so that clients receive "outcome unknown" responses. */
const REQUEST_TIMEOUT_MS = 2_000;

/** The dependencies and settings of a node. */
export type CounterNodeParts = {
  readonly server: {
    readonly peer: PeerId;
    readonly number: number;
    readonly starts: number;
    readonly disk: SimulatedDisk;
    /** Whether the server has an empty disk and is waiting to be added. */
    readonly isJoining: boolean;
    readonly tracker: DiskTracker;
  };
  readonly clock: SimulatedClock;
  readonly transport: Transport;
  readonly verifier: Verifier;
  readonly settings: Settings;
  readonly initialVoters: ReadonlySet<PeerId>;
  readonly drawSeed: () => number;
  readonly bug: Bug;
  readonly onStep: StepListener;
  readonly onError: (error: NodeError) => void;
};

/** The parts of one server process: a Raft node, its counter state machine and the service. */
export class CounterNode {
  readonly node: Node<Proposal>;
  readonly machine: AtomicStateMachine;
  readonly #identity: () => Identity;
  readonly #tracker: DiskTracker;
  readonly #service: AtomicServiceCore;
  readonly #operations: UnaryOperations;
  readonly #verifier: Verifier;
  readonly #held: { readonly disk: SimulatedDisk; readonly clock: SimulatedClock };

  constructor(parts: {
    readonly node: Node<Proposal>;
    readonly machine: AtomicStateMachine;
    readonly service: AtomicServiceCore;
    readonly operations: UnaryOperations;
    readonly identity: () => Identity;
    readonly tracker: DiskTracker;
    readonly verifier: Verifier;
    readonly held: { readonly disk: SimulatedDisk; readonly clock: SimulatedClock };
  }) {
    this.node = parts.node;
    this.machine = parts.machine;
    this.#identity = parts.identity;
    this.#tracker = parts.tracker;
    this.#service = parts.service;
    this.#operations = parts.operations;
    this.#verifier = parts.verifier;
    this.#held = parts.held;
  }

  /** Shuts down gracefully and checks that no resources leak. */
  async shutDown(): Promise<void> {
    this.#service.close();
    // Let the service propose the requests that arrived in this event loop turn.
    await new Promise<void>((resolve) => {
      this.#service.clock.afterPendingInput(resolve);
    });
    await this.node.shutdown();
    this.#verifier.verify(() => {
      checkNoLeaks(this.node.peer, this.#held);
    });
  }

  /** Returns the incarnation of the node's disk. */
  disk(): string {
    return this.#identity().incarnation;
  }

  /** Returns the number of operations in flight. */
  pending(): number {
    return this.#service.operationsInFlight;
  }

  /** Handles a request and calls `respond` when it completes or fails. */
  handle(envelope: RequestEnvelope, respond: (reply: Reply) => void): void {
    void this.#execute(envelope).then((body) => {
      if (body.type === 'written' || body.type === 'read') {
        this.#verifier.tryVerify(() => {
          checkOpen(this.#identity(), 'responds to a client');
        });
      }
      respond({ body, server: this.#service.origin.current(), observer: this.#tracker.observer });
    });
  }

  async #execute({ request, caller }: RequestEnvelope): Promise<CounterResponse> {
    const isNumbered = request.type === 'write' && request.writeId !== undefined;
    const rejection = this.#service.origin.checkCaller(caller, isNumbered);
    if (rejection !== undefined) return failed(rejection);
    if (request.type === 'registerSession') {
      const registered = await new Promise<number | Failure>((resolve) => {
        const deadline = this.#service.deadlineAfter(REQUEST_TIMEOUT_MS);
        this.#service.registerSession({ deadline, succeeded: resolve, failed: resolve });
      });
      if (typeof registered !== 'number') return failed(registered);
      return { type: 'registered', sessionId: registered };
    }
    const result = await this.#operate(request);
    if (!result.ok) return failed(result.failure);
    const { done: exchanged, oldValue } = result;
    if (request.type === 'read') return { type: 'read', value: oldValue };
    return { type: 'written', result: { exchanged, oldValue } };
  }

  #operate(request: CounterOperation): Promise<UnaryResult> {
    const deadline = this.#service.deadlineAfter(REQUEST_TIMEOUT_MS);
    if (request.type === 'read') {
      const { id, consistency } = request;
      return this.#operations.get(id, { deadline, consistency });
    }
    const { write, writeId } = request;
    const { id, value } = write;
    const options = { deadline, writeId };
    if (write.type === 'exchange') return this.#operations.exchange(id, value, options);
    const { expected: expectedValue } = write;
    return this.#operations.compareExchange({ id, expectedValue, newValue: value }, options);
  }
}

function failed(failure: Failure): CounterResponse {
  return { type: 'failed', detail: detailOf(failure) };
}

/** Opens the server's disk and starts its node. */
export async function startCounterNode(parts: CounterNodeParts): Promise<CounterNode> {
  const { server, clock, verifier, settings, bug } = parts;
  const { peer, tracker } = server;
  const disk = bug.disk?.(server.disk) ?? server.disk;
  const open = (): Promise<OpenStorage> =>
    openStorage(disk, {
      dataPath: DATA_PATH,
      group: GROUP,
      peer,
      generateIncarnation: () => `disk-${server.number}-${server.starts}`,
      segmentBytesMax: settings.segmentBytesMax,
    });
  const storage = await (bug.storage?.(open, disk) ?? open());
  const identity = (): Identity => storage.identity.current();
  const machine = new AtomicStateMachine({ clock, createFile: filesOn(disk) });
  const node = new Node<Proposal>(GROUP, peer);
  const stateHash = (): string => machine.state.hash().toString(16);
  const audit = { peer, tracker, verifier, stateHash, onError: parts.onError };
  const checkTruncation = (): void => checkErasedTail(server.disk, settings.faultKinds);
  await node.init({
    ...timingOf(settings, server.starts),
    stateMachine: auditedStateMachine(bug.machine?.(machine) ?? machine, audit),
    storage: auditedStorage(storage, { peer, tracker, verifier, checkTruncation }),
    transport: transportOf(parts, () => identity().lineage),
    clock,
    logger: silentLogger,
    seed: parts.drawSeed(),
    initialVoters: server.isJoining ? new Set() : parts.initialVoters,
    initialState: server.isJoining ? 'existing' : 'new',
    copySnapshot: fetchSnapshot,
    newCopyId: () => `copy-${parts.drawSeed()}`,
    step: observedStep(parts),
  });
  const service = new AtomicServiceCore({
    node,
    stateMachine: machine,
    clock: clock.withTurnsOf(settings.turnMs),
    sessionLimits: { ...DEFAULT_SESSION_LIMITS, sessionsMax: settings.sessionsMax },
  });
  const plain = new UnaryOperations(service);
  const operations = bug.operations?.(plain) ?? plain;
  const held = { disk: server.disk, clock };
  return new CounterNode({ node, machine, service, operations, identity, tracker, verifier, held });
}

function filesOn(disk: FileSystem): CreateFile {
  return async (path) => {
    const file = await disk.open(path, 'create');
    let end = 0;
    return {
      appendFile: async (bytes) => {
        file.writeNow(bytes, end);
        end += bytes.length;
        await Promise.resolve();
      },
      close: () => file.close(),
    };
  };
}

function transportOf(
  { transport, bug: { receive } }: CounterNodeParts,
  own: () => Lineage | undefined,
): Transport {
  if (receive === undefined) return transport;
  return tamperedTransport(transport, (message) => receive(message, own()));
}

function observedStep({ server, clock, verifier, bug, onStep }: CounterNodeParts): typeof step {
  const { peer, tracker, disk } = server;
  const inner = bug.step ?? step;
  return (state, event) => {
    const { observer } = tracker;
    const before = observer.beforeStep(state);
    const effects = inner(state, event);
    observer.stepped(state, before, effects);
    onStep({ before, event, effects, state });
    tracker.committedIndex = state.commitIndex;
    if (event.type === 'tick') {
      verifier.tryVerify(() => {
        checkBounded(peer, { disk, clock });
      });
    }
    return effects;
  };
}

function timingOf(settings: Settings, starts: number): Partial<NodeOptions<Proposal>> {
  const { clockDriftMaxMs, leaderLease, snapshotIntervalMs } = settings;
  const times = settings.otherTimeouts ? 1 + (starts % 3) : 1;
  const electionTimeoutMs = times * settings.electionTimeoutMs;
  const { snapshotLogBytes, appendBytesMax, inFlightEntriesMax } = settings;
  return {
    electionTimeoutMs,
    clockDriftMaxMs,
    leaderLease,
    snapshotIntervalMs,
    snapshotLogBytes,
    appendBytesMax,
    inFlightEntriesMax,
  };
}
