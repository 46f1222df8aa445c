// A fleet is a program with as many clients as its argument says, which have the default settings and
// connections of their own. It prints `started`. Each client then connects to ATOMIC_URL within five
// seconds, and adds about every two. After each call, it prints its number and any error.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import {
  ClusterProcess,
  type ClusterProcessOptions,
  type ServerProcess,
} from '../../support/processes/cluster-process.ts';
import { CpuQuota } from '../../support/processes/cpu-quota.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { goFleet, pythonClientInterpreter, type Command } from '../programs.ts';

/** Builds the fleet of each language, and returns its command. */
export const FLEETS = {
  Go: async (): Promise<Command> => [await goFleet()],
  JavaScript: (): Promise<Command> =>
    Promise.resolve([process.execPath, 'test/languages/clients/node/fleet.ts']),
  Python: async (): Promise<Command> => [
    await pythonClientInterpreter(),
    'test/languages/clients/python/fleet.py',
  ],
};

/** The calls that have ended in some time. */
export type Tally = {
  /** The clients with a successful call. */
  readonly served: Set<string>;
  successes: number;
  readonly errors: string[];
};

/** Three members with TLS, a password and little processor time, and the fleets that call them. */
export class Storm implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  readonly #percent: number;
  readonly #running = new AsyncDisposableStack();
  #tally: Tally = { served: new Set(), successes: 0, errors: [] };

  /** @param percent - the `CpuQuota` of each member. */
  constructor(percent: number, options: Partial<ClusterProcessOptions> = {}) {
    this.#percent = percent;
    this.cluster = new ClusterProcess({
      size: 3,
      optimizesEarly: true,
      flagsOf: () => [
        `--users_file=${this.#file('users')}`,
        `--auth_secret_file=${this.#file('secret')}`,
        `--tls_path=${this.#file('tls')}`,
        '--tls_peer_names=server.test',
      ],
      ...options,
    });
    this.#running.defer(() => this.cluster.stop());
  }

  async start(): Promise<void> {
    const authority = await TestAuthority.create('authority');
    const certificate = await authority.issue({ names: ['server.test'] });
    writeTlsFolder(this.#file('tls'), { ...certificate, ca: authority.cert });
    writeFileSync(this.#file('secret'), 'the secret of the administrator');
    await writeUsersFile(this.#file('users'), [{ name: 'shop', password: 'hunter2' }]);
    await this.cluster.start();
    for (const server of this.cluster.servers) this.#limit(server);
  }

  /** Resolves when the program has loaded, and its clients begin to connect. */
  async addFleet([program, ...args]: Command, clients: number): Promise<void> {
    // Go and Python stay with the first member, so all of them lose their connection with the leader.
    const leader = await this.cluster.leader();
    const hosts = [...new Set([leader, ...this.cluster.servers])].map(
      ({ port }) => `127.0.0.1:${port}`,
    );
    const trust = `serverNames=server.test&ca=${this.#file('tls/ca.crt')}`;
    const child = spawn(program, [...args, String(clients)], {
      env: { ...process.env, ATOMIC_URL: `atomicrafts://shop:hunter2@${hosts.join(',')}?${trust}` },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = once(child, 'exit');
    this.#running.defer(async () => {
      child.kill('SIGKILL');
      await ended;
    });
    const lines = createInterface({ input: child.stdout });
    await Promise.race([once(lines, 'line'), ended]);
    lines.on('line', (line) => {
      if (line.includes(' ')) this.#tally.errors.push(line);
      else {
        this.#tally.successes++;
        this.#tally.served.add(`${child.pid} ${line}`);
      }
    });
  }

  /** Returns a new tally, which grows until the next call. */
  count(): Tally {
    this.#tally = { served: new Set(), successes: 0, errors: [] };
    return this.#tally;
  }

  /** Kills the leader, and starts it again at once. */
  async crashLeader(): Promise<ServerProcess> {
    const leader = await this.cluster.leader();
    await this.cluster.kill(leader);
    this.cluster.restart(leader);
    this.#limit(leader);
    return leader;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.disposeAsync();
  }

  #limit({ child }: ServerProcess): void {
    this.#running.use(new CpuQuota(child.pid ?? NaN, { percent: this.#percent }));
  }

  #file(name: string): string {
    return join(this.cluster.folder, name);
  }
}
