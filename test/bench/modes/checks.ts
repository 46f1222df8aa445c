import { serverOfCommit } from '../../support/baseline-build.ts';
import { ratioOf, resultOf } from '../report/results.ts';
import { table } from '../report/table.ts';
import { failuresOf, measureSlot, type Slot } from '../systems/slot.ts';
import type { ModeOptions, Outcome } from './mode.ts';
import { COLD_WARM_UPS, LOAD, PORTS_PER_GROUP, startWithCounters } from './scale.ts';
import { orderIn } from './turns.ts';

/** The last commit whose server neither recomputes its state hash nor scrubs its disk. */
const UNCHECKED_COMMIT = '5295ccfe2b86a2d9cbfec1cf58e697b43470bd42';

/**
 * Measures the cost of the integrity checks: applies the same load in turn to this build and to
 * one without them, both with default flags. The self-check runs once a minute, so the slots of
 * each build should add up to a few minutes.
 */
export async function measureChecks(
  options: ModeOptions & { readonly counters: number },
): Promise<Outcome> {
  const { counters, rounds, length, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const start = async (build: string, server: { program?: string; firstPort?: number }) => {
    const target = await startWithCounters(running, { ...options, ...server }, counters);
    await target.load({ ...LOAD, durationMs: COLD_WARM_UPS * length.warmUpMs });
    const slots: Slot[] = [];
    return { build, target, slots };
  };
  const unchecked = await start('without checks', {
    program: await serverOfCommit(UNCHECKED_COMMIT),
    firstPort: options.firstPort + PORTS_PER_GROUP,
  });
  const groups = [unchecked, await start('this build', {})];
  for (let round = 1; round <= rounds && !stop.aborted; round++) {
    for (const { build, target, slots } of orderIn(round, groups)) {
      const slot = await measureSlot(target, LOAD, length);
      slots.push(slot);
      print(`round ${round} of ${rounds}: ${build}: ${slot.opsPerSecond}/s`);
    }
  }
  const builds = groups.map(({ build, slots }) => ({
    ...resultOf(LOAD, slots),
    build,
    ratio: totalRate(slots) / totalRate(unchecked.slots),
    medianRatio: ratioOf(slots, unchecked.slots, ({ opsPerSecond }) => opsPerSecond),
  }));
  const head = ['build', 'ops/s', 'ratio of means', 'median ratio', 'p99 us', 'CPU us/op'];
  const rows = builds.map((one) => [
    one.build,
    one.opsPerSecond,
    one.ratio.toFixed(3),
    one.medianRatio.toFixed(3),
    one.p99Us,
    one.cpuUsPerOp.all,
  ]);
  return { table: table([head, ...rows]), data: { builds }, failures: failuresOf(builds) };
}

/** A median alone would hide work that occurs in only a few slots. */
function totalRate(slots: readonly Slot[]): number {
  return slots.reduce((sum, { opsPerSecond }) => sum + opsPerSecond, 0);
}
