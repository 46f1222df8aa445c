import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { Connection, type ConnectionContext } from './connection.ts';

/** The listener for Redis clients. */
export class RespPort {
  readonly #server: Server;
  readonly #connections = new Map<Socket, Connection>();
  #lastId = 0;

  constructor(context: ConnectionContext) {
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      this.#connections.set(socket, new Connection(socket, ++this.#lastId, context));
      socket.once('close', () => this.#connections.delete(socket));
    });
  }

  async listen(host: string, port: number): Promise<void> {
    await once(this.#server.listen({ host, port, backlog: 4_096 }), 'listening');
  }

  /** Stops listening, and closes each connection once its commands have their replies. */
  drain(): void {
    this.#server.close();
    for (const connection of this.#connections.values()) connection.drain();
  }

  close(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
  }
}
