// Sends INCR to a Redis port and prints each reply, until standard input ends. It runs in a pod; see
// number-callers.ts. Arguments: HOST KEY.
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

const CALLERS = 2;
const PACE_MS = 250;
const TIMEOUT_MS = 3_000;

const [host = '', key = ''] = process.argv.slice(2);

/** Each call has a connection of its own, because a rebuilt cluster has another address. */
function increment(): Promise<string> {
  return new Promise((resolve) => {
    let reply = '';
    const socket = connect({ host, port: 6379, timeout: TIMEOUT_MS });
    socket.write(`*2\r\n$4\r\nINCR\r\n$${key.length}\r\n${key}\r\n`);
    socket.on('data', (chunk: Buffer) => {
      reply += chunk.toString();
      if (reply.endsWith('\r\n')) socket.destroy();
    });
    socket.on('timeout', () => socket.destroy());
    // A call without a reply has drawn no number.
    socket.on('error', () => undefined);
    socket.on('close', () => {
      resolve(reply.endsWith('\r\n') ? reply.trim() : '-no reply');
    });
  });
}

async function draw(): Promise<void> {
  while (!process.stdin.readableEnded) {
    process.stdout.write(`${await increment()}\n`);
    await pause(PACE_MS);
  }
}

process.stdin.resume();
await Promise.all(Array.from({ length: CALLERS }, draw));
