import {
  createConfiguration,
  HttpMethod,
  ResponseContext,
  ServerConfiguration,
  wrapHttpLibrary,
  type Configuration,
  type KubeConfig,
  type RequestContext,
} from '@kubernetes/client-node';
import type { IncomingHttpHeaders } from 'node:http';
import {
  errors,
  fetch,
  getGlobalDispatcher,
  interceptors,
  type Dispatcher,
  type Response,
} from 'undici';
import { ApiError } from './api-error.ts';

const MILLISECONDS = 1_000;

/** An HTTP request to the API server. Undefined `query` values are omitted. */
export type ApiRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly contentType?: string;
  readonly body?: unknown;
  /** Limits a response that the API server relays from a pod. Default: no limit. */
  readonly responseBytesMax?: number;
};

/**
 * Called after every request with its HTTP status, or 0 if there was no response. `warning` is the
 * response's Warning header, with which the API server reports a deprecated or ignored field.
 */
export type RequestObserver = (request: ApiRequest, code: number, warning?: string) => void;

/**
 * Sends client-node's requests, and adds deadlines, connection reuse, metrics and `ApiError`. It is
 * the library's `httpApi`, because a middleware does not see a request that gets no response.
 */
export class ApiTransport {
  readonly #config: KubeConfig;
  readonly #observe: RequestObserver;
  /** The library creates a connection pool for each request. The first is kept until it fails. */
  #pool: Dispatcher | undefined;

  constructor(config: KubeConfig, observe: RequestObserver) {
    this.#config = config;
    this.#observe = observe;
  }

  /** Returns the settings for the library's API classes. @throws ApiError without a cluster. */
  configuration(timeoutMs: number): Configuration {
    return createConfiguration({
      baseServer: this.#server(),
      httpApi: wrapHttpLibrary({ send: (context) => this.#send(context, timeoutMs) }),
    });
  }

  /**
   * Returns the settings for the library's `Watch`, which discards the body and the headers of a refusal.
   * With these settings, undici throws them first, and `watchErrorOf` reads them.
   */
  watchConfig(): KubeConfig {
    const config = Object.create(this.#config) as KubeConfig;
    config.applySecurityAuthentication = async (context) => {
      await this.#authenticate(context);
      const pool = context.getDispatcher() ?? getGlobalDispatcher();
      context.setDispatcher(pool.compose(interceptors.responseError()));
    };
    return config;
  }

  /** Sends a request to any path, and returns its response. @throws ApiError on any failure. */
  async requestText(request: ApiRequest, timeoutMs: number): Promise<string> {
    const { method, path, query = {}, body, contentType = 'application/json' } = request;
    const context = this.#server().makeRequestContext(path, HttpMethod[method]);
    for (const [name, value] of Object.entries(query)) {
      if (value !== undefined) context.setQueryParam(name, value);
    }
    context.setHeaderParam('Accept', 'application/json');
    if (body !== undefined) {
      context.setHeaderParam('Content-Type', contentType);
      context.setBody(JSON.stringify(body));
    }
    return (await this.#send(context, timeoutMs, request.responseBytesMax)).body.text();
  }

  #server(): ServerConfiguration<Record<string, string>> {
    const cluster = this.#config.getCurrentCluster();
    if (cluster === null) {
      const advice = 'set KUBECONFIG, or run in a pod with a service account';
      throw new ApiError(`no Kubernetes cluster is configured: ${advice}`, { code: 0 });
    }
    return new ServerConfiguration(cluster.server.replace(/\/$/, ''), {});
  }

  /** Resolves with a successful response. */
  async #send(
    context: RequestContext,
    timeoutMs: number,
    bytesMax = Infinity,
  ): Promise<ResponseContext> {
    // A credential plugin may wait for the user.
    await this.#authenticate(context);
    const signal = AbortSignal.timeout(timeoutMs);
    const method = context.getHttpMethod() as ApiRequest['method'];
    const request = { method, path: new URL(context.getUrl()).pathname };
    const where = `${method} ${request.path}`;
    this.#pool ??= context.getDispatcher();
    let response: Response | undefined;
    let bytes: Buffer;
    try {
      response = await fetch(context.getUrl(), {
        method,
        headers: context.getHeaders(),
        body: (context.getBody() as string | undefined) ?? null,
        ...(this.#pool !== undefined && { dispatcher: this.#pool }),
        // The API server relays a pod's redirect, which could name any URL, such as that of a Secret.
        redirect: 'manual',
        signal,
      });
      bytes = await bodyOf(response, bytesMax);
    } catch (cause) {
      // Requests share an HTTP/2 connection, and a timeout does not close a connection that is dead.
      this.#pool = undefined;
      throw new ApiError(`${where}: ${causeText(cause)}`, { code: 0, cause });
    } finally {
      this.#observe(request, response?.status ?? 0, response?.headers.get('warning') ?? undefined);
    }
    // The pool's client certificate may have expired.
    if (response.status === 401) this.#pool = undefined;
    const retryAfter = response.headers.get('retry-after');
    if (!response.ok) throw errorOf(where, response.status, retryAfter, bytes.toString('utf8'));
    return new ResponseContext(response.status, Object.fromEntries(response.headers), {
      text: () => Promise.resolve(bytes.toString('utf8')),
      binary: () => Promise.resolve(bytes),
      stream: () => null,
    });
  }

  /** Adds the certificates and tokens from the kubeconfig, which may run a credential plugin. */
  async #authenticate(context: RequestContext): Promise<void> {
    try {
      await this.#config.applySecurityAuthentication(context);
    } catch (cause) {
      const message = `cannot get credentials from the kubeconfig: ${causeText(cause)}`;
      throw new ApiError(message, { code: 0, cause });
    }
  }
}

/** Returns the message of an error's cause, if it has one: `fetch` itself only says "fetch failed". */
export function causeText(error: unknown): string {
  if (typeof error !== 'object' || error === null) return String(error);
  const { message = '', cause } = error as Partial<Error>;
  const detail = cause === undefined ? '' : causeText(cause);
  return detail === '' ? message : detail;
}

/** Converts the error with which a watch of `path` has ended. */
export function watchErrorOf(error: unknown, path: string): ApiError {
  const where = `cannot watch ${path}`;
  const { cause } = error as Partial<Error>;
  if (!(cause instanceof errors.ResponseError)) {
    return new ApiError(`${where}: ${causeText(error)}`, { code: 0, cause: error });
  }
  const { statusCode, headers, body } = cause;
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  return errorOf(where, statusCode, (headers as IncomingHttpHeaders)['retry-after'], text);
}

async function bodyOf({ body }: Response, bytesMax: number): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of (body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += part.length;
    if (bytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts);
}

function errorOf(where: string, status: number, retryAfter: unknown, text: string): ApiError {
  const { message, reason } = statusOf(text);
  const seconds = Number(retryAfter ?? Number.NaN);
  return new ApiError(`${where}: ${message || `HTTP status ${status}`}`, {
    code: status,
    reason,
    retryAfterMs: Number.isFinite(seconds) ? seconds * MILLISECONDS : undefined,
  });
}

/** Parses an error body. The API server sends a Status object, but a proxy may send any text. */
function statusOf(text: string): { readonly message: string; readonly reason: string } {
  try {
    const status = JSON.parse(text) as { readonly message?: string; readonly reason?: string };
    return { message: status.message ?? text, reason: status.reason ?? '' };
  } catch {
    return { message: text.slice(0, 200), reason: '' };
  }
}
