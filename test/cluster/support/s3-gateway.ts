import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Server, type Socket } from 'node:net';
import { pipeline, Transform } from 'node:stream';
import { TLSSocket } from 'node:tls';
import {
  CONTROL_PLANE_IP,
  CONTROL_PLANE_NAMESPACE,
} from '../../../scripts/local-kubernetes/addresses.ts';
import { inNamespace } from '../../../scripts/local-kubernetes/network.ts';

/** A socket stays in the network namespace in which it was created, whichever process uses it. */
const LISTENER = `
const server = require('node:net').createServer().listen(0, process.argv[1], () => {
  process.send('listening', server, () => process.exit());
});`;

type Certificate = { readonly cert: string; readonly key: string };

/** A request that the gateway does not pass on until `release` is called. */
export type Hold = { readonly isReached: () => boolean; readonly release: () => void };

/** Makes a port of this machine reachable from the pods, whose network is isolated from it. */
export class S3Gateway implements AsyncDisposable {
  /** The URL under which pods reach the server. */
  readonly endpoint: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #hold: { readonly request: RegExp; readonly waiting: (() => void)[] } | undefined;

  private constructor(server: Server, port: number, tls: Certificate | undefined) {
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('not a TCP listener');
    this.endpoint = `${tls ? 'https' : 'http'}://${CONTROL_PLANE_IP}:${String(address.port)}`;
    this.#server = server;
    server.on('connection', (socket) => {
      this.#relay(tls ? new TLSSocket(socket, { isServer: true, ...tls }) : socket, port);
    });
  }

  /** Forwards to `port` on the loopback address. With `tls`, pods must use HTTPS. */
  static async start(port: number, tls?: Certificate): Promise<S3Gateway> {
    const listener = [process.execPath, '-e', LISTENER, CONTROL_PLANE_IP];
    const [program = '', ...args] = inNamespace(CONTROL_PLANE_NAMESPACE, listener);
    const child = spawn(program, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    const [, server] = (await once(child, 'message')) as [unknown, Server];
    return new S3Gateway(server, port, tls);
  }

  /** Holds back the requests whose first line matches, so that a fault hits a known step. */
  hold(request: RegExp): Hold {
    const waiting: (() => void)[] = [];
    this.#hold = { request, waiting };
    return {
      isReached: () => waiting.length > 0,
      release: () => {
        this.#hold = undefined;
        for (const resume of waiting) resume();
      },
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), 'close');
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #relay(caller: Socket, port: number): void {
    this.#sockets.add(caller);
    const gate = new Transform({
      transform: (chunk: Buffer, _encoding, pass) => {
        const [line = ''] = chunk.toString('latin1', 0, 1_024).split('\r\n');
        const resume = (): void => {
          pass(null, chunk);
        };
        if (this.#hold?.request.test(line) === true) this.#hold.waiting.push(resume);
        else resume();
      },
    });
    pipeline(caller, gate, connect(port, '127.0.0.1'), caller, () => {
      caller.destroy();
      this.#sockets.delete(caller);
    });
  }
}
