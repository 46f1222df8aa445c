import type { AtomicClient } from '../../../client/atomic-client.ts';
import type { ModeOptions } from '../modes/mode.ts';
import { benchClient } from '../systems/atomicraft-client.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { runClosedLoop, type CountingOutcome } from '../systems/closed-loop.ts';
import { EtcdServers } from '../systems/etcd-servers.ts';
import { GoClient, type IncrPlan } from '../systems/go-client.ts';
import type { Servers } from '../systems/target.ts';
import { buildPeers } from '../systems/targets.ts';
import { findValkey, ValkeyServers, type FsyncPolicy } from '../systems/valkey-servers.ts';
import type { Part, SystemId, Workload } from './workloads.ts';

const CALLERS = 64;
const MANY_CALLERS = 1_000;
const SCRIPT_KEYS = 100_000;
const SHARED_KEY = 'page-views';
/** Offsets from the first gRPC port of our servers. */
const RESP_PORTS = 50;
const OTHER_SYSTEM_PORTS = 200;

type Load = (durationMs: number) => Promise<CountingOutcome>;

/** The running servers of one system, and the loads that a part applies to them. */
export type Contender = {
  readonly system: SystemId;
  readonly servers: Pick<Servers, 'pids' | 'healthy'>;
  readonly loads: ReadonlyMap<Workload, Load>;
};

/** Starts the two systems of a part. `running` stops them. */
export async function startPart(
  part: Part,
  running: AsyncDisposableStack,
  options: ModeOptions,
): Promise<readonly Contender[]> {
  const setup = { ...options, running, peersProgram: await buildPeers(options.print) };
  switch (part) {
    case 'resp':
      return [await ownOverResp(setup, OWN_INCR), await valkey(setup, VALKEY_INCR)];
    case 'scripts':
      return [await ownOverResp(setup, OWN_SCRIPTS), await valkey(setup, VALKEY_SCRIPTS)];
    case 'grpc':
      return [await ownOverGrpc(setup), await etcd(setup)];
  }
}

type Setup = ModeOptions & {
  readonly running: AsyncDisposableStack;
  readonly peersProgram: string;
};

/** A load over the Redis protocol. By default, `CALLERS` connections send INCR for one key. */
type RespLoad = Partial<Pick<IncrPlan, 'inFlight' | 'scriptKeys' | 'throttleKeys'>>;
type OwnLoad = RespLoad & { readonly at: 'leader' | 'all' };
type ValkeyLoad = RespLoad & Pick<IncrPlan, 'wait'> & { readonly policy?: FsyncPolicy };
type Loads<Plan> = readonly (readonly [Workload, Plan])[];

const OWN_INCR: Loads<OwnLoad> = [
  ['leader', { at: 'leader' }],
  ['spread', { at: 'all' }],
  ['many', { at: 'leader', inFlight: MANY_CALLERS }],
  ['single', { at: 'leader', inFlight: 1 }],
];

/** One connection has no pipelined form, which takes up to a second per call on Valkey 9.1.0. */
const VALKEY_INCR: Loads<ValkeyLoad> = [
  ['pipelined', { wait: 'pipelined' }],
  ['apart', { wait: 'apart' }],
  ['unreplicated', { wait: 'none' }],
  ['asynchronous', { wait: 'none', policy: 'everysec' }],
  ['manyPipelined', { wait: 'pipelined', inFlight: MANY_CALLERS }],
  ['manyApart', { wait: 'apart', inFlight: MANY_CALLERS }],
  ['singleApart', { wait: 'apart', inFlight: 1 }],
  ['singleAsynchronous', { wait: 'none', inFlight: 1, policy: 'everysec' }],
];

const OWN_SCRIPTS: Loads<OwnLoad> = [
  ['script', { at: 'leader', scriptKeys: SCRIPT_KEYS }],
  ['scriptSpread', { at: 'all', scriptKeys: SCRIPT_KEYS }],
  ['scriptHot', { at: 'all', scriptKeys: 1 }],
  ['throttle', { at: 'leader', throttleKeys: SCRIPT_KEYS }],
];

const VALKEY_SCRIPTS: Loads<ValkeyLoad> = [
  ['scriptPipelined', { wait: 'pipelined', scriptKeys: SCRIPT_KEYS }],
  ['scriptApart', { wait: 'apart', scriptKeys: SCRIPT_KEYS }],
];

