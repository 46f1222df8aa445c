// Limits the leader's main thread, or etcd's whole process, to a share of a core. The capacity is
// the throughput of 64 callers under that quota. Calls then start at a multiple of it, whether or
// not earlier ones have ended. Each writes a new key, which shows afterwards whether it was
// counted; it was in time if it also succeeded. Each slot has new servers. The run reports medians,
// and fails only if a successful write is missing.
import { CpuQuota } from '../../support/processes/cpu-quota.ts';
import { buildCommit } from '../../support/releases/commit-build.ts';
import { CALLERS } from '../comparison/contender.ts';
import { SYSTEM_NAMES, type SystemId } from '../comparison/workloads.ts';
import { median } from '../report/median.ts';
import { table } from '../report/table.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { EtcdServers } from '../systems/etcd-servers.ts';
import { GoClient } from '../systems/go-client.ts';
import { metricOf } from '../systems/metric.ts';
import {
  serviceConfig,
  totalOf,
  type CallsByCode,
  type OpenOperation,
  type OpenOutcome,
} from '../systems/open-load.ts';
import { buildPeers } from '../systems/targets.ts';
import { orderIn } from './alternation.ts';
import type { ModeOptions, Outcome } from './mode.ts';

const DEADLINE_MS = 1_000;

export type OpenLoadSettings = {
  readonly operation: OpenOperation;
  readonly callersAt: 'leader' | 'followers';
  readonly connections: number;
  readonly quotaPercent: number;
  readonly quotaPeriodMs: number;
  readonly retries?: true;
  readonly baseline?: string;
};

type Options = ModeOptions & OpenLoadSettings & { readonly times: number };

type Group = {
  readonly leaderPid: number;
  readonly leader: string;
  readonly followers: readonly string[];
  /** Grows by one with each election. */
  readonly term: () => Promise<number>;
};

type Slot = {
  readonly system: SystemId;
  readonly capacity: OpenOutcome;
  readonly overload: OpenOutcome;
  readonly counted: CallsByCode;
  readonly elections: number;
};

/**
 * Measures the capacity of a group whose leader has a CPU quota, and then offers `times` as much.
 * Each slot has new servers, because an overload can leave a backlog or another leader.
 */
export async function measureOpenLoad(options: Options): Promise<Outcome> {
  const { baseline, peer, rounds, stop, print } = options;
  const peers = await buildPeers(print);
  const program = baseline === undefined ? undefined : (await buildCommit(baseline, print)).server;
  const systems: SystemId[] = ['own'];
  if (program !== undefined) systems.push('baseline');
  if (peer !== undefined) systems.push(peer);
  const slots: Slot[] = [];
  for (let round = 1; round <= rounds; round++) {
    for (const system of orderIn(round, systems)) {
      if (stop.aborted) break;
      await using running = new AsyncDisposableStack();
      const group = await (system === 'etcd'
        ? startEtcd(running, options.servers, peers)
        : startAtomicraft(running, options.servers, system === 'own' ? undefined : program));
      const client = running.use(
        new GoClient(peers, system === 'etcd' ? 'etcd-open' : 'atomic-open'),
      );
      const slot = await measureSlot(system, group, client, options);
      slots.push(slot);
      const { codes, successesBySecond } = slot.overload;
      print(
        `round ${round} of ${rounds}, ${SYSTEM_NAMES[system]}: calls ${JSON.stringify(codes)}, ` +
          `counted ${JSON.stringify(slot.counted)}, successes in each second ${successesBySecond.join(' ')}`,
      );
    }
  }
  const isWrite = options.operation !== 'get';
  const lost = slots.filter(({ overload, counted }) => overload.codes['OK'] !== counted['OK']);
  return { table: tableOf(slots, isWrite), data: { slots }, failures: isWrite ? lost.length : 0 };
}

async function measureSlot(
  system: SystemId,
  group: Group,
  client: GoClient,
  options: Options,
): Promise<Slot> {
  const { operation, connections, length, times } = options;
  const addresses = options.callersAt === 'leader' ? group.leader : group.followers.join(',');
  const plan = { operation, connections, deadlineMs: DEADLINE_MS };
  const closedLoop = (durationMs: number): Promise<OpenOutcome> =>
    client.offer(addresses, { ...plan, durationMs, inFlight: CALLERS });
  // Under the quota, V8 would take much longer to optimize the code.
  await closedLoop(length.warmUpMs);
  const term = await group.term();
  using quota = new CpuQuota(group.leaderPid, {
    percent: options.quotaPercent,
    periodMs: options.quotaPeriodMs,
    isForAllThreads: system === 'etcd',
  });
  const capacity = await closedLoop(Math.ceil(length.durationMs / 3));
  const overload = await client.offer(addresses, {
    ...plan,
    ...(options.retries && { serviceConfig: serviceConfig() }),
    durationMs: length.durationMs,
    perSecond: Math.round(times * capacity.successesPerSecond),
  });
  quota[Symbol.dispose]();
  const counted = await client.tally(addresses);
  return { system, capacity, overload, counted, elections: (await group.term()) - term };
}

async function startAtomicraft(
  running: AsyncDisposableStack,
  size: number,
  program: string | undefined,
): Promise<Group> {
  const servers = running.use(
    await AtomicraftServers.start({ size, ...(program !== undefined && { program }) }),
  );
  const leader = await servers.cluster.leader();
  const followers = servers.cluster.servers.filter((one) => one !== leader);
  return {
    leaderPid: (await servers.pids()).leader,
    leader: `127.0.0.1:${leader.port}`,
    followers: followers.map(({ port }) => `127.0.0.1:${port}`),
    term: () => servers.term(),
  };
}

async function startEtcd(
  running: AsyncDisposableStack,
  size: number,
  program: string,
): Promise<Group> {
  const servers = running.use(new EtcdServers(program, size));
  await servers.healthy();
  const leader = await servers.leaderAddress();
  const followers = servers.addresses.split(',').filter((address) => address !== leader);
  return {
    leaderPid: (await servers.pids()).leader,
    leader,
    followers,
    term: () => metricOf(followers[0] ?? leader, 'etcd_server_leader_changes_seen_total'),
  };
}

/** Has the medians of the rounds, but the sum of their elections. */
function tableOf(all: readonly Slot[], isWrite: boolean): string {
  const rows = [...Map.groupBy(all, ({ system }) => system)].map(([system, slots]) => {
    const count = (figure: (slot: Slot) => number): number => Math.round(median(slots.map(figure)));
    const share = (figure: (slot: Slot) => number): string => median(slots.map(figure)).toFixed(2);
    return [
      SYSTEM_NAMES[system],
      count(({ capacity }) => capacity.successesPerSecond),
      count(({ overload }) => overload.successesPerSecond),
      share(({ overload, capacity }) => overload.successesPerSecond / capacity.successesPerSecond),
      isWrite ? share(({ counted }) => (counted['OK'] ?? 0) / Math.max(1, totalOf(counted))) : '',
      share(({ overload }) => (overload.codes['ResourceExhausted'] ?? 0) / overload.calls),
      slots.reduce((sum, { elections }) => sum + elections, 0),
    ];
  });
  return table([
    [
      'system',
      'capacity/s',
      'successes/s',
      'successes / capacity',
      'in time / counted',
      'rejected / calls',
      'elections',
    ],
    ...rows,
  ]);
}
