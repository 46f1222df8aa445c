import { setTimeout as pause } from 'node:timers/promises';
import { createPrng } from '../../../server/raft/core/prng.ts';
import type { OperatorProcess } from './operator-process.ts';

/** Minimum time between two kills. A random part of LIFE_RANGE_MS is added. */
const LIFE_MIN_MS = 500;
const LIFE_RANGE_MS = 4_000;

export type Kills = {
  /** Seed for the times of the kills. */
  readonly seed: number;
  readonly kills: number;
};

/** Runs `work` while the operator is repeatedly killed and immediately restarted. */
export async function withOperatorKills(
  operator: OperatorProcess,
  { seed, kills }: Kills,
  work: () => Promise<void>,
): Promise<void> {
  const prng = createPrng(seed);
  const killer = async (): Promise<void> => {
    for (let kill = 0; kill < kills; kill++) {
      await pause(LIFE_MIN_MS + prng.next() * LIFE_RANGE_MS);
      await operator.kill();
      operator.start();
    }
  };
  await Promise.all([work(), killer()]);
}
