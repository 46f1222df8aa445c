import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { messageOf, RaftError, systemErrorCode } from '../../../common/model/error.ts';
import { joinHostPort } from '../../../common/model/host-port.ts';

/** The connections that may wait to be accepted. Beyond it, a caller loses a second or more. */
const BACKLOG = 4_096;

/** The flags or options that chose an address and a port, for the remedy of an error. */
export type ListenSettings = { readonly host: string; readonly port: string };

type Endpoint = { readonly host: string; readonly port: number; readonly settings: ListenSettings };

/** A port cannot be opened. The code is EBUSY if it is in use, and otherwise EINVAL. */
export class ListenError extends RaftError {
  constructor(endpoint: Endpoint, cause: unknown) {
    const code = systemErrorCode(cause);
    const where = joinHostPort(endpoint.host, endpoint.port);
    const message = `cannot listen at ${where}: ${explain(cause, endpoint.settings)}`;
    super(code === 'EADDRINUSE' ? 'EBUSY' : 'EINVAL', message, { cause });
  }
}

/** The listeners that keep other processes from taking the ports of `reservePort`. */
const placeholders = new Map<number, Server>();

/**
 * Resolves with a free port, and holds it until `listen` opens it. A server needs its port for its
 * peer ID, long before it can accept calls.
 *
 * @throws ListenError
 */
export async function reservePort(host: string, settings: ListenSettings): Promise<number> {
  const placeholder = createServer((socket) => socket.destroy()).unref();
  const port = await listen(placeholder, { host, port: 0, settings, onError: () => undefined });
  placeholders.set(port, placeholder);
  return port;
}

/**
 * Opens a port and resolves with its number. `onError` receives the later errors of the listener.
 *
 * @throws ListenError
 */
export async function listen(
  server: Server,
  options: Endpoint & { readonly onError: (error: Error) => void },
): Promise<number> {
  const { host, port, onError } = options;
  placeholders.get(port)?.close();
  placeholders.delete(port);
  try {
    // Without a host, Node.js listens on :: and falls back to 0.0.0.0 if IPv6 is disabled.
    server.listen({ port, backlog: BACKLOG, host: host === '::' ? undefined : host });
    // `once` rejects if the server emits an error first.
    await once(server, 'listening');
  } catch (cause) {
    throw new ListenError(options, cause);
  }
  server.on('error', onError);
  const address = server.address();
  return typeof address === 'object' ? (address?.port ?? port) : port;
}

function explain(cause: unknown, { host, port }: ListenSettings): string {
  switch (systemErrorCode(cause)) {
    case 'EADDRINUSE':
      return `the port is in use; stop the program that uses it, or change ${port}`;
    case 'EACCES':
      return `permission denied; ports below 1024 need privileges, so change ${port}`;
    case 'EMFILE':
    case 'ENFILE':
      return 'too many open files; raise the limit on file descriptors';
    default:
      return `${messageOf(cause)}; set ${host} to an address of this machine`;
  }
}
