import { MaintenanceServiceService } from '../../proto/gen/atomic/v1/atomic.ts';
import { MonitoringServiceService } from '../../proto/gen/atomic/v1/monitoring.ts';
import { AtomicServiceService as BraftServiceService } from '../../proto/gen/example/atomic.ts';
import {
  CliServiceService,
  type GetReplicaRequest,
  type JoinFreshRequest,
} from '../../proto/gen/raft/v1/cli.ts';
import { grpcErrorOf as counterErrorOf } from '../../common/grpc/failure.ts';
import { notProposed } from '../../common/counters/failure.ts';
import { ATOMIC_SERVICE } from '../ports/grpc/counters/definition.ts';
import type { ServerOptions } from '../config/server-options.ts';
import { requestFreshStart } from '../data-dir/fresh-start.ts';
import { HealthPort } from '../observability/health-port.ts';
import { addHealthService } from '../observability/health-service.ts';
import { openHttpPort } from '../ports/http/http-port.ts';
import { plain, type HttpRoutes, type MonitoringHttpServer } from '../ports/http/http-server.ts';
import { inspectDirectory, type InspectedDirectory } from '../data-dir/inspect-disk.ts';
import { Incarnation, RaftError, systemClock, type Logger } from '../raft/index.ts';
import { checkMayLeave, guardedBy } from '../raft/admin/cli-service.ts';
import { GrpcPort } from '../ports/grpc/listener/grpc-port.ts';
import { REPLACE_MEMBER } from '../raft/storage/storage-error.ts';
import { grpcErrorOf } from '../raft/transport/grpc-status.ts';
import { rejectingService } from '../ports/grpc/listener/rejecting-service.ts';
import { RAFT_SERVICE } from '../raft/transport/raft-service.ts';
import { openSecret } from '../config/secrets.ts';
import { CallerMemory } from '../ports/resources/caller-memory.ts';
import { METHOD_RULES } from '../ports/grpc/listener/method-rules.ts';
import { serverTls, type OpenTls } from '../config/tls.ts';

/**
 * Runs in place of a server that cannot start from its disk. It is live but never ready, and serves
 * only GetReplica, which reports the disk's contents, and JoinFresh, which has them quarantined.
 * All other calls fail with the startup error.
 */
export class InspectServer {
  /** Never resolves, because no node is running. */
  readonly failed = Promise.withResolvers<string>().promise;
  /** Resolves with the reason when an admin call has requested a graceful stop. */
  readonly stopRequested: Promise<string>;
  readonly #options: ServerOptions;
  readonly #groups: ReadonlyMap<string, InspectedDirectory>;
  readonly #memory = new CallerMemory();
  readonly #port: GrpcPort;
  readonly #tls: OpenTls | undefined;
  readonly #logger: Logger;
  readonly #requestStop: (reason: string) => void;
  #healthPort: HealthPort | undefined;
  #http: MonitoringHttpServer | undefined;

  private constructor(
    options: ServerOptions,
    groups: ReadonlyMap<string, InspectedDirectory>,
    logger: Logger,
  ) {
    this.#options = options;
    this.#groups = groups;
    this.#logger = logger;
    const tls = serverTls(options.tls, logger);
    this.#tls = tls;
    const secret = openSecret(options, logger);
    const limits = { connectionsMax: options.connectionsMax };
    const memory = this.#memory;
    this.#port = new GrpcPort({ clock: systemClock, logger, limits, tls, secret, memory });
    const stop = Promise.withResolvers<string>();
    this.stopRequested = stop.promise;
    this.#requestStop = stop.resolve;
  }

  /**
   * Reads the disk and opens the ports of a server that failed to start with `cause`. Closes
   * everything if it fails.
   *
   * @throws RaftError, or UsageError for an invalid secret or certificate.
   */
  static async start(
    options: ServerOptions,
    { logger, cause }: { readonly logger: Logger; readonly cause: RaftError },
  ): Promise<InspectServer> {
    const groups = await inspectGroups(options, cause.message);
    const server = new InspectServer(options, groups, logger);
    try {
      await server.#open(cause);
      return server;
    } catch (error) {
      await server.stop(0);
      throw error;
    }
  }

