import { setTimeout as pause } from 'node:timers/promises';
import { spreadTable, type Spread } from '../report/spread.ts';
import type { Target } from '../systems/target.ts';
import { startTargets, type ModeOptions, type Outcome } from './mode.ts';
import { inTurns } from './turns.ts';

/** The Go client makes another call after so long; ours notices by itself that a leader is gone. */
const TRY_MS = 50;
/** The leader is stopped somewhere within a second, and there is time for a second election. */
const QUIET_MS = 250;
const SPREAD_MS = 1_000;
const WATCHED_MS = 4_500;
/** An outage of this length had not ended when the watch did. */
const ENDLESS_MS = WATCHED_MS - QUIET_MS - SPREAD_MS;

export type FailoverOptions = ModeOptions & {
  readonly times: number;
  /** SIGKILL is a crash; SIGTERM lets the leader hand over. */
  readonly signal: 'SIGKILL' | 'SIGTERM';
};

/**
 * Stops leaders, each group's in its turn, at a random moment, and measures the gap that a client sees
 * which goes on writing. The election timeout is 1000 ms everywhere, as is etcd's default.
 */
export async function measureFailover(
  options: FailoverOptions,
): Promise<Outcome<{ signal: string; outagesMs: readonly Spread[] }>> {
  const { times, signal, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const targets = await startTargets(running, options);
  let endless = 0;
  const spreads = await inTurns(targets, { times, stop }, async (target, turn) => {
    const gapMs = await outageOf(target, signal);
    const isEndless = gapMs >= ENDLESS_MS;
    // A peer's is counted as shorter than it was, which is no failure of ours.
    if (isEndless && target.system !== options.peer) endless++;
    print(`${signal} ${turn}: ${isEndless ? 'more than ' : ''}${String(gapMs)} ms`);
    return gapMs;
  });
  return {
    table: spreadTable('ms without a write', spreads),
    data: { signal, outagesMs: spreads },
    failures: endless,
  };
}

async function outageOf(
  { servers, load }: Target,
  signal: FailoverOptions['signal'],
): Promise<number> {
  const stopLeader = async (): Promise<() => Promise<void>> => {
    await pause(QUIET_MS + Math.random() * SPREAD_MS);
    return servers.stopLeader(signal);
  };
  const [{ longestGapMs }, bringBack] = await Promise.all([
    load({ operation: 'cas', inFlight: 1, durationMs: WATCHED_MS, tryMs: TRY_MS }),
    stopLeader(),
  ]);
  await bringBack();
  return longestGapMs;
}
