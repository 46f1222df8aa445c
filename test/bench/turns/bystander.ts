import { setTimeout as pause } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { AddRequest, AtomicServiceService } from '../../../proto/gen/atomic/v1/atomic.ts';
import { GrpcCaller } from '../../support/network/grpc-caller.ts';
import type { ServerProcess } from '../../support/processes/cluster-process.ts';
import { headersOf } from './grpc-sender.ts';

export const BYSTANDER = 'bystander';

const INTERVAL_MS = 5;
const { path, requestSerialize } = AtomicServiceService.add;
const REQUEST = requestSerialize(AddRequest.create({ name: 'calls', delta: 1n }));
const OVERLOADED: number = status.RESOURCE_EXHAUSTED;

/** Calls that were rejected with the retryable RESOURCE_EXHAUSTED, and those that failed otherwise. */
export type BystanderCalls = { overloaded: number; failed: number };

/** Runs `work` while a user of another keyspace writes at `server`, one call at a time. */
export async function besideBystander<Result>(
  server: ServerProcess,
  work: () => Promise<Result>,
  timeoutMs = 1_000,
): Promise<BystanderCalls & { readonly result: Result }> {
  using connection = new GrpcCaller(server);
  const calls: BystanderCalls = { overloaded: 0, failed: 0 };
  const headers = { ...headersOf(BYSTANDER), 'grpc-timeout': `${timeoutMs}m` };
  const done = new AbortController();
  const call = async (): Promise<void> => {
    const { code } = await connection.call(path, REQUEST, headers).catch(() => ({ code: NaN }));
    if (code === OVERLOADED) calls.overloaded++;
    else if (code !== 0) calls.failed++;
  };
  const keepCalling = async (): Promise<void> => {
    const { signal } = done;
    while (await pause(INTERVAL_MS, true, { signal }).catch(() => false)) await call();
  };
  const working = work().finally(() => {
    done.abort();
  });
  const [result] = await Promise.all([working, keepCalling()]);
  return { ...calls, result };
}
