import { ShardedClient } from '../../../client/sharded-client.ts';
import { tenths } from '../report/results.ts';
import { table } from '../report/table.ts';
import { CLIENT_TIMEOUT_MS, loadBy } from '../systems/atomicraft-client.ts';
import { cpuUsOf, failuresOf, measureSlot, type Slot } from '../systems/slot.ts';
import { atomicraft } from '../systems/targets.ts';
import type { ModeOptions, Outcome } from './mode.ts';

/** No more groups than that can be loaded. */
export const GROUPS_MAX = 512;
const CALLERS = GROUPS_MAX;

export type GroupsOptions = ModeOptions & { readonly counts: readonly number[] };

type Step = Slot & {
  readonly groups: number;
  /** How many of them each server leads. */
  readonly leaders: readonly number[];
};

/** The same load on the counters of one group, and shared out over several in the same processes. */
export async function measureGroups(options: GroupsOptions): Promise<Outcome> {
  const { counts, stop, print } = options;
  const steps: Step[] = [];
  for (const groups of counts) {
    if (stop.aborted) break;
    const step = await measureGroupsOnce(options, groups);
    steps.push(step);
    print(`${String(groups)} groups: ${String(step.opsPerSecond)}/s`);
  }
  const head = ['groups', 'led by each server', 'ops/s', 'p50 us', 'p99 us', 'CPU us/op', 'MiB'];
  const rows = steps.map((step) => {
    return [
      step.groups,
      step.leaders.join(' '),
      step.opsPerSecond,
      step.p50Us,
      step.p99Us,
      tenths(cpuUsOf(step)),
      step.leaderMemory,
    ];
  });
  return { table: table([head, ...rows]), data: { steps }, failures: failuresOf(steps) };
}

async function measureGroupsOnce(options: GroupsOptions, groups: number): Promise<Step> {
  const names = Array.from({ length: groups }, (_, at) => `group-${String(at)}`);
  await using running = new AsyncDisposableStack();
  const own = await atomicraft(running, {
    ...options,
    flags: names.map((one) => `--group=${one}`),
  });
  const load = running.use(
    new ShardedClient({
      servers: own.servers.cluster.conf,
      groups: names,
      timeoutMs: CLIENT_TIMEOUT_MS,
    }),
  );
  const slot = await measureSlot(
    { ...own, load: (plan) => loadBy(load, plan, options.stop) },
    { operation: 'cas', inFlight: CALLERS },
    options.length,
  );
  return { ...slot, groups, leaders: await own.servers.metric('raft_is_leader') };
}
