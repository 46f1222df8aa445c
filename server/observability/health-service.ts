import { status as grpcStatus } from '@grpc/grpc-js';
import {
  HealthCheckResponse_ServingStatus as ServingStatus,
  HealthService,
  type HealthCheckResponse,
  type HealthServer,
} from '../../proto/gen/health/v1/health.ts';
import type { GrpcPort } from '../ports/grpc/listener/grpc-port.ts';

type Status = 'SERVING' | 'NOT_SERVING';
type Watch = Parameters<HealthServer['watch']>[0];
type Service = { response: HealthCheckResponse; readonly watches: Set<Watch> };

/** The statuses that a port reports. */
export type Health<Name extends string> = {
  /** Also notifies the service's watchers, if the status changes. */
  setStatus(name: Name, status: Status): void;
};

/** Serves grpc.health.v1 on a port, for the services in `statuses`. */
export function addHealthService<Name extends string>(
  port: GrpcPort,
  statuses: Readonly<Record<Name, Status>>,
): Health<Name> {
  const services = new Map<string, Service>();
  for (const [name, status] of Object.entries<Status>(statuses)) {
    services.set(name, { response: { status: ServingStatus[status] }, watches: new Set() });
  }
  port.addService(HealthService, handlersOf(services));
  return {
    setStatus(name, status) {
      const service = services.get(name);
      if (service === undefined || service.response.status === ServingStatus[status]) return;
      service.response = { status: ServingStatus[status] };
      for (const watch of service.watches) watch.write(service.response);
    },
  };
}

function handlersOf(services: ReadonlyMap<string, Service>): HealthServer {
  return {
    check({ request }, respond) {
      const service = services.get(request.service);
      if (service !== undefined) respond(null, service.response);
      else respond({ code: grpcStatus.NOT_FOUND, details: 'unknown service; List names them all' });
    },
    list(_call, respond) {
      const entries = [...services].map(([name, { response }]) => [name, response] as const);
      respond(null, { statuses: Object.fromEntries(entries) });
    },
    watch(call) {
      const service = services.get(call.request.service);
      service?.watches.add(call);
      call.once('cancelled', () => service?.watches.delete(call));
      call.write(service?.response ?? { status: ServingStatus.SERVICE_UNKNOWN });
    },
  };
}
