import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';

const POLL_MS = 20;

export type ProxyName = 'nginx' | 'haproxy';

/** The proxy listens at `port` of 127.0.0.1 and forwards gRPC calls to `backendPort`. */
export type Route = { readonly port: number; readonly backendPort: number };

/** The `grpc_pass` directive with all limits and timeouts at their defaults. */
function nginxConfig(folder: string, routes: readonly Route[]): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder};`,
  );
  const servers = routes.map(
    ({ port, backendPort }) => `server {
      listen 127.0.0.1:${port} http2;
      location / { grpc_pass grpc://127.0.0.1:${backendPort}; }
    }`,
  );
  return `daemon off;
    pid ${join(folder, 'nginx.pid')};
    error_log stderr;
    events {}
    http {
      access_log off;
      ${[...paths, ...servers].join('\n')}
    }`;
}

/** The settings of docs/proxies.md. */
function haproxyConfig(routes: readonly Route[]): string {
  const defaults = `defaults
    mode http
    retries 0
    timeout connect 5s
    timeout client 1h
    timeout server 1h`;
  const proxies = routes.map(
    ({ port, backendPort }) => `listen port${port}
      bind 127.0.0.1:${port} proto h2
      server member 127.0.0.1:${backendPort} proto h2`,
  );
  return `${[defaults, ...proxies].join('\n')}\n`;
}

/** A real nginx or HAProxy process that terminates HTTP/2. */
export class GrpcProxy implements AsyncDisposable {
  readonly #name: ProxyName;
  readonly #folder = mkdtempSync(join(tmpdir(), 'atomicraft-proxy-'));
  readonly #config = join(this.#folder, 'proxy.conf');
  readonly #log = join(this.#folder, 'proxy.log');
  #child: ChildProcess;

  private constructor(name: ProxyName, routes: readonly Route[]) {
    this.#name = name;
    const config = name === 'nginx' ? nginxConfig(this.#folder, routes) : haproxyConfig(routes);
    writeFileSync(this.#config, config);
    this.#child = this.#spawn();
  }

  /** @throws Error with the output of the proxy if it exits instead of listening. */
  static async start(name: ProxyName, routes: readonly Route[]): Promise<GrpcProxy> {
    const proxy = new GrpcProxy(name, routes);
    for (const { port } of routes) {
      while (!(await isListening(port))) {
        if (proxy.#child.exitCode !== null) throw new Error(readFileSync(proxy.#log, 'utf8'));
        await pause(POLL_MS);
      }
    }
    return proxy;
  }

  /**
   * nginx sends GOAWAY and lets its old worker drain. HAProxy is replaced by a new process that
   * terminates the old one, which cuts all streams at once.
   */
  async reload(): Promise<void> {
    const old = this.#child;
    if (this.#name === 'nginx') {
      old.kill('SIGHUP');
      return;
    }
    this.#child = this.#spawn('-st', String(old.pid));
    await once(old, 'exit');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.kill('SIGTERM')) await once(this.#child, 'exit');
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #spawn(...extra: readonly string[]): ChildProcess {
    const args =
      this.#name === 'nginx' ? ['-e', 'stderr', '-c', this.#config] : ['-db', '-f', this.#config];
    const output = openSync(this.#log, 'a');
    const child = spawn(this.#name, [...args, ...extra], { stdio: ['ignore', output, output] });
    closeSync(output);
    return child;
  }
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect({ host: '127.0.0.1', port });
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
