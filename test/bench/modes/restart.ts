import { spreadTable } from '../report/spread.ts';
import { startPeers, startWithLog, type ModeOptions, type Outcome } from './mode.ts';
import { alternately } from './alternation.ts';

const MILLISECONDS = 1_000;

export type RestartOptions = ModeOptions & { readonly times: number; readonly counters: number };

/**
 * Kills all servers of a group, restarts them, and measures the time until a new client completes a
 * linearizable read. Each counter is first written once in its own log entry. Our servers take no
 * snapshot, so they replay the whole log.
 */
export async function measureRestart(options: RestartOptions): Promise<Outcome> {
  const { times, counters, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const peers = await startPeers(running, options);
  for (const { system, fill } of peers) {
    print(`${system}: writing ${String(counters)} counters`);
    await fill(counters);
  }
  const own = await startWithLog(running, options, { entries: counters, counters });
  const spreads = await alternately(
    [own, ...peers],
    { times, stop },
    async ({ servers, firstRead }, turn) => {
      await servers.killAll();
      const start = performance.now();
      servers.startAll();
      await firstRead();
      const seconds = Math.round(performance.now() - start) / MILLISECONDS;
      print(`restart ${turn}: ${String(seconds)} s`);
      await servers.healthy();
      return seconds;
    },
  );
  if (!stop.aborted) await own.servers.requireKeys(counters);
  return {
    table: spreadTable('s to the first read', spreads),
    data: { counters, downtimesSeconds: spreads },
    failures: 0,
  };
}
