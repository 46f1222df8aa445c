// Members reach each other through proxies that delay each direction by 2 ms, accurate to about 1
// ms, and strace adds 3 ms to each sync, or 12 ms at the slow follower. Callers connect directly,
// with TLS, as if they were in their member's zone. Bytes are the TCP payload that the proxies
// forward, including TLS records and heartbeats. The idle systems are not stopped.
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { buildCommit } from '../../support/releases/commit-build.ts';
import { orderIn } from '../modes/alternation.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { cpuTimeUs } from '../systems/process-usage.ts';
import type { SlotLength } from '../systems/target.ts';
import { buildPeers } from '../systems/targets.ts';
import { ROUND_TRIP_MS, SYNC_MS } from './delays.ts';
import { createFiles, startAtomicraft, startEtcd, type Files, type Group } from './groups.ts';
import type { Load } from './loads.ts';
import { BASELINE, rowsOf, tableOf, type Row, type Slot, type Slots } from './report.ts';
import { SCENARIOS, type Workload } from './scenarios.ts';
import { measureSlowDisks } from './slow-disks.ts';

export const ZONE_PARTS = ['usual-disks', 'slow-disks'] as const;
export type ZonePart = (typeof ZONE_PARTS)[number];

/** The warm-ups before the first round, as multiples of a slot's warm-up. */
const COLD_WARM_UPS = { short: 6, long: 60 };

const HEADING =
  `TLS; round trips between members are delayed by ${ROUND_TRIP_MS} ms, and syncs by ${SYNC_MS} ms. ` +
  'Times are medians at a follower. Bytes are those between members, with callers at all members. ' +
  '± is a 95 % confidence interval.';

/** Compares this tree with a release and etcd, as if each member had its own zone and a network disk. */
export async function measureZones(options: ModeOptions, part: true | ZonePart): Promise<Outcome> {
  await using shared = new AsyncDisposableStack();
  const files = await createFiles(shared, await buildPeers(options.print));
  const outcomes: Outcome[] = [];
  if (part !== 'slow-disks') outcomes.push(await measureScenarios(files, options));
  if (part !== 'usual-disks') outcomes.push(await measureSlowDisks(files, options));
  return {
    table: outcomes.map(({ table }) => table).join('\n\n'),
    data: Object.fromEntries(outcomes.flatMap(({ data }) => Object.entries(data))),
    failures: outcomes.reduce((sum, { failures }) => sum + failures, 0),
  };
}

async function measureScenarios(files: Files, options: ModeOptions): Promise<Outcome> {
  const { print } = options;
  await run('strace', ['--version']).catch((cause: unknown) => {
    throw new Error('--zones needs strace to delay syncs; install it', { cause });
  });
  const baseline = await buildCommit(BASELINE.commit, print);
  const scenarios: { title: string; rows: readonly Row[] }[] = [];
  for (const { title, workloads, ...layout } of SCENARIOS) {
    print(title);
    await using running = new AsyncDisposableStack();
    const groups = [
      await startAtomicraft(running, files, layout),
      await startAtomicraft(running, files, layout, baseline.server),
    ];
    if (workloads.some(({ includesEtcd }) => includesEtcd === true)) {
      groups.push(await startEtcd(running, files, layout.size));
    }
    await warmUpGroups(groups, workloads, options);
    scenarios.push({ title, rows: await measureRounds(groups, workloads, options) });
  }
  const comparisons = scenarios.flatMap(({ rows }) => rows).flatMap((row) => row.comparisons);
  return {
    table: [HEADING, ...scenarios.map(({ title, rows }) => tableOf(title, rows))].join('\n\n'),
    data: { scenarios },
    failures: comparisons.filter(({ target }) => target?.verdict === 'MISSED').length,
  };
}

function groupsFor({ includesEtcd }: Workload, groups: readonly Group[]): readonly Group[] {
  return groups.filter(({ system }) => system !== 'etcd' || includesEtcd === true);
}

async function warmUpGroups(
  groups: readonly Group[],
  workloads: readonly Workload[],
  { length, stop }: ModeOptions,
): Promise<void> {
  for (const workload of workloads) {
    for (const group of groupsFor(workload, groups)) {
      stop.throwIfAborted();
      // etcd is compiled ahead of time.
      const warmUp = group.system === 'etcd' ? undefined : workload.warmUp;
      const times = warmUp === undefined ? COLD_WARM_UPS.short : COLD_WARM_UPS.long;
      await measureSlot(group, warmUp ?? workload.load, {
        warmUpMs: 0,
        durationMs: times * length.warmUpMs,
      });
    }
  }
}

async function measureRounds(
  groups: readonly Group[],
  workloads: readonly Workload[],
  { rounds, length, stop, print }: ModeOptions,
): Promise<readonly Row[]> {
  const results = new Map<Workload, Slots>(
    workloads.map((workload) => [workload, { own: [], baseline: [], etcd: [] }]),
  );
  for (let round = 1; round <= rounds; round++) {
    print(`round ${round} of ${rounds}`);
    for (const [workload, slots] of results) {
      for (const group of orderIn(round, groupsFor(workload, groups))) {
        stop.throwIfAborted();
        slots[group.system].push(await measureSlot(group, workload.load, length));
      }
    }
  }
  return [...results].flatMap(([workload, slots]) => rowsOf(workload, slots));
}

async function measureSlot(group: Group, load: Load, length: SlotLength): Promise<Slot> {
  const { leader, followers } = await group.servers.pids();
  const follower = group.pids.findIndex((pid) => pid !== leader);
  const sample = () => ({
    timeMs: performance.now(),
    bytes: group.links.bytes,
    leaderUs: cpuTimeUs(leader),
    followerUs: followers.reduce((sum, pid) => sum + cpuTimeUs(pid), 0) / followers.length,
  });
  if (length.warmUpMs > 0) await load(group, follower, length.warmUpMs);
  const before = sample();
  const { calls, p50Us } = await load(group, follower, length.durationMs);
  const after = sample();
  const elapsedMs = after.timeMs - before.timeMs;
  return {
    latencyMs: p50Us / 1_000,
    bytesPerCall: (after.bytes - before.bytes) / calls,
    leaderMillicores: (after.leaderUs - before.leaderUs) / elapsedMs,
    followerMillicores: (after.followerUs - before.followerUs) / elapsedMs,
  };
}
