import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Logger } from '../../common/logging/logger.ts';

const TIMEOUT_MS = 10_000;
const CONNECTIONS_MAX = 100;
const TEXT = 'text/plain; charset=utf-8';

/** A component that reports its health, such as a Reflector or a Manager. */
export type HealthCheck = {
  /** Returns a description of the problem, or undefined if the component is healthy. */
  problem(): string | undefined;
};

export type HealthServerOptions = {
  /** Liveness checks. If one fails, the process should be restarted. */
  readonly live: readonly HealthCheck[];
  /** Readiness checks. If one fails, the process is not ready yet. */
  readonly ready: readonly HealthCheck[];
  readonly metrics: () => Promise<{ readonly contentType: string; readonly body: string }>;
  readonly logger: Logger;
};

type HttpResult = { readonly status: number; readonly contentType: string; readonly body: string };

/** Serves /healthz, /readyz and /metrics over HTTP. */
export class HealthServer {
  readonly #options: HealthServerOptions;
  readonly #server: Server;

  constructor(options: HealthServerOptions) {
    this.#options = options;
    this.#server = createServer((request, response) => {
      void this.#result(request, response);
    });
    this.#server.headersTimeout = TIMEOUT_MS;
    this.#server.requestTimeout = TIMEOUT_MS;
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /** Listens and returns the bound port; 0 picks a free one. @throws the system's listen error. */
  async listen(port: number, address?: string): Promise<number> {
    this.#server.listen(port, address);
    await once(this.#server, 'listening');
    this.#server.on('error', (error) => {
      this.#options.logger.warn('the health server reported an error', { error: error.message });
    });
    const bound = this.#server.address();
    return typeof bound === 'object' && bound !== null ? bound.port : port;
  }

  /** Closes the server and all its connections immediately. */
  async close(): Promise<void> {
    if (!this.#server.listening) return;
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }

  async #result(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      send(request, response, await this.#route(request));
    } catch (error) {
      this.#options.logger.warn('a request for health or metrics failed', {
        error: String(error),
      });
      if (response.headersSent) response.destroy();
      else send(request, response, { status: 500, contentType: TEXT, body: 'see the log\n' });
    }
  }

  async #route({ method, url = '/' }: IncomingMessage): Promise<HttpResult> {
    if (method !== 'GET' && method !== 'HEAD') {
      return { status: 405, contentType: TEXT, body: 'only GET and HEAD are allowed here\n' };
    }
    switch (url.split('?')[0]) {
      case '/healthz':
        return runChecks(this.#options.live);
      case '/readyz':
        return runChecks(this.#options.ready);
      case '/metrics':
        return { status: 200, ...(await this.#options.metrics()) };
      default:
        return { status: 404, contentType: TEXT, body: '/healthz, /readyz or /metrics\n' };
    }
  }
}

function runChecks(checks: readonly HealthCheck[]): HttpResult {
  const problems = checks.flatMap((check) => check.problem() ?? []);
  const isHealthy = problems.length === 0;
  const body = isHealthy ? 'ok\n' : `${problems.join('\n')}\n`;
  return { status: isHealthy ? 200 : 503, contentType: TEXT, body };
}

function send(request: IncomingMessage, response: ServerResponse, result: HttpResult): void {
  response.writeHead(result.status, {
    'content-type': result.contentType,
    'content-length': Buffer.byteLength(result.body),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    ...(result.status === 405 && { allow: 'GET, HEAD' }),
  });
  response.end(request.method === 'HEAD' ? undefined : result.body);
}
