import { run } from '../../../scripts/local-kubernetes/command.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { orderIn } from '../modes/alternation.ts';
import { holds, type Goal } from '../report/verdict.ts';
import { MemoryWatch, watchStealTime } from '../systems/process-usage.ts';
import type { SlotLength } from '../systems/slot.ts';
import { buildPeers } from '../systems/targets.ts';
import { buildCommit, type CommitBuild } from '../../support/releases/commit-build.ts';
import type { Contender, Context } from './contender.ts';
import { groupLosingLeader } from './failover-loads.ts';
import { goalsOf, isInGoal, resultsOf } from './figures.ts';
import { etcd, groupOverGrpc } from './grpc-loads.ts';
import { groupWithLocalCalls } from './local-loads.ts';
import { chartOf, markdownOf, progressOf } from './report.ts';
import { groupOverResp, valkey } from './resp-loads.ts';
import {
  PARTS,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type Part,
  type Workload,
} from './workloads.ts';

/** The speed of a shared machine changes within seconds, so many short slots give the best ratios. */
export const COMPARISON_SLOT: SlotLength = { warmUpMs: 150, durationMs: 400 };
/** The ratios of single rounds vary by 20 %. The median of this many has a standard error of 3 %. */
export const COMPARISON_ROUNDS = 61;
/** A row for which `isInGoal` is false runs in one of this many rounds. It is odd, so its order alternates. */
const OTHER_ROWS_EVERY = 3;
/** A failover takes seconds, and depends little on the machine's speed. */
const FAILOVER_ROUNDS_MAX = 7;
/**
 * Length of the initial warm-up of our servers, in all and for one load, as a multiple of a slot's
 * warm-up. On two busy cores, V8 needs half a minute to optimize the code that runs once per batch.
 */
const COLD_WARM_UPS = 200;
const COLD_WARM_UPS_PER_LOAD_MAX = 60;

type Start = (context: Context, baseline?: CommitBuild) => Promise<Contender>;

/** How a part starts our group and the other system. */
const STARTS: Readonly<Record<Part, { group: Start; other?: Start }>> = {
  resp: { group: groupOverResp, other: valkey },
  scripts: { group: groupOverResp, other: valkey },
  grpc: { group: groupOverGrpc, other: etcd },
  local: { group: groupWithLocalCalls },
  failover: { group: groupLosingLeader },
};

type ComparisonOptions = ModeOptions & {
  readonly workloads: readonly Workload[];
  /** An earlier commit that runs in the same rounds. */
  readonly baselineCommit: string | undefined;
};

type PartOptions = Omit<Context, 'running'> & {
  readonly workloads: readonly Workload[];
  readonly baseline: CommitBuild | undefined;
};

/**
 * Compares our servers with Valkey, etcd and the baseline, one part after the other. Each missed
 * goal counts as a failure, including those that every call succeeds and is counted once.
 */
export async function measureComparison(
  options: ComparisonOptions,
): Promise<Outcome<{ goals: readonly Goal[] }>> {
  const { baselineCommit, print } = options;
  const peersProgram = await buildPeers(print);
  const baseline =
    baselineCommit === undefined ? undefined : await buildCommit(baselineCommit, print);
  const heading = await headingOf(options, baseline);
  const parts: Measurements[] = [];
  const stealShare = watchStealTime();
  for (const part of PARTS) {
    const workloads = options.workloads.filter((one) => WORKLOADS[one].part === part);
    if (workloads.length === 0) continue;
    parts.push(await measurePart(part, { ...options, workloads, peersProgram, baseline }));
  }
  const slots = parts.flatMap((part) => part.slots);
  const measurements = { slots, memory: parts.flatMap((part) => part.memory) };
  const goals = goalsOf(measurements);
  const data = { goals, results: resultsOf(slots), ...measurements };
  return {
    table: `${heading} Steal time: ${Math.round(100 * stealShare())} %.\n\n${markdownOf(measurements)}`,
    data,
    chart: chartOf(measurements),
    failures: goals.filter((goal) => !holds(goal)).length,
  };
}

