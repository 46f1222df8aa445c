import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from '../programs.ts';

const HOST = '127.0.0.1';
const POLL_MS = 50;

/** A program that serves HTTP on a given port. */
export class WebServer implements AsyncDisposable {
  readonly url: string;
  readonly #port: number;
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #log = '';

  constructor([program, ...args]: Command, port: number) {
    this.url = `http://${HOST}:${port}`;
    this.#port = port;
    this.#child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.#log += text));
    this.#closed = once(this.#child, 'close');
  }

  /** What the program has written to its standard error. */
  get log(): string {
    return this.#log;
  }

  /** @throws Error with the program's log if it exits before it accepts connections. */
  async listening(): Promise<void> {
    while (this.#child.exitCode === null && this.#child.signalCode === null) {
      const socket = createConnection(this.#port, HOST);
      try {
        await once(socket, 'connect');
        return;
      } catch {
        await pause(POLL_MS);
      } finally {
        socket.destroy();
      }
    }
    await this.#closed;
    throw new Error(`the server for ${this.url} has exited:\n${this.#log}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}
