import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';

/** Accepts connections on 127.0.0.1, reads what arrives and never responds. */
export class SilentListener implements AsyncDisposable {
  /** Every accepted socket, oldest first. It is `closed` once the caller has closed it. */
  readonly sockets: Socket[] = [];
  readonly #server = createServer((socket) => {
    this.sockets.push(socket.on('error', () => undefined).resume());
  });

  static async start(): Promise<SilentListener> {
    const listener = new SilentListener();
    await once(listener.#server.listen(0, '127.0.0.1'), 'listening');
    return listener;
  }

  get port(): number {
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('it is not listening');
    return address.port;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await once(this.#server.close(), 'close');
  }
}

/** Returns the environment in which every program should connect through the proxy at `port`. */
export function proxyVariables(port: number): Record<string, string> {
  const url = `http://127.0.0.1:${port}`;
  const variables = {
    grpc_proxy: url,
    https_proxy: url,
    http_proxy: url,
    all_proxy: url,
    no_grpc_proxy: '',
    no_proxy: '',
    node_use_env_proxy: '1',
  };
  const upperCase = Object.entries(variables).map(
    ([name, value]) => [name.toUpperCase(), value] as const,
  );
  return { ...variables, ...Object.fromEntries(upperCase) };
}
