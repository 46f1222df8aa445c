// The load of test/long/overload.test.ts.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Unary calls, each for a new key; see test/bench/peers/open.go. */
export type OpenPlan = {
  /** `add-with-id` has a request ID, and `batch` is a `Batch` of 128 adds. */
  readonly operation: 'add' | 'add-with-id' | 'batch';
  readonly durationMs: number;
  readonly deadlineMs: number;
  readonly connections: number;
  /** The JSON of a gRPC service config. Without one, no call is retried. */
  readonly serviceConfig?: string;
  readonly tlsPath?: string;
  /** `USER:PASSWORD`. */
  readonly login?: string;
  /** This many calls a second start on schedule, whether or not earlier ones have ended. */
  readonly perSecond?: number;
  /** The callers of a closed loop instead, which finds the capacity. */
  readonly inFlight?: number;
};

/** Numbers of calls by grpc-go's name of their status, such as `OK` or `ResourceExhausted`. */
export type CallsByCode = Readonly<Partial<Record<string, number>>>;

export type OpenOutcome = {
  readonly calls: number;
  readonly codes: CallsByCode;
  readonly successesPerSecond: number;
  /** By the second in which the call started. */
  readonly successesBySecond: readonly number[];
};

/** Returns the service config that the documents recommend to stock clients. */
export const serviceConfig = (): string =>
  readFileSync(join(import.meta.dirname, '../../../proto/service-config.json'), 'utf8');
