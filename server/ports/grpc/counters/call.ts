import type { ServerUnaryCall } from '@grpc/grpc-js';
import { wordsOf } from '../../../../common/counters/operations/table.ts';
import type { Failure } from '../../../../common/counters/failure.ts';
import type { Call, CounterService } from '../../../../common/counters/service.ts';
import type { CallMetadata } from '../../../../common/grpc/call-metadata.ts';
import type { CommitPosition } from '../../../../common/model/commit-position.ts';
import { checkKey } from '../../../../common/counters/validation.ts';
import type { AtomicServiceCore } from '../../../atomic/service/service-core.ts';
import type { Identity } from '../../access/identity.ts';
import type { CallReport, SingleCall } from '../../calls/call-report.ts';

/** What the handlers use of a unary call of grpc-js, and the fields that the listener adds. */
export type UnaryCall<Request> = Pick<
  ServerUnaryCall<Request, unknown>,
  'request' | 'cancelled' | 'getDeadline' | 'getPath' | 'sendMetadata'
> & {
  readonly metadata: CallMetadata;
  once(event: 'cancelled', listener: () => void): unknown;
  /** The listener sets it for each method that uses a keyspace. */
  readonly identity?: Identity | undefined;
  /** The caller's IP address. */
  readonly host?: string | undefined;
  /** See `ServedCall`. The caller's timeout has been running for this long. */
  readonly unreadMs?: number | undefined;
  /** Runs code of this call in a later callback. An exception then ends only this call. */
  readonly guard?: ((code: () => void) => void) | undefined;
};

/** Ends a unary call. `failed` or the result of `succeededWith` must be called, exactly once. */
export type Reply<Response> = Pick<Call<Response>, 'seen' | 'failed'> & {
  /** Returns the `succeeded` callback of a service call. `convert` can still fail the call. */
  readonly succeededWith: <Result>(
    convert: (result: Result, at: number) => Response | Failure,
  ) => (result: Result, position?: CommitPosition, at?: number) => void;
  /** Runs code of this call in a later callback. An exception then ends only this call. */
  readonly guard: (code: () => void) => void;
  readonly report: CallReport;
  /** Returns a further report, for one of several calls in a message. */
  readonly startReport: () => CallReport;
};

/** What a method of atomic.v1.AtomicService gets with its request. */
export type MethodCall<Response> = Reply<Response> & {
  readonly core: AtomicServiceCore;
  /** On the core's clock. */
  readonly deadline: number;
  readonly ended: () => AbortSignal;
  /** The caller's service without reports, for a method that reports each of its calls. */
  readonly permitted: CounterService;
};

/**
 * Returns the deadline of a unary call on the core's clock, or the server's default if it has none.
 */
export function deadlineOf(call: UnaryCall<unknown>, core: AtomicServiceCore): number {
  const timeoutMs = Math.max(0, Number(call.getDeadline()) - Date.now());
  const deadline = timeoutMs === Infinity ? core.deadlineAfter(0) : core.clock.now() + timeoutMs;
  return deadline - (call.unreadMs ?? 0);
}

/** By the path of a served method. In an overload, computing them is a tenth of a rejection's cost. */
const operations = new Map<string, string>();

/** Describes a call of a served method that has failed before its operations were known. */
export function singleCallOf(path: string, request: object = {}): SingleCall {
  const operation =
    operations.get(path) ?? wordsOf(path.slice(path.lastIndexOf('/') + 1), '_').replace(/^_/, '');
  operations.set(path, operation);
  const name = 'name' in request && typeof request.name === 'string' ? request.name : '';
  return { operation, key: checkKey(name) === undefined ? name : '' };
}

/** Returns a signal that aborts when the call has ended. grpc-js emits `cancelled` after a status too. */
export function endOf(call: UnaryCall<unknown>): AbortSignal {
  const controller = new AbortController();
  call.once('cancelled', () => {
    controller.abort('ended');
  });
  return controller.signal;
}
