import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { Churn } from './churn.ts';
import { describeUsage, leaksBetween, measure, type Usage } from './usage.ts';

const PROBE = join(import.meta.dirname, '../support/preloads/write-heap-snapshot.mjs');

export type SoakOptions = {
  /** The server's bundle or entry point. */
  readonly program: string;
  readonly nodeFlags?: readonly string[];
  /** At least 2. The first one is the warm-up. */
  readonly rounds: number;
  readonly roundMs: number;
  /** Receives the servers' logs, and their heap snapshots after each round. */
  readonly folder: string;
  readonly print: (line: string) => void;
};

/**
 * Runs three servers under churn, and compares what they hold after the first and the last round.
 * Returns the problems. It needs Linux.
 *
 * @throws Error if a server exits or stops responding.
 */
export async function soak(options: SoakOptions): Promise<string[]> {
  const { program, nodeFlags = [], folder } = options;
  mkdirSync(folder, { recursive: true });
  const cluster = new ClusterProcess({
    size: 3,
    resp: true,
    program,
    // Request IDs and settlements then reach their steady size during the warm-up.
    flags: ['--request_window_s=20'],
    nodeFlags: ['--import', PROBE, ...nodeFlags],
    env: { HEAP_SNAPSHOT_FOLDER: folder },
  });
  try {
    await cluster.start();
    return await runRounds(cluster, options);
  } finally {
    for (const { log, number } of cluster.servers) {
      copyFileSync(log, join(folder, `server-${number}.log`));
    }
    await cluster.stop();
  }
}

async function runRounds(
  cluster: ClusterProcess,
  { rounds, roundMs, folder, print }: SoakOptions,
): Promise<string[]> {
  await using churn = new Churn(cluster);
  const baselines: Usage[] = [];
  const problems: string[] = [];
  for (let round = 1; round <= rounds; round++) {
    await churn.run(roundMs);
    print(`Round ${round} of ${rounds}`);
    for (const server of cluster.servers) {
      await cluster.serving(server);
      // The series and connections of a server depend on its role.
      await churn.makeLeader(server);
      const usage = await measure(cluster, server, { folder, label: `round-${round}` });
      print(`  server ${server.number}: ${describeUsage(usage)}`);
      const baseline = (baselines[server.number] ??= usage);
      if (round < rounds) continue;
      problems.push(
        ...leaksBetween(baseline, usage).map((leak) => `server ${server.number}: ${leak}`),
      );
    }
  }
  for (const activity of churn.activities) {
    print(activity.describe());
    if (!activity.isEffective) problems.push(`too many failures of ${activity.describe()}`);
  }
  return problems;
}
