import { setTimeout as pause } from 'node:timers/promises';
import { spreadTable, type Spread } from '../report/spread.ts';
import type { Target } from '../systems/target.ts';
import { startTargets, type ModeOptions, type Outcome } from './mode.ts';
import { alternately } from './alternation.ts';

/** Attempt timeout of the Go client. Our client detects a lost leader by itself. */
const TRY_MS = 50;
/**
 * The leader is stopped at a random time within SPREAD_MS after QUIET_MS. The observation period
 * leaves time for a second election.
 */
const QUIET_MS = 250;
const SPREAD_MS = 1_000;
const WATCHED_MS = 4_500;
/** An outage this long may not have ended within the observation period. */
const ENDLESS_MS = WATCHED_MS - QUIET_MS - SPREAD_MS;

export type FailoverOptions = ModeOptions & {
  readonly times: number;
  /** SIGKILL simulates a crash; SIGTERM lets the leader transfer leadership. */
  readonly signal: 'SIGKILL' | 'SIGTERM';
};

/**
 * Stops the leader of each group in turn at a random time, and measures the outage that a
 * continuously writing client sees. All systems use an election timeout of 1000 ms, which is etcd's
 * default.
 */
export async function measureFailover(
  options: FailoverOptions,
): Promise<Outcome<{ signal: string; outagesMs: readonly Spread[] }>> {
  const { times, signal, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const targets = await startTargets(running, options);
  let endless = 0;
  const spreads = await alternately(targets, { times, stop }, async (target, turn) => {
    const gapMs = await outageOf(target, signal);
    const isEndless = gapMs >= ENDLESS_MS;
    // An unfinished outage of the peer system is underestimated, but does not fail the run.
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
  const [{ longestGapMs }, restartLeader] = await Promise.all([
    load({ operation: 'cas', inFlight: 1, durationMs: WATCHED_MS, tryMs: TRY_MS }),
    stopLeader(),
  ]);
  await restartLeader();
  return longestGapMs;
}
