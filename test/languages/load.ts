import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Command } from './programs.ts';

/** The output of a load generator in examples/. */
export type LoadReport = {
  readonly calls: number;
  /** The number of failed calls by error message. */
  readonly errors: Readonly<Record<string, number>>;
  /** The increase of the counter. */
  readonly total: number;
};

/** A running load generator that adds to the counter `name`. */
export class Load implements Disposable {
  readonly name: string;
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #output: Promise<[string, string, unknown]>;

  constructor([program, ...args]: Command, address: string, name: string) {
    this.name = name;
    const flags = [`--address=${address}`, `--name=${name}`];
    const child = spawn(program, [...args, ...flags], { stdio: ['ignore', 'pipe', 'pipe'] });
    this.#child = child;
    this.#output = Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  }

  /** Lets the calls in flight complete and returns the report. */
  async stop(): Promise<LoadReport> {
    this.#child.kill('SIGTERM');
    const [stdout, stderr] = await this.#output;
    if (stdout === '') throw new Error(`the load on ${this.name} printed no report: ${stderr}`);
    return JSON.parse(stdout) as LoadReport;
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }
}
