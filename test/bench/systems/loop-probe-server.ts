import { subscribe } from 'node:diagnostics_channel';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createHistogram, monitorEventLoopDelay } from 'node:perf_hooks';

/** Environment variable with the directory to which the delays are written. */
export const PROBE_FOLDER = 'ATOMICRAFT_LOOP_PROBE';

export type LoopDelay = {
  /** Delay of a 1 ms timer in milliseconds, from any cause. */
  readonly p50Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
  /**
   * CPU time that the event loop used without yielding, with Linux's accounting resolution of 4 ms.
   * The rest of a delay is spent waiting for a CPU, the disk or other V8 threads.
   */
  readonly busyP999Ms: number;
  readonly busyMaxMs: number;
};

const RESOLUTION_MS = 1;

/**
 * Runs in a server via `--import`. On each SIGUSR2, writes the delays to a file and resets them.
 */
function probe(folder: string): void {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  const busy = createHistogram({ figures: 3 });
  let used = cpuTimeUs();
  setInterval(() => {
    const now = cpuTimeUs();
    busy.record(Math.max(1, now - used));
    used = now;
  }, RESOLUTION_MS).unref();
  // Loading the program delays no caller, because no port is open yet.
  let isListening = false;
  subscribe('tracing:net.server.listen:asyncEnd', () => {
    if (isListening) return;
    isListening = true;
    used = cpuTimeUs();
    busy.reset();
  });
  process.on('SIGUSR2', () => {
    const late = (nanoseconds: number): number =>
      Math.max(0, rounded(nanoseconds / 1_000_000) - RESOLUTION_MS);
    const delay: LoopDelay = {
      p50Ms: late(delays.percentile(50)),
      p999Ms: late(delays.percentile(99.9)),
      maxMs: late(delays.max),
      busyP999Ms: rounded(busy.percentile(99.9) / 1_000),
      busyMaxMs: rounded(busy.max / 1_000),
    };
    delays.reset();
    busy.reset();
    const file = join(folder, String(process.pid));
    writeFileSync(`${file}.new`, JSON.stringify(delay));
    renameSync(`${file}.new`, file);
  });
  delays.enable();
}

/** Returns the CPU time of the event loop thread in microseconds. */
function cpuTimeUs(): number {
  const { user, system } = process.threadCpuUsage();
  return user + system;
}

const rounded = (milliseconds: number): number => Math.round(milliseconds * 100) / 100;

const folder = process.env[PROBE_FOLDER];
if (folder !== undefined) probe(folder);
