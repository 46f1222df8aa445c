import { decide } from '../../common/session/retry.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { parsePeerId } from '../../common/model/peer-id.ts';
import { resetPeer } from '../../server/raft/admin/effective-commands.ts';
import { faultTolerance } from '../../server/raft/node/fault-tolerance.ts';
import { checkTolerance } from './checkers/fault-tolerance.ts';
import { checkLiveness } from './checkers/liveness.ts';
import { disagreement } from './checkers/agreement.ts';
import { checkAlarm } from './checkers/false-alarms.ts';
import { isExpectedStop } from './checkers/unexpected-stop.ts';
import { StaleMajority } from './recovery/stale-majority.ts';
import { BlackBox } from './checkers/black-box.ts';
import type { StepListener } from './report/branches.ts';
import type { Bug, ReportedTolerance } from './mutants/bug.ts';
import type { ClientRecord } from './clients/client-record.ts';
import type { ClientProfile } from './clients/client-workload.ts';
import { check, checkerOf, Violation } from './checkers/violation.ts';
import { startCounterNode, type CounterNode } from './servers/counter-node.ts';
import { ClientNetwork } from './clients/counter-service.ts';
import { planFaults, planLastingFault, type Fault } from './faults/fault-plan.ts';
import type { FaultTargets } from './faults/fault-targets.ts';
import { FaultTimers } from './faults/fault-timers.ts';
import { flipSomeBit } from './faults/corruption.ts';
import { inject } from './faults/faults.ts';
import { Lineages } from './observers/lineages.ts';
import { Verifier } from './checkers/verifier.ts';
import { SimulatedNetwork, type NetworkQuality } from './runtime/network.ts';
import type { ProcessGate } from './runtime/process-gate.ts';
import type { ProcedureEvent } from './procedures/events.ts';
import { SimulationRandom } from './random.ts';
import { RecoveryScenario } from './recovery/scenario.ts';
import { Scheduler } from './runtime/scheduler.ts';
import { simulatedForwarding } from './runtime/forwarding.ts';
import { RollingUpgrade } from './servers/rolling-upgrade.ts';
import { LONG_WINDOW_MS, drawSettings, type FaultKind, type Settings } from './settings.ts';
import { SimulatedClient } from './clients/simulated-client.ts';
import { SimulatedClock } from './runtime/simulated-clock.ts';
import { SimulatedOperator } from './servers/simulated-operator.ts';
import { OTHER_MS, SimulatedServer } from './servers/simulated-server.ts';
import { DiskTracker } from './observers/disk-tracker.ts';
import { Trace } from './runtime/trace.ts';
import { DEFAULT_KEYSPACE } from '../../common/model/keyspace.ts';
import type { LockEvent } from './locks/events.ts';
import { LockCaller } from './locks/lock-caller.ts';
import { observeProposals } from './locks/lock-order.ts';
import { LockQuitter } from './locks/lock-quitter.ts';
import { RequestDelays } from './locks/request-delays.ts';

/** The result of one run. */
export type SimulationResult = {
  readonly seed: number;
  /** The violation message, or undefined if the run passed. */
  readonly violation: string | undefined;
  /** The checker that detected the violation. */
  readonly foundBy: string | undefined;
  readonly traceHash: string;
  readonly simulatedMs: number;
  readonly faults: number;
  readonly completed: number;
  readonly leaderChanges: number;
  readonly events: number;
  /** The number of committed configurations that changed the membership. */
  readonly memberChanges: number;
  /** 1 if members were stopped to check the reported fault tolerance, otherwise 0. */
  readonly toleranceChecks: number;
  /** 1 if the run ended with a majority that had lost writes, otherwise 0. */
  readonly staleMajorities: number;
  readonly faultsByKind: Readonly<Partial<Record<FaultKind, number>>>;
  /** One element for each occurrence. */
  readonly procedureEvents: readonly ProcedureEvent[];
  readonly lockEvents: readonly LockEvent[];
  /** Whether the run had enough faults and activity to be meaningful. */
  readonly counted: boolean;
  readonly lines: readonly string[];
};

