import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/**
 * A TCP proxy that breaks a connection after a write has been applied, and before its reply arrives.
 * It does not read the bytes, so it also works with TLS.
 */
export class ReplyLoser implements AsyncDisposable {
  readonly #server: Server;
  readonly #clients = new Set<Socket>();
  #isApplied: (() => Promise<boolean>) | undefined;

  private constructor(targetPort: number) {
    this.#server = createServer((client) => void this.#serve(client, targetPort));
  }

  /** Listens on 127.0.0.1:`port`. */
  static async listen(port: number, targetPort: number): Promise<ReplyLoser> {
    const proxy = new ReplyLoser(targetPort);
    await once(proxy.#server.listen(port, '127.0.0.1'), 'listening');
    return proxy;
  }

  /** Whether the reply that `loseOnce` has asked for is still to come. */
  get isWaiting(): boolean {
    return this.#isApplied !== undefined;
  }

  /** Asks `isApplied` before each chunk from the server, and loses the first for which it holds. */
  loseOnce(isApplied: () => Promise<boolean>): void {
    this.#isApplied = isApplied;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.destroy();
    await this.#server[Symbol.asyncDispose]();
  }

  async #serve(client: Socket, targetPort: number): Promise<void> {
    const target = connect(targetPort, '127.0.0.1');
    this.#clients.add(client);
    client.on('error', () => undefined).on('close', () => target.destroy());
    client.pipe(target);
    try {
      for await (const chunk of target) {
        if ((await this.#isApplied?.()) === true) {
          this.#isApplied = undefined;
          break;
        }
        client.write(chunk as Buffer);
      }
    } catch {
      // The client has left, which closed the other connection.
    } finally {
      client.destroySoon();
      this.#clients.delete(client);
    }
  }
}
