import { orderIn, whileFrozen } from '../modes/alternation.ts';
import { createCredentials } from '../systems/credentials.ts';
import { MemoryWatch } from '../systems/process-usage.ts';
import { buildCommit, type CommitBuild } from '../../support/releases/commit-build.ts';
import type { Contender, Context } from './contender.ts';
import { groupLosingLeader } from './failover-loads.ts';
import { etcd, groupOverGrpc } from './grpc-loads.ts';
import { groupWithLocalCalls } from './local-loads.ts';
import { progressOf } from './report.ts';
import { groupOverResp, valkey } from './resp-loads.ts';
import {
  joinMeasurements,
  PARTS,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type Part,
  type Row,
  type Workload,
} from './workloads.ts';

/** A failover takes seconds, and depends little on the machine's speed, so it has fewer rounds. */
const ROUNDS_PER_FAILOVER = 2;
/**
 * Length of the initial warm-up of our servers, in all and for one load, as a multiple of a slot's
 * warm-up. On two busy cores, V8 needs half a minute to optimize the code that runs once per batch.
 */
const COLD_WARM_UPS = 300;
const COLD_WARM_UPS_PER_LOAD_MAX = 120;

type Launch = (context: Context, baseline?: CommitBuild) => Promise<Contender>;

/** How a part starts our group and the other system. */
const LAUNCHES: Readonly<Record<Part, { group: Launch; other?: Launch }>> = {
  resp: { group: groupOverResp, other: valkey },
  scripts: { group: groupOverResp, other: valkey },
  grpc: { group: groupOverGrpc, other: etcd },
  local: { group: groupWithLocalCalls },
  failover: { group: groupLosingLeader },
};

export type StartOptions = Omit<Context, 'running' | 'credentials'> & {
  readonly start: number;
  readonly workloads: readonly Workload[];
  /** Measures only these rows of the workloads. Default: all. */
  readonly rows?: readonly Row[];
  /** A commit that runs in the same rounds, instead of Valkey and etcd. */
  readonly baselineCommit: string | undefined;
};

type PartOptions = StartOptions & { readonly baseline: CommitBuild | undefined };

/** Runs the rounds of each part on fresh servers, one part after the other. */
export async function measureStart(options: StartOptions): Promise<Measurements> {
  const { baselineCommit } = options;
  const baseline = baselineCommit === undefined ? undefined : await buildCommit(baselineCommit);
  const parts: Measurements[] = [];
  for (const part of PARTS) {
    const workloads = options.workloads.filter((one) => WORKLOADS[one].part === part);
    if (workloads.length > 0)
      parts.push(await measurePart(part, { ...options, workloads, baseline }));
  }
  return joinMeasurements(parts);
}

async function measurePart(part: Part, options: PartOptions): Promise<Measurements> {
  await using running = new AsyncDisposableStack();
  const credentials = await createCredentials(running);
  const contenders = await startPart(part, { ...options, running, credentials });
  await Promise.all(contenders.map(({ servers }) => servers.healthy()));
  // Restarts would undo a warm-up and reset the peak of the memory.
  if (part === 'failover') {
    const rounds = Math.ceil(options.rounds / ROUNDS_PER_FAILOVER);
    return { slots: await runRounds(contenders, { ...options, rounds }), warmUps: [], memory: [] };
  }
  const watches: { system: Contender['system']; watch: MemoryWatch }[] = [];
  const warmUps: CountingSlot[] = [];
  options.print(`${part}: warming up`);
  for (const contender of contenders) {
    const watch = running.use(new MemoryWatch(await pidsOf([contender])));
    watches.push({ system: contender.system, watch });
    warmUps.push(...(await warmUp(contender, options)));
  }
  const slots = await runRounds(contenders, options);
  const { start } = options;
  const memory = watches.map(({ system, watch }) => ({ start, part, system, ...watch.peak() }));
  return { slots, warmUps, memory };
}

/** Starts the systems of a part, each with its loads of the selected workloads. */
async function startPart(
  part: Part,
  context: PartOptions & Context,
): Promise<readonly Contender[]> {
  const { start, baseline, workloads, rows } = context;
  const { group, other } = LAUNCHES[part];
  const contenders = [await group(context)];
  if (baseline !== undefined) contenders.push(await group(context, baseline));
  else if (other !== undefined) contenders.push(await other(context));
  const isSelected = ({ workload, setup }: Row): boolean =>
    workloads.includes(workload) &&
    (rows?.some((row) => row.workload === workload && row.setup === setup) ?? true);
  // Neither system is always the first to warm up.
  return orderIn(start, contenders).map((contender) => ({
    ...contender,
    loads: contender.loads.filter(isSelected),
  }));
}

/** Without this, the first round would measure JIT compilation. */
async function warmUp(
  { system, servers, loads }: Contender,
  { start, length, stop }: StartOptions,
): Promise<readonly CountingSlot[]> {
  if (length.warmUpMs === 0 || (system !== 'own' && system !== 'baseline')) return [];
  const warmUps = Math.min(COLD_WARM_UPS / loads.length, COLD_WARM_UPS_PER_LOAD_MAX);
  const warmUpMs = Math.round(warmUps * length.warmUpMs);
  const slots: CountingSlot[] = [];
  for (const { run, ...row } of loads) {
    stop.throwIfAborted();
    slots.push({ ...row, start, round: 0, ...(await run({ warmUpMs, durationMs: 0 })) });
  }
  await servers.healthy();
  return slots;
}

async function runRounds(
  contenders: readonly Contender[],
  { start, workloads, rounds, length, stop, print }: PartOptions,
): Promise<readonly CountingSlot[]> {
  // The slots of a workload are neighbours, so that the machine changes little between them.
  const turns = contenders
    .flatMap((contender) => contender.loads.map((load) => ({ contender, ...load })))
    .toSorted((a, b) => workloads.indexOf(a.workload) - workloads.indexOf(b.workload));
  const slots: CountingSlot[] = [];
  for (let round = 1; round <= rounds; round++) {
    for (const turn of orderIn(round, turns)) {
      stop.throwIfAborted();
      const idle = await pidsOf(contenders.filter((one) => one !== turn.contender));
      const outcome = await whileFrozen(idle, () => turn.run(length));
      const slot = { workload: turn.workload, setup: turn.setup, start, round, ...outcome };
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
