import { performance } from 'node:perf_hooks';
import { setTimeout } from 'node:timers/promises';
import { SEND_QUEUE_BYTES } from '../../common/model/memory-plan.ts';
import { MonitoringServiceService } from '../../proto/gen/atomic/v1/monitoring.ts';
import { WatchServiceService } from '../../proto/gen/atomic/v1/watch.ts';
import { CliServiceService } from '../../proto/gen/raft/v1/cli.ts';
import { AdminRelay } from '../ports/grpc/admin-relay.ts';
import { TICK_INTERVAL_MS } from '../atomic/forwarding/availability.ts';
import { grpcErrorOf } from '../../common/grpc/failure.ts';
import { exhausted, notProposed } from '../../common/counters/failure.ts';
import type { ServerOptions } from '../config/server-options.ts';
import { requestFreshStart, quarantineIfRequested } from '../data-dir/fresh-start.ts';
import { startGroup, type GroupServer } from './group-server.ts';
import { addReflection } from '../ports/grpc/reflection.ts';
import { addCounterServices, groupOfCall, reportRejection } from './counter-services.ts';
import { ProcessTimer } from '../observability/diagnosis/process-timer.ts';
import { WatchService } from '../ports/grpc/watch/watch-service.ts';
import { everySecond } from '../observability/every-second.ts';
import { HealthPort } from '../observability/health-port.ts';
import { addHealthService, type Health } from '../observability/health-service.ts';
import { openHttpPort } from '../ports/http/http-port.ts';
import type { MonitoringHttpServer } from '../ports/http/http-server.ts';
import { monitoringRoutes } from '../ports/http/routes.ts';
import { createServerMetrics, type ServerMetrics } from '../ports/http/metrics.ts';
import {
  measurements,
  monitoringService,
  monitoringSource,
  notReady,
  failureOf,
} from '../observability/monitoring.ts';
import { ResourceProblems } from '../observability/resource-problems.ts';
import type { LogOutput } from '../../common/process/log-output.ts';
import { RaftError, systemClock, type Incarnation, type Logger } from '../raft/index.ts';
import { cliService } from '../raft/admin/cli-service.ts';
import { GrpcPort } from '../ports/grpc/listener/grpc-port.ts';
import { NetworkTransport } from '../raft/transport/peer/network-transport.ts';
import { RAFT_SERVICE, raftService } from '../raft/transport/raft-service.ts';
import { openSecret } from '../config/secrets.ts';
import { ServerUsers } from '../config/users.ts';
import { openRespPort } from './resp-server.ts';
import type { RespPort } from '../ports/resp/resp-port.ts';
import { newRespStats } from '../ports/resp/stats.ts';
import { CallerMemory } from '../ports/resources/caller-memory.ts';
import { HandshakeQueue } from '../ports/tls/handshake-queue.ts';
import { InputClock } from '../ports/resources/input-clock.ts';
import { METHOD_RULES } from '../ports/grpc/listener/method-rules.ts';
import { dialingTls } from '../config/credentials.ts';
import { serverTls, type OpenTls } from '../config/tls.ts';

const USERS_INTERVAL_MS = 250;
const RESP_LIMITS_INTERVAL_MS = 250;
/**
 * How often a member that cannot serve tells its clients to reconnect. Until then, a new connection
 * gets errors that give the cause.
 */
const DISMISS_INTERVAL_MS = 500;
/**
 * Maximum wait for in-flight operations at shutdown. A leader with a quorum finishes much sooner;
 * one without never does.
 */
const DRAIN_MAX_MS = 1_000;
/** Maximum wait for forwarded and held calls after the node has stopped. It covers an election. */
const ROUTER_DRAIN_MAX_MS = 4_000;
/** How long the pipelines of Redis clients are executed. It exceeds the timeout of their commands. */
const RESP_EXECUTE_MAX_MS = 4_000;
const DRAIN_POLL_MS = 2;

type ServerDependencies = {
  readonly logger: Logger;
  readonly logOutput: LogOutput;
  readonly version: string;
};

