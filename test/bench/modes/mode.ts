import type { SlotLength } from '../systems/target.ts';

/** Options common to all measurement modes. */
export type ModeOptions = {
  readonly stop: AbortSignal;
  readonly print: (line: string) => void;
  /** Warm-up and measured duration of one slot. */
  readonly length: SlotLength;
  /** Number of slots of each kind. */
  readonly rounds: number;
};

/** Result of a measurement. */
export type Outcome<Data = Readonly<Record<string, unknown>>> = {
  /** Human-readable result in Markdown. */
  readonly table: string;
  /** Machine-readable result. */
  readonly data: Data;
  /** The number of failed calls, wrong results and regressions. Any of them fails the run. */
  readonly failures: number;
};
