import { MaintenanceServiceService } from '../../proto/gen/atomic/v1/atomic.ts';
import { AtomicServiceService as BraftServiceService } from '../../proto/gen/example/atomic.ts';
import type { AdminRelay } from '../ports/grpc/admin-relay.ts';
import { createBraftService } from '../ports/grpc/counters/braft.ts';
import { ServedGroups } from '../ports/grpc/counters/groups.ts';
import { createMaintenanceService } from '../ports/grpc/counters/maintenance.ts';
import { createAtomicService } from '../ports/grpc/counters/service.ts';
import { ATOMIC_SERVICE } from '../ports/grpc/counters/definition.ts';
import type { GroupServer } from './group-server.ts';
import type { GrpcPort } from '../ports/grpc/listener/grpc-port.ts';
import { METHOD_RULES } from '../ports/grpc/listener/method-rules.ts';
import { grpcErrorOf } from '../raft/transport/grpc-status.ts';
import { GROUP_METADATA, MEMBER_METADATA } from '../../common/grpc/call-metadata.ts';
import { SECRET_METADATA } from '../../common/security/secret-file.ts';
import { credentialsOfHeader } from '../ports/access/credentials.ts';
import { KeyspaceGuard } from '../ports/access/keyspace-guard.ts';
import type { Users } from '../ports/access/users.ts';
import { CallReport } from '../ports/calls/call-report.ts';
import type { ErrorKind } from '../ports/calls/error-kind.ts';
import { reportRefusedLogin } from '../ports/calls/refused-login.ts';
import { singleCallOf } from '../ports/grpc/counters/call.ts';
import type { ServedCall } from '../ports/grpc/listener/served-call.ts';

/** Registers atomic.v1.AtomicService, braft's example service and the maintenance service. */
export function addCounterServices(
  port: GrpcPort,
  groups: readonly GroupServer[],
  {
    relay,
    users,
    messageBytesMax,
  }: { readonly relay: AdminRelay; readonly users: Users; readonly messageBytesMax: number },
): void {
  const served = groups.map((each) => {
    const { group, service, router, origin, calls, leadershipTransfer, stateMachine } = each;
    const heardMember = (): void => {
      leadershipTransfer.heardFollower();
    };
    const senderOf = (keyspace: string) => router.senderOf(keyspace);
    const keyspaces = new KeyspaceGuard(users, {
      local: () => stateMachine.state.keyspaces.summaries(),
      confirmed: () => service.listKeyspaces(),
    });
    return [group, { core: service, senderOf, origin, calls, heardMember, keyspaces }] as const;
  });
  addServedGroups(port, new ServedGroups(new Map(served)), messageBytesMax);
  const maintained = new Map(groups.map((group) => [group.group, group]));
  const maintenance = relay.wrap(
    MaintenanceServiceService,
    createMaintenanceService(maintained, grpcErrorOf, users),
  );
  port.addService(MaintenanceServiceService, maintenance, METHOD_RULES.maintenance);
}

/** Returns the group that a call names, or the first if it names none. */
export function groupOfCall(
  groups: readonly GroupServer[],
  { headers }: Pick<ServedCall, 'headers'>,
): GroupServer | undefined {
  return groups.find(({ group }) => group === (headers[GROUP_METADATA] ?? group));
}

/** Reports a client's call that the port has rejected before any service saw it. */
export function reportRejection(
  groups: readonly GroupServer[],
  users: Users,
  { identity, headers, host, path }: ServedCall,
  kind: ErrorKind,
): void {
  const found = groupOfCall(groups, { headers });
  if (found === undefined || headers[MEMBER_METADATA] !== undefined) return;
  const { calls, service } = found;
  const call = singleCallOf(path);
  if (identity !== undefined) {
    new CallReport({ calls, clock: service.clock }, identity, host).endWith(call, kind);
  } else if (kind === 'unauthenticated') {
    const credentials = credentialsOfHeader(headers.authorization ?? '');
    reportRefusedLogin(calls, {
      named: credentials && users.namedBy(credentials),
      hasCredentials: (headers.authorization ?? headers[SECRET_METADATA]) !== undefined,
      operation: call.operation,
      address: host,
    });
  }
}

/** Registers the services that act in a keyspace. */
export function addServedGroups(
  port: GrpcPort,
  groups: ServedGroups,
  messageBytesMax: number,
): void {
  const rules = METHOD_RULES.counters(messageBytesMax);
  port.addService(ATOMIC_SERVICE, createAtomicService(groups), rules);
  port.addService(BraftServiceService, createBraftService(groups), METHOD_RULES.braft);
}
