import { once } from 'node:events';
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
  /** The chunks that `hold` has kept back, by the socket to which they were going. */
  readonly #held = new Map<Socket, Buffer>();
  #marker: string | undefined;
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

  /** Number of chunks that `hold` has kept back. */
  get heldChunks(): number {
    return this.#held.size;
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

  /**
   * Keeps back each chunk to the target that contains `marker`. Its connection then stays open at the
   * target, and passes nothing more.
   */
  hold(marker: string): void {
    this.#marker = marker;
  }

  /** Delivers the held chunks, closes their connections, and returns how many there were. */
  async release(): Promise<number> {
    const held = [...this.#held];
    this.#marker = undefined;
    for (const [target, bytes] of held) {
      // A response shows that the target has read the chunk.
      target.write(bytes);
      await once(target, 'data');
      target.destroy();
      this.#held.delete(target);
    }
    return held.length;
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
    for (const target of this.#held.keys()) target.destroy();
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
    from.on('data', (bytes: Buffer) => {
      if (this.#blocked.has(direction) || this.#held.has(pair.target)) return;
      if (direction === 'toTarget' && this.#marker !== undefined && bytes.includes(this.#marker)) {
        this.#held.set(to, Buffer.from(bytes));
        return;
      }
      if (direction === 'toTarget') {
        this.bytesToTarget += bytes.length;
        this.onSent?.(pair.client, bytes);
      } else this.bytesToClient += bytes.length;
      if (this.#delayMs === 0) to.write(bytes);
      else setTimeout(() => to.write(bytes), this.#delayMs);
    });
    // An error is followed by a close event, which closes the other side.
    from.on('error', () => undefined);
    from.on('close', (hadError) => {
      // A slow reader still gets all that was sent before an orderly close.
      if (!hadError && !to.destroyed && to.writableLength > 0) {
        to.destroySoon();
        return;
      }
      this.#pairs.delete(pair);
      if (!this.#held.has(to)) to.destroy();
    });
  }
}