export type SimulationOptions = {
  readonly seed: number;
  readonly forMs?: number; // 120_000
  readonly readable?: boolean;
  readonly bug?: Bug;
  readonly settings?: Partial<Settings>;
  /** Injects only the faults with these numbers. */
  readonly faults?: ReadonlySet<number>;
  /** Called after every step of every core. */
  readonly onStep?: StepListener;
};

type NewClient = (number: number, overrides?: Partial<ClientProfile>) => SimulatedClient;

/** Default duration of a run before its faults are healed. */
export const RUN_MS = 120_000;
const FAULTS_MIN = 6;
const COMPLETED_MIN = 200;
/** Time that a healed group may go without progress, in election timeouts. */
const HEALING_TIMEOUTS = 40;
/** Total time that a healed group may take to converge, in election timeouts. */
const CATCH_UP_TIMEOUTS = 200;
const RESTART_AGAIN_MS = 1_000;
/** The duration of a request for a state hash, which does not use the simulated network. */
const HASH_FETCH_MS = 100;
const START_WALL_TIME_MS = Date.UTC(2027, 0, 1);
/** Time limit for a healthy node to shut down. */
const SHUTDOWN_MS_MAX = 5_000;
/** The linearizability search is slow, so it runs only for multiples of this seed. */
const BLACK_BOX_EVERY = 5;
/**
 * The checker knows only the operations of the gRPC API, and reservations and rates only on keys of
 * their own. Each unknown outcome slows it down.
 */
const BLACK_BOX_LIMITS: Partial<Settings> = {
  modifierShare: 0,
  textShare: 0,
  eventShare: 0,
  procedureShare: 0,
  lockShare: 0,
  lockCallers: 0,
  lockQuitters: 0,
  overlapShare: 0,
  barriers: false,
  deleteChance: 0,
};
const RETRIES = ['none', 'session', 'requestId'] as const;
/** The workload of the client that checks whether writes succeed. It works during an upgrade. */
const PROBE = {
  thinkMs: 125,
  namedShare: 0,
  procedureShare: 0,
  lockShare: 0,
  retries: 'none',
  anyMember: false,
  keyspace: DEFAULT_KEYSPACE,
  deleteChance: 0,
} as const;

/** Runs one seed to completion. Returns a violation in the result instead of rejecting. */
export async function simulate(options: SimulationOptions): Promise<SimulationResult> {
  const stopObserving = observeProposals();
  const restore = options.bug?.install?.();
  try {
    return await new Simulation(options).run();
  } finally {
    restore?.();
    stopObserving();
  }
}

