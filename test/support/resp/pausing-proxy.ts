import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { pipeline, Transform } from 'node:stream';
import { leasePort } from '../network/port-lease.ts';

/** Forwards a Redis port, and lets a fault hit a known step of a client. */
export class PausingProxy implements Disposable {
  /** Where new connections go, as behind a Service. */
  targetPort: number;
  /** Changes the bytes of requests. */
  rewrite = (bytes: string): string => bytes;
  readonly #port = leasePort();
  readonly url = `redis://127.0.0.1:${this.#port}`;
  readonly #sockets: Socket[] = [];
  readonly #server = createServer({ noDelay: true }, (socket) => {
    this.#relay(socket);
  });
  #pause: { readonly text: string; readonly action: () => Promise<unknown> } | undefined;

  private constructor(targetPort: number) {
    this.targetPort = targetPort;
  }

  static async start(targetPort: number): Promise<PausingProxy> {
    const proxy = new PausingProxy(targetPort);
    await once(proxy.#server.listen(proxy.#port, '127.0.0.1'), 'listening');
    return proxy;
  }

  /** Holds back the next request with this command until `action` has finished. */
  before(command: string, action: () => Promise<unknown>): void {
    this.#pause = { text: `\r\n${command}\r\n`, action };
  }

  /** Like `before`, at the first request of `atomic copy` after it has written one page. */
  afterFirstWrites(action: () => Promise<unknown>): void {
    this.before('SET', () => {
      this.before('ATOMIC.DESCRIBE', action);
      return Promise.resolve();
    });
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #relay(caller: Socket): void {
    const gate = new Transform({
      transform: (chunk: Buffer, _encoding, pass) => {
        this.#wait(chunk).then(() => {
          pass(null, Buffer.from(this.rewrite(chunk.toString('latin1')), 'latin1'));
        }, pass);
      },
    });
    const target = connect(this.targetPort, '127.0.0.1').setNoDelay();
    this.#sockets.push(caller, target);
    pipeline(caller, gate, target, caller, () => caller.destroy());
  }

  async #wait(chunk: Buffer): Promise<void> {
    const pause = this.#pause;
    if (pause === undefined || !chunk.includes(pause.text)) return;
    this.#pause = undefined;
    await pause.action();
  }
}
