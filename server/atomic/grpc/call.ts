import type { Metadata, StatusObject } from '@grpc/grpc-js';
import type { AtomicServiceCore } from '../service/service-core.ts';
import type { CallMetadata } from './origin.ts';

/** A call's time limit, as an absolute deadline or as a timeout in milliseconds. */
type TimedCall =
  | { getDeadline(): Date | number }
  /** `timeoutMs` is undefined if the client set no timeout. */
  | { readonly timeoutMs: number | undefined };

/** The part of a unary call that the counter services use. */
export type UnaryCall<Request> = TimedCall & {
  readonly request: Request;
  readonly metadata: CallMetadata;
  sendMetadata(metadata: Metadata): void;
};

/** Sends the response of a unary call. Must be called exactly once. */
export type Respond<Response> = (error: StatusObject | null, response?: Response) => void;

/**
 * Returns the deadline of a unary call on the core's clock, or the server's default if it has none.
 */
export function deadlineOf(call: TimedCall, core: AtomicServiceCore): number {
  const leftMs = timeLeftMs(call);
  return leftMs === undefined ? core.deadlineAfter(0) : core.clock.now() + leftMs;
}

function timeLeftMs(call: TimedCall): number | undefined {
  if ('timeoutMs' in call) return call.timeoutMs;
  const deadline = call.getDeadline();
  const at = typeof deadline === 'number' ? deadline : deadline.getTime();
  // The deadline is wall-clock time, so convert it to a duration, which is valid on any clock.
  return Number.isFinite(at) ? at - Date.now() : undefined;
}
