import { randomUUID } from 'node:crypto';
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { ConnectionOptions } from 'node:tls';
import {
  MaintenanceServiceService,
  type KeyspaceUsage,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import { SECRET_METADATA } from '../../../common/security/secret-file.ts';
import type { Request } from '../../support/resp/raw-client.ts';
import { GrpcCaller } from '../../support/network/grpc-caller.ts';
import type { ClusterProcess, ServerProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile, type TestUser } from '../../support/processes/users.ts';
import { RawClient } from '../../support/resp/raw-client.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { createCredentials } from '../systems/credentials.ts';
import { LoopProbe } from '../systems/loop-probe.ts';
import { BYSTANDER, besideBystander, type BystanderCalls } from './bystander.ts';
import type { Member, Setup } from './case.ts';
import { BASE_SEED, MIB, times } from './data.ts';
import { PASSWORD, UNLIMITED } from './group-settings.ts';
import { textOf } from './grpc-sender.ts';
import { inputOf, openRedisPort } from './redis-sender.ts';

/** A deleted keyspace keeps its request IDs until they expire, so the cases use several in turn. */
const KEYSPACES = { 1: 24, 64: 2 } as const;
const FLAGS = ['--memory_budget_mib=1024', '--request_window_s=1'];
const POLL_MS = 3;
const CATCH_UP_MS_MAX = 60_000;
const SEED_PIPELINE = 250;
const SECRET = randomUUID();

const keyspaceOf = (limitMib: number, index: number): string => `limit-${limitMib}-${index}`;
export const readerOf = (keyspace: string): string => `${keyspace}-reader`;

const USERS: readonly TestUser[] = [
  { name: BYSTANDER },
  { name: UNLIMITED },
  ...Object.entries(KEYSPACES).flatMap(([limitMib, count]) =>
    times(count, (index) => keyspaceOf(Number(limitMib), index)).flatMap((name): TestUser[] => [
      { name, limits: { memoryBytes: Number(limitMib) * MIB } },
      { name: readerOf(name), keyspace: name, access: 'ReadOnly' },
    ]),
  ),
].map((user) => ({ ...user, password: PASSWORD }));

export type Roles = {
  readonly leader: Member;
  readonly follower: Member;
  readonly term: number;
  /** The end of the leader's log. */
  readonly lastIndex: number;
};

export type Measurement = BystanderCalls & {
  /** The longest turn of the leader, and of any follower, in their roles at the start. */
  readonly leaderMs: number;
  readonly followerMs: number;
  /** How much the term has grown. */
  readonly elections: number;
  readonly response: string;
};

/** Three servers with TLS and users, whose turns are measured. */
export class ProbedGroup {
  readonly cluster: ClusterProcess;
  readonly #probe: LoopProbe;
  readonly #identity: ConnectionOptions;
  /** At the end of the last measurement. A later election counts towards the next one. */
  #term: number | undefined;
  #keyspacesUsed = 0;
  #lastKeyspace: string | undefined;

  private constructor(cluster: ClusterProcess, probe: LoopProbe, identity: ConnectionOptions) {
    this.#identity = identity;
    this.cluster = cluster;
    this.#probe = probe;
  }

  /** Starts a group that stops when `running` is disposed. */
  static async start(
    running: AsyncDisposableStack,
    flags: readonly string[],
  ): Promise<ProbedGroup> {
    const probe = running.use(new LoopProbe());
    const { path } = running.use(await mkdtempDisposable(join(tmpdir(), 'atomicraft-turns-')));
    await writeUsersFile(join(path, 'users'), USERS);
    await writeFile(join(path, 'secret'), SECRET);
    const files = [`--users_file=${path}/users`, `--auth_secret_file=${path}/secret`];
    const credentials = await createCredentials(running);
    const servers = await AtomicraftServers.start({
      resp: true,
      flags: [...FLAGS, ...credentials.tlsFlags, ...files, ...flags],
      ...probe.serverOptions,
    });
    const { cluster } = running.use(servers);
    const read = (name: 'ca' | 'cert' | 'key') => readFile(credentials.files[name], 'utf8');
    const [ca, cert, key] = await Promise.all([read('ca'), read('cert'), read('key')]);
    // These objects become members in place, because a restart changes them.
    for (const server of cluster.servers) Object.assign(server, { tls: { ca } });
    return new ProbedGroup(cluster, probe, { ca, cert, key });
  }

  /** Waits until all members follow one leader and have applied its log up to `index`. */
  async roles(index = 0): Promise<Roles> {
    const signal = AbortSignal.timeout(CATCH_UP_MS_MAX);
    while (!signal.aborted) {
      const members = await Promise.all(this.cluster.servers.map((one) => this.#statusOf(one)));
      const leader = members.find(({ isLeader }) => isLeader);
      const follower = members.find(({ isLeader }) => !isLeader);
      const agree = members.every((one) => one.term === leader?.term && one.appliedIndex >= index);
      if (agree && leader !== undefined && follower !== undefined) {
        const { server, term, lastIndex } = leader;
        return { leader: server, follower: follower.server, term, lastIndex };
      }
      await pause(POLL_MS);
    }
    throw new Error(`the members have not caught up with one leader in ${CATCH_UP_MS_MAX} ms`);
  }

  /** Returns a keyspace, which is also the name of its writer, with only the data of `setup`. */
  prepare(setup: Setup): Promise<string> {
    // The last case can still cause an election.
    return this.#prepare(setup).catch(() => this.#prepare(setup));
  }

  async #prepare({ limitMib = 1, seed = () => [] }: Setup): Promise<string> {
    const { leader: server } = await this.roles();
    const { deleteKeyspace } = MaintenanceServiceService;
    if (this.#lastKeyspace !== undefined) {
      const request = { group: 'Atomic', keyspace: this.#lastKeyspace };
      await this.#administer(server, deleteKeyspace.path, deleteKeyspace.requestSerialize(request));
    }
    const user = keyspaceOf(limitMib, this.#keyspacesUsed++ % KEYSPACES[limitMib]);
    this.#lastKeyspace = user;
    using client = new RawClient(openRedisPort(server));
    const requests: Request[] = [['AUTH', user, PASSWORD], ...BASE_SEED, ...seed()];
    while (requests.length > 0) {
      const part = requests.splice(0, SEED_PIPELINE);
      client.write(inputOf(part));
      const replies = await client.replies(part.length);
      const error = replies.find((reply) => /^-(?!OOM)/.test(reply));
      if (error !== undefined) throw new Error(`cannot create the data: ${error}`);
    }
    return user;
  }

  async usageOf(leader: ServerProcess, keyspace: string): Promise<KeyspaceUsage | undefined> {
    const { path, requestSerialize, responseDeserialize } = MaintenanceServiceService.listKeyspaces;
    const response = await this.#administer(leader, path, requestSerialize({ group: 'Atomic' }));
    return responseDeserialize(response).keyspaces.find(({ name }) => name === keyspace);
  }

  /** Measures from the start of `work`, which returns a response, until all members have caught up. */
  async measure(work: (roles: Roles) => Promise<string>, setup: Setup = {}): Promise<Measurement> {
    const { leader, lastIndex } = await this.roles();
    const measured = async () => {
      const before = await this.roles(lastIndex);
      await this.#takeTurns(before);
      const response = await work(before);
      const after = await this.roles((await this.roles()).lastIndex);
      const elections = after.term - (this.#term ?? before.term);
      this.#term = after.term;
      return { ...(await this.#takeTurns(before)), elections, response };
    };
    // The bystander's writes also tell the followers what is committed, sooner than a heartbeat.
    const { result, ...calls } = await besideBystander(leader, measured, setup.bystanderTimeoutMs);
    return { ...calls, ...result };
  }

  /** Only a caller with a member's certificate may administer. */
  async #administer({ port }: ServerProcess, path: string, request: Buffer): Promise<Buffer> {
    using connection = new GrpcCaller({ port, tls: this.#identity });
    const ending = await connection.call(path, request, { [SECRET_METADATA]: SECRET });
    if (ending.code !== 0) throw new Error(`${path} has failed: ${textOf(ending)}`);
    return ending.response;
  }

  async #takeTurns({ leader }: Roles): Promise<Pick<Measurement, 'leaderMs' | 'followerMs'>> {
    const servers = [leader, ...this.cluster.servers.filter((one) => one !== leader)];
    const delays = await Promise.all(
      servers.map(({ child }) => this.#probe.take(child.pid ?? NaN)),
    );
    const [leaderMs = NaN, ...others] = delays.map(({ busyMaxMs }) => Math.round(busyMaxMs));
    return { leaderMs, followerMs: Math.max(...others) };
  }

  async #statusOf(server: ServerProcess) {
    const { exitCode, signalCode } = server.child;
    const exit = exitCode ?? signalCode;
    if (exit !== null) throw new Error(`server ${server.number} has exited with ${exit}`);
    const response = await this.cluster.probe(server, '/raft_stat');
    const text = (await response?.text().catch(() => '')) ?? '';
    const numberAfter = (label: RegExp): number => Number(label.exec(text)?.[1]);
    return {
      server,
      isLeader: text.includes('state: LEADER'),
      term: numberAfter(/^term: (\d+)/m),
      appliedIndex: numberAfter(/^known_applied_index: (\d+)/m),
      lastIndex: numberAfter(/^last_log_id: \(index=(\d+)/m),
    };
  }
}
