import type {
  GetActivityResponse,
  MonitoringServiceServer,
} from '../../proto/gen/atomic/v1/monitoring.ts';
import { joinHostPort } from '../../common/model/host-port.ts';
import type { ServerOptions } from '../config/server-options.ts';
import type { ClockSkews } from '../atomic/clock-skews.ts';
import type { Availability } from '../atomic/forwarding/availability.ts';
import type { ForwardingRouter } from '../atomic/forwarding/router.ts';
import type { AtomicStateMachine } from '../atomic/state-machine.ts';
import type { ActivityLog } from './activity-log.ts';
import { clusterView, peersToQuery, type MemberResponse } from '../ports/http/cluster-view.ts';
import type { ServerMetrics, GroupMeasurements } from '../ports/http/metrics.ts';
import type { MonitoringSource } from '../ports/http/routes.ts';
import type { ClusterView } from '../ports/http/view.ts';
import { observePeer } from './peer-observer.ts';
import { peerFields, raftStat, type Node } from '../raft/index.ts';
import { status as grpcStatus } from '@grpc/grpc-js';
import { statusToWire } from '../raft/admin/node-status.ts';
import type { MemberChannels } from '../raft/transport/member-channels.ts';

/** Each takes up to two seconds, and the page waits for five. */
const QUERY_ROUNDS = 2;

/** The parts of a group that monitoring reads. */
type MonitoredGroup = {
  readonly group: string;
  readonly node: Pick<Node, 'status' | 'failure'>;
  readonly stateMachine: Pick<AtomicStateMachine, 'state' | 'appliedOperations'>;
  readonly service: Pick<GroupMeasurements, 'counts' | 'lockWaiters'>;
  readonly router: Pick<ForwardingRouter, 'stats'>;
  readonly availability: Pick<Availability, 'notReadyReason'>;
  readonly calls: GroupMeasurements['calls'];
  readonly activity: Pick<ActivityLog, 'samples'>;
  readonly clockSkews: Pick<ClockSkews, 'list'>;
};

/** The part of the running server that monitoring uses. */
export type Monitored = {
  readonly groups: readonly MonitoredGroup[];
  readonly options: ServerOptions;
  readonly version: string;
  readonly stopping: () => boolean;
};

/** Builds the data source of the HTTP port from this server's groups. */
export function monitoringSource(
  server: Monitored,
  members: MemberChannels,
  metrics: ServerMetrics,
): MonitoringSource {
  return {
    groups: () => server.groups.map(({ group }) => group),
    failure: () => failureOf(server),
    notReady: () => notReady(server),
    view: (group, samplesMax) => {
      const found = groupNamed(server, group);
      return found === undefined ? undefined : viewOf(server, found, { members, samplesMax });
    },
    raftStat: (group) => {
      const found = groupNamed(server, group);
      return found === undefined ? undefined : raftStat(group, found.node.status());
    },
    metrics: () => metrics.text(),
  };
}

/** Returns the current measurements of each group, for metrics. */
export function measurements(groups: readonly MonitoredGroup[]): readonly GroupMeasurements[] {
  return groups.map(({ group, node, stateMachine, service, router, calls, clockSkews }) => ({
    group,
    status: node.status(),
    routing: router.stats(),
    appliedOperations: stateMachine.appliedOperations,
    state: stateMachine.state,
    counts: service.counts,
    calls,
    lockWaiters: service.lockWaiters,
    clockSkews: clockSkews.list(),
  }));
}

/** Creates the handlers of atomic.v1.MonitoringService. */
export function monitoringService(server: Monitored): MonitoringServiceServer {
  return {
    getActivity: ({ request }, respond) => {
      const found = groupNamed(server, request.group);
      if (found === undefined) {
        const details = `there is no group ${request.group} on this server`;
        respond({ code: grpcStatus.NOT_FOUND, details });
        return;
      }
      respond(null, activityOf(server, found, request.samplesMax));
    },
  };
}

function groupNamed({ groups }: Monitored, name: string): MonitoredGroup | undefined {
  return groups.find(({ group }) => group === name);
}

/** Describes the first failed node, if there is one. */
export function failureOf({ groups }: Monitored): string | undefined {
  for (const { group, node } of groups) {
    const failure = node.failure();
    if (failure !== undefined) return `group ${group}: ${failure.error.message}`;
  }
  return undefined;
}

/**
 * Returns the reasons why this server is not ready, one per group, or an empty list if it is ready.
 */
export function notReady({ groups, stopping }: Monitored): readonly string[] {
  if (stopping()) return ['the server is stopping'];
  return groups.flatMap(({ group, availability }) => {
    const reason = availability.notReadyReason();
    return reason === undefined ? [] : [`group ${group}: ${reason}`];
  });
}

async function viewOf(
  server: Monitored,
  own: MonitoredGroup,
  how: { readonly members: MemberChannels; readonly samplesMax: number },
): Promise<ClusterView> {
  const { members, samplesMax } = how;
  const status = own.node.status();
  const nowMs = Date.now();
  const self = {
    status: statusToWire(status, server.version),
    activity: activityOf(server, own, samplesMax),
  };
  const responses = new Map<string, MemberResponse>([[status.peer, self]]);
  // The first responses may name members that this server does not know of.
  for (let round = 0; round < QUERY_ROUNDS; round++) {
    await Promise.all(
      peersToQuery(self.status, responses).map(async (peer) => {
        responses.set(peer, await observePeer(members, own.group, peer, samplesMax));
      }),
    );
  }
  const reasons = notReady(server);
  return clusterView({
    group: own.group,
    groups: server.groups.map(({ group }) => group),
    server: {
      peer: status.peer,
      version: server.version,
      pid: process.pid,
      ready: reasons.length === 0,
      reason: reasons.join('; '),
    },
    own: self.status,
    keyspaces: own.stateMachine.state.keyspaces.summaries(),
    responses,
    nowMs,
  });
}

function activityOf(
  { options, version }: Monitored,
  { stateMachine, activity }: MonitoredGroup,
  samplesMax: number,
): GetActivityResponse {
  const { keys, keyBytes } = stateMachine.state.usage();
  return {
    version,
    uptimeMs: Math.round(process.uptime() * 1_000),
    memoryBytes: process.memoryUsage.rss(),
    httpAddress: statusPageAddress(options),
    appliedOperations: stateMachine.appliedOperations,
    counters: keys,
    keyBytes,
    memoryBudgetBytes: stateMachine.state.settings?.memoryBudgetBytes ?? 0,
    samples: activity.samples(samplesMax),
  };
}

/** Returns `host:port` at which a browser reaches the status page; empty if it is disabled. */
function statusPageAddress({ httpAddress, httpPort, peer }: ServerOptions): string {
  if (httpPort === 0) return '';
  const host = ['::', '0.0.0.0'].includes(httpAddress) ? peerFields(peer).host : httpAddress;
  return joinHostPort(host, httpPort);
}
