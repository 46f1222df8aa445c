import type { Metadata, StatusObject } from '@grpc/grpc-js';
import type { AtomicServiceCore } from '../service/service-core.ts';
import type { CallMetadata } from './origin.ts';

/** gRPC tells until when a caller waits, or for how many milliseconds. */
type TimedCall =
  | { getDeadline(): Date | number }
  /** Undefined: it does not say. */
  | { readonly timeoutMs: number | undefined };

/** What the counters' services use of a unary call, however it came. */
export type UnaryCall<Request> = TimedCall & {
  readonly request: Request;
  readonly metadata: CallMetadata;
  sendMetadata(metadata: Metadata): void;
};

/** Answers a unary call, once. */
export type Answer<Response> = (error: StatusObject | null, response?: Response) => void;

/** The deadline of a unary call on the core's clock; without one, the server's default. */
export function deadlineOf(call: TimedCall, core: AtomicServiceCore): number {
  const leftMs = timeLeftMs(call);
  return leftMs === undefined ? core.deadlineAfter(0) : core.clock.now() + leftMs;
}

function timeLeftMs(call: TimedCall): number | undefined {
  if ('timeoutMs' in call) return call.timeoutMs;
  const deadline = call.getDeadline();
  const at = typeof deadline === 'number' ? deadline : deadline.getTime();
  // It is wall-clock time; what is left of it counts on any clock.
  return Number.isFinite(at) ? at - Date.now() : undefined;
}