/** The server process. Owns and closes its groups, its gRPC port and its HTTP port. */
export class AtomicServer {
  /** Resolves with the reason when a node has failed and the process must be restarted. */
  readonly failed: Promise<string>;
  /** Resolves with the reason when an admin call has requested a graceful stop. */
  readonly stopRequested: Promise<string>;
  readonly #options: ServerOptions;
  readonly #logger: Logger;
  readonly #version: string;
  readonly #transport: NetworkTransport;
  readonly #port: GrpcPort;
  readonly #relay: AdminRelay;
  readonly #watchers: WatchService;
  readonly #tls: OpenTls | undefined;
  readonly #users: ServerUsers;
  readonly #memory = new CallerMemory();
  readonly #input: InputClock;
  readonly #handshakes = new HandshakeQueue(systemClock);
  readonly #respStats = newRespStats();
  readonly #health: Health<''>;
  readonly #processTimer = new ProcessTimer();
  readonly #timers: Disposable[] = [];
  readonly #groups: GroupServer[] = [];
  readonly #metrics: ServerMetrics;
  readonly #resources: ResourceProblems;
  readonly #reportFailure: (reason: string) => void;
  readonly #requestStop: (reason: string) => void;
  #http: MonitoringHttpServer | undefined;
  #healthPort: HealthPort | undefined;
  #resp: RespPort | undefined;
  #stopping = false;

