import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from 'node:tls';
import type { Request } from '../../support/resp/raw-client.ts';
import { encodeRequest } from '../../support/resp/raw-client.ts';
import type { Caller, Member } from './case.ts';
import { LOAD_MS_MAX, PASSWORD } from './group-settings.ts';

/** Encoded commands that are sent at once. */
export type Pipeline = {
  readonly input: string;
  /**
   * The position of the reply that shows whether the server has done the work. The replies before it
   * must have one line each, and the first error among them takes its place. Default: 0.
   */
  readonly checkedAt?: number;
  /** Default: 1. */
  readonly connections?: number;
};

/** The reply to the last command. Parsing all replies would take longer than building them. */
const END = 'the end of the pipeline';

export const inputOf = (requests: readonly Request[]): string =>
  requests.map(encodeRequest).join('');

export const openRedisPort = ({ respPort, tls }: Member): Socket =>
  connect({ host: '127.0.0.1', port: respPort, ...tls });

/** Sends a pipeline on each connection, and returns the start of the first one's checked reply. */
export async function sendPipeline(
  { server, user }: Caller,
  { input, checkedAt = 0, connections = 1 }: Pipeline,
  signal: AbortSignal,
): Promise<string> {
  using open = new DisposableStack();
  const sockets: Socket[] = [];
  while (sockets.length < connections) {
    const socket = open.adopt(openRedisPort(server), (each) => each.destroy());
    socket.setEncoding('latin1').on('error', () => undefined);
    socket.write(inputOf([['AUTH', user, PASSWORD]]));
    const reply = String(await once(socket, 'data', { signal }));
    if (reply !== '+OK\r\n') throw new Error(`${user} cannot log in: ${reply}`);
    sockets.push(socket);
  }
  const bytes = Buffer.from(input + inputOf([['ECHO', END]]), 'latin1');
  const checked = Promise.withResolvers<string>();
  sockets[0]?.on('data', replyFinder(checkedAt, checked.resolve));
  const ended = Promise.all(sockets.map((socket) => exchange(socket, bytes)));
  await Promise.race([ended, checked.promise.then(() => pause(LOAD_MS_MAX, '', { signal }))]);
  return await Promise.race([checked.promise, Promise.resolve('no response: closed')]);
}

/** Resolves after the last reply, or when the connection closes. */
function exchange(socket: Socket, bytes: Buffer): Promise<unknown> {
  return new Promise((resolve) => {
    let tail = '';
    socket.on('close', resolve).on('data', (chunk: string) => {
      tail = (tail + chunk).slice(-END.length - 2);
      if (tail.startsWith(END)) resolve(undefined);
    });
    socket.write(bytes);
  });
}

/** Reports a reply up to its first line that is not the header of an array. */
function replyFinder(position: number, found: (reply: string) => void): (chunk: string) => void {
  let output: string | undefined = '';
  return (chunk) => {
    if (output === undefined) return;
    output += chunk;
    const lines = output.split('\r\n').slice(0, -1);
    const last = lines.findIndex((line, at) =>
      at < position ? line.startsWith('-') : !/^\*[1-9]/.test(line),
    );
    if (last === -1) return;
    output = undefined;
    found(`${lines.slice(Math.min(position, last), last + 1).join('\r\n')}\r\n`);
  };
}
