import type { Spread } from '../report/spread.ts';
import type { Target } from '../systems/target.ts';
import type { ModeOptions } from './mode.ts';

/**
 * Reverses the order in even rounds, so that one item's cleanup work does not always affect the
 * same successor.
 */
export function orderIn<Item>(round: number, items: readonly Item[]): readonly Item[] {
  return round % 2 === 1 ? items : items.toReversed();
}

/**
 * Measures each target in turn, `times` times, so that a slow period of the machine affects all of
 * them.
 */
export async function alternately(
  targets: readonly Target[],
  { times, stop }: Pick<ModeOptions, 'stop'> & { readonly times: number },
  take: (target: Target, turn: string) => Promise<number>,
): Promise<readonly Spread[]> {
  const spreads = targets.map((target) => ({ target, values: [] as number[] }));
  for (let time = 1; time <= times; time++) {
    for (const { target, values } of spreads) {
      if (stop.aborted) break;
      values.push(await take(target, `${String(time)} of ${String(times)}: ${target.system}`));
    }
  }
  return spreads.map(({ target: { system }, values }) => ({ system, values }));
}