  async stop(graceMs: number): Promise<void> {
    this.#tls?.identity[Symbol.dispose]();
    await this.#port.close(graceMs);
    await this.#http?.close();
    await this.#healthPort?.close();
  }

  async #open(cause: RaftError): Promise<void> {
    const { listenAddress, port } = this.#options;
    const deps = { logger: this.#logger, memory: this.#memory };
    this.#addServices(cause);
    this.#healthPort = await HealthPort.open(this.#options, this.#memory);
    await this.#port.listen(listenAddress, port);
    this.#http = await openHttpPort(this.#options, routesOf(cause.message), deps);
    // Pass the startup probe; otherwise the kubelet would eventually kill the process.
    this.#healthPort?.started();
    const advice = `fix the cause and restart the server; or, ${REPLACE_MEMBER}`;
    this.#logger.error(
      `the disk cannot be used, so the server only reports its contents: ${advice}`,
      {
        reason: cause.message,
      },
    );
  }

  #addServices(cause: RaftError): void {
    const rejection = grpcErrorOf(cause);
    const { message } = cause;
    const counterRejection = counterErrorOf(
      notProposed({ code: 'unavailable', reason: 'EIO', message }),
    );
    const { disableCli: disabled } = this.#options;
    const guarded = guardedBy({ disabled, logger: this.#logger });
    const raft = rejectingService(RAFT_SERVICE, rejection);
    this.#port.addService(RAFT_SERVICE, raft, METHOD_RULES.raft);
    const admin = {
      ...rejectingService(CliServiceService, rejection),
      getReplica: guarded(({ groupId }: GetReplicaRequest) => this.#find(groupId).replica),
      joinFresh: guarded((request: JoinFreshRequest) => this.#joinFresh(request)),
    };
    this.#port.addService(CliServiceService, admin, METHOD_RULES.cli);
    const counters = rejectingService(ATOMIC_SERVICE, counterRejection);
    const rules = METHOD_RULES.counters(this.#options.messageBytesMax);
    // This server knows no users, and their clients must get an error that they retry elsewhere.
    this.#port.addService(ATOMIC_SERVICE, counters, (name) => ({
      ...rules(name),
      usesKeyspace: false,
    }));
    this.#port.addService(
      BraftServiceService,
      rejectingService(BraftServiceService, counterRejection),
    );
    const maintenance = rejectingService(MaintenanceServiceService, counterRejection);
    this.#port.addService(MaintenanceServiceService, maintenance, METHOD_RULES.maintenance);
    const monitoring = rejectingService(MonitoringServiceService, rejection);
    this.#port.addService(MonitoringServiceService, monitoring, METHOD_RULES.monitoring);
    addHealthService(this.#port, { '': 'NOT_SERVING' });
  }

  async #joinFresh(request: JoinFreshRequest): Promise<object> {
    const { groupId, oldIncarnation } = request;
    checkMayLeave(this.#find(groupId).status, request);
    await requestFreshStart(this.#options, groupId, Incarnation(oldIncarnation));
    this.#requestStop(
      `an administrator requested that group ${groupId} restart with an empty disk`,
    );
    return {};
  }

  #find(group: string): InspectedDirectory {
    const found = this.#groups.get(group);
    if (found !== undefined) return found;
    throw new RaftError('ENOENT', `no node of group "${group}" on this server`);
  }
}

/**
 * Inspects each group's directory. If no corruption is found, reports `reason` as the corruption.
 */
async function inspectGroups(
  { groups, peer }: ServerOptions,
  reason: string,
): Promise<ReadonlyMap<string, InspectedDirectory>> {
  const inspected = await Promise.all(groups.map(({ dataPath }) => inspectDirectory(dataPath)));
  const isExplained = inspected.some(({ replica }) => replica.corruption !== '');
  return new Map(
    groups.map(({ name }, at) => {
      const found = inspected[at];
      if (found === undefined) throw new RangeError(`no inspection result for group ${name}`);
      const corruption = isExplained ? found.replica.corruption : reason;
      return [name, { ...found, replica: { ...found.replica, peerId: peer, corruption } }];
    }),
  );
}

/** Serves /healthz normally and responds to every other path with 503 and `reason`. */
function routesOf(reason: string): HttpRoutes {
  return ({ path }) => (path === '/healthz' ? plain(200, 'ok\n') : plain(503, `${reason}\n`));
}
