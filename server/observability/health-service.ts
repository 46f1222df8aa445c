import type { Server, ServerWritableStream } from '@grpc/grpc-js';
import { HealthImplementation, type ServingStatusMap } from 'grpc-health-check';
import type { GrpcPort } from '../ports/grpc/listener/grpc-port.ts';

type WatchCall = ServerWritableStream<{ service: string }, unknown>;

/** Watches of all unknown services share this name, which bounds the number of watched names. */
const UNKNOWN_SERVICE = 'unknown';

/** Serves grpc.health.v1 on a port, for the services in `statuses`. Returns what sets their status. */
export function addHealthService(port: GrpcPort, statuses: ServingStatusMap): HealthImplementation {
  const health = new HealthImplementation(statuses);
  const addService: Server['addService'] = (definition, { watch, ...handlers }) => {
    const watchKnown = (call: WatchCall): void => {
      if (!Object.hasOwn(statuses, call.request.service)) call.request.service = UNKNOWN_SERVICE;
      if (watch !== undefined) Reflect.apply(watch, undefined, [call]);
    };
    port.addService(definition, { ...handlers, watch: watchKnown });
  };
  health.addToServer({ addService });
  return health;
}