  private constructor(options: ServerOptions, { logger, logOutput, version }: ServerDependencies) {
    this.#options = options;
    this.#logger = logger;
    this.#version = version;
    this.#users = new ServerUsers(options, logger);
    const tls = serverTls(options.tls, logger);
    this.#tls = tls;
    this.#metrics = createServerMetrics(version, options.groups, () => measurements(this.#groups), {
      droppedLogLines: () => logOutput.droppedLines,
      memory: this.#memory,
      users: this.#users.users,
      resp: options.respPort === 0 ? undefined : this.#respStats,
      certificates: tls?.identity,
    });
    this.#resources = new ResourceProblems({
      clock: systemClock,
      logger,
      output: logOutput,
      problems: () => this.#groups.map(({ problems }) => problems),
    });
    const secret = openSecret(options, logger);
    const dialing = dialingTls(tls);
    this.#transport = new NetworkTransport({
      clock: systemClock,
      logger,
      secret,
      tls: dialing,
      limits: {
        bufferedBytesMax: SEND_QUEUE_BYTES,
        // A handshake takes about four round trips, and a working group's take less than the election timeout.
        connectTimeoutMaxMs: 4 * Math.max(options.electionTimeoutMs, 1_000),
      },
    });
    this.#relay = new AdminRelay({
      findNode: (group) => this.#groupOf(group)?.node,
      members: this.#transport.members,
    });
    this.#watchers = new WatchService({
      findGroup: (group) => this.#groupOf(group),
      members: this.#transport.members,
      users: this.#users.users,
    });
    const limits = {
      concurrentStreamsMax: options.streamsMax,
      connectionsMax: options.connectionsMax,
    };
    this.#input = new InputClock(systemClock);
    this.#port = new GrpcPort({
      clock: systemClock,
      logger,
      limits,
      tls,
      secret,
      users: this.#users.users,
      memory: this.#memory,
      input: this.#input,
      handshakes: this.#handshakes,
      onConnectionLimit: (reason) => {
        this.#resources.connectionLimited(reason);
      },
      onRejected: (call, kind) => {
        reportRejection(this.#groups, this.#users.users, call, kind);
      },
      overloadStatus: (message) => grpcErrorOf(exhausted('EBUSY', message)),
      isLeaderOverloaded: (call) =>
        groupOfCall(this.#groups, call)?.router.isLeaderOverloaded(call.keyspace) === true,
      limitStatus: (message) =>
        grpcErrorOf(notProposed({ code: 'unavailable', reason: 'EAGAIN', message })),
    });
    this.#health = addHealthService(this.#port, { '': 'NOT_SERVING' });
    const failure = Promise.withResolvers<string>();
    this.failed = failure.promise;
    this.#reportFailure = failure.resolve;
    const stop = Promise.withResolvers<string>();
    this.stopRequested = stop.promise;
    this.#requestStop = stop.resolve;
  }

  /**
   * Starts the server and resolves when all ports are open. Closes everything if it fails.
   *
   * @throws RaftError, or UsageError for an invalid secret, users file or certificate.
   */
  static async start(options: ServerOptions, deps: ServerDependencies): Promise<AtomicServer> {
    const server = new AtomicServer(options, deps);
    try {
      await server.#start();
      return server;
    } catch (error) {
      await server.stop(0);
      throw error;
    }
  }

  /**
   * Sends clients elsewhere, drains in-flight operations, transfers leadership, completes the
   * remaining calls through the next leader and closes everything. `graceMs` bounds each wait.
   */
  async stop(graceMs: number): Promise<void> {
    const deadline = performance.now() + graceMs;
    this.#stopping = true;
    this.#setReady(false);
    for (const timer of this.#timers) timer[Symbol.dispose]();
    this.#port.stopListening();
    this.#port.dismissClients();
    this.#watchers.close();
    const executeMs = Math.min(graceMs, RESP_EXECUTE_MAX_MS);
    this.#resp?.drain(executeMs);
    // Redis clients cannot move a command to another member, so they finish while this one serves.
    // An election would use up the time of their commands, and leave a batch's outcome unknown.
    await waitWhile(() => this.#resp?.isExecuting === true, executeMs);
    for (const group of this.#groups) group.close();
    // Stepping down would leave the outcomes of proposed writes unknown.
    await waitWhile(() => this.#isBusy('service'), Math.min(graceMs, DRAIN_MAX_MS));
    for (const { availability } of this.#groups) availability.stop();
    await this.#closeGroups();
    await waitWhile(() => this.#isBusy('router'), Math.min(graceMs, ROUTER_DRAIN_MAX_MS));
    for (const { router } of this.#groups) router.close();
    await this.#transport.close();
    await Promise.all([
      this.#port.close(graceMs),
      this.#resp?.close(Math.max(0, deadline - performance.now())),
    ]);
    this.#input.close();
    this.#relay.close();
    this.#tls?.identity[Symbol.dispose]();
    await this.#http?.close();
    await this.#healthPort?.close();
    this.#processTimer.stop();
  }

  /** Logs shutdown errors instead of throwing, so that the ports are still closed. */
  async #closeGroups(): Promise<void> {
    const shutdowns = this.#groups.map(({ group, node }) =>
      node.shutdown().catch((error: unknown) => {
        this.#logger.error(`group ${group} did not shut down cleanly`, { reason: String(error) });
      }),
    );
    await Promise.all(shutdowns);
  }

  /** Whether one layer of any group has operations in flight. */
  #isBusy(layer: 'service' | 'router'): boolean {
    return this.#groups.some((group) => group[layer].operationsInFlight > 0);
  }

  async #start(): Promise<void> {
    const { listenAddress, port, peer, respPort, httpPort, temporaryPath } = this.#options;
    this.#processTimer.start();
    this.#healthPort = await HealthPort.open(this.#options, this.#memory);
    // Quarantine before opening any storage, because the data to discard may be corrupt.
    for (const group of this.#options.groups) {
      await quarantineIfRequested(group, this.#logger).catch(rethrowWithAdvice(group.dataPath));
    }
    for (const group of this.#options.groups) {
      const deps = {
        transport: this.#transport,
        logger: this.#logger,
        members: this.#transport.members,
        callBytesMax: this.#memory.bytesMax,
        keyspaceLimits: () => this.#users.keyspaceLimits,
        keyspaceCount: () => this.#users.users.keyspaceCount,
        loopDelayMaxMs: () => this.#processTimer.loopDelayMaxMs,
        recorder: this.#metrics,
      };
      this.#groups.push(
        await startGroup(group, this.#options, deps).catch(rethrowWithAdvice(group.dataPath)),
      );
    }
    this.#addServices();
    await this.#port.listen(listenAddress, port);
    await this.#startResp();
    await this.#startHttp();
    this.#healthPort?.started();
    this.#timers.push(
      everySecond(() => {
        this.#endInterval();
      }),
    );
    this.#every(USERS_INTERVAL_MS, () => {
      this.#users.reload();
    });
    this.#every(TICK_INTERVAL_MS, () => {
      this.#watch();
    });
    this.#every(DISMISS_INTERVAL_MS, () => {
      const rejects = ({ availability }: GroupServer) => availability.rejection() !== undefined;
      if (this.#groups.some(rejects)) this.#port.dismissClients();
      // The Redis port serves only the first group.
      if (this.#groups.slice(0, 1).some(rejects)) this.#resp?.dismissClients();
    });
    this.#logger.info('serving', {
      peer,
      address: listenAddress,
      port,
      ...(respPort !== 0 && { respPort }),
      ...(httpPort !== 0 && { httpPort }),
      ...(temporaryPath !== undefined && { temporaryPath }),
    });
  }

  #addServices(): void {
    this.#port.addService(RAFT_SERVICE, raftService(this.#transport), METHOD_RULES.raft);
    const findNodes = (group: string) =>
      this.#groups.filter((one) => one.group === group).map(({ node }) => node);
    const admin = cliService({
      findNodes,
      disabled: this.#options.disableCli,
      logger: this.#logger,
      version: this.#version,
      joinFresh: (group, old) => this.#joinFresh(group, old),
      stateHash: async (group) => this.#groupOf(group)?.stateMachine.settledStateHash(),
      serverStatus: (group) => ({
        ...this.#users.status,
        slowLeader: this.#groupOf(group)?.callProblems.survey.slowLeader,
        saturated: this.#groupOf(group)?.callProblems.isSaturated,
      }),
      origin: (group) => this.#groupOf(group)?.origin.current(),
      restart: (group, reason) => {
        this.#requestStop(`group ${group}: ${reason}`);
      },
    });
    const cli = this.#options.disableCli ? admin : this.#relay.wrap(CliServiceService, admin);
    this.#port.addService(CliServiceService, cli, METHOD_RULES.cli);
    const monitoring = monitoringService(this.#monitored());
    this.#port.addService(MonitoringServiceService, monitoring, METHOD_RULES.monitoring);
    const { watchCalls } = this.#watchers;
    this.#port.addService(WatchServiceService, { watchCalls }, METHOD_RULES.watch);
    addCounterServices(this.#port, this.#groups, {
      relay: this.#relay,
      users: this.#users.users,
      messageBytesMax: this.#options.messageBytesMax,
    });
    addReflection(this.#port, { allServices: this.#options.reflection });
  }

  #groupOf(name: string): GroupServer | undefined {
    return this.#groups.find(({ group }) => group === name);
  }

  /** Writes a fresh-start request for the next start and stops the server. */
  async #joinFresh(group: string, old: Incarnation): Promise<void> {
    await requestFreshStart(this.#options, group, old);
    this.#requestStop(`an administrator requested that group ${group} restart with an empty disk`);
  }

  async #startResp(): Promise<void> {
    const [group] = this.#groups;
    if (group === undefined) return;
    const resp = await openRespPort(this.#options, group, {
      logger: this.#logger,
      version: this.#version,
      tls: this.#tls,
      users: this.#users.users,
      stats: this.#respStats,
      memory: this.#memory,
      input: this.#input,
      handshakes: this.#handshakes,
      onConnectionLimit: (reason) => {
        this.#resources.connectionLimited(reason);
      },
    });
    if (resp === undefined) return;
    this.#resp = resp;
    this.#every(RESP_LIMITS_INTERVAL_MS, () => {
      resp.enforceLimits();
    });
  }

  async #startHttp(): Promise<void> {
    const routes = monitoringRoutes(
      monitoringSource(this.#monitored(), this.#transport.members, this.#metrics),
    );
    this.#http = await openHttpPort(this.#options, routes, {
      logger: this.#logger,
      memory: this.#memory,
    });
  }

  #monitored() {
    return {
      groups: this.#groups,
      options: this.#options,
      version: this.#version,
      stopping: () => this.#stopping,
    };
  }

  /** Updates each group's availability and the health services, and reports a failed node. */
  #watch(): void {
    for (const { availability, leadershipTransfer } of this.#groups) {
      availability.tick();
      leadershipTransfer.tick();
    }
    const ready = notReady(this.#monitored()).length === 0;
    this.#setReady(ready);
    const failure = failureOf(this.#monitored());
    if (failure !== undefined) this.#reportFailure(failure);
  }

  #setReady(ready: boolean): void {
    this.#health.setStatus('', ready ? 'SERVING' : 'NOT_SERVING');
    this.#healthPort?.setReady(ready);
  }

  #endInterval(): void {
    const times = this.#processTimer.endInterval();
    for (const group of this.#groups) {
      group.callProblems.endInterval({
        times,
        status: group.node.status(),
        isReady: group.availability.notReadyReason() === undefined,
        state: group.stateMachine.state,
        counts: group.service.counts,
        routing: group.router.stats(),
        rejectedCalls: this.#memory.rejectedCalls + this.#port.overloadRejections,
        calls: group.calls,
      });
      // This comes last, because it resets the counts of the calls.
      group.activity.endInterval();
    }
    this.#resources.update();
  }

  #every(intervalMs: number, callback: () => void): void {
    const timer = setInterval(callback, intervalMs);
    timer.unref();
    this.#timers.push(timer);
  }
}

async function waitWhile(isBusy: () => boolean, waitMs: number): Promise<void> {
  const end = performance.now() + waitMs;
  while (isBusy() && performance.now() < end) await setTimeout(DRAIN_POLL_MS);
}

/**
 * Returns a handler that converts a system error in a data directory to a RaftError with a remedy.
 */
function rethrowWithAdvice(dataPath: string): (error: unknown) => never {
  return (cause) => {
    if (!(cause instanceof Error) || cause instanceof RaftError || !('syscall' in cause))
      throw cause;
    const advice = 'give a folder on a readable and writable disk with --data-path';
    throw new RaftError('EIO', `cannot use ${dataPath}: ${cause.message}; ${advice}`, { cause });
  };
}
