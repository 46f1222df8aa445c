import { connect } from 'node:net';
import { DEFAULT_PORT, type StartFlags } from './start-flags.ts';

const REDIS_PORT = 6379;
const RESP_PORT_OFFSET = 50;

/**
 * Returns the RESP port of the first server, or 0 for none. Only the cluster on the default gRPC
 * port takes the usual port of Redis, so that clusters that start together do not compete for it.
 */
export async function firstRespPort({ respPort, port, serverNum }: StartFlags): Promise<number> {
  if (respPort !== 'auto') return Number(respPort);
  if (port !== DEFAULT_PORT) return port + RESP_PORT_OFFSET;
  const usual = Array.from({ length: serverNum }, (_, number) => REDIS_PORT + number);
  const areTaken = await Promise.all(usual.map(isListening));
  return areTaken.includes(true) ? port + RESP_PORT_OFFSET : REDIS_PORT;
}

/** Returns whether a process accepts connections at this port of 127.0.0.1. */
export async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  const connected = await new Promise<boolean>((resolve) => {
    socket.once('connect', () => {
      resolve(true);
    });
    socket.once('error', () => {
      resolve(false);
    });
  });
  socket.destroy();
  return connected;
}
