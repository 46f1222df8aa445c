// What the callers of tls-callers.ts share, whether they run in its pod or in the test.
import { setTimeout as pause } from 'node:timers/promises';
import type { Hold } from '../../faults/packages/lock-holds.ts';

export type Outcome = {
  /** The number that an add has got. */
  readonly value?: number;
  /** The fencing number of the lock that `lockHolder` keeps. */
  readonly fence?: number;
  /** The grants of the lock `TURNS_LOCK`, with the times of `machineTimeMs`. */
  readonly holds?: readonly Hold[];
  /** The certificate that the Redis port has presented. */
  readonly shown?: { readonly serialNumber: string; readonly issuer: string } | undefined;
};

export type Call = Outcome & {
  readonly caller: string;
  readonly durationMs: number;
  readonly error?: string;
};

/** The lock for which the clients of all languages compete. */
export const TURNS_LOCK = 'turns';

/** Returns the time of a clock that all processes of this machine share, including its pods. */
export function machineTimeMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Makes one call, and returns its failure in `error`. */
export async function timedCall(caller: string, send: () => Promise<Outcome>): Promise<Call> {
  const startMs = Date.now();
  const outcome = await send().catch((error: unknown) => ({
    error: `${new Date().toISOString()} ${caller}: ${String(error)}`,
  }));
  return { caller, durationMs: Date.now() - startMs, ...outcome };
}

/** Repeats a call with a pause of `paceMs`, until `signal` is aborted. The last call still ends. */
export async function repeatCall(
  caller: string,
  send: () => Promise<Outcome>,
  { paceMs, signal }: { readonly paceMs: number; readonly signal: AbortSignal },
  record: (call: Call) => void,
): Promise<void> {
  while (!signal.aborted) {
    record(await timedCall(caller, send));
    await pause(paceMs);
  }
}
