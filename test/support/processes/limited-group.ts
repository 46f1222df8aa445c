import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ALLOCATOR_SETTINGS } from '../../../common/process/launch.ts';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { ClusterProcess, type ServerProcess } from './cluster-process.ts';
import { MemoryCgroup } from './memory-cgroup.ts';
import { programFile } from './programs.ts';

const MIB = 1 << 20;
const MEMBERS = 3;
const SAMPLE_MS = 50;

/** Three members with TLS and a Job, each in a memory cgroup of its own. */
export class LimitedGroup implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  readonly tlsFolder: string;
  readonly #cgroups: readonly MemoryCgroup[];
  /** Rejects when a member exits without `stop`. */
  readonly #exit = Promise.withResolvers<never>();
  readonly #stopping = new Set<ServerProcess>();

  /** @param tls - a certificate for `server.test` and 127.0.0.1. */
  constructor(limitMib: number, tls: Parameters<typeof writeTlsFolder>[1]) {
    this.#cgroups = Array.from({ length: MEMBERS + 1 }, () => new MemoryCgroup(limitMib * MIB));
    this.cluster = new ClusterProcess({
      size: MEMBERS,
      resp: true,
      electionTimeoutMs: 5_000,
      hosts: {
        addressOf: () => '127.0.0.1',
        commandOn: (number, command) => this.#within(number, command),
      },
      // The long window keeps the request table full.
      flags: ['--tls_peer_names=server.test', '--request_window_s=3600'],
      flagsOf: () => [`--tls_path=${this.tlsFolder}`],
    });
    this.tlsFolder = join(this.cluster.folder, 'tls');
    writeTlsFolder(this.tlsFolder, tls);
    this.#exit.promise.catch(() => undefined);
  }

  async start(): Promise<void> {
    await this.cluster.start();
    for (const server of this.cluster.servers) this.#watch(server);
  }

  /** Runs a step, fails as soon as a member exits, and prints the peak memory of each cgroup. */
  async step(name: string, run: () => Promise<unknown>): Promise<void> {
    const startedAt = performance.now();
    let peaks: number[] = [];
    const sampling = setInterval(() => {
      peaks = this.#cgroups.map((cgroup, at) =>
        Math.max(peaks[at] ?? 0, Math.round(cgroup.anonymousBytes() / MIB)),
      );
    }, SAMPLE_MS);
    try {
      await Promise.race([run(), this.#exit.promise]);
    } finally {
      clearInterval(sampling);
      const seconds = Math.round((performance.now() - startedAt) / 1_000);
      process.stderr.write(
        `${name}: ${seconds} s; peak MiB of the members and the Job: ${peaks.join(', ')}\n`,
      );
    }
  }

  async stop(server: ServerProcess): Promise<void> {
    this.#stopping.add(server);
    await this.cluster.kill(server);
  }

  restart(server: ServerProcess): void {
    this.#stopping.delete(server);
    this.cluster.restart(server);
    this.#watch(server);
  }

  /** Runs `atomic admin` as a Job does. @throws Error unless it succeeds. */
  async runJob(...args: readonly string[]): Promise<void> {
    const command = [process.execPath, programFile('server/cli/main.ts'), 'admin', ...args];
    const [program = '', ...rest] = this.#within(MEMBERS, command);
    await promisify(execFile)(program, rest, { env: { ...process.env, ...ALLOCATOR_SETTINGS } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.cluster.servers) this.#stopping.add(server);
    await this.cluster.stop();
    for (const cgroup of this.#cgroups) cgroup[Symbol.dispose]();
  }

  #within(number: number, command: readonly string[]): readonly string[] {
    return this.#cgroups[number]?.hosts.commandOn(number, command) ?? [];
  }

  #watch(server: ServerProcess): void {
    const { child, number, log } = server;
    void once(child, 'exit').then(() => {
      if (this.#stopping.has(server)) return;
      const lastLines = readFileSync(log, 'utf8').slice(-2_000);
      this.#exit.reject(
        new Error(`member ${number} was ended by ${child.signalCode ?? 'an error'}:\n${lastLines}`),
      );
    });
  }
}
