import { resultAt } from '../../../common/counters/results.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { RouterOptions } from '../../../server/atomic/forwarding/router.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import type { ForwardingTarget } from '../runtime/forwarding.ts';
import { CounterFront, type FrontParts } from './counter-front.ts';
import type { CreateFile } from '../../../server/atomic/snapshot/files.ts';
import { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import type { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import type { Keyspace } from '../../../server/atomic/state/keyspace.ts';
import { Results } from '../../../server/atomic/state/results.ts';
import { step } from '../../../server/raft/core/step.ts';
import { silentLogger } from '../../../common/logging/logger.ts';
import { positionText } from '../../../common/model/commit-position.ts';
import type { ProblemKind } from '../../../common/model/problem.ts';
import { Problems } from '../../../server/raft/node/health/problems.ts';
import { Node } from '../../../server/raft/node/node.ts';
import type { NodeOptions } from '../../../server/raft/node/node-options.ts';
import type { FileSystem } from '../../../server/raft/storage/fs/file-system.ts';
import type { Identity } from '../../../server/raft/storage/meta/identity-storage.ts';
import { openStorage, type OpenStorage } from '../../../server/raft/storage/open-storage.ts';
import { fetchSnapshot } from '../../../server/raft/transport/snapshot/copier.ts';
import type { Lineage, PeerId } from '../../../common/model/ids.ts';
import type { NodeError } from '../../../server/raft/node/state-machine.ts';
import type { Transport } from '../../../server/raft/transport/transport.ts';
import { auditedStateMachine } from '../observers/audited-state-machine.ts';
import { auditedStorage } from '../observers/audited-storage.ts';
import type { StepListener } from '../report/branches.ts';
import { replaced, tamperedTransport, type Bug } from '../mutants/bug.ts';
import { checkBounded } from '../checkers/bounded-resources.ts';
import { CANARY, checkCanary } from '../checkers/canary.ts';
import { checkOpen } from '../checkers/closed-disk.ts';
import { Confirmations } from '../procedures/confirmations.ts';
import type { Content } from '../procedures/procedure.ts';
import { checkNoLeaks } from '../checkers/no-leaks.ts';
import { checkReadable } from '../checkers/readable-log.ts';
import { NEXT_RELEASE, PREVIOUS_FORMAT } from '../model/next-release.ts';
import {
  databaseAt,
  inDatabase,
  keyAt,
  placeIn,
  USED_DATABASES,
  type Place,
} from '../model/place.ts';
import type { RequestEnvelope, Reply } from '../clients/counter-service.ts';
import type { Verifier } from '../checkers/verifier.ts';
import type { FaultKind, Settings } from '../settings.ts';
import { checkErasedTail } from '../checkers/erased-tail.ts';
import type { SimulatedClock } from '../runtime/simulated-clock.ts';
import type { DiskTracker } from '../observers/disk-tracker.ts';
import type { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import { defaultOf } from '../../support/counters/default-keyspace.ts';
import { LockOrder } from '../locks/lock-order.ts';

const GROUP = 'simulated';
const DATA_PATH = '/data';
const HASH_SEED_BYTES = 8;
const SCRUB_INTERVAL_MS = 5_000;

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
    readonly corruptStates: WeakSet<AtomicState>;
    readonly suffered: ReadonlySet<FaultKind>;
  };
  readonly clock: SimulatedClock;
  readonly wallTimeMs: () => number;
  readonly transport: Transport;
  readonly forwarding: RouterOptions['connect'];
  readonly fetchHash: FrontParts['fetchHash'];
  readonly formatVersionMax: number;
  readonly verifier: Verifier;
  readonly settings: Settings;
  readonly initialVoters: ReadonlySet<PeerId>;
  readonly drawSeed: () => number;
  readonly bug: Bug;
  readonly onStep: StepListener;
  readonly onError: (error: NodeError) => void;
  /** Called when the node raises a problem. `peer` is empty unless a follower is affected. */
  readonly onProblem: (kind: ProblemKind, message: string, peer: string) => void;
};

type RunningParts = {
  readonly node: Node<Proposal>;
  readonly machine: AtomicStateMachine;
  readonly front: CounterFront;
  readonly identity: () => Identity;
  readonly tracker: DiskTracker;
  readonly verifier: Verifier;
  readonly held: { readonly disk: SimulatedDisk; readonly clock: SimulatedClock };
};

/** The parts of one server process: a Raft node with its counters, the service and the router. */
export class CounterNode {
  readonly node: Node<Proposal>;
  readonly machine: AtomicStateMachine;
  readonly forwardingTarget: ForwardingTarget;
  readonly #parts: RunningParts;

  constructor(parts: RunningParts) {
    const { node, front, held } = parts;
    this.node = node;
    this.machine = parts.machine;
    this.forwardingTarget = { localOf: front.localOf, clock: held.clock, node };
    this.#parts = parts;
  }

  /** Shuts down gracefully and checks that no resources leak. */
  async shutDown(): Promise<void> {
    const { front, verifier, held } = this.#parts;
    await front.shutDown(() => this.node.shutdown());
    verifier.verify(() => {
      checkNoLeaks(this.node.peer, held);
    });
  }

  /** Returns the incarnation of the node's disk. */
  disk(): string {
    return this.#parts.identity().incarnation;
  }

  /** Returns the number of calls and operations in flight. */
  pending(): number {
    return this.#parts.front.pending();
  }

  /** Handles a request and calls `respond` when it completes or fails. */
  handle(envelope: RequestEnvelope, respond: (reply: Reply) => void): void {
    const { front, verifier, identity, tracker } = this.#parts;
    const forwarded = front.forwardedCalls();
    const wasPrepared = identity().prepared !== undefined;
    envelope.onServed?.();
    front.handle(envelope, (body, committed) => {
      // A call that was accepted before a reset was prepared may still get the leader's result.
      const isPreparedSince = !wasPrepared && identity().prepared !== undefined;
      const isRelayed = isPreparedSince && front.forwardedCalls() > forwarded;
      if ((body.type === 'results' || body.type === 'output') && !isRelayed) {
        verifier.tryVerify(() => {
          checkOpen(identity(), 'responds to a client');
        });
      }
      const server = front.origin.current();
      const position = committed && positionText(committed);
      respond({ body, server, position, leader: this.node.leaderId(), observer: tracker.observer });
    });
  }
}

/** Opens the server's disk and starts its node. */
export async function startCounterNode(parts: CounterNodeParts): Promise<CounterNode> {
  const { server, clock, verifier, settings, bug, formatVersionMax } = parts;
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
  const node = new Node<Proposal>(GROUP, peer);
  const machine = new AtomicStateMachine({
    clock,
    unlockBytesMax: settings.unlockBytesMax,
    createFile: filesOn(disk),
    onCorruption: ({ message }) => {
      node.fail(message);
    },
  });
  const problems = observedProblems(parts);
  const checkState = (index: number): void => {
    if (server.corruptStates.has(machine.state)) return;
    if (settings.faultKinds.has('memoryFlip'))
      checkCanary(peer, readKeys(defaultOf(machine.state), [placeIn(0, CANARY.key)])[0]);
    const { state } = machine;
    const { machines, counters } = tracker.observer;
    const isFirst = machines.stateReached(peer, index, state.hash().toString(16));
    if (!isFirst) return;
    for (const name of settings.keyspaces) {
      const keyspace = state.keyspaces.view(name);
      const listed = {
        timeMs: state.timeMs,
        format: state.format,
        reservations: reservationsOf(keyspace),
      };
      counters.of(name).stateReached(index, (keys) => readKeys(keyspace, keys), listed);
    }
  };
  const lockOrder = new LockOrder({
    clock,
    verifier,
    machine,
    onUnlock: (keyspace, token) => tracker.observer.counters.of(keyspace).unlocks.received(token),
  });
  const audit = { peer, tracker, verifier, lockOrder, checkState, onError: parts.onError };
  const checkTruncation = (): void => checkErasedTail(server.disk, server.suffered);
  const confirmations = new Confirmations();
  await node.init({
    ...timingOf(settings, server.starts),
    formatVersionMin: PREVIOUS_FORMAT,
    formatVersionMax,
    stateMachine: {
      ...auditedStateMachine(bug.machine?.(machine, clock) ?? machine, audit),
      // Without an estimate, the schedule saves more often. Only a limited disk needs one.
      snapshotBytes: () =>
        server.disk.capacityBytes < Number.MAX_SAFE_INTEGER ? machine.snapshotBytes() : 0,
    },
    storage: auditedStorage(storage, { peer, tracker, verifier, checkTruncation }),
    transport: transportOf(parts, () => identity().lineage),
    clock,
    logger: silentLogger,
    problems,
    seed: parts.drawSeed(),
    initialVoters: server.isJoining ? new Set() : parts.initialVoters,
    initialState: server.isJoining ? 'existing' : 'new',
    copySnapshot: fetchSnapshot,
    newCopyId: () => `copy-${parts.drawSeed()}`,
    step: observedStep(parts, confirmations),
  });
  const front = new CounterFront({
    ...parts,
    node,
    machine,
    problems,
    confirmations,
    lockOrder,
    processName: `${server.number}.${server.starts}`,
    keyspaceLimits: limitsOf(settings, server.number + server.starts),
    clock: clock.withTurnsOf(settings.turnMs),
    onBarred: (write) => {
      tracker.observer.counters.writeBarred(write);
    },
    hashSeed: Uint8Array.from({ length: HASH_SEED_BYTES }, parts.drawSeed),
    drawSessionId: () => (parts.drawSeed() >>> 11) * 2 ** 32 + (parts.drawSeed() >>> 0),
  });
  const held = { disk: server.disk, clock };
  return new CounterNode({ node, machine, front, identity, tracker, verifier, held });
}

function observedProblems({ clock, onProblem }: CounterNodeParts): Problems {
  const problems = new Problems(clock);
  return replaced(problems, {
    raise: (kind: ProblemKind, message: string, peer?: string) => {
      onProblem(kind, message, peer ?? '');
      problems.raise(kind, message, peer);
    },
  });
}

/** Returns all, half or none of the limits, in turn. */
function limitsOf({ keyspaceLimits }: Settings, turn: number): Settings['keyspaceLimits'] {
  if (turn % 3 === 2) return new Map();
  const divisor = 1 + (turn % 3);
  return new Map(Array.from(keyspaceLimits, ([name, bytes]) => [name, Math.ceil(bytes / divisor)]));
}

/** Reads as the leader's draft does, because no other result has the texts. */
function readKeys({ counters }: Keyspace, places: readonly Place[]): readonly Content[] {
  const { bytes, count } = encodeRows(
    places.map((place) => inDatabase(databaseAt(place), { type: 'get', key: keyAt(place) })),
  );
  const results = new Results(count, []);
  counters.execute(new RowReader(bytes), count, results, 0);
  return places.map((_, at) => ({ ...resultAt(results, at), text: results.texts?.[at] }));
}

function reservationsOf(keyspace: Keyspace) {
  return USED_DATABASES.flatMap((database) =>
    (
      keyspace.list({ database, reservations: {}, prefix: '', position: 0, pageSize: Infinity })
        .reservations ?? []
    ).map((each) => ({ ...each, id: placeIn(database, each.id) })),
  );
}

/** Creates the state machine's snapshot files on a simulated disk. */
export function filesOn(disk: FileSystem): CreateFile {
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

function observedStep(parts: CounterNodeParts, confirmations: Confirmations): typeof step {
  const { server, clock, verifier, bug, onStep, formatVersionMax } = parts;
  const { peer, tracker, disk } = server;
  const inner = bug.step ?? step;
  return (state, event) => {
    const { observer } = tracker;
    const before = observer.beforeStep(state);
    const effects = inner(state, event);
    observer.stepped(state, before, effects);
    if (formatVersionMax < NEXT_RELEASE.newest) {
      verifier.tryVerify(() => {
        checkReadable(peer, formatVersionMax, effects);
      });
    }
    confirmations.stepped(state.commitIndex, event, effects);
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
    ...(settings.faultKinds.has('bitRot') && { scrubIntervalMs: SCRUB_INTERVAL_MS }),
    snapshotLogBytes,
    appendBytesMax,
    inFlightEntriesMax,
  };
}
