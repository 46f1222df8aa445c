import type { AtomicClient } from '../../../client/index.ts';
import { runClosedLoop } from '../systems/closed-loop.ts';
import { EtcdServers } from '../systems/etcd-servers.ts';
import { GoClient } from '../systems/go-client.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import {
  CALLERS,
  clientOf,
  startGroup,
  type Contender,
  type Context,
  type Load,
} from './contender.ts';

const BATCHES = [
  { workload: 'batch-16', batch: 16 },
  { workload: 'batch-128', batch: 128 },
] as const;

/** Starts a group of this commit or of the baseline, with the client of the same commit. */
export async function groupOverGrpc(context: Context, baseline?: CommitBuild): Promise<Contender> {
  const { running, peersProgram, credentials } = context;
  const { system, servers } = await startGroup(context, { resp: false, baseline });
  const client = clientOf(context, servers, baseline);
  const stockClient = running.use(new GoClient(peersProgram, 'atomic-load', credentials));
  // Each caller has its own connection and counters.
  const stock =
    (operation: 'add' | 'get', batch = 0): Load['run'] =>
    async (length) => {
      const plan = { operation, batch, inFlight: CALLERS, connections: CALLERS, ...length };
      return stockClient.count(servers.cluster.conf, { ...plan, pids: await pidsOf(servers) });
    };
  const loads: readonly Load[] = [
    { workload: 'client', setup: system, run: compareExchangeLoad(client) },
    { workload: 'stock', setup: system, run: stock('add') },
    { workload: 'stock-get', setup: system, run: stock('get') },
    ...BATCHES.map(({ workload, batch }) => ({
      workload,
      setup: system,
      run: stock('add', batch),
    })),
  ];
  return { system, servers, loads };
}

/** Starts an etcd cluster. */
export async function etcd({ running, peersProgram, credentials }: Context): Promise<Contender> {
  const servers = running.use(new EtcdServers(peersProgram, credentials));
  await servers.healthy();
  const client = running.use(new GoClient(peersProgram, 'etcd-load', credentials));
  const over =
    (connections: number, batch = 0): Load['run'] =>
    async (length) => {
      const plan = { operation: 'cas', batch, inFlight: CALLERS, connections, ...length } as const;
      return client.count(servers.addresses, { ...plan, pids: await pidsOf(servers) });
    };
  const loads: readonly Load[] = [
    { workload: 'client', setup: 'etcd', run: over(1) },
    { workload: 'stock', setup: 'etcd', run: over(CALLERS) },
    ...BATCHES.map(({ workload, batch }): Load => ({
      workload,
      setup: 'etcd',
      run: over(CALLERS, batch),
    })),
  ];
  // The logins take seconds, for which our group would otherwise be stopped.
  await over(CALLERS)({ warmUpMs: 0, durationMs: 0 });
  return { system: 'etcd', servers, loads };
}

async function pidsOf(servers: Contender['servers']): Promise<readonly number[]> {
  const { leader, followers } = await servers.pids();
  return [leader, ...followers];
}

/** Each caller increments its own counter, as the callers of etcd do. */
function compareExchangeLoad(client: AtomicClient): Load['run'] {
  const ids = Array.from({ length: CALLERS }, (_, caller) => BigInt(caller));
  let values: bigint[] = [];
  const total = async (): Promise<bigint> => {
    values = await Promise.all(ids.map((id) => client.get(id)));
    return values.reduce((sum, value) => sum + value);
  };
  // A mismatch leaves the counter unchanged, which the check of the total detects.
  const increment = (caller: number): Promise<unknown> => {
    const expectedValue = values[caller] ?? 0n;
    const newValue = expectedValue + 1n;
    values[caller] = newValue;
    return client.compareExchange(ids[caller] ?? 0n, { expectedValue, newValue });
  };
  return (length) => runClosedLoop({ increment, total }, { inFlight: CALLERS, ...length });
}
