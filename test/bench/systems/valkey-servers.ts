// Valkey has two replicas and no AOF rewrites. Clients and replicas use TLS and a password.
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { installCondaPackages } from '../../../scripts/local-kubernetes/conda.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import { REFERENCES, referenceFolder } from '../../support/resp/reference-programs.ts';
import { PASSWORD, type Credentials } from './credentials.ts';
import { HANG_GUARD_MS, SERVERS, type ServerPids } from './target.ts';

const REPLICAS = SERVERS - 1;
const ASK_INTERVAL_MS = 5;

/** Values of `appendfsync`. `everysec`, Valkey's default, replies before the write is synced. */
export type FsyncPolicy = 'always' | 'everysec';

/** Returns the pinned Valkey from the PATH, or installs it from conda-forge. */
export async function findValkey(print: (line: string) => void): Promise<string> {
  const { program, version } = REFERENCES.valkey;
  const programs =
    referenceFolder('valkey') ??
    (await installCondaPackages([`${program}=${version}`], {
      folder: resolve(import.meta.dirname, '../../../.cache/bench'),
      alternative: `put ${program} ${version} on the PATH`,
      print,
    }));
  return join(programs, program);
}

/** A Valkey primary and two replicas with `appendfsync always`, on the same disk as our servers. */
export class ValkeyServers implements AsyncDisposable {
  /** The primary listens on the first port, and the replicas on the following ones. */
  readonly #ports = leasePorts();
  readonly #folder = mkdtempSync(join(tmpdir(), 'valkey-bench-'));
  readonly #files: Credentials['files'];
  readonly #children: readonly ChildProcess[];

  constructor(program: string, { files }: Credentials) {
    this.#files = files;
    this.#children = Array.from({ length: SERVERS }, (_, at) => this.#launch(program, at));
  }

  get primaryPort(): number {
    return this.#ports.first;
  }

  pids(): Promise<ServerPids> {
    const [leader = 0, ...followers] = this.#children.map(({ pid }) => pid ?? 0);
    return Promise.resolve({ leader, followers });
  }

  /** Runs `load` while all servers use `policy`, and then restores `always`. */
  async withFsync<Result>(policy: FsyncPolicy, load: () => Promise<Result>): Promise<Result> {
    await this.#setFsync(policy);
    const result = await load();
    await this.#setFsync('always');
    return result;
  }

  /**
   * Runs `load` while the primary keeps asking its replicas what they have synced. On 9.1.0 only a new
   * wait asks, so if all callers are waiting already, they stall for up to a second. In short slots,
   * that would make Valkey look slower than it is under steady traffic.
   */
  async withoutStalls<Result>(load: () => Promise<Result>): Promise<Result> {
    const socket = this.#connect(this.primaryPort);
    await once(socket, 'data');
    // There are fewer replicas, so each of these waits asks them. It writes nothing.
    const timer = setInterval(() => socket.write(`WAIT ${SERVERS} 1\r\n`), ASK_INTERVAL_MS);
    // If the primary exits, the load fails.
    socket.on('error', () => undefined);
    try {
      return await load();
    } finally {
      clearInterval(timer);
      socket.destroy();
    }
  }

  /** Resolves when all servers have synced a write. @throws Error if a server has exited. */
  async healthy(): Promise<void> {
    const isHealthy = async (): Promise<boolean> => {
      const exited = this.#children.findIndex(({ exitCode }) => exitCode !== null);
      if (exited >= 0) {
        const log = readFileSync(join(this.#folder, String(exited), 'valkey.log'), 'utf8');
        throw new Error(`Valkey has exited:\n${log}`);
      }
      // A single WAITAOF can stall for a second. The second one asks the replicas again.
      const wait = `WAITAOF 1 ${REPLICAS}`;
      const commands = `INCR probe\r\n${wait} 20\r\n${wait} 2000\r\nQUIT\r\n`;
      const replies = await this.#send(commands).catch(() => '');
      return replies.includes(`*2\r\n:1\r\n:${REPLICAS}\r\n`);
    };
    await eventually('the Valkey replicas have caught up', isHealthy, HANG_GUARD_MS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
    }
    this.#ports[Symbol.dispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #setFsync(policy: FsyncPolicy): Promise<void> {
    const commands = `CONFIG SET appendfsync ${policy}\r\nQUIT\r\n`;
    for (const at of this.#children.keys()) {
      const replies = await this.#send(commands, this.#ports.at(at));
      if (replies !== '+OK\r\n'.repeat(3))
        throw new Error(`Valkey rejected appendfsync: ${replies}`);
    }
  }

  #connect(port: number): TLSSocket {
    const socket = connect({ port, host: '127.0.0.1', ca: readFileSync(this.#files.ca) });
    socket.write(`AUTH ${PASSWORD}\r\n`);
    return socket.setEncoding('utf8');
  }

  /** Sends inline commands and returns all replies, the login's too, until the server disconnects. */
  async #send(commands: string, port = this.#ports.first): Promise<string> {
    const socket = this.#connect(port);
    socket.write(commands);
    return (await socket.toArray()).join('');
  }

  #launch(program: string, at: number): ChildProcess {
    const cwd = join(this.#folder, String(at));
    mkdirSync(cwd);
    const settings = {
      bind: ['127.0.0.1'],
      port: ['0'],
      'tls-port': [String(this.#ports.at(at))],
      'tls-ca-cert-file': [this.#files.ca],
      'tls-cert-file': [this.#files.cert],
      'tls-key-file': [this.#files.key],
      'tls-auth-clients': ['no'],
      'tls-replication': ['yes'],
      requirepass: [PASSWORD],
      primaryauth: [PASSWORD],
      logfile: ['valkey.log'],
      save: [''],
      appendonly: ['yes'],
      appendfsync: ['always'],
      // A rewrite would slow down Valkey's slot, or run on into one of ours.
      'auto-aof-rewrite-percentage': ['0'],
      'repl-diskless-sync-delay': ['0'],
      ...(at > 0 && { replicaof: ['127.0.0.1', String(this.#ports.first)] }),
    };
    const args = Object.entries(settings).flatMap(([name, values]) => [`--${name}`, ...values]);
    return spawn(program, args, { cwd, stdio: 'ignore' });
  }
}
