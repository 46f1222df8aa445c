import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import { SERVERS, type ServerPids, type Servers } from './target.ts';

const START_MS = 60_000;
const RESPONSE_TIMEOUT_MS = 2_000;
/** Backend quota, larger than any run needs, because etcd rejects writes once it is exceeded. */
const QUOTA_BYTES = 8 * 2 ** 30;

type EtcdServer = {
  readonly name: string;
  /** Client address. */
  readonly address: string;
  readonly log: string;
  readonly child: ChildProcess;
};

type EtcdStatus = {
  readonly leader?: string;
  readonly header?: { readonly member_id?: string };
};

type EtcdUrls = {
  readonly peer: string;
  /** In addition to the plaintext URL for clients. */
  readonly moreClients: readonly string[];
};

type EtcdOptions = {
  readonly flags?: readonly string[];
  readonly urlsOf?: (number: number) => EtcdUrls;
};

/** Real etcd processes on loopback with default settings, using the same disk as our servers. */
export class EtcdServers implements Servers, AsyncDisposable {
  readonly #servers: EtcdServer[] = [];
  readonly #ports = leasePorts();
  readonly #program: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'etcd-bench-'));
  readonly #flags: readonly (readonly string[])[];

  /** `program` is built from test/bench/peers. */
  constructor(program: string, { flags = [], urlsOf }: EtcdOptions = {}) {
    this.#program = program;
    const members = Array.from({ length: SERVERS }, (_, at) => ({
      name: `e${String(at)}`,
      client: `http://127.0.0.1:${this.#ports.at(2 * at)}`,
      ...(urlsOf?.(at) ?? this.#defaultUrls(at)),
    }));
    const all = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
    this.#flags = members.map(({ name, client, peer, moreClients }) => [
      `--name=${name}`,
      `--data-dir=${join(this.#folder, name)}`,
      `--listen-client-urls=${[client, ...moreClients].join(',')}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${all}`,
      '--initial-cluster-state=new',
      `--quota-backend-bytes=${String(QUOTA_BYTES)}`,
      '--log-level=warn',
      ...flags,
    ]);
    for (const { name, client } of members) {
      const log = join(this.#folder, `${name}.log`);
      const address = client.slice('http://'.length);
      this.#servers.push({ name, address, log, child: this.#launch(this.#servers.length, log) });
    }
  }

  /** Comma-separated client addresses of all servers. */
  get addresses(): string {
    return this.#servers.map(({ address }) => address).join(',');
  }

  /** Waits for a leader and returns its client address. */
  async leaderAddress(): Promise<string> {
    return (await this.#leader()).address;
  }

  async pids(): Promise<ServerPids> {
    const leader = await this.#leader();
    const followers = this.#servers.filter((one) => one !== leader).map(pidOf);
    return { leader: pidOf(leader), followers };
  }

  /** Resolves when every server reports that it is healthy. */
  async healthy(): Promise<void> {
    for (const server of this.#servers) {
      await eventually(`${server.name} of etcd is healthy`, () => isHealthy(server), START_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map(kill));
    this.#ports[Symbol.dispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #defaultUrls(at: number): EtcdUrls {
    return { peer: `http://127.0.0.1:${this.#ports.at(2 * at + 1)}`, moreClients: [] };
  }

  async #leader(): Promise<EtcdServer> {
    let leader: EtcdServer | undefined;
    await eventually(
      'etcd has a leader',
      async () => {
        for (const server of this.#servers) if (await leads(server)) leader = server;
        return leader !== undefined;
      },
      START_MS,
    );
    if (leader === undefined) throw new Error('etcd has no leader');
    return leader;
  }

  #launch(at: number, log: string): ChildProcess {
    const output = openSync(log, 'a');
    // The program exits when its standard input closes, so it cannot outlast this process.
    const child = spawn(this.#program, this.#flags[at] ?? [], {
      argv0: 'etcd',
      detached: true,
      stdio: ['pipe', output, output],
    });
    closeSync(output);
    return child;
  }
}

const pidOf = ({ child }: EtcdServer): number => child.pid ?? 0;

async function kill({ child }: EtcdServer): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill('SIGKILL');
  await ended;
}

async function isHealthy({ address }: EtcdServer): Promise<boolean> {
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  const response = await fetch(`http://${address}/health`, { signal }).catch(() => undefined);
  return response?.ok === true;
}

/** @throws Error with the server's log if the server has exited. */
async function statusOf({ address, log, child }: EtcdServer): Promise<EtcdStatus> {
  if (child.exitCode !== null) throw new Error(`etcd has exited:\n${readFileSync(log, 'utf8')}`);
  const response = await fetch(`http://${address}/v3/maintenance/status`, {
    method: 'POST',
    body: '{}',
    signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
  }).catch(() => undefined);
  return response?.ok === true ? ((await response.json()) as EtcdStatus) : {};
}

async function leads(server: EtcdServer): Promise<boolean> {
  const { leader, header } = await statusOf(server);
  return leader !== undefined && leader !== '0' && leader === header?.member_id;
}
