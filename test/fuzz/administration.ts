import { credentials } from '@grpc/grpc-js';
import type { DescMethod } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { CliServiceClient, type GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import { ClusterProcess, type ServerProcess } from '../support/processes/cluster-process.ts';
import { Attacker, describeAttack, type Call } from './attacker.ts';
import { awkwardCalls, validCalls } from './awkward-calls.ts';
import { describedMethods } from './described-methods.ts';
import { validFields } from './valid-fields.ts';
import { checkProcess } from './verdict.ts';

/** `empty` has no group yet, and `survivor` has lost the other voter of its group. */
type Start = 'empty' | 'leader' | 'survivor';

const RESET = ['PrepareReset', 'CommitReset'];
/** The calls that bring a new server into each of its states. */
const SCENARIOS: readonly (readonly [Start, ...string[]])[] = [
  ['empty', 'Bootstrap', 'AddLearner', 'ClaimOperator', 'RemoveLearner'],
  ['survivor', ...RESET, 'CloseReset', 'UndoReset'],
  ['survivor', 'Campaign', 'JoinFresh'],
  ['survivor', ...RESET, 'ReopenReset'],
  ['survivor', 'ResetPeer'],
  ['survivor', 'PrepareReset'],
  ['survivor', ...RESET],
  ['survivor', ...RESET, 'CloseReset'],
  ['leader', 'SetReadonly'],
  ['empty'],
];
const CALLS_PER_STEP = 40;
/** Number of calls in flight at once. */
const BATCH = 8;

export type AdministrationOptions = {
  /** Number of servers to use up. Each gets about 300 calls. */
  readonly servers: number;
  readonly seed: number;
};

/**
 * Calls every method with awkward values and the real group name, also those that change or destroy
 * the group. Returns the number of calls and the names of the methods that have succeeded.
 *
 * @throws Error if a server fails, hangs, responds with an internal error or cannot start again.
 */
export async function fuzzAdministration({ servers, seed }: AdministrationOptions) {
  const methods = describedMethods();
  const tally = { calls: 0, succeeded: new Set<string>() };
  for (let number = 0; number < servers; number++) {
    const [start, ...steps] = SCENARIOS[number % SCENARIOS.length] ?? ['leader'];
    await using server = await DisposableServer.start(start);
    const send = async (some: readonly DescMethod[], calls: typeof validCalls, count: number) => {
      const valid = validFields(await server.replica());
      const samples = await Array.fromAsync({ length: count }, () => {
        const parameters = { seed: seed * 1e6 + tally.calls++, numRuns: 1 };
        const arbitrary = fc.constantFrom(...some).chain((one) => calls(server.port, one, valid));
        return fc.sample(arbitrary, parameters);
      });
      for (const name of await server.send(samples.flat())) tally.succeeded.add(name);
    };
    const callEveryMethod = async (): Promise<void> => {
      for (let at = 0; at < methods.length; at += BATCH / 2) {
        await send(methods.slice(at, at + BATCH / 2), awkwardCalls, BATCH);
      }
    };
    for (const step of steps) {
      const method = methods.filter(({ name }) => name === step);
      for (let sent = 0; sent < CALLS_PER_STEP; sent += BATCH)
        await send(method, awkwardCalls, BATCH);
      await send(method, validCalls, 1);
    }
    await callEveryMethod();
    await server.restart();
    await callEveryMethod();
    await server.replica();
  }
  return tally;
}

/** The only running server of a group. It is started again when a call has told it to stop. */
class DisposableServer implements AsyncDisposable {
  readonly #cluster: ClusterProcess;
  readonly #attacker = new Attacker();
  /** For the report of a failure, which may be caused by any earlier change. */
  readonly #accepted: Call[] = [];

  private constructor(cluster: ClusterProcess) {
    this.#cluster = cluster;
  }

  static async start(start: Start): Promise<DisposableServer> {
    const flags = ['--reflection=true', '--catch_up_timeout_ms=200'];
    const size = { empty: 0, leader: 1, survivor: 2 }[start];
    const cluster = new ClusterProcess({ size, electionTimeoutMs: 100, flags });
    const server = new DisposableServer(cluster);
    await cluster.start();
    if (start === 'empty') cluster.addServer();
    if (start === 'survivor') {
      await cluster.kill(cluster.server(1));
      await cluster.until('the survivor has no leader', async () => {
        const page = await (await cluster.http(cluster.server(0), '/raft_stat'))?.text();
        return page !== undefined && !/state: LEADER|leader: \d/.test(page);
      });
    }
    return server;
  }

  get port(): number {
    return this.#process.port;
  }

  get #process(): ServerProcess {
    return this.#cluster.server(0);
  }

  /** Sends the calls at once, and returns the names of the methods that have succeeded. */
  async send(batch: readonly Call[]): Promise<readonly string[]> {
    try {
      const results = await Promise.all(batch.map((call) => this.#attacker.send(hurried(call))));
      const accepted = batch.filter((_, at) => results[at]);
      this.#accepted.push(...accepted.filter(({ path }) => path.includes('CliService')));
      checkProcess(this.#process);
      return accepted.map(({ path }) => path.slice(path.lastIndexOf('/') + 1));
    } catch (cause) {
      throw this.#failure(cause);
    }
  }

  /** Waits until the server runs, and returns its state. */
  async replica(): Promise<GetReplicaResponse> {
    let replica: GetReplicaResponse | undefined;
    try {
      await this.#cluster.until('the server responds', async () => {
        checkProcess(this.#process);
        if (this.#process.child.exitCode === 0) this.#cluster.restart(this.#process);
        replica = await getReplica(this.#process.port);
        return replica !== undefined;
      });
    } catch (cause) {
      throw this.#failure(cause);
    }
    if (replica === undefined) throw new Error('no response');
    return replica;
  }

  async restart(): Promise<void> {
    await this.replica();
    await this.#cluster.kill(this.#process);
    this.#cluster.restart(this.#process);
  }

  #failure(cause: unknown): Error {
    const calls = this.#accepted.map(describeAttack).join('\n');
    return new Error(`failed after the server had accepted these calls:\n${calls}`, { cause });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#attacker[Symbol.dispose]();
    await this.#cluster.stop();
  }
}

/** Without a leader, a counter call waits until its deadline. */
function hurried(call: Call): Call {
  if (!call.path.includes('AtomicService')) return call;
  return { ...call, metadata: { ...call.metadata, 'grpc-timeout': '100m' } };
}

function getReplica(port: number): Promise<GetReplicaResponse | undefined> {
  // A shared connection would wait for its backoff after a restart.
  const options = { 'grpc.use_local_subchannel_pool': 1 };
  const client = new CliServiceClient(`127.0.0.1:${port}`, credentials.createInsecure(), options);
  return new Promise((resolve) => {
    client.getReplica({ groupId: 'Atomic', verify: false }, (error, response) => {
      client.close();
      resolve(error === null ? response : undefined);
    });
  });
}
