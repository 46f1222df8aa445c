import { setTimeout as pause } from 'node:timers/promises';
import { withFaultsOf } from '../systems/closed-loop.ts';
import { GoClient } from '../systems/go-client.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import { startGroup, type Contender, type Context, type Load } from './contender.ts';
import type { Workload } from './workloads.ts';

/** The signal comes at a random time within SPREAD_MS after QUIET_MS, between any two heartbeats. */
const QUIET_MS = 200;
const SPREAD_MS = 200;
/** A load waits for its last reply, so it also measures a pause that lasts beyond this time. */
const WATCHED_MS = 1_000;

/** Starts a group whose loads each lose the leader while one connection sends INCR to a follower. */
export async function groupLosingLeader(
  context: Context,
  baseline?: CommitBuild,
): Promise<Contender> {
  const { system, servers } = await startGroup(context, { resp: true, baseline });
  const { cluster } = servers;
  const client = context.running.use(
    new GoClient(context.peersProgram, 'resp-load', context.credentials),
  );
  const loadOf = (workload: Workload, loseLeader: () => Promise<() => Promise<void>>): Load => ({
    workload,
    setup: system,
    run: async ({ warmUpMs }) => {
      const leader = await cluster.leader();
      const { respPort } = cluster.server((leader.number + 1) % cluster.servers.length);
      const increment = (durationMs: number) =>
        client.increment(`127.0.0.1:${respPort}`, {
          inFlight: 1,
          warmUpMs: 0,
          durationMs,
          wait: 'none',
        });
      // A load of its own, or the signal could come while the load generator is still starting.
      const warmUp = await increment(warmUpMs);
      const [outcome, recover] = await Promise.all([
        increment(WATCHED_MS),
        pause(QUIET_MS + Math.random() * SPREAD_MS).then(loseLeader),
      ]);
      await recover();
      return withFaultsOf(warmUp, outcome);
    },
  });
  const loads = [
    loadOf('killed', () => servers.stopLeader('SIGKILL')),
    loadOf('stopped', () => servers.stopLeader('SIGTERM')),
    loadOf('frozen', () => servers.freezeLeader()),
  ];
  return { system, servers, loads };
}