async function headingOf({ rounds, length }: ModeOptions, baseline?: CommitBuild): Promise<string> {
  const commit = await run('git', ['describe', '--always', '--dirty']).catch(() => 'unknown');
  const earlier = baseline === undefined ? '' : `; baseline: commit ${baseline.commit}`;
  return `Commit ${commit.trim()}${earlier}; rounds: ${rounds}; slots of ${length.durationMs / 1_000} s.`;
}

async function measurePart(part: Part, options: PartOptions): Promise<Measurements> {
  await using running = new AsyncDisposableStack();
  const contenders = await startPart(part, { ...options, running });
  await Promise.all(contenders.map(({ servers }) => servers.healthy()));
  // Restarts would undo a warm-up and reset the peak of the memory.
  if (part === 'failover') {
    const rounds = Math.min(options.rounds, FAILOVER_ROUNDS_MAX);
    return { slots: await runRounds(contenders, { ...options, rounds }), memory: [] };
  }
  const watches: { system: Contender['system']; watch: MemoryWatch }[] = [];
  options.print(`${part}: warming up`);
  for (const contender of contenders) {
    const watch = running.use(new MemoryWatch(await pidsOf([contender])));
    watches.push({ system: contender.system, watch });
    await warmUp(contender, options);
  }
  const slots = await runRounds(contenders, options);
  return { slots, memory: watches.map(({ system, watch }) => ({ part, system, ...watch.peak() })) };
}

/** Starts the systems of a part, each with its loads of the selected workloads. */
async function startPart(
  part: Part,
  context: PartOptions & Context,
): Promise<readonly Contender[]> {
  const { baseline, workloads } = context;
  const { group, other } = STARTS[part];
  const contenders = [await group(context)];
  if (baseline !== undefined) contenders.push(await group(context, baseline));
  if (other !== undefined) contenders.push(await other(context));
  return contenders.map((contender) => ({
    ...contender,
    loads: contender.loads.filter(({ workload }) => workloads.includes(workload)),
  }));
}

/** Without this, the first round would measure JIT compilation. */
async function warmUp({ system, servers, loads }: Contender, options: ModeOptions): Promise<void> {
  if (system !== 'own' && system !== 'baseline') return;
  const warmUps = Math.min(COLD_WARM_UPS / loads.length, COLD_WARM_UPS_PER_LOAD_MAX);
  const durationMs = Math.round(warmUps * options.length.warmUpMs);
  if (durationMs === 0) return;
  for (const load of loads) {
    options.stop.throwIfAborted();
    await (load.warmUp ?? load.run)(durationMs);
  }
  await servers.healthy();
}

async function runRounds(
  contenders: readonly Contender[],
  { workloads, rounds, length: { warmUpMs, durationMs }, stop, print }: PartOptions,
): Promise<readonly CountingSlot[]> {
  // The slots of a workload are neighbours, so that the machine changes little between them.
  const turns = contenders
    .flatMap((contender) => contender.loads.map((load) => ({ contender, ...load })))
    .toSorted((a, b) => workloads.indexOf(a.workload) - workloads.indexOf(b.workload));
  const slots: CountingSlot[] = [];
  for (let round = 1; round <= rounds; round++) {
    const isWhole = round % OTHER_ROWS_EVERY === 1;
    for (const turn of orderIn(round, isWhole ? turns : turns.filter(isInGoal))) {
      stop.throwIfAborted();
      const idle = await pidsOf(contenders.filter((one) => one !== turn.contender));
      const outcome = await whileFrozen(idle, async () => {
        if (warmUpMs > 0) await (turn.warmUp ?? turn.run)(warmUpMs);
        return turn.run(durationMs);
      });
      const slot = { workload: turn.workload, setup: turn.setup, round, ...outcome };
      slots.push(slot);
      print(`round ${round} of ${rounds}: ${progressOf(slot)}`);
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
