import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import type { Credentials } from './credentials.ts';
import { metricOf } from './metric.ts';
import { SERVERS, type ServerPids, type Servers } from './target.ts';

const START_MS = 60_000;
const RESPONSE_TIMEOUT_MS = 2_000;
/** Backend quota, larger than any run needs, because etcd rejects writes once it is exceeded. */
const QUOTA_BYTES = 8 * 2 ** 30;

type EtcdServer = {
  readonly name: string;
  /** The address for gRPC clients. */
  readonly address: string;
  /** The address of the health check and the metrics. */
  readonly http: string;
  readonly log: string;
  readonly child: ChildProcess;
};

/** Real etcd processes on loopback, with TLS for clients and peers, using the same disk as our servers. */
export class EtcdServers implements Servers, AsyncDisposable {
  readonly #servers: readonly EtcdServer[];
  readonly #ports = leasePorts();
  readonly #folder = mkdtempSync(join(tmpdir(), 'etcd-bench-'));

  /** `program` is built from test/bench/peers. Its load generator enables the password. */
  constructor(program: string, { files }: Credentials) {
    const addressAt = (offset: number): string => `127.0.0.1:${this.#ports.at(offset)}`;
    const members = Array.from({ length: SERVERS }, (_, at) => ({
      name: `e${String(at)}`,
      address: addressAt(3 * at),
      http: addressAt(3 * at + 1),
      peer: `https://${addressAt(3 * at + 2)}`,
    }));
    const all = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
    this.#servers = members.map(({ name, address, http, peer }) => {
      const log = join(this.#folder, `${name}.log`);
      const child = launch(program, log, [
        `--name=${name}`,
        `--data-dir=${join(this.#folder, name)}`,
        `--listen-client-urls=https://${address}`,
        `--advertise-client-urls=https://${address}`,
        // On a port that it shares with HTTP, etcd serves gRPC over TLS through a slower handler.
        `--listen-client-http-urls=http://${http}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=${all}`,
        '--initial-cluster-state=new',
        `--cert-file=${files.cert}`,
        `--key-file=${files.key}`,
        `--peer-cert-file=${files.cert}`,
        `--peer-key-file=${files.key}`,
        `--peer-trusted-ca-file=${files.ca}`,
        '--peer-client-cert-auth',
        `--quota-backend-bytes=${String(QUOTA_BYTES)}`,
        '--log-level=warn',
      ]);
      return { name, address, http, log, child };
    });
  }

  /** Comma-separated client addresses of all servers. */
  get addresses(): string {
    return this.#servers.map(({ address }) => address).join(',');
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
}

function launch(program: string, log: string, flags: readonly string[]): ChildProcess {
  const output = openSync(log, 'a');
  // The program exits when its standard input closes, so it cannot outlast this process.
  const child = spawn(program, flags, {
    argv0: 'etcd',
    detached: true,
    stdio: ['pipe', output, output],
  });
  closeSync(output);
  return child;
}

const pidOf = ({ child }: EtcdServer): number => child.pid ?? 0;

async function kill({ child }: EtcdServer): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill('SIGKILL');
  await ended;
}

/** @throws Error with the server's log if the server has exited. */
async function isHealthy({ http, log, child }: EtcdServer): Promise<boolean> {
  if (child.exitCode !== null) throw new Error(`etcd has exited:\n${readFileSync(log, 'utf8')}`);
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  const response = await fetch(`http://${http}/health`, { signal }).catch(() => undefined);
  return response?.ok === true;
}

async function leads({ http }: EtcdServer): Promise<boolean> {
  return (await metricOf(http, 'etcd_server_is_leader').catch(() => 0)) === 1;
}
