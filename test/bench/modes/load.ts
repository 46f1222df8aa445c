import type { LoadKind } from '../../../server/cli/load/load.ts';
import {
  comparisonOf,
  markdownOf,
  resultOf,
  throughputChart,
  type Result,
} from '../report/results.ts';
import { cpuUsOf, failuresOf, measureSlot, type Slot, type SlotKind } from '../systems/slot.ts';
import { atomicraftUnary, buildPeers } from '../systems/targets.ts';
import type { Target } from '../systems/target.ts';
import { startTargets, type ModeOptions, type Outcome } from './mode.ts';
import { orderIn } from './alternation.ts';

/**
 * Number of callers for the initial warm-up. Without it, the first round would measure JIT
 * compilation, especially with one caller, which takes minutes to warm up the servers.
 */
const COLD_CALLERS = 64;
/** Length of the initial warm-up, as a multiple of a slot's warm-up. */
const COLD_WARM_UPS = 6;

export type LoadModeOptions = ModeOptions & {
  readonly inFlight: readonly number[];
  readonly operations: readonly LoadKind[];
  /** Selects the combinations of system, operation and concurrency to measure. Default: all. */
  readonly isSelected?: (kind: SlotKind) => boolean;
};

/**
 * Measures throughput, latency and CPU time. The workloads alternate (A B C C B A), so that a slow
 * period of the machine affects all of them. Systems that are not being measured are idle.
 */
export async function measureLoad(
  options: LoadModeOptions,
): Promise<Outcome<{ results: readonly Result[]; slots: readonly Slot[] }>> {
  await using running = new AsyncDisposableStack();
  const targets = await startAll(running, options);
  await warmUp(targets, options);
  const slots = await runSlots(targets, options);
  const results = kindsOf(targets, options)
    .map(([, kind]) => resultOf(kind, slots))
    .filter(({ slots: count }) => count > 0);
  const { peer } = options;
  return {
    table: [markdownOf(results), ...(peer === undefined ? [] : [comparisonOf(slots, peer)])].join(
      '\n\n',
    ),
    data: { results, slots },
    chart: throughputChart(results),
    failures: failuresOf(results),
  };
}

async function startAll(
  running: AsyncDisposableStack,
  options: LoadModeOptions,
): Promise<readonly Target[]> {
  const [own, ...peers] = await startTargets(running, options);
  if (peers.length === 0) return [own];
  const program = await buildPeers(options.print);
  return [own, atomicraftUnary(running, program, own.servers), ...peers];
}

function kindsOf(
  targets: readonly Target[],
  { operations, inFlight, isSelected = () => true }: LoadModeOptions,
): readonly (readonly [Target, SlotKind])[] {
  return operations.flatMap((operation) =>
    inFlight.flatMap((callers) =>
      targets
        .filter((target) => target.operations.includes(operation))
        .map((target) => [target, { system: target.system, operation, inFlight: callers }] as const)
        .filter(([, kind]) => isSelected(kind)),
    ),
  );
}

async function warmUp(
  targets: readonly Target[],
  { operations, length, stop, print }: LoadModeOptions,
): Promise<void> {
  const durationMs = COLD_WARM_UPS * length.warmUpMs;
  if (durationMs === 0) return;
  for (const { system, load, operations: known } of targets) {
    print(`${system}: warming up`);
    for (const operation of operations) {
      if (!known.includes(operation) || stop.aborted) continue;
      await load({ operation, inFlight: COLD_CALLERS, durationMs });
    }
  }
}

async function runSlots(
  targets: readonly Target[],
  options: LoadModeOptions,
): Promise<readonly Slot[]> {
  const { rounds, length, stop, print } = options;
  const slots: Slot[] = [];
  for (let round = 1; round <= rounds; round++) {
    for (const [target, kind] of orderIn(round, kindsOf(targets, options))) {
      const slot = await measureSlot(target, kind, length);
      if (stop.aborted) return slots;
      slots.push(slot);
      print(slotLine(`round ${String(round)} of ${String(rounds)}`, slot));
    }
  }
  return slots;
}

function slotLine(round: string, slot: Slot): string {
  const { system, operation, inFlight, opsPerSecond, p50Us, p99Us } = slot;
  const cpu = cpuUsOf(slot).toFixed(1);
  return `${round}: ${system} ${operation} n=${String(inFlight)}: ${String(opsPerSecond)}/s, p50 ${String(p50Us)} us, p99 ${String(p99Us)} us, CPU ${cpu} us/op`;
}
