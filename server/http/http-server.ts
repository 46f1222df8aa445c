import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Logger } from '../raft/index.ts';

export type HttpResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string | Uint8Array;
  /** Whether browsers may cache the response. Defaults to false. */
  readonly cacheable?: boolean;
};

export type HttpRequest = {
  readonly path: string;
  readonly query: URLSearchParams;
  /** True if the client accepts HTML, as browsers do. */
  readonly wantsHtml: boolean;
};

/** Returns the response for a request, or undefined if the path does not exist. */
export type HttpRoutes = (
  request: HttpRequest,
) => HttpResponse | undefined | Promise<HttpResponse | undefined>;

const HEADERS_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_MS = 15_000;
const CONNECTIONS_MAX = 1000;
const HEADER_BYTES_MAX = 16_384;

const SECURITY_HEADERS = {
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
};

/** A read-only HTTP server that serves GET and HEAD requests and rejects all other methods. */
export class MonitoringHttpServer {
  readonly #server: Server;
  readonly #logger: Logger;

  /** Above `connectionsMax`, a new connection replaces the one that was used least recently. */
  constructor(routes: HttpRoutes, logger: Logger, connectionsMax = CONNECTIONS_MAX) {
    this.#logger = logger;
    const sockets = new Set<Socket>();
    this.#server = createServer({ maxHeaderSize: HEADER_BYTES_MAX }, (request, response) => {
      if (sockets.delete(request.socket)) sockets.add(request.socket);
      void this.#handle(routes, request, response);
    });
    this.#server.headersTimeout = HEADERS_TIMEOUT_MS;
    this.#server.requestTimeout = HEADERS_TIMEOUT_MS;
    this.#server.keepAliveTimeout = KEEP_ALIVE_MS;
    this.#server.on('connection', (socket: Socket) => {
      const [oldest] = sockets;
      if (oldest !== undefined && sockets.size >= connectionsMax) {
        sockets.delete(oldest);
        oldest.destroy();
      }
      sockets.add(socket);
      socket.once('close', () => sockets.delete(socket));
    });
  }

  /**
   * Resolves once the server is listening.
   *
   * @throws the system error (EADDRINUSE, EACCES, ...).
   */
  async listen(port: number, address: string): Promise<void> {
    // Without a host, Node.js listens on :: and falls back to 0.0.0.0 if IPv6 is disabled.
    this.#server.listen(port, address === '::' ? undefined : address);
    // Rejects with the error event if that comes first.
    await once(this.#server, 'listening');
    this.#server.on('error', (error) => {
      this.#logger.warn('the HTTP server reported an error', { error: error.message });
    });
  }

  /** Closes all connections immediately; monitoring requests are not worth draining. */
  async close(): Promise<void> {
    if (!this.#server.listening) return;
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }

  async #handle(
    routes: HttpRoutes,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    try {
      send(request, response, await route(routes, request));
    } catch (error) {
      this.#logger.warn('an HTTP request failed', { error: String(error) });
      if (response.headersSent) response.destroy();
      else send(request, response, plain(500, 'internal error, see the log of the server\n'));
    }
  }
}

/** Returns a plain-text response. */
export function plain(status: number, body: string): HttpResponse {
  return { status, contentType: 'text/plain; charset=utf-8', body };
}

async function route(routes: HttpRoutes, request: IncomingMessage): Promise<HttpResponse> {
  if (request.method !== 'GET' && request.method !== 'HEAD') {
    return plain(405, 'only GET and HEAD are allowed here\n');
  }
  const target = URL.parse(request.url ?? '/', 'http://server');
  const path = target === null ? undefined : decoded(target.pathname);
  if (target === null || path === undefined) return plain(400, 'the path is not valid\n');
  const wantsHtml = (request.headers.accept ?? '').includes('text/html');
  const result = await routes({ path, query: target.searchParams, wantsHtml });
  return result ?? plain(404, 'not found; see / for the status page\n');
}

function decoded(path: string): string | undefined {
  try {
    return decodeURIComponent(path);
  } catch (error) {
    if (error instanceof URIError) return undefined;
    throw error;
  }
}

function send(request: IncomingMessage, response: ServerResponse, result: HttpResponse): void {
  response.writeHead(result.status, {
    ...SECURITY_HEADERS,
    'content-type': result.contentType,
    'content-length': Buffer.byteLength(result.body),
    'cache-control': result.cacheable === true ? 'max-age=3600' : 'no-store',
    ...(result.status === 405 ? { allow: 'GET, HEAD' } : {}),
  });
  response.end(request.method === 'HEAD' ? undefined : result.body);
}
