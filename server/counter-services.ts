import { MaintenanceServiceService } from '../proto/gen/atomic/v1/atomic.ts';
import { AtomicServiceService as BraftServiceService } from '../proto/gen/example/atomic.ts';
import type { AdminRelay } from './admin-relay.ts';
import { createBraftService } from './ports/grpc/counters/braft.ts';
import { ServedGroups } from './ports/grpc/counters/groups.ts';
import { createMaintenanceService } from './ports/grpc/counters/maintenance.ts';
import { createAtomicCalls, createAtomicStreams } from './ports/grpc/counters/service.ts';
import { ATOMIC_SERVICE } from './ports/grpc/counters/definition.ts';
import type { GroupServer } from './group-server.ts';
import type { GrpcPort } from './ports/grpc/listener/grpc-port.ts';
import { METHOD_RULES } from './ports/grpc/listener/method-rules.ts';
import { grpcErrorOf } from './raft/transport/grpc-status.ts';

/** Registers atomic.v1.AtomicService, braft's example service and the maintenance service. */
export function addCounterServices(
  port: GrpcPort,
  groups: readonly GroupServer[],
  { relay, messageBytesMax }: { readonly relay: AdminRelay; readonly messageBytesMax: number },
): void {
  const served = groups.map(({ group, service, router, origin, leadershipTransfer }) => {
    const heardMember = (): void => {
      leadershipTransfer.heardFollower();
    };
    const senderOf = (keyspace: string) => router.senderOf(keyspace);
    return [group, { core: service, senderOf, origin, heardMember }] as const;
  });
  addServedGroups(port, new ServedGroups(new Map(served)), messageBytesMax);
  const maintained = new Map(groups.map((group) => [group.group, group]));
  const maintenance = relay.wrap(
    MaintenanceServiceService,
    createMaintenanceService(maintained, grpcErrorOf),
  );
  port.addService(MaintenanceServiceService, maintenance, METHOD_RULES.maintenance);
}

/** Registers the services that act in a keyspace. */
export function addServedGroups(
  port: GrpcPort,
  groups: ServedGroups,
  messageBytesMax: number,
): void {
  const rules = METHOD_RULES.counters(messageBytesMax);
  port.addUnaryCalls(ATOMIC_SERVICE, createAtomicCalls(groups), rules);
  port.addService(ATOMIC_SERVICE, createAtomicStreams(groups), rules);
  port.addUnaryCalls(BraftServiceService, createBraftService(groups), METHOD_RULES.braft);
}
