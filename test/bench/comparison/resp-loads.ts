import type { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { withFaultsOf } from '../systems/closed-loop.ts';
import { GoClient, type IncrPlan } from '../systems/go-client.ts';
import type { SlotLength } from '../systems/target.ts';
import { findValkey, ValkeyServers, type FsyncPolicy } from '../systems/valkey-servers.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import { CALLERS, startGroup, type Contender, type Context, type Load } from './contender.ts';
import { SYNCED, type SlotOutcome, type Workload } from './workloads.ts';

const KEYS = 100_000;
/** A p99 needs hundreds of calls, so an open loop runs for this many times a slot's length. */
const OPEN_LOOP_SLOTS = 3;

const VALKEY_SETUPS = {
  pipelined: { wait: 'pipelined', policy: 'always' },
  apart: { wait: 'apart', policy: 'always' },
  asynchronous: { wait: 'none', policy: 'everysec' },
  valkey: { wait: 'none', policy: 'always' },
} as const satisfies Record<string, Pick<IncrPlan, 'wait'> & { policy: FsyncPolicy }>;

/** By default, `CALLERS` connections send INCR for one key, to all of our members or to Valkey's primary. */
type Plan = Partial<IncrPlan> & Pick<IncrPlan, 'wait' | keyof SlotLength>;

type RespWorkload = {
  readonly workload: Workload;
  readonly plan?: Omit<Plan, 'wait' | keyof SlotLength>;
  readonly valkey?: readonly (keyof typeof VALKEY_SETUPS)[];
};

const RESP_WORKLOADS: readonly RespWorkload[] = [
  { workload: 'transaction', plan: { request: 'transaction', keys: KEYS }, valkey: SYNCED },
  { workload: 'incr', valkey: [...SYNCED, 'asynchronous'] },
  { workload: 'rejected', plan: { request: 'rejected' } },
  { workload: 'pipeline', plan: { pipeline: 16 }, valkey: SYNCED },
  { workload: 'get', plan: { request: 'get' }, valkey: ['valkey'] },
  { workload: 'many', plan: { inFlight: 1_000 }, valkey: SYNCED },
  // With one connection, a pipelined WAITAOF takes up to a second per call on Valkey 9.1.0.
  { workload: 'single', plan: { inFlight: 1 }, valkey: ['apart', 'asynchronous'] },
  { workload: 'paced', plan: { perSecond: 200 } },
  { workload: 'script', plan: { request: 'script', keys: KEYS }, valkey: SYNCED },
  { workload: 'hot-script', plan: { request: 'script', keys: 1 } },
  { workload: 'throttle', plan: { request: 'throttle', keys: KEYS } },
  { workload: 'lock', plan: { request: 'lock' }, valkey: SYNCED },
];

/** Starts a group of this commit or of the baseline, with its loads over the Redis protocol. */
export async function groupOverResp(context: Context, baseline?: CommitBuild): Promise<Contender> {
  const { system, servers } = await startGroup(context, { resp: true, baseline });
  const client = context.running.use(
    new GoClient(context.peersProgram, 'resp-load', context.credentials),
  );
  const addresses = servers.cluster.servers
    .map(({ respPort }) => `127.0.0.1:${respPort}`)
    .join(',');
  const loadOf = ({ workload, plan }: RespWorkload): Load => {
    // A single connection is at each member in turn.
    let firstMember = 0;
    const run = (length: SlotLength): Promise<SlotOutcome> =>
      sendLoad(
        client,
        addresses,
        { ...plan, ...length, firstMember: firstMember++, wait: 'none' },
        servers,
      );
    return {
      workload,
      setup: system,
      run: workload === 'rejected' ? countingLogged(servers, run) : run,
    };
  };
  return { system, servers, loads: RESP_WORKLOADS.map(loadOf) };
}

/** Starts a Valkey primary with two replicas. */
export async function valkey(context: Context): Promise<Contender> {
  const { running, peersProgram, credentials, print } = context;
  const program = await findValkey(print);
  const servers = running.use(new ValkeyServers(program, credentials));
  const client = running.use(new GoClient(peersProgram, 'resp-load', credentials));
  const loads = RESP_WORKLOADS.flatMap(({ workload, plan, valkey: setups = [] }) =>
    setups.map((setup): Load => {
      const { wait, policy } = VALKEY_SETUPS[setup];
      const run = (length: SlotLength): Promise<SlotOutcome> => {
        const send = () =>
          sendLoad(
            client,
            `127.0.0.1:${servers.primaryPort}`,
            { ...plan, ...length, wait },
            servers,
          );
        return servers.withFsync(
          policy,
          wait === 'none' ? send : () => servers.withoutStalls(send),
        );
      };
      return { workload, setup, run };
    }),
  );
  return { system: 'valkey', servers, loads };
}

/** Each INCR of a pipeline counts as an operation. The latency is that of the whole pipeline. */
async function sendLoad(
  client: GoClient,
  addresses: string,
  plan: Plan,
  servers: Contender['servers'],
): Promise<SlotOutcome> {
  const { leader, followers } = await servers.pids();
  const pids = [leader, ...followers];
  const durationMs = plan.durationMs * (plan.perSecond === undefined ? 1 : OPEN_LOOP_SLOTS);
  const outcome = await client.increment(addresses, {
    inFlight: CALLERS,
    ...plan,
    durationMs,
    pids,
  });
  return { ...outcome, operations: outcome.operations * (plan.pipeline ?? 1) };
}

/** Also reports how many operations the leader has applied from its log during the load. */
function countingLogged({ cluster }: AtomicraftServers, run: Load['run']): Load['run'] {
  return async (length) => {
    // The first load writes the key, which is not a rejected call.
    const first = await run({ warmUpMs: 0, durationMs: 0 });
    const leader = await cluster.leader();
    const applied = () => cluster.metric(leader, 'atomic_applied_operations_total');
    const before = await applied();
    const outcome = await run(length);
    return { ...withFaultsOf(first, outcome), logged: (await applied()) - before };
  };
}
