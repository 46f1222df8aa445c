// The default budget in the worst case: no member and no Job may exceed its memory limit.
import { describe, expect } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { MembershipClient } from '../../client/admin/index.ts';
import { connect } from '../../client/index.ts';
import { messageOf } from '../../common/model/error.ts';
import { TestAuthority } from '../../scripts/certificate-authority.ts';
import { until } from '../../scripts/until.ts';
import { GreedyCallers } from '../support/network/greedy-callers.ts';
import type { ServerProcess } from '../support/processes/cluster-process.ts';
import { LimitedGroup } from '../support/processes/limited-group.ts';
import { requires } from '../support/requires.ts';

const TIMEOUT_MS = 3_600_000;
const PACE = { pollMs: 250, hangGuardMs: 900_000 };
const RECONNECT_MS = 15_000;
const WRITERS = 8;
/** A slow member runs for a tenth of the time. Its stops are too short to cause an election. */
const SLOW = { stoppedMs: 900, runningMs: 100, cyclesMin: 15 };

const authority = await TestAuthority.create('trusted');
const tls = {
  ...(await authority.issue({ names: ['server.test', '127.0.0.1'] })),
  ca: authority.cert,
};

type Shape = { readonly keysPerCommand: number; readonly valueIn: (pass: number) => string };

const SHAPES = {
  counters: { keysPerCommand: 1_000, valueIn: (pass) => String(pass) },
  // These take nearly all the memory that they are charged, and each pass moves every record.
  texts: { keysPerCommand: 50, valueIn: (pass) => `${pass % 10}:`.repeat(500 - 2 * (pass % 2)) },
} satisfies Record<string, Shape>;

/** A Redis client that repeats a command while the server is too busy for it. */
class PatientClient implements Disposable {
  readonly #redis: Redis;
  #isClosed = false;

  constructor({ respPort }: ServerProcess) {
    this.#redis = new Redis(respPort, '127.0.0.1', { tls, maxRetriesPerRequest: null });
    this.#redis.on('error', () => undefined);
  }

  /** Returns the reply, or the text of an error. */
  async call(command: string, args: string[]): Promise<unknown> {
    while (!this.#isClosed) {
      const reply = await this.#redis.call(command, args).catch(messageOf);
      if (!/^ERR (not applied|outcome unknown)|100 ms/.test(String(reply))) return reply;
      await pause(PACE.pollMs);
    }
    throw new Error('the client is closed');
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#redis.disconnect();
  }
}

/** Fills the budget, and then overwrites all keys again and again. */
class Keys {
  readonly #client: PatientClient;
  readonly #shape: Shape;
  #commandsPerPass = Infinity;
  #overwrites = 0;

  constructor(client: PatientClient, shape: Shape) {
    this.#client = client;
    this.#shape = shape;
  }

  get overwrites(): number {
    return this.#overwrites;
  }

  get areAllOverwritten(): boolean {
    return this.#overwrites > this.#commandsPerPass;
  }

