import { PortForward, type KubeConfig } from '@kubernetes/client-node';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { ApiError } from '../../controller/api-error.ts';
import type { PodKey } from '../io/dependencies.ts';

const LOOPBACK = '127.0.0.1';

/** The part of the WebSocket interface that this file uses. */
type Tunnel = { onclose: unknown; close(): void };

/**
 * Forwards a local port to a pod's port through the API server, so that no network route to the pod
 * is needed.
 *
 * @throws ApiError if the API server rejects the port-forward.
 */
export async function forwardPort(
  config: KubeConfig,
  pod: PodKey,
  port: number,
): Promise<{ readonly address: string } & AsyncDisposable> {
  const forward = new PortForward(config);
  // Errors of later connections cannot be reported to the caller, so probe for permission now.
  const probe = await openTunnel(forward, { pod, port }, new PassThrough(), new PassThrough());
  probe.close();
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket));
    void join(forward, { pod, port }, socket);
  });
  server.listen(0, LOOPBACK);
  await once(server, 'listening');
  const bound = server.address();
  const local = typeof bound === 'object' && bound !== null ? bound.port : 0;
  return {
    address: `${LOOPBACK}:${local}`,
    [Symbol.asyncDispose]: async () => {
      const closed = once(server, 'close');
      server.close();
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}

type Target = { readonly pod: PodKey; readonly port: number };

/** Connects a local socket to a new tunnel. Closing either one closes the other. */
async function join(forward: PortForward, target: Target, socket: Socket): Promise<void> {
  let tunnel: Tunnel | undefined;
  const end = (): void => {
    socket.destroy();
    tunnel?.close();
  };
  socket.on('error', end);
  socket.on('close', end);
  try {
    tunnel = await openTunnel(forward, target, socket, socket);
    tunnel.onclose = end;
    if (socket.destroyed) end();
  } catch {
    // The client sees the failure as a closed connection.
    end();
  }
}

async function openTunnel(
  forward: PortForward,
  { pod: { namespace, name }, port }: Target,
  output: Writable,
  input: Readable,
): Promise<Tunnel> {
  const problems = new PassThrough();
  problems.on('data', () => output.destroy());
  let opened: unknown;
  try {
    opened = await forward.portForward(namespace, name, [port], output, problems, input);
  } catch (cause) {
    throw toApiError(cause, `port ${port} of pod ${name}`);
  }
  if (!isTunnel(opened)) throw new TypeError('the port-forward returned no WebSocket');
  return opened;
}

function isTunnel(value: unknown): value is Tunnel {
  return typeof value === 'object' && value !== null && 'close' in value;
}

/** Converts a failed WebSocket upgrade, which reports only the HTTP status, to an ApiError. */
function toApiError(cause: unknown, target: string): ApiError {
  const { message = String(cause) } = cause as { readonly message?: string };
  const code = Number(/Unexpected server response: (\d{3})/.exec(message)?.[1] ?? 0);
  const hint = code === 403 ? '; Kubernetes 1.35 and later also require the verb create' : '';
  return new ApiError(`cannot forward ${target}: ${message}${hint}`, { code, cause });
}
