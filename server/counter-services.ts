import { MaintenanceServiceService } from '../proto/gen/atomic/v1/atomic.ts';
import { AtomicServiceService as BraftServiceService } from '../proto/gen/example/atomic.ts';
import type { AdminRelay } from './admin-relay.ts';
import { createBraftService } from './atomic/grpc/braft.ts';
import { ServedGroups } from './atomic/grpc/groups.ts';
import { createMaintenanceService } from './atomic/grpc/maintenance.ts';
import { createAtomicCalls, createAtomicStreams } from './atomic/grpc/service.ts';
import { ATOMIC_SERVICE } from './atomic/grpc/definition.ts';
import type { GroupServer } from './group-server.ts';
import type { GrpcPort } from './grpc/grpc-port.ts';
import { REQUIRED_ROLE } from './grpc/service-roles.ts';

/** Registers atomic.v1.AtomicService, braft's example service and the maintenance service. */
export function addCounterServices(
  port: GrpcPort,
  groups: readonly GroupServer[],
  relay: AdminRelay,
): void {
  const served = groups.map(
    ({ group, service, router }) => [group, { core: service, service: router }] as const,
  );
  addServedGroups(port, new ServedGroups(new Map(served)));
  const maintained = new Map(groups.map((group) => [group.group, group]));
  const maintenance = relay.wrap(MaintenanceServiceService, createMaintenanceService(maintained));
  port.addService(MaintenanceServiceService, maintenance, REQUIRED_ROLE.maintenance);
}

/** Registers the services that any client may call. */
export function addServedGroups(port: GrpcPort, groups: ServedGroups): void {
  const calls = createAtomicCalls(groups);
  const streams = createAtomicStreams(groups);
  port.addService(ATOMIC_SERVICE, { ...calls, ...streams });
  port.addUnaryCalls(ATOMIC_SERVICE, calls);
  const braft = createBraftService(groups);
  port.addService(BraftServiceService, braft);
  port.addUnaryCalls(BraftServiceService, braft);
}
