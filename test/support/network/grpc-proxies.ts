import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { codeBlock } from '../documents/readme-commands.ts';

export type ProxyName = 'nginx' | 'haproxy';

/** The proxy listens at `port` of 127.0.0.1 and forwards gRPC calls to `backendPort`. */
export type Route = { readonly port: number; readonly backendPort: number };

/** Gives a route of the guide the ports of another. */
function onRoute(text: string, { port, backendPort }: Route): string {
  return text.replace(':8100', `:${port}`).replace(':8150', `:${backendPort}`);
}

/** The guide's `grpc_pass` directive, with all limits and timeouts at their defaults. */
function nginxConfig(folder: string, routes: readonly Route[]): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder};`,
  );
  const servers = routes.map((route) => onRoute(codeBlock('grpc_pass'), route));
  return `daemon off;
    pid ${join(folder, 'nginx.pid')};
    error_log stderr;
    events {}
    http {
      access_log off;
      ${[...paths, ...servers].join('\n')}
    }`;
}

/** The sections that the guide tells users to copy. */
const [HAPROXY_DEFAULTS = '', HAPROXY_ROUTE = ''] = codeBlock('option abortonclose').split('\n\n');

/** The guide's listener. Each server's HTTP port must be the default, 100 above its gRPC port. */
function balancerConfig(port: number, backendPorts: readonly number[]): string {
  const [listener = '', server = ''] = codeBlock('listen counters').split(/^ *server \w+/m);
  const servers = backendPorts.map((backend) => {
    const settings = server.replace(/:8150 port 8250/, `:${backend} port ${backend + 100}`);
    return `server member${backend}${settings}`;
  });
  return [HAPROXY_DEFAULTS, listener.replace(':8000', `:${port}`), ...servers].join('\n');
}

function haproxyConfig(routes: readonly Route[]): string {
  const proxies = routes.map((route) =>
    onRoute(HAPROXY_ROUTE, route).replace('member0', `port${route.port}`),
  );
  return `${[HAPROXY_DEFAULTS, ...proxies].join('\n')}\n`;
}

/** A real nginx or HAProxy process that terminates HTTP/2. */
export class GrpcProxy implements AsyncDisposable {
  readonly #name: ProxyName;
  readonly #folder = mkdtempSync(join(tmpdir(), 'atomicraft-proxy-'));
  readonly #config = join(this.#folder, 'proxy.conf');
  readonly #log = join(this.#folder, 'proxy.log');
  #child: ChildProcess;

  private constructor(name: ProxyName, configOf: (folder: string) => string) {
    this.#name = name;
    writeFileSync(this.#config, configOf(this.#folder));
    this.#child = this.#spawn();
  }

  /** @throws Error with the output of the proxy if it exits instead of listening. */
  static start(name: ProxyName, routes: readonly Route[]): Promise<GrpcProxy> {
    const configOf = (folder: string): string =>
      name === 'nginx' ? nginxConfig(folder, routes) : haproxyConfig(routes);
    return new GrpcProxy(name, configOf).#listening(routes);
  }

  /** Starts HAProxy with one port that spreads calls over all of `backendPorts`. */
  static balance(port: number, backendPorts: readonly number[]): Promise<GrpcProxy> {
    return new GrpcProxy('haproxy', () => balancerConfig(port, backendPorts)).#listening([
      { port },
    ]);
  }

  async #listening(routes: readonly Pick<Route, 'port'>[]): Promise<this> {
    for (const { port } of routes) {
      const listens = (): Promise<boolean> => {
        if (this.#child.exitCode !== null) throw new Error(readFileSync(this.#log, 'utf8'));
        return isListening(port);
      };
      await until(listens, `the proxy listens on ${port}`, OTHER_PROCESSES);
    }
    return this;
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