async function ownOverResp(setup: Setup, plans: Loads<OwnLoad>): Promise<Contender> {
  const { running, peersProgram, servers: size, firstPort } = setup;
  const portOf = (number: number): number => firstPort + RESP_PORTS + number;
  const flagsOf = (number: number): string[] => [`--resp_port=${portOf(number)}`];
  const servers = running.use(await AtomicraftServers.start({ size, firstPort, flagsOf }));
  const { cluster } = servers;
  const client = running.use(new GoClient(peersProgram, 'resp-load'));
  const loadOf =
    ({ at, ...plan }: OwnLoad): Load =>
    async (durationMs) => {
      const members = at === 'leader' ? [await cluster.leader()] : cluster.servers;
      const addresses = members.map(({ number }) => `127.0.0.1:${portOf(number)}`).join(',');
      return client.increment(addresses, { inFlight: CALLERS, ...plan, durationMs, wait: 'none' });
    };
  const loads = new Map(plans.map(([workload, plan]) => [workload, loadOf(plan)]));
  return { system: 'own', servers, loads };
}

async function valkey(setup: Setup, plans: Loads<ValkeyLoad>): Promise<Contender> {
  const { running, peersProgram, firstPort, print } = setup;
  const program = await findValkey(print);
  const servers = running.use(new ValkeyServers(program, firstPort + OTHER_SYSTEM_PORTS));
  const client = running.use(new GoClient(peersProgram, 'resp-load'));
  const loadOf =
    ({ policy = 'always', ...plan }: ValkeyLoad): Load =>
    (durationMs) =>
      servers.withFsync(policy, () =>
        client.increment(servers.primaryAddress, { inFlight: CALLERS, ...plan, durationMs }),
      );
  const loads = new Map(plans.map(([workload, plan]) => [workload, loadOf(plan)]));
  return { system: 'valkey', servers, loads };
}

async function ownOverGrpc(setup: Setup): Promise<Contender> {
  const { running, servers: size, firstPort } = setup;
  const servers = running.use(await AtomicraftServers.start({ size, firstPort }));
  const client = running.use(benchClient(servers.cluster.conf));
  const shared = {
    increment: () => client.add(SHARED_KEY, 1n),
    total: () => client.get(SHARED_KEY),
  };
  const loads = new Map<Workload, Load>([
    ['stock', stockLoad(servers, setup)],
    ['client', compareExchangeLoad(client, CALLERS)],
    ['clientShared', (durationMs) => runClosedLoop(shared, { inFlight: CALLERS, durationMs })],
    ['clientSingle', compareExchangeLoad(client, 1)],
  ]);
  return { system: 'own', servers, loads };
}

async function etcd(setup: Setup): Promise<Contender> {
  const { running, peersProgram, servers: size, firstPort } = setup;
  const servers = running.use(
    new EtcdServers(peersProgram, { size, firstPort: firstPort + OTHER_SYSTEM_PORTS }),
  );
  await servers.healthy();
  const client = running.use(new GoClient(peersProgram, 'etcd-load'));
  const cas =
    (inFlight: number, connections: number): Load =>
    async (durationMs) => {
      const plan = { operation: 'cas', inFlight, connections, durationMs } as const;
      return client.count(await servers.leaderAddress(), plan);
    };
  const loads = new Map<Workload, Load>([
    ['etcdConnections', cas(CALLERS, CALLERS)],
    ['etcdClient', cas(CALLERS, 1)],
    ['etcdSingle', cas(1, 1)],
  ]);
  return { system: 'etcd', servers, loads };
}

/** Unary calls to the leader. Each caller has its own connection and counter. */
function stockLoad({ cluster }: AtomicraftServers, { running, peersProgram }: Setup): Load {
  const client = running.use(new GoClient(peersProgram, 'atomic-load'));
  return async (durationMs) => {
    const { port } = await cluster.leader();
    const plan = { operation: 'add', inFlight: CALLERS, connections: CALLERS, durationMs } as const;
    return client.count(`127.0.0.1:${port}`, plan);
  };
}

/** Each caller increments its own counter, as the callers of etcd do. */
function compareExchangeLoad(client: AtomicClient, inFlight: number): Load {
  const ids = Array.from({ length: inFlight }, (_, caller) => BigInt(caller));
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
  return (durationMs) => runClosedLoop({ increment, total }, { inFlight, durationMs });
}
