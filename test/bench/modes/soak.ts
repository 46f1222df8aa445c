import { table } from '../report/table.ts';
import { failuresOf, measureSlot, type Slot } from '../systems/slot.ts';
import { atomicraft } from '../systems/targets.ts';
import type { ModeOptions, Outcome } from './mode.ts';

const CALLERS = 64;
const PARTS = 10;
const MINUTE_MS = 60_000;

export type SoakOptions = ModeOptions & { readonly minutes: number };

/** Applies a constant load for a long time and reports it in ten parts, to reveal drift. */
export async function measureSoak(options: SoakOptions): Promise<Outcome> {
  const { minutes, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const own = await atomicraft(running, options);
  const parts: Slot[] = [];
  const durationMs = (minutes * MINUTE_MS) / PARTS;
  let { warmUpMs } = options.length;
  for (let part = 1; part <= PARTS && !stop.aborted; part++) {
    const slot = await measureSlot(
      own,
      { operation: 'cas', inFlight: CALLERS },
      { warmUpMs, durationMs },
    );
    warmUpMs = 0;
    parts.push(slot);
    print(`part ${String(part)} of ${String(PARTS)}: ${String(slot.opsPerSecond)}/s`);
  }
  const head = ['part', 'ops/s', 'p50 us', 'p99 us', 'p99.9 us', 'leader MiB', 'failures'];
  const rows = parts.map((part, at) => [
    at + 1,
    part.opsPerSecond,
    part.p50Us,
    part.p99Us,
    part.p999Us,
    part.leaderMemory,
    part.failures,
  ]);
  return { table: table([head, ...rows]), data: { minutes, parts }, failures: failuresOf(parts) };
}
