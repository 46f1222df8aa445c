import { setTimeout as pause } from 'node:timers/promises';
import type { ClusterProcess, ServerProcess } from '../support/processes/cluster-process.ts';

const POLL_INTERVAL_MS = 50;

/** Tracks the server processes so that only one fault at a time stops and starts each of them. */
export class ServerProcesses {
  /** Descriptions of server exits that no fault caused. */
  readonly unexpectedExits: string[] = [];
  readonly #cluster: ClusterProcess;
  readonly #held = new Set<ServerProcess>();
  readonly #paused = new Set<ServerProcess>();

  constructor(cluster: ClusterProcess) {
    this.#cluster = cluster;
    for (const server of cluster.servers) this.#watch(server);
  }

  /** Returns the servers that no fault holds, including paused ones. */
  running(): readonly ServerProcess[] {
    return this.#cluster.servers.filter((server) => !this.#held.has(server));
  }

  /** Returns the running servers that are not paused. */
  awake(): readonly ServerProcess[] {
    return this.running().filter((server) => !this.#paused.has(server));
  }

  /** Stops a running server. The caller holds it until `start`. */
  async end(server: ServerProcess, signal: NodeJS.Signals): Promise<void> {
    this.hold(server);
    await this.#cluster.kill(server, signal);
    this.#paused.delete(server);
  }

  start(server: ServerProcess): void {
    this.#cluster.restart(server);
    this.release(server);
    this.#watch(server);
  }

  /** Pauses a server with SIGSTOP. Returns a function that resumes the same process. */
  pause(server: ServerProcess): () => void {
    const { child } = server;
    this.#paused.add(server);
    child.kill('SIGSTOP');
    return () => {
      child.kill('SIGCONT');
      if (server.child === child) this.#paused.delete(server);
    };
  }

  /**
   * Reserves a server until `start` or `release`. Other faults skip it, and it is allowed to exit.
   */
  hold(server: ServerProcess): void {
    this.#held.add(server);
  }

  release(server: ServerProcess): void {
    this.#held.delete(server);
    const { exitCode, signalCode } = server.child;
    if (exitCode !== null || signalCode !== null) this.#recordExit(server);
  }

  /** Waits until a server's readiness or liveness check passes, or until the timeout. */
  async settle(
    server: ServerProcess,
    timeoutMs: number,
    path: '/readyz' | '/healthz' = '/readyz',
  ): Promise<void> {
    const end = performance.now() + timeoutMs;
    while (performance.now() < end) {
      if ((await this.#cluster.probe(server, path))?.ok === true) return;
      await pause(POLL_INTERVAL_MS);
    }
  }

  #watch(server: ServerProcess): void {
    server.child.once('exit', () => {
      if (!this.#held.has(server)) this.#recordExit(server);
    });
  }

  #recordExit({ number, child: { exitCode, signalCode } }: ServerProcess): void {
    const how = String(exitCode ?? signalCode);
    this.unexpectedExits.push(`server ${String(number)} exited unexpectedly: ${how}`);
  }
}
