// Converts between milliseconds and google.protobuf.Duration.
import type { Duration } from '../../proto/gen/google/protobuf/duration.ts';

const NANOS_PER_MS = 1_000_000;

export function durationOf(ms: number | undefined): Duration | undefined {
  if (ms === undefined) return undefined;
  return { seconds: BigInt(Math.floor(ms / 1_000)), nanos: (ms % 1_000) * NANOS_PER_MS };
}

/** Rounds a duration up to whole milliseconds. An absent duration is 0. */
export function millisecondsOf({ seconds, nanos }: Duration = { seconds: 0n, nanos: 0 }): number {
  return Number(seconds) * 1_000 + Math.ceil(nanos / NANOS_PER_MS);
}
