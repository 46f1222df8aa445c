import type { CallOptions, ClientUnaryCall, Metadata, ServiceError } from '@grpc/grpc-js';
import type { AtomicServiceClient } from '../../proto/gen/atomic/v1/atomic.ts';
import { POSITION_METADATA } from '../../proto/model/commit-position.ts';
import { failureOfCall, failureOfMismatch } from '../errors/failure.ts';
import type { LineageGuard } from '../routing/lineage-guard.ts';
import type { Failure } from '../routing/retry.ts';
import type { SeenPositions } from '../routing/seen-positions.ts';
import { callMetadata } from './call-metadata.ts';
import type { ConnectionPool } from './connection-pool.ts';

/** Starts a unary call of `atomic.v1.AtomicService`. */
export type UnaryMethod<Response> = (
  service: AtomicServiceClient,
  ...rest: [Metadata, CallOptions, (error: ServiceError | null, response: Response) => void]
) => ClientUnaryCall;

export type UnaryResult<Response> =
  | { readonly ok: true; readonly response: Response }
  | { readonly ok: false; readonly failure: Failure };

export type GroupAccess = {
  readonly group: string;
  readonly pool: ConnectionPool;
  readonly guard: LineageGuard;
  readonly positions: SeenPositions;
};

/** Makes one attempt of a call that changes no counter, and checks the server's lineage. */
export function callOnce<Response>(
  { group, pool, guard, positions }: GroupAccess,
  method: UnaryMethod<Response>,
  options: { readonly address: string; readonly timeoutMs: number; readonly signal?: AbortSignal },
): Promise<UnaryResult<Response>> {
  const { address, timeoutMs, signal } = options;
  return new Promise((resolve) => {
    const metadata = callMetadata(group, guard.seen);
    const seen = positions.textFor(guard.seen.lineage);
    if (seen !== undefined) metadata.set(POSITION_METADATA, seen);
    const deadline = Date.now() + timeoutMs;
    const call = method(pool.to(address).atomic, metadata, { deadline }, (error, response) => {
      signal?.removeEventListener('abort', cancel);
      const mismatch = checkOrigin(error?.metadata);
      if (mismatch !== undefined)
        resolve({ ok: false, failure: failureOfMismatch(mismatch.message) });
      else if (error === null) resolve({ ok: true, response });
      else resolve({ ok: false, failure: failureOfCall(error) });
    });
    const checkOrigin = guard.listen(call, address);
    call.on('metadata', (headers: Metadata) => {
      positions.record(headers.get(POSITION_METADATA)[0]?.toString());
    });
    const cancel = (): void => {
      call.cancel();
    };
    signal?.addEventListener('abort', cancel);
  });
}
