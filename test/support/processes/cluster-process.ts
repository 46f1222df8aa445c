import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { slowDiskFile } from '../disk/slow-disk.ts';
import { leasePorts, type PortLease } from '../network/port-lease.ts';
import { programFile, TEST_NODE_FLAGS } from './programs.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';

/** Needed because a frozen server accepts connections but never responds. */
const PROBE_TIMEOUT_MS = 2_000;
/** Only a guard against hangs; it must hold on a busy machine. */
const HTTP_TIMEOUT_MS = 30_000;

/** A server process of a test, with its addresses and files. */
export type ServerProcess = {
  readonly number: number;
  readonly port: number;
  readonly httpPort: number;
  /** Open only if the cluster has the option `resp`. */
  readonly respPort: number;
  readonly peer: string;
  readonly dataPath: string;
  readonly log: string;
  child: ChildProcess;
};

export type ClusterProcessOptions = {
  readonly size: number;
  /**
   * For a caller that needs the ports before the cluster exists or after it stops. By default, the
   * cluster leases its own until `stop`.
   */
  readonly ports?: PortLease;
  /** The servers also serve Redis clients. */
  readonly resp?: boolean;
  /** 1000 by default, as with `npm start`. */
  readonly electionTimeoutMs?: number;
  readonly flags?: readonly string[];
  /** The file to run. Default: see `programFile`. */
  readonly program?: string;
  /** Overrides `program`, each time a server starts. */
  readonly programOf?: (number: number) => string;
  /** Flags for the Node.js runtime. */
  readonly nodeFlags?: readonly string[];
  /** V8 optimizes as it does in production, although that costs a short test more time. */
  readonly optimizesEarly?: boolean;
  readonly flagsOf?: (number: number) => readonly string[];
  /** Overrides a server's data directory, which is in the cluster's folder by default. */
  readonly dataPathOf?: (number: number) => string | undefined;
  /** Runs the servers on separate hosts. Default: all on loopback. */
  readonly hosts?: Hosts;
  readonly env?: Readonly<Record<string, string>>;
  /** Detaches the servers, so that Ctrl-C reaches only the process that started them. */
  readonly ownProcessGroup?: boolean;
};

/** Places each server on its own host or network namespace. */
export type Hosts = {
  readonly addressOf: (number: number) => string;
  /** Wraps `command` to run on the server's host. The wrapper must keep the process id. */
  readonly commandOn: (number: number, command: readonly string[]) => readonly string[];
};

const LOOPBACK: Hosts = {
  addressOf: () => '127.0.0.1',
  commandOn: (_number, command) => command,
};

/** The exit code and output of a program. */
export type ProgramEnd = {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
};

/** A program that is running in the background. */
export type Program = { readonly child: ChildProcess; readonly ended: Promise<ProgramEnd> };

/** A cluster of real server processes with data on a real disk, on loopback by default. */
export class ClusterProcess {
  readonly servers: ServerProcess[] = [];
  readonly folder = mkdtempSync(join(tmpdir(), 'atomicraft-'));
  readonly conf: string;
  /** Server n uses the offsets n for gRPC, 50 + n for Redis clients and 100 + n for HTTP. */
  readonly ports: PortLease;
  readonly #options: ClusterProcessOptions;
  readonly #hosts: Hosts;
  readonly #programs: Program[] = [];

  constructor(options: ClusterProcessOptions) {
    this.#options = options;
    this.ports = options.ports ?? leasePorts();
    this.#hosts = options.hosts ?? LOOPBACK;
    const numbers = Array.from({ length: options.size }, (_, number) => number);
    this.conf = numbers.map((number) => this.#addressOf(number)).join(',');
  }

  /** Starts the voters of a new group and waits until all are ready. */
  async start(): Promise<void> {
    for (let number = 0; number < this.#options.size; number++) {
      this.servers.push(this.#launch(number, ['--initial_state=new', `--conf=${this.conf}`]));
    }
    await Promise.all(this.servers.map((server) => this.serving(server)));
  }

  /** Starts one more server, which waits to be added. */
  addServer(): ServerProcess {
    const server = this.#launch(this.servers.length, []);
    this.servers.push(server);
    return server;
  }

  server(number: number): ServerProcess {
    const server = this.servers[number];
    if (server === undefined) throw new Error(`no server ${String(number)}`);
    return server;
  }

  /** Sends `signal` to a server, waits for it to exit and returns its exit code. */
  async kill(server: ServerProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    if (server.child.exitCode !== null || server.child.signalCode !== null) {
      return server.child.exitCode;
    }
    const ended = once(server.child, 'exit');
    server.child.kill(signal);
    await ended;
    return server.child.exitCode;
  }

  /** Restarts a stopped server on its existing data, without --initial_state. */
  restart(server: ServerProcess, flags: readonly string[] = []): void {
    const conf = this.conf === '' ? [] : [`--conf=${this.conf}`];
    server.child = this.#launch(server.number, conf, flags).child;
  }

  /** Waits until a server reports that it is ready. */
  async serving(server: ServerProcess): Promise<void> {
    await this.until(`server ${String(server.number)} serves`, async () => {
      if (server.child.exitCode !== null) throw new Error(readFileSync(server.log, 'utf8'));
      return (await this.probe(server, '/readyz'))?.ok === true;
    });
  }

  hostOf({ number }: ServerProcess): string {
    return this.#hosts.addressOf(number);
  }

  /** Like `http`, but gives up early, for polling a server that may be frozen or cut off. */
  probe(server: ServerProcess, path: string): Promise<Response | undefined> {
    return this.http(server, path, PROBE_TIMEOUT_MS);
  }

  /** Sends a GET request. Returns undefined if the connection fails or the request times out. */
  http(
    server: ServerProcess,
    path: string,
    timeoutMs = HTTP_TIMEOUT_MS,
  ): Promise<Response | undefined> {
    const signal = AbortSignal.timeout(timeoutMs);
    const url = `http://${this.hostOf(server)}:${String(server.httpPort)}${path}`;
    return fetch(url, { signal }).catch(() => undefined);
  }

  /** Waits until a server reports a metric that has one sample, and returns its value. */
  async metric(server: ServerProcess, name: string): Promise<number> {
    const sample = new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'm');
    let value = NaN;
    await this.until(`server ${String(server.number)} reports ${name}`, async () => {
      const response = await this.probe(server, '/metrics');
      value = Number(sample.exec((await response?.text().catch(() => '')) ?? '')?.[1]);
      return !Number.isNaN(value);
    });
    return value;
  }

  /** Waits for a leader. A deposed one may not know it yet, so the highest term decides. */
  async leader(): Promise<ServerProcess> {
    let leader: ServerProcess | undefined;
    let leaderTerm = 0;
    await this.until('a leader is elected', async () => {
      for (const server of this.servers) {
        const response = await this.probe(server, '/raft_stat');
        const text = (await response?.text().catch(() => '')) ?? '';
        const term = Number(/^term: (\d+)/m.exec(text)?.[1]);
        if (!text.includes('state: LEADER') || term < leaderTerm) continue;
        leader = server;
        leaderTerm = term;
      }
      return leader !== undefined;
    });
    if (leader === undefined) throw new Error('no leader');
    return leader;
  }

  /** Polls `condition` until it is true; throws an error that names `what` on timeout. */
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return until(condition, what, OTHER_PROCESSES);
  }

