import { run } from '../../../scripts/local-kubernetes/command.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { orderIn } from '../modes/turns.ts';
import { holds, type Goal } from '../report/verdict.ts';
import { memoryOf } from '../systems/process-usage.ts';
import type { SlotLength } from '../systems/slot.ts';
import { goalsOf, rateOf, resultsOf } from './figures.ts';
import { startPart, type Contender } from './parts.ts';
import { chartOf, labelOf, markdownOf } from './report.ts';
import type { CountingSlot, Measurements, Part, PeakMemory } from './workloads.ts';

/** Shorter than in the other modes, because there are many workloads. */
export const COMPARISON_SLOT: SlotLength = { warmUpMs: 500, durationMs: 2_000 };
/**
 * Length of each system's initial warm-up, as a multiple of a slot's warm-up. On two busy cores, V8
 * needs more than ten seconds to optimize the code that runs once per batch.
 */
const COLD_WARM_UPS = 40;

/**
 * Compares our servers with Valkey and etcd, one part after the other. Each
 * missed goal counts as a failure, including those that every call succeeds and is counted once.
 */
export async function measureComparison(
  options: ModeOptions & { readonly parts: readonly Part[] },
): Promise<Outcome<{ goals: readonly Goal[] }>> {
  const heading = await headingOf(options);
  const slots: CountingSlot[] = [];
  const memory: PeakMemory[] = [];
  for (const part of options.parts) {
    const measured = await measurePart(part, options);
    slots.push(...measured.slots);
    memory.push(...measured.memory);
  }
  const measurements = { slots, memory };
  const goals = goalsOf(measurements);
  const data = { goals, results: resultsOf(slots), ...measurements };
  return {
    table: `${heading}\n\n${markdownOf(measurements)}`,
    data,
    chart: chartOf(measurements),
    failures: goals.filter((goal) => !holds(goal)).length,
  };
}

async function headingOf({ rounds, length }: ModeOptions): Promise<string> {
  const commit = await run('git', ['describe', '--always', '--dirty']).catch(() => 'unknown');
  return `Commit ${commit.trim()}; rounds: ${rounds}; slots of ${length.durationMs / 1_000} s.`;
}

async function measurePart(part: Part, options: ModeOptions): Promise<Measurements> {
  await using running = new AsyncDisposableStack();
  const contenders = await startPart(part, running, options);
  options.print(`${part}: warming up`);
  for (const contender of contenders) await warmUp(contender, options);
  const slots = await runRounds(part, contenders, options);
  const memory: PeakMemory[] = [];
  for (const contender of contenders) {
    const peaks = (await pidsOf([contender])).map((pid) => memoryOf(pid).residentPeak);
    memory.push({ part, system: contender.system, mebibytes: Math.max(...peaks) });
  }
  return { slots, memory };
}

/** Without this, the first round would measure JIT compilation. */
async function warmUp({ servers, loads }: Contender, { length, stop }: ModeOptions): Promise<void> {
  await servers.healthy();
  const durationMs = Math.round((COLD_WARM_UPS * length.warmUpMs) / loads.size);
  if (durationMs === 0) return;
  for (const load of loads.values()) {
    stop.throwIfAborted();
    await load(durationMs);
  }
  await servers.healthy();
}

async function runRounds(
  part: Part,
  contenders: readonly Contender[],
  { rounds, length: { warmUpMs, durationMs }, stop, print }: ModeOptions,
): Promise<readonly CountingSlot[]> {
  const turns = contenders.flatMap((contender) =>
    [...contender.loads].map(([workload, load]) => ({ contender, workload, load })),
  );
  const slots: CountingSlot[] = [];
  for (let round = 1; round <= rounds; round++) {
    for (const { contender, workload, load } of orderIn(round, turns)) {
      stop.throwIfAborted();
      const idle = await pidsOf(contenders.filter((one) => one !== contender));
      const outcome = await whileFrozen(idle, async () => {
        if (warmUpMs > 0) await load(warmUpMs);
        return load(durationMs);
      });
      const slot = { part, system: contender.system, workload, ...outcome };
      slots.push(slot);
      print(`round ${round} of ${rounds}: ${labelOf(slot)}: ${rateOf(slot)}/s`);
      // A lagging replica would otherwise catch up during the next slot.
      await Promise.all(contenders.map(({ servers }) => servers.healthy()));
    }
  }
  return slots;
}

async function pidsOf(contenders: readonly Contender[]): Promise<readonly number[]> {
  const groups = await Promise.all(contenders.map(({ servers }) => servers.pids()));
  return groups.flatMap(({ leader, followers }) => [leader, ...followers]);
}

/**
 * Stops the processes while `action` runs. An idle group of ours uses about a tenth of a core,
 * which the measured system would lack.
 */
async function whileFrozen<Result>(
  pids: readonly number[],
  action: () => Promise<Result>,
): Promise<Result> {
  using frozen = new DisposableStack();
  for (const pid of pids) {
    process.kill(pid, 'SIGSTOP');
    frozen.defer(() => process.kill(pid, 'SIGCONT'));
  }
  return await action();
}
