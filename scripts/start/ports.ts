import { connect } from 'node:net';
import { DEFAULT_PORT, type StartFlags } from './start-flags.ts';

const REDIS_PORT = 6379;
const RESP_PORT_OFFSET = 50;

/**
 * Returns the RESP port of the first server, or 0 for none. Only the cluster on the default gRPC
 * port takes the usual port of Redis, so that clusters that start together do not compete for it.
 * Prints the reason if the usual ports are in use.
 */
export async function firstRespPort(
  { respPort, port, serverNum }: StartFlags,
  print: (line: string) => void,
): Promise<number> {
  if (respPort !== 'auto') return Number(respPort);
  if (port !== DEFAULT_PORT) return port + RESP_PORT_OFFSET;
  const usual = Array.from({ length: serverNum }, (_, number) => REDIS_PORT + number);
  const areTaken = await Promise.all(usual.map(isListening));
  const taken = usual.find((_, number) => areTaken[number]);
  if (taken === undefined) return REDIS_PORT;
  const other = port + RESP_PORT_OFFSET;
  print(
    `Another program uses port ${taken}, so Redis clients must connect to port ${other}. ` +
      `For the examples, set REDIS_URL=redis://127.0.0.1:${other}`,
  );
  return other;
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