  /** Runs the command line client and returns its exit code and output. */
  async atomic(...args: readonly string[]): Promise<ProgramEnd> {
    return this.inBackground(...args).ended;
  }

  /** Starts the command line client in the background; `stop` kills it if it is still running. */
  inBackground(...args: readonly string[]): Program {
    const program = startProgram('server/cli/main.ts', args);
    this.#programs.push(program);
    return program;
  }

  /** Kills all processes and removes their files, unless `keepFiles` is set. */
  async stop({ keepFiles = false } = {}): Promise<void> {
    for (const { child } of this.#programs) child.kill('SIGKILL');
    for (const { child } of this.servers) child.kill('SIGCONT');
    await Promise.all(this.servers.map((server) => this.kill(server)));
    await Promise.all(this.#programs.map(({ ended }) => ended));
    if (this.#options.ports === undefined) this.ports[Symbol.dispose]();
    if (!keepFiles) rmSync(this.folder, { recursive: true, force: true });
  }

  #addressOf(number: number): string {
    return `${this.#hosts.addressOf(number)}:${String(this.ports.at(number))}`;
  }

  #programOf(number: number): string {
    const { programOf, program } = this.#options;
    return programOf?.(number) ?? program ?? programFile('server/main.ts');
  }

  #environment(): NodeJS.ProcessEnv {
    return { ...process.env, ...this.#options.env };
  }

  #launch(number: number, extra: readonly string[], last: readonly string[] = []): ServerProcess {
    const port = this.ports.at(number);
    const httpPort = this.ports.at(100 + number);
    const respPort = this.ports.at(50 + number);
    const dataPath = this.#options.dataPathOf?.(number) ?? join(this.folder, String(number));
    const log = join(this.folder, `${String(number)}.log`);
    const output = openSync(log, 'a');
    const peer = `${this.#addressOf(number)}:0:0`;
    const command = [
      process.execPath,
      ...nodeFlagsOf(this.#options),
      this.#programOf(number),
      `--port=${String(port)}`,
      `--peer=${peer}`,
      `--http_port=${String(httpPort)}`,
      `--data_path=${dataPath}`,
      `--election_timeout_ms=${String(this.#options.electionTimeoutMs ?? 1_000)}`,
      `--stop_with_parent=${String(process.pid)}`,
      ...(this.#options.resp === true ? [`--resp_port=${String(respPort)}`] : []),
      ...extra,
      ...(this.#options.flags ?? []),
      ...(this.#options.flagsOf?.(number) ?? []),
      ...last,
    ];
    const [program = '', ...args] = this.#hosts.commandOn(number, command);
    const env = { ...this.#environment(), SLOW_DISK_FILE: slowDiskFile({ log }) };
    const detached = this.#options.ownProcessGroup ?? false;
    const child = spawn(program, args, { stdio: ['ignore', output, output], env, detached });
    closeSync(output);
    return { number, port, httpPort, respPort, peer, dataPath, log, child };
  }
}

/** Runs one of the project's programs and waits for it to exit. */
export async function runProgram(
  program: string,
  args: readonly string[],
  nodeFlags: readonly string[] = [],
): Promise<ProgramEnd> {
  return startProgram(program, args, nodeFlags).ended;
}

/** Starts one of the project's programs. The caller must end it. */
export function startProgram(
  program: string,
  args: readonly string[],
  nodeFlags: readonly string[] = [],
): Program {
  const child = spawn(process.execPath, [...nodeFlags, programFile(program), ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    // Under Jest, the default would lack the variables that a test has set.
    env: process.env,
  });
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
  const ended = once(child, 'close').then(() => ({ code: child.exitCode, stdout, stderr }));
  return { child, ended };
}

function nodeFlagsOf({ optimizesEarly, nodeFlags = [] }: ClusterProcessOptions): readonly string[] {
  return optimizesEarly === true ? nodeFlags : [...TEST_NODE_FLAGS, ...nodeFlags];
}
