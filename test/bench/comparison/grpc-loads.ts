import { connect, type AtomicClient } from '../../../client/index.ts';
import { CLIENT_TIMEOUT_MS } from '../systems/atomicraft-client.ts';
import { runClosedLoop } from '../systems/closed-loop.ts';
import { EtcdServers } from '../systems/etcd-servers.ts';
import { GoClient } from '../systems/go-client.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import { CALLERS, startGroup, type Contender, type Context, type Load } from './contender.ts';

/** Starts a group of this commit or of the baseline, with the client of the same commit. */
export async function groupOverGrpc(context: Context, baseline?: CommitBuild): Promise<Contender> {
  const { running, peersProgram } = context;
  const { system, servers } = await startGroup(context, { resp: false, baseline });
  const { cluster } = servers;
  const options = { servers: cluster.conf, timeoutMs: CLIENT_TIMEOUT_MS };
  const client = running.use((baseline?.client.connect ?? connect)(options));
  const stockClient = running.use(new GoClient(peersProgram, 'atomic-load'));
  // Unary calls to the leader. Each caller has its own connection and counter.
  const stock: Load['run'] = async (length) => {
    const { port } = await cluster.leader();
    const plan = { operation: 'add', inFlight: CALLERS, connections: CALLERS, ...length } as const;
    return stockClient.count(`127.0.0.1:${port}`, plan);
  };
  const loads: readonly Load[] = [
    { workload: 'client', setup: system, run: compareExchangeLoad(client) },
    { workload: 'stock', setup: system, run: stock },
  ];
  return { system, servers, loads };
}

/** Starts an etcd cluster. */
export async function etcd(context: Context): Promise<Contender> {
  const { running, peersProgram, servers: size } = context;
  const servers = running.use(new EtcdServers(peersProgram, size));
  await servers.healthy();
  const client = running.use(new GoClient(peersProgram, 'etcd-load'));
  const casOver =
    (connections: number): Load['run'] =>
    async (length) => {
      const plan = { operation: 'cas', inFlight: CALLERS, connections, ...length } as const;
      return client.count(await servers.leaderAddress(), plan);
    };
  const loads: readonly Load[] = [
    { workload: 'client', setup: 'etcd', run: casOver(1) },
    { workload: 'stock', setup: 'etcd', run: casOver(CALLERS) },
  ];
  return { system: 'etcd', servers, loads };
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
