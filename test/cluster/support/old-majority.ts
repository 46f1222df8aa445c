import { programFile } from '../../support/processes/programs.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { runWithHosts } from './partition.ts';

const CLIENT = programFile('server/cli/main.ts');

type Placed = { readonly pod: string; readonly node: string };

/**
 * Returns a client that runs on the old leader's node and resolves only the old majority's names.
 */
export async function clientOfOldMajority(
  cluster: ClusterUnderTest,
  leader: Placed,
  majority: readonly Placed[],
): Promise<(...args: readonly string[]) => Promise<string>> {
  const hostOf = ({ pod }: Placed): string => `${pod}.${cluster.namespace}.svc`;
  const hosts = await Promise.all(
    majority.map(async (member) => [hostOf(member), await cluster.address(member.pod)] as const),
  );
  const flags = [`--conf=${hostOf(leader)}:8100`, '--timeout-ms=10000'];
  return (...args) =>
    runWithHosts(leader.node, new Map(hosts), [process.execPath, CLIENT, ...args, ...flags]);
}
