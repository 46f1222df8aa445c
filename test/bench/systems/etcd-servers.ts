import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../cluster/environment/wait.ts';
import { metricOf } from './metric.ts';
import type { Progress, ServerPids, Servers } from './target.ts';

const START_MS = 60_000;
const ANSWER_MS = 2_000;
/** More than any run writes: a full quota would end it. */
const QUOTA_BYTES = 8 * 2 ** 30;

/** One process of etcd. */
type EtcdServer = {
  readonly name: string;
  /** Where clients call it. */
  readonly address: string;
  readonly log: string;
  child: ChildProcess;
};

type EtcdStatus = {
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftTerm?: string;
  readonly header?: { readonly member_id?: string };
};

/** Real etcd processes on loopback, as etcd is by default, with data on the same disk as ours. */
export class EtcdServers implements Servers, AsyncDisposable {
  readonly #servers: EtcdServer[] = [];
  readonly #program: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'etcd-bench-'));
  readonly #flags: readonly (readonly string[])[];

  /** `program`: see test/bench/peers. Two ports a server, from `firstPort` on. */
  constructor(program: string, { size, firstPort }: { size: number; firstPort: number }) {
    this.#program = program;
    const members = Array.from({ length: size }, (_, at) => ({
      name: `e${String(at)}`,
      client: `http://127.0.0.1:${String(firstPort + 2 * at)}`,
      peer: `http://127.0.0.1:${String(firstPort + 2 * at + 1)}`,
    }));
    const all = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
    this.#flags = members.map(({ name, client, peer }) => [
      `--name=${name}`,
      `--data-dir=${join(this.#folder, name)}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${all}`,
      '--initial-cluster-state=new',
      `--quota-backend-bytes=${String(QUOTA_BYTES)}`,
      '--log-level=warn',
    ]);
    for (const { name, client } of members) {
      const log = join(this.#folder, `${name}.log`);
      const address = client.slice('http://'.length);
      this.#servers.push({ name, address, log, child: this.#launch(this.#servers.length, log) });
    }
  }

  /** Where clients may call it; any server will do. */
  get addresses(): string {
    return this.#servers.map(({ address }) => address).join(',');
  }

  /** Where the server listens that leads, once there is one. */
  async leaderAddress(): Promise<string> {
    return (await this.#leader()).address;
  }

  async pids(): Promise<ServerPids> {
    const leader = await this.#leader();
    const pidOf = ({ child }: EtcdServer): number => child.pid ?? 0;
    const followers = this.#servers.filter((one) => one !== leader).map(pidOf);
    return { leader: pidOf(leader), followers };
  }

  async progress(): Promise<Progress> {
    const name = 'etcd_disk_wal_fsync_duration_seconds_count';
    const all = await Promise.all(this.#servers.map(({ address }) => metricOf(address, name)));
    const { raftIndex, raftTerm } = await statusOf(await this.#leader());
    const syncs = all.reduce((sum, one) => sum + one, 0);
    return { syncs, committedIndex: Number(raftIndex), term: Number(raftTerm) };
  }

  async stopLeader(signal: 'SIGKILL' | 'SIGTERM'): Promise<() => Promise<void>> {
    const leader = await this.#leader();
    await end(leader, signal);
    return async () => {
      this.#start(leader);
      await this.healthy();
    };
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#servers.map((server) => end(server, 'SIGKILL')));
  }

  startAll(): void {
    for (const server of this.#servers) this.#start(server);
  }

  /** Resolves when every server takes part. */
  async healthy(): Promise<void> {
    for (const server of this.#servers) {
      await eventually(`${server.name} of etcd is healthy`, () => isHealthy(server), START_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.killAll();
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

  #start(server: EtcdServer): void {
    server.child = this.#launch(this.#servers.indexOf(server), server.log);
  }

  #launch(at: number, log: string): ChildProcess {
    const output = openSync(log, 'a');
    // It ends when its input does, at the latest with this process.
    const child = spawn(this.#program, this.#flags[at] ?? [], {
      argv0: 'etcd',
      detached: true,
      stdio: ['pipe', output, output],
    });
    closeSync(output);
    return child;
  }
}

async function end({ child }: EtcdServer, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill(signal);
  await ended;
}

async function isHealthy({ address }: EtcdServer): Promise<boolean> {
  const signal = AbortSignal.timeout(ANSWER_MS);
  const answer = await fetch(`http://${address}/health`, { signal }).catch(() => undefined);
  return answer?.ok === true;
}

/** @throws Error with what it printed when the server has ended. */
async function statusOf({ address, log, child }: EtcdServer): Promise<EtcdStatus> {
  if (child.exitCode !== null) throw new Error(`etcd has ended:\n${readFileSync(log, 'utf8')}`);
  const answer = await fetch(`http://${address}/v3/maintenance/status`, {
    method: 'POST',
    body: '{}',
    signal: AbortSignal.timeout(ANSWER_MS),
  }).catch(() => undefined);
  return answer?.ok === true ? ((await answer.json()) as EtcdStatus) : {};
}

async function leads(server: EtcdServer): Promise<boolean> {
  const { leader, header } = await statusOf(server);
  return leader !== undefined && leader !== '0' && leader === header?.member_id;
}
