import type {
  sendUnaryData,
  ServiceDefinition,
  StatusObject,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';

type StreamingCall = { emit(event: 'error', error: StatusObject): boolean };

/** Returns handlers that reject every call of a service with the same status. */
export function rejectingService(
  definition: ServiceDefinition,
  rejection: StatusObject,
): UntypedServiceImplementation {
  const unary = (_call: unknown, done: sendUnaryData<unknown>): void => {
    done(rejection);
  };
  const streaming = (call: StreamingCall): void => {
    call.emit('error', rejection);
  };
  return Object.fromEntries(
    Object.entries(definition).map(([name, { responseStream }]) => [
      name,
      responseStream ? streaming : unary,
    ]),
  );
}