  async fill(): Promise<void> {
    let next = 0;
    await inParallel(async () => {
      while (this.#commandsPerPass === Infinity) {
        const command = next++;
        if (!(await this.#set(command, 0)))
          this.#commandsPerPass = Math.min(this.#commandsPerPass, command);
      }
    });
  }

  async overwrite(signal: AbortSignal): Promise<void> {
    let next = this.#commandsPerPass;
    await inParallel(async () => {
      while (!signal.aborted) {
        const pass = Math.floor(next / this.#commandsPerPass);
        if (await this.#set(next++ % this.#commandsPerPass, pass)) this.#overwrites++;
      }
    });
  }

  /** Returns false if the budget is full. */
  async #set(command: number, pass: number): Promise<boolean> {
    const value = this.#shape.valueIn(pass);
    const pairs: string[] = [];
    for (let at = 0; at < this.#shape.keysPerCommand; at++)
      pairs.push(`key:${command}:${at}`.padEnd(24), value);
    const reply = await this.#client.call('MSET', pairs);
    expect(reply).toMatch(/^(OK|OOM)/);
    return reply === 'OK';
  }
}

async function inParallel(work: () => Promise<void>, count = WRITERS): Promise<void> {
  await Promise.all(Array.from({ length: count }, work));
}

async function fillRequestTable({ cluster, tlsFolder }: LimitedGroup): Promise<void> {
  await using client = connect({
    servers: cluster.conf,
    tls: { folder: tlsFolder },
    timeoutMs: TIMEOUT_MS,
  });
  let isFull = false;
  await inParallel(async () => {
    while (!isFull) {
      const requestId = randomUUID().padEnd(64, '-');
      await client.add('requests', 1n, { requestId }).catch(() => (isFull = true));
    }
  }, 500);
}

/** Fills the caches of scripts, and the heap of Lua. */
async function runScripts(leader: ServerProcess): Promise<void> {
  using client = new PatientClient(leader);
  for (let script = 0; script < 20; script++) {
    const source = `return #'${String(script).padEnd(250_000)}'`;
    expect(await client.call('EVAL', [source, '0'])).toBe(250_000);
  }
  const hoard = "local all, text = {}, ('x'):rep(1e5) for i = 1, 1e3 do all[i] = text .. i end";
  expect(await client.call('EVAL', [hoard, '0'])).toMatch(/memory/);
}

/** Opens 200 TLS connections to each member, whose open transactions exceed the caller memory. */
function exhaustCallers(members: readonly ServerProcess[], limitMib: number): GreedyCallers {
  const callers = new GreedyCallers();
  const transaction = `MULTI\r\n${`ECHO ${'a'.repeat(16 * limitMib)}\r\n`.repeat(21)}`;
  for (const { respPort: port } of members)
    callers.send({ port, tls }, transaction, { connections: 200, times: 1 });
  return callers;
}

/** Keeps members slow for a while, and at least until new writes have been committed. */
async function slowDown(members: readonly ServerProcess[], keys: Keys): Promise<void> {
  const goal = keys.overwrites + 2 * WRITERS;
  for (let cycle = 0; cycle < SLOW.cyclesMin || keys.overwrites < goal; cycle++) {
    for (const { child } of members)
      if (!child.kill('SIGSTOP')) throw new Error('a slow member has exited');
    await pause(SLOW.stoppedMs);
    for (const { child } of members) child.kill('SIGCONT');
    await pause(SLOW.runningMs);
  }
}

async function survive(limitMib: number, shape: Shape): Promise<void> {
  await using group = new LimitedGroup(limitMib, tls);
  await group.start();
  const { cluster, tlsFolder } = group;
  const { conf, servers, folder } = cluster;
  await using admin = new MembershipClient({
    group: 'Atomic',
    conf,
    tls: { folder: tlsFolder },
    timeoutMs: TIMEOUT_MS,
  });
  const [leader, lagging, other] = [cluster.server(0), cluster.server(1), cluster.server(2)];
  const retry = (what: string, call: () => Promise<unknown>): Promise<void> =>
    until(
      () =>
        call().then(
          () => true,
          () => false,
        ),
      what,
      PACE,
    );
  const save = ({ peer }: ServerProcess) => retry(`${peer} has saved`, () => admin.snapshot(peer));
  const catchUp = async (server: ServerProcess): Promise<void> => {
    const { committedIndex } = await admin.getStatus((await cluster.leader()).peer);
    await retry(`${server.peer} has caught up`, async () => {
      expect((await admin.getStatus(server.peer)).knownAppliedIndex).toBeGreaterThanOrEqual(
        committedIndex,
      );
    });
  };
  const shareOf = async (used: string, limit: string): Promise<number> =>
    (await cluster.metric(leader, `atomic_${used}_bytes`)) /
    (await cluster.metric(leader, `atomic_${limit}_bytes`));

  await group.step('scripts', async () => {
    for (const server of servers.toReversed()) {
      await retry(`${server.peer} leads`, async () => {
        await admin.transferLeader(server.peer);
        expect((await cluster.leader()).peer).toBe(server.peer);
      });
      await runScripts(server);
    }
  });
  using client = new PatientClient(leader);
  const keys = new Keys(client, shape);
  await group.step('request IDs', () => fillRequestTable(group));
  await group.step('keys', () => keys.fill());
  expect(await shareOf('request_used', 'request_capacity')).toBeGreaterThan(0.99);
  expect(await shareOf('memory_used', 'memory_budget')).toBeGreaterThan(0.99);

  const done = new AbortController();
  const writing = keys.overwrite(done.signal);
  const underLoad = async (name: string, run: () => Promise<unknown>): Promise<void> => {
    using attempts = new DisposableStack();
    const callers = attempts.use(exhaustCallers(servers, limitMib));
    const isTight = async (): Promise<boolean> => {
      if ((await shareOf('caller_memory_used', 'caller_memory_budget')) > 0.2) return true;
      // A caller does not reconnect, and on a busy machine its handshake can time out.
      attempts.use(exhaustCallers([leader], limitMib));
      return false;
    };
    const loaded = until(() => callers.hasSettled, 'the callers have sent their input', PACE).then(
      () => until(isTight, 'the caller memory is tight', { ...PACE, pollMs: RECONNECT_MS }),
    );
    await group.step(name, () => Promise.race([loaded.then(run), writing]));
  };
  await underLoad('save and back up', async () => {
    await Promise.all(servers.map(save));
    await group.runJob(
      'backup',
      `--conf=${conf}`,
      `--tls_path=${tlsFolder}`,
      `--to=${join(folder, 'backup')}`,
    );
  });
  await underLoad('slow followers', async () => {
    // Messages queue up for one slow follower. With two, the leader's entries also wait for a quorum.
    await slowDown([lagging], keys);
    await slowDown([lagging, other], keys);
    await Promise.all([lagging, other].map(catchUp));
  });
  await underLoad('install a snapshot', async () => {
    // A member compacts its log up to its previous snapshot. The entries in flight can reach beyond
    // that, so each attempt stops the follower for longer.
    let saves = 3;
    const neededSnapshot = async (): Promise<boolean> => {
      lagging.child.kill('SIGSTOP');
      for (let saved = 0; saved < saves; saved++) await save(leader);
      saves *= 2;
      const { firstIndex } = await admin.getStatus(leader.peer);
      lagging.child.kill('SIGCONT');
      const { lastIndex } = await admin.getStatus(lagging.peer);
      await catchUp(lagging);
      return lastIndex < firstIndex - 1;
    };
    await until(neededSnapshot, 'the follower has installed a snapshot', PACE);
  });
  await underLoad('restart', async () => {
    await group.stop(other);
    group.restart(other);
    await catchUp(other);
    await until(() => keys.areAllOverwritten, 'every key is overwritten', PACE);
  });
  done.abort();
  await group.step('last writes', () => writing);

  for (const server of servers) await group.stop(server);
  await group.step('Jobs that load the state', async () => {
    await group.runJob(
      'backup',
      `--data-path=${leader.dataPath}`,
      `--to=${join(folder, 'offline')}`,
    );
    await group.runJob(
      'restore',
      `--from=${join(folder, 'backup')}`,
      `--into=${join(folder, 'raised')}`,
      `--data-path=${join(folder, 'restored')}`,
      '--restore-id=first',
      '--cluster-id=restored',
      '--raise=[{"keyspace":"default","prefix":"key","amount":1000}]',
    );
  });
}

describe.each([256, 1_024])('a full group in cgroups of %d MiB', (limitMib) => {
  for (const [name, shape] of Object.entries(SHAPES)) {
    requires('root', 'memoryCgroup')(
      `survives with ${name}`,
      () => survive(limitMib, shape),
      TIMEOUT_MS,
    );
  }
});
