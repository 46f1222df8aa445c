import type { AtomicClient } from '../../../client/index.ts';
import { runClosedLoop, type CountingLoad } from '../systems/closed-loop.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import {
  CALLERS,
  clientOf,
  startGroup,
  type Contender,
  type Context,
  type Load,
} from './contender.ts';

/** No run reaches it. */
const BOUND = { max: 10n ** 12n };

/**
 * Starts a group of this commit or of the baseline, for the calls that the client of the same commit
 * serves from memory. A rejected call shows in the check of the total.
 */
export async function groupWithLocalCalls(
  context: Context,
  baseline?: CommitBuild,
): Promise<Contender> {
  const { system, servers } = await startGroup(context, { resp: false, baseline });
  const client = clientOf(context, servers, baseline);
  const loadOf = (workload: Load['workload'], load: CountingLoad): Load => ({
    workload,
    setup: system,
    run: (length) => runClosedLoop(load, { inFlight: CALLERS, ...length }),
  });
  const loads = [
    loadOf('add', addLoad(client)),
    loadOf('allowance', allowanceLoad(client)),
    loadOf('allocator', allocatorLoad(client)),
  ];
  return { system, servers, loads };
}

function addLoad(client: AtomicClient): CountingLoad {
  return { increment: () => client.add('added', 1n, BOUND), total: () => client.get('added') };
}

/** Reading the total returns the rest, so each slot starts with the smallest slice. */
function allowanceLoad(client: AtomicClient): CountingLoad {
  let quota = client.allowance('taken', BOUND);
  return {
    increment: () => quota.take(),
    total: async () => {
      await quota.close();
      quota = client.allowance('taken', BOUND);
      return client.get('taken');
    },
  };
}

/** The only allocator of a key leaves no gaps, so its next number counts its calls. */
function allocatorLoad(client: AtomicClient): CountingLoad {
  const allocator = client.blockAllocator('numbers');
  let reads = 0n;
  return {
    increment: () => allocator.next(),
    total: async () => (await allocator.next()) - ++reads,
  };
}
