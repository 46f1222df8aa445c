import { connect, createServer } from 'node:net';
import type { Server, Socket } from 'node:net';

type Direction = 'toTarget' | 'toClient';
type Pair = { readonly client: Socket; readonly target: Socket };

/**
 * A TCP proxy that injects network faults. A blocked direction drops bytes silently, like a
 * firewall, so neither end notices (a half-open connection).
 */
export class TcpProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #targetPort: () => number;
  readonly #pairs = new Set<Pair>();
  readonly #blocked = new Set<Direction>();
  #delayMs = 0;
  #rejecting = false;
  /** Number of connections accepted so far. */
  connections = 0;
  /** Bytes forwarded to the target so far. */
  bytesToTarget = 0;
  /** Bytes forwarded to clients so far. */
  bytesToClient = 0;
  /** Called with each chunk that is forwarded from a client. */
  onSent: ((client: Socket, bytes: Buffer) => void) | undefined;

  private constructor(targetPort: () => number) {
    this.#targetPort = targetPort;
    this.#server = createServer((client) => {
      this.#accept(client);
    });
  }

  /** Listens on 127.0.0.1:`port` and forwards to `targetPort`, which is called per connection. */
  static async listen(port: number, targetPort: () => number): Promise<TcpProxy> {
    const proxy = new TcpProxy(targetPort);
    const listening = Promise.withResolvers<undefined>();
    proxy.#server.once('error', listening.reject);
    proxy.#server.listen(port, '127.0.0.1', () => {
      listening.resolve(undefined);
    });
    await listening.promise;
    return proxy;
  }

  /** Number of open connections. */
  get openConnections(): number {
    return this.#pairs.size;
  }

  /** Closes all connections and rejects new ones until `restore`. */
  cut(): void {
    this.#rejecting = true;
    for (const { client, target } of [...this.#pairs]) {
      client.destroy();
      target.destroy();
    }
  }

  /** Resets all connections; new ones are still accepted. */
  reset(): void {
    for (const { client, target } of [...this.#pairs]) {
      client.resetAndDestroy();
      target.resetAndDestroy();
    }
  }

  /** Drops all bytes in the given directions while still accepting connections. */
  block(...directions: readonly Direction[]): void {
    for (const direction of directions) this.#blocked.add(direction);
  }

  /** Delays each chunk by `delayMs`. */
  delay(delayMs: number): void {
    this.#delayMs = delayMs;
  }

  /** Clears all faults. Resets the connections if bytes may have been dropped. */
  restore(): void {
    const lossy = this.#blocked.size > 0;
    this.#rejecting = false;
    this.#blocked.clear();
    this.#delayMs = 0;
    if (lossy) this.reset();
  }

  async close(): Promise<void> {
    this.cut();
    const closed = Promise.withResolvers<undefined>();
    this.#server.close(() => {
      closed.resolve(undefined);
    });
    await closed.promise;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #accept(client: Socket): void {
    this.connections++;
    if (this.#rejecting) {
      client.on('error', () => undefined);
      client.resetAndDestroy();
      return;
    }
    const target = connect({ port: this.#targetPort(), host: '127.0.0.1' });
    const pair = { client, target };
    this.#pairs.add(pair);
    this.#forward(pair, 'toTarget');
    this.#forward(pair, 'toClient');
  }

  #forward(pair: Pair, direction: Direction): void {
    const [from, to] =
      direction === 'toTarget' ? [pair.client, pair.target] : [pair.target, pair.client];
    from.setNoDelay(true);
    from.on('data', (bytes) => {
      if (this.#blocked.has(direction)) return;
      if (direction === 'toTarget') {
        this.bytesToTarget += bytes.length;
        this.onSent?.(pair.client, bytes);
      } else this.bytesToClient += bytes.length;
      if (this.#delayMs === 0) to.write(bytes);
      else setTimeout(() => to.write(bytes), this.#delayMs);
    });
    // An error is followed by a close event, which closes the other side.
    from.on('error', () => undefined);
    from.on('close', () => {
      this.#pairs.delete(pair);
      to.destroy();
    });
  }
}
