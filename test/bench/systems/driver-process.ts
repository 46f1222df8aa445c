import { spawn, type ChildProcessByStdio, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';

/** A load generator that answers each line of JSON on its input with one on its output. */
export class DriverProcess implements AsyncDisposable {
  readonly #name: string;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #responses: AsyncIterator<string>;

  constructor(
    program: string,
    args: readonly string[],
    { argv0 = program, env }: Pick<SpawnOptions, 'argv0' | 'env'> = {},
  ) {
    this.#name = argv0;
    this.#child = spawn(program, args, {
      argv0,
      detached: true,
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    // If the program has exited, `send` reports the missing response.
    this.#child.stdin.on('error', () => undefined);
    this.#responses = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  /** @throws Error if the program exits without a response. */
  async send<Report>(command: object): Promise<Report> {
    this.#child.stdin.write(`${JSON.stringify(command)}\n`);
    const response = await this.#responses.next();
    if (response.done === true)
      throw new Error(`${this.#name} exited unexpectedly; see its output above`);
    return JSON.parse(response.value) as Report;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await ended;
  }
}
