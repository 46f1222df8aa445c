import type { ModeOptions } from './mode.ts';

/** The flags that set the length of a run. */
export type Timing = Readonly<Record<'rounds' | 'slotSeconds' | 'warmUpSeconds', number>>;

/**
 * The speed of a shared machine changes within seconds, so short slots give the best ratios. On two
 * slow cores, the comparison must take less than ten minutes, and all of `--record` half an hour.
 */
export const TIMINGS = {
  comparison: { rounds: 6, slotSeconds: 0.3, warmUpSeconds: 0.1 },
  clients: { rounds: 9, slotSeconds: 0.15, warmUpSeconds: 15 },
  throughput: { rounds: 33, slotSeconds: 0.3, warmUpSeconds: 0.1 },
  pauses: { rounds: 20, slotSeconds: 0.3, warmUpSeconds: 0.1 },
  latency: { rounds: 1, slotSeconds: 180, warmUpSeconds: 20 },
} as const satisfies Record<string, Timing>;
export type TimedMode = keyof typeof TIMINGS;

/** Returns the timing of a mode or a recorded part, with what the flags have changed. */
export function timingOf(
  mode: TimedMode,
  flags: Partial<Timing>,
): Pick<ModeOptions, 'rounds' | 'length'> {
  const { rounds, slotSeconds, warmUpSeconds } = { ...TIMINGS[mode], ...flags };
  const warmUpMs = Math.round(warmUpSeconds * 1_000);
  return { rounds, length: { warmUpMs, durationMs: Math.round(slotSeconds * 1_000) } };
}