class Simulation {
  readonly #settings: Settings;
  readonly #options: SimulationOptions;
  readonly #scheduler: Scheduler;
  readonly #trace: Trace;
  readonly #verifier: Verifier;
  readonly #lineages: Lineages;
  readonly #network: SimulatedNetwork;
  readonly #servers: readonly SimulatedServer[];
  readonly #serversByPeer: ReadonlyMap<PeerId, SimulatedServer>;
  readonly #clients: readonly SimulatedClient[];
  readonly #lockCallers: readonly (LockCaller | LockQuitter)[];
  readonly #delays: RequestDelays;
  /** A client that runs only while the fault tolerance is checked. */
  readonly #probe: SimulatedClient;
  readonly #witnesses: FaultTargets['witnesses'];
  readonly #newClient: NewClient;
  readonly #timers: FaultTimers;
  readonly #toleranceOf: ReportedTolerance;
  readonly #healthyNetwork: NetworkQuality;
  readonly #random: SimulationRandom;
  readonly #initialVoters: ReadonlySet<PeerId>;
  readonly #operator: SimulatedOperator;
  readonly #recovery: RecoveryScenario | undefined;
  readonly #upgrade: RollingUpgrade;
  /** One for each keyspace, or none if the run is not checked. */
  readonly #blackBoxes: ReadonlyMap<string, BlackBox>;
  readonly #faults = new Map<FaultKind, number>();
  #toleranceChecks = 0;
  #staleMajorities = 0;
  readonly #processes = {
    stop: (server: SimulatedServer): void => {
      server.kill();
      this.#network.detach(server.peer);
    },
    start: (server: SimulatedServer): void => {
      this.#start(server);
    },
  };

  constructor(options: SimulationOptions) {
    const { seed } = options;
    this.#options = options;
    const settings = { ...drawSettings(seed), ...options.settings };
    this.#blackBoxes = blackBoxesFor(settings);
    this.#settings = this.#blackBoxes.size === 0 ? settings : { ...settings, ...BLACK_BOX_LIMITS };
    this.#random = new SimulationRandom(seed, 'processes');
    this.#scheduler = new Scheduler(new SimulationRandom(seed, 'order'));
    this.#delays = new RequestDelays(this.#settings, this.#scheduler);
    this.#timers = new FaultTimers(this.#scheduler);
    this.#toleranceOf = options.bug?.faultTolerance ?? faultTolerance;
    this.#trace = new Trace(() => this.#scheduler.now(), options.readable ?? false);
    const { latencyMs, servers, spares } = this.#settings;
    this.#healthyNetwork = {
      latencyMs,
      jitterMs: latencyMs / 2,
      lossChance: 0,
      duplicateChance: 0,
      reorderChance: 0,
    };
    const peers = Array.from({ length: servers + spares }, (_, number) => peerOf(number));
    this.#initialVoters = new Set(peers.slice(0, servers));
    this.#verifier = new Verifier(() => {
      this.#scheduler.stop();
    });
    this.#lineages = new Lineages({
      initialVoters: this.#initialVoters,
      verifier: this.#verifier,
      realTime: { now: () => this.#scheduler.now(), clockRateError: this.#settings.clockRateError },
      durableStateOf: (observer, peer, incarnation) =>
        this.#serverOf(peer)?.tracker.durableIn(observer, incarnation),
    });
    this.#network = new SimulatedNetwork({
      scheduler: this.#scheduler,
      random: new SimulationRandom(seed, 'network'),
      trace: this.#trace,
      quality: this.#healthyNetwork,
      onSend: (from, message) => {
        this.#lineages.of(message.lineage).messageSent(from, message);
      },
    });
    this.#servers = peers.map((peer, number) => this.#newServer(peer, number));
    this.#serversByPeer = new Map(this.#servers.map((server) => [server.peer, server]));
    const clientNetwork = this.#newClientNetwork();
    this.#lockCallers = this.#newLockCallers(clientNetwork);
    this.#newClient = this.#clientFactory(clientNetwork);
    this.#clients = Array.from({ length: this.#settings.clients }, (_, at) => this.#newClient(at));
    this.#probe = this.#newClient(this.#settings.clients, PROBE);
    this.#witnesses = {
      writer: this.#newClient(this.#settings.clients + 3, PROBE),
      reader: this.#newClient(this.#settings.clients + 4, PROBE),
    };
    this.#operator = this.#newOperator();
    this.#upgrade = this.#newUpgrade();
    this.#recovery = this.#settings.recovery ? this.#newRecovery() : undefined;
  }

  async run(): Promise<SimulationResult> {
    const endMs = this.#options.forMs ?? RUN_MS;
    try {
      for (const server of this.#servers) this.#start(server);
      for (const client of this.#clients) client.start();
      for (const caller of this.#lockCallers) caller.start();
      this.#scheduleFaults(endMs);
      this.#recovery?.start();
      await this.#scheduler.run(endMs);
      for (const caller of this.#lockCallers) caller.stop();
      this.#delays.stop();
      await this.#checkTolerance();
      await this.#heal();
      await this.#serveLockCallers();
      if (this.#verifier.failure() === undefined) {
        for (const box of this.#blackBoxes.values()) box.check();
      }
      await this.#checkLiveness();
      await this.#formStaleMajority();
      await this.#shutDownAll();
    } catch (error) {
      this.#verifier.fail(error);
    }
    return this.#result();
  }

  #serverOf(peer: PeerId): SimulatedServer | undefined {
    return this.#serversByPeer.get(peer);
  }

  #newServer(peer: PeerId, number: number): SimulatedServer {
    const server = new SimulatedServer({
      peer,
      number,
      scheduler: this.#scheduler,
      random: new SimulationRandom(this.#settings.seed, `server ${number}`),
      speed: { syncMs: this.#settings.syncMs, otherMs: OTHER_MS },
      tracker: new DiskTracker(peer, this.#lineages),
      startNode: (starting, gate) => this.#startNode(starting, gate),
    });
    server.isJoining = !this.#initialVoters.has(peer);
    return server;
  }

  #newOperator(): SimulatedOperator {
    const deps = {
      scheduler: this.#scheduler,
      trace: this.#trace,
      lineages: this.#lineages,
      servers: this.#servers,
      ...this.#processes,
    };
    return new SimulatedOperator(deps, new SimulationRandom(this.#settings.seed, 'operator'));
  }

  #newUpgrade(): RollingUpgrade {
    return new RollingUpgrade({
      settings: this.#settings,
      scheduler: this.#scheduler,
      servers: this.#servers,
      runMs: this.#options.forMs ?? RUN_MS,
      restart: (server) => {
        if (server.gate() === undefined) return;
        this.#trace.event(server.peer, () => 'is upgraded');
        this.#processes.stop(server);
        this.#restartAfter(server, RESTART_AGAIN_MS);
      },
    });
  }

  #newRecovery(): RecoveryScenario {
    const { seed } = this.#settings;
    return new RecoveryScenario({
      seed,
      scheduler: this.#scheduler,
      network: this.#network,
      trace: this.#trace,
      lineages: this.#lineages,
      servers: this.#servers,
      operator: this.#operator,
      ...this.#processes,
      crash: (server) => {
        this.#trace.event(server.peer, () => 'crashes');
        server.losePower();
        this.#network.detach(server.peer);
        this.#restartAfter(server, RESTART_AGAIN_MS);
      },
    });
  }

  #newClientNetwork(): ClientNetwork {
    const random = new SimulationRandom(this.#settings.seed, 'client network');
    return new ClientNetwork({
      scheduler: this.#scheduler,
      random,
      serverAt: (peer) => {
        const server = this.#serverOf(peer);
        if (server?.gate() === undefined) return undefined;
        return (request, respond) => void server.request(request, respond);
      },
      delayMs: () => this.#network.delayMs(),
    });
  }

  #newLockCallers({ call }: ClientNetwork): readonly (LockCaller | LockQuitter)[] {
    const deps = {
      settings: this.#settings,
      scheduler: this.#scheduler,
      lineages: this.#lineages,
      trace: this.#trace,
      servers: this.#servers,
      call,
    };
    const { lockCallers, lockQuitters } = this.#settings;
    return [
      ...Array.from({ length: lockCallers }, (_, at) => new LockCaller(deps, at)),
      ...Array.from({ length: lockQuitters }, (_, at) => new LockQuitter(deps, at)),
    ];
  }

  #clientFactory(network: ClientNetwork): NewClient {
    const { seed, thinkMs, registers, leaderLease, memberReads, hugeValues } = this.#settings;
    const deps = {
      scheduler: this.#scheduler,
      lineages: this.#lineages,
      trace: this.#trace,
      call: network.call,
      decide: this.#options.bug?.decide ?? decide,
      record: (record: ClientRecord, keyspace: string) => {
        this.#blackBoxes.get(keyspace)?.record(record);
      },
      servers: () => this.#servers.map(({ peer }) => peer),
    };
    return (number, overrides) => {
      // Each set of clients has one with each kind of retry, and the keyspaces take turns at the sets.
      const { keyspaces, deleteChance } = this.#settings;
      const set = Math.floor(number / RETRIES.length);
      const keyspace = keyspaces[set % keyspaces.length] ?? DEFAULT_KEYSPACE;
      const profile = {
        number,
        keyspace,
        requestIdPrefix: String(Math.floor(set / keyspaces.length)),
        deleteChance: keyspace === DEFAULT_KEYSPACE ? 0 : deleteChance,
        thinkMs,
        registers,
        leaseReads: leaderLease,
        memberReads,
        hugeValues,
        namedShare: this.#settings.namedShare,
        modifierShare: this.#settings.modifierShare,
        procedureShare: this.#settings.procedureShare,
        lockShare: this.#settings.lockShare,
        textShare: this.#settings.textShare,
        eventShare: this.#settings.eventShare,
        budgetShare: this.#settings.budgetShare,
        overlapShare: this.#settings.overlapShare,
        retries: RETRIES[number % RETRIES.length] ?? 'none',
        anyMember: (seed + number) % 2 === 1,
        writesCanary: number === 0 && this.#settings.faultKinds.has('memoryFlip'),
        ...overrides,
      };
      const own = new SimulationRandom(seed, `client ${number}`);
      return new SimulatedClient(deps, profile, own);
    };
  }

  #startNode(server: SimulatedServer, gate: ProcessGate): Promise<CounterNode> {
    const error = this.#settings.clockRateError;
    const rate = 1 + this.#random.between(-error, error);
    const startMs = this.#random.between(1_000, 1_000_000);
    const clock = new SimulatedClock(this.#scheduler, gate, { rate, startMs });
    const forwarding = simulatedForwarding({
      peer: server.peer,
      gate,
      clock,
      network: this.#network,
      random: this.#random,
      delays: this.#delays,
      targetAt: (peer) => this.#serverOf(peer)?.node()?.forwardingTarget,
    });
    return startCounterNode({
      server,
      verifier: this.#verifier,
      settings: this.#settings,
      clock,
      wallTimeMs: () => START_WALL_TIME_MS + this.#scheduler.now(),
      forwarding,
      fetchHash: async (peer, index) => {
        await new Promise<void>((resolve) => {
          this.#scheduler.after(HASH_FETCH_MS, () => {
            gate.enter('input', resolve);
          });
        });
        return this.#serverOf(peer)?.node()?.machine.checkpoints.hashAt(index);
      },
      formatVersionMax: this.#upgrade.formatVersionMaxOf(server),
      transport: this.#network.attach(server.peer, gate),
      initialVoters: this.#initialVoters,
      drawSeed: () => this.#random.bits(),
      bug: this.#options.bug ?? {},
      onStep: this.#options.onStep ?? (() => undefined),
      onProblem: (kind, message, peer) => {
        const affected = this.#servers.find((one) => one.peer === peer) ?? server;
        this.#verifier.tryVerify(() => {
          checkAlarm(affected, kind, message);
        });
      },
      onError: ({ type, error: cause }) => {
        this.#nodeFailed(server, `${type}: ${cause.message}`);
      },
    });
  }

  /**
   * Starts a process unless one is running. In production, the data directory lock ensures this.
   */
  #start(server: SimulatedServer): void {
    if (server.gate() !== undefined) return;
    this.#trace.event(server.peer, () => 'starts');
    server.start().then(
      () => {
        this.#operator.started(server);
      },
      (error: unknown) => {
        this.#nodeFailed(server, error instanceof Error ? (error.stack ?? '') : String(error));
      },
    );
  }

  /** Handles a node failure, which is a violation unless corruption or a disk error caused it. */
  #nodeFailed(server: SimulatedServer, reason: string): void {
    this.#trace.event(server.peer, () => `stops: ${reason}`);
    if (!isExpectedStop(server, reason, this.#settings)) {
      this.#verifier.fail(new Violation('unexpected stop', `${server.peer} stopped: ${reason}`));
    }
    server.kill();
    this.#network.detach(server.peer);
    if (!this.#operator.failed(server)) this.#restartAfter(server, RESTART_AGAIN_MS);
  }

  /** Resolves once the process has ended, gracefully or because of a disk fault. */
  async #shutDown(server: SimulatedServer): Promise<void> {
    this.#trace.event(server.peer, () => 'shuts down');
    try {
      await server.shutDown();
      this.#network.detach(server.peer);
    } catch (error) {
      this.#nodeFailed(server, String(error));
    }
  }

  #restartAfter(server: SimulatedServer, delayMs: number): void {
    this.#scheduler.after(delayMs, () => {
      this.#restart(server);
    });
  }

  #restart(server: SimulatedServer): void {
    if (!server.isOff) this.#start(server);
  }

  #faultTargets(): FaultTargets {
    return {
      scheduler: this.#scheduler,
      timers: this.#timers,
      trace: this.#trace,
      verifier: this.#verifier,
      resetPeer: this.#options.bug?.resetPeer ?? resetPeer,
      stop: this.#processes.stop,
      network: this.#network,
      servers: this.#servers,
      healthyNetwork: this.#healthyNetwork,
      syncMs: this.#settings.syncMs,
      clockDriftMaxMs: this.#settings.clockDriftMaxMs,
      operator: this.#operator,
      witnesses: this.#witnesses,
      corrupt: (server: SimulatedServer, random: SimulationRandom) => this.#corrupt(server, random),
      restartAfter: (server: SimulatedServer, delayMs: number) => {
        this.#timers.endAfter(delayMs, () => {
          this.#restart(server);
        });
      },
      shutDown: (server: SimulatedServer) => this.#shutDown(server),
      count: (kind: FaultKind) => {
        this.#count(kind);
      },
    };
  }

  #scheduleFaults(endMs: number): void {
    const { faults: chosen } = this.#options;
    for (const fault of planFaults(this.#settings, endMs)) {
      if (chosen?.has(fault.number) === false) continue;
      this.#scheduler.after(fault.atMs, () => {
        this.#inject(fault);
      });
    }
  }

  #inject(fault: Fault): void {
    this.#trace.event(`fault ${fault.number}`, () => fault.kind);
    if (inject(fault, this.#faultTargets())) this.#count(fault.kind);
  }

  /** Keeps the faults of members and links in place, and checks the reported fault tolerance. */
  async #checkTolerance(): Promise<void> {
    if (this.#verifier.failure() !== undefined || this.#recovery !== undefined) return;
    const { seed } = this.#settings;
    for (const client of this.#clients) client.stop();
    this.#probe.start();
    this.#timers.hold();
    const fault = planLastingFault(this.#settings, this.#scheduler.now());
    if (fault !== undefined) this.#inject(fault);
    const stopped = await checkTolerance({
      servers: this.#servers,
      trace: this.#trace,
      random: new SimulationRandom(seed, 'fault tolerance'),
      toleranceOf: this.#toleranceOf,
      advance: () => this.#advance(),
      isSettled: () => this.#operator.isIdle(),
      written: () => this.#probe.written(),
      stop: (server) => {
        this.#processes.stop(server);
        this.#faultTargets().restartAfter(server, 0);
      },
    });
    this.#probe.stop();
    if (stopped > 0) this.#toleranceChecks++;
  }

  /** Gives the healed group faults that do not end, and heals it again after the check. */
  async #checkLiveness(): Promise<void> {
    if (this.#verifier.failure() !== undefined || this.#recovery !== undefined) return;
    this.#probe.start();
    await checkLiveness({
      targets: this.#faultTargets(),
      random: new SimulationRandom(this.#settings.seed, 'liveness'),
      start: this.#processes.start,
      advance: () => this.#advance(),
    });
    this.#probe.stop();
    if (this.#verifier.failure() !== undefined) return;
    const syncMs = Math.max(...this.#servers.map(({ speed }) => speed.syncMs));
    this.#clearFaults();
    for (const server of this.#servers) this.#restart(server);
    // Syncs that have begun are still slow.
    await this.#scheduler.run(this.#scheduler.now() + 2 * syncMs);
    await this.#runUntilResolved(() => this.#disagreement());
  }

  async #formStaleMajority(): Promise<void> {
    const { seed, staleMajority, clients } = this.#settings;
    if (!staleMajority || this.#verifier.failure() !== undefined) return;
    const scenario = new StaleMajority({
      ...this.#faultTargets(),
      random: new SimulationRandom(seed, 'stale majority'),
      witness: this.#newClient(clients + 1, { ...PROBE, anyMember: seed % 2 === 0 }),
      newcomer: this.#newClient(clients + 2, PROBE),
      start: this.#processes.start,
      advance: () => this.#advance(),
    });
    if (await scenario.run()) this.#staleMajorities++;
  }

  /** Runs the group for one election timeout. Resolves with false after a violation. */
  async #advance(): Promise<boolean> {
    await this.#scheduler.run(this.#scheduler.now() + this.#settings.electionTimeoutMs);
    return this.#verifier.failure() === undefined;
  }

  #count(kind: FaultKind): void {
    this.#faults.set(kind, (this.#faults.get(kind) ?? 0) + 1);
  }

  #corrupt(server: SimulatedServer, random: SimulationRandom): boolean {
    const corrupt = this.#options.bug?.corrupt ?? flipSomeBit;
    const where = corrupt(server.disk, random);
    if (where === undefined) return false;
    this.#trace.event(server.peer, () => `disk is corrupted: ${where}`);
    server.diskIsFaulty = true;
    server.suffered.add('corruption');
    return true;
  }

  /**
   * Heals all faults and checks that the group converges, accepts writes and converges again. After
   * a recovery every client must complete a write, because a client may have contacted the wrong
   * lineage. In other runs one client is enough, because the group may be overloaded.
   */
  async #heal(): Promise<void> {
    if (this.#verifier.failure() !== undefined) return;
    for (const client of this.#clients) client.stop();
    this.#recovery?.stopFaults();
    this.#timers.release();
    this.#clearFaults();
    await this.#runUntilResolved(() => this.#disagreement());
    const written = this.#clients.map((client) => client.written());
    for (const client of this.#clients) client.start();
    await this.#runUntilResolved(() => {
      const disks = new Set(this.#servers.flatMap((server) => server.node()?.disk() ?? []));
      for (const client of this.#clients) client.restartIfLineageLost(disks);
      const blocked = this.#clients.filter((client, at) => client.written() === written[at]);
      const tolerated = this.#recovery === undefined ? this.#clients.length - 1 : 0;
      return blocked.length <= tolerated ? undefined : `${blocked.length} clients cannot write`;
    });
    for (const client of this.#clients) client.stop();
    await this.#runUntilResolved(() => this.#disagreement());
  }

  /** Checks that every waiter gets its lock in a healed group. */
  async #serveLockCallers(): Promise<void> {
    if (this.#verifier.failure() !== undefined) return;
    for (const caller of this.#lockCallers) if (caller instanceof LockCaller) caller.waitForGrant();
    await this.#runUntilResolved(() => this.#disagreement());
  }

  /**
   * Runs until `problem` returns undefined, within a bounded time (TigerBeetle's liveness check). A
   * member that catches up slowly gets more time as long as it makes progress.
   */
  async #runUntilResolved(problem: () => string | undefined): Promise<void> {
    const { electionTimeoutMs } = this.#settings;
    const start = this.#scheduler.now();
    let [left, since] = [problem(), start];
    while (left !== undefined) {
      const now = this.#scheduler.now();
      const isStuck = now >= since + HEALING_TIMEOUTS * electionTimeoutMs;
      const isEndless = now >= start + CATCH_UP_TIMEOUTS * electionTimeoutMs;
      check(!isStuck && !isEndless, 'liveness', () => left ?? '');
      await this.#scheduler.run(now + electionTimeoutMs);
      if (this.#verifier.failure() !== undefined) return;
      this.#clearFaults();
      const next = problem();
      if (next !== left) since = this.#scheduler.now();
      left = next;
    }
  }

  /** Shuts the servers down one at a time, so that all but the last can transfer leadership. */
  async #shutDownAll(): Promise<void> {
    for (const server of this.#servers) {
      if (this.#verifier.failure() !== undefined) return;
      if (server.node() === undefined) continue;
      void this.#shutDown(server).then(() => {
        this.#scheduler.stop();
      });
      await this.#scheduler.run(this.#scheduler.now() + SHUTDOWN_MS_MAX);
      check(server.gate() === undefined, 'liveness', () => `${server.peer} does not shut down`);
    }
  }

  #clearFaults(): void {
    this.#network.restoreAll();
    this.#network.quality = this.#healthyNetwork;
    for (const server of this.#servers) {
      server.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
      server.speed.syncMs = this.#settings.syncMs;
      server.speed.otherMs = OTHER_MS;
      server.speed.isSteady = false;
      server.failingSyncs = 0;
      server.resumeSyncs();
      server.gate()?.resume();
      // A node made read-only by a plan may have missed the call to leave that mode.
      server
        .node()
        ?.node.leaveReadonlyMode()
        .catch(() => undefined);
    }
  }

  /** Returns why the healed group has not converged, or undefined if it has. */
  #disagreement(): string | undefined {
    const rotten = this.#servers.find(({ rottenFile }) => rottenFile !== undefined);
    if (rotten !== undefined) return `${rotten.peer} has not repaired ${String(rotten.rottenFile)}`;
    if (!this.#operator.isIdle()) return 'the operator has not finished';
    const unfinished = this.#recovery?.unfinished();
    if (unfinished !== undefined) return unfinished;
    if ([...this.#clients, this.#probe].some((client) => client.isBusy()))
      return 'a client operation is still pending';
    const waiting = this.#lockCallers.filter((caller) => caller.isBusy());
    if (waiting.length > 0) return `${waiting.length} callers still wait for a lock`;
    return disagreement(this.#servers, this.#lineages, this.#toleranceOf);
  }

  #result(): SimulationResult {
    const completed = sum(this.#clients, (client) => client.completed());
    const faults = sum([...this.#faults.values()], (count) => count);
    const observers = [...this.#lineages.all()];
    const leaderChanges = sum(observers, ({ elections }) => elections.changes());
    const simulatedMs = this.#scheduler.now();
    const counted =
      simulatedMs >= RUN_MS &&
      faults >= FAULTS_MIN &&
      completed >= COMPLETED_MIN &&
      leaderChanges >= 1 &&
      this.#recovery?.hasHappened() !== false;
    const failure = this.#verifier.failure();
    return {
      seed: this.#settings.seed,
      simulatedMs,
      faults,
      completed,
      leaderChanges,
      counted,
      traceHash: this.#trace.hash(),
      events: this.#scheduler.events(),
      memberChanges: sum(observers, ({ configurations }) => configurations.changes()),
      toleranceChecks: this.#toleranceChecks,
      staleMajorities: this.#staleMajorities,
      faultsByKind: Object.fromEntries(this.#faults),
      procedureEvents: observers.flatMap(({ counters }) => counters.procedureEvents),
      lockEvents: this.#lockCallers.flatMap(({ events }) => events),
      violation: failure?.message,
      foundBy: failure && checkerOf(failure),
      lines: [...this.#trace.lines(), ...(failure === undefined ? [] : [failure.stack ?? ''])],
    };
  }
}

/** A recovery may lose writes, and a retry after a short request window may repeat one. */
function blackBoxesFor(settings: Settings): ReadonlyMap<string, BlackBox> {
  const { seed, recovery, requestWindowMs, clockRateError } = settings;
  const isChecked = seed % BLACK_BOX_EVERY === 0 && !recovery && requestWindowMs >= LONG_WINDOW_MS;
  const checked = isChecked ? settings.keyspaces : [];
  return new Map(checked.map((keyspace) => [keyspace, new BlackBox(clockRateError)]));
}

function sum<T>(from: readonly T[], of: (one: T) => number): number {
  return from.reduce((total, one) => total + of(one), 0);
}

function peerOf(number: number): PeerId {
  const parsed = parsePeerId(`server-${number}:8300`);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.peer;
}
