import type { Key } from '../../../common/counters/operation.ts';
import type { Quota } from './quota.ts';
import type { Sequence } from './sequences/sequence.ts';

/** The parts of the replicated state that operations depend on, besides the tables. */
export type Environment = {
  readonly timeMs: number;
  /** See `AtomicState.format`. */
  readonly format: number;
  readonly requestWindowMs: number;
  readonly quota: Pick<Quota, 'keyBytesMax' | 'memoryBytes'>;
  readonly sequences: readonly Sequence[];
  /** Observes each `settle` that has the form of an unlock, even if its token holds nothing. */
  onUnlock?(database: number, token: Key): void;
};
