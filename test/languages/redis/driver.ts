import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { z } from 'zod';
import type { Command } from '../programs.ts';

/** How a client sends several commands: one after the other, pipelined, or in MULTI and EXEC. */
export type Mode = 'single' | 'pipeline' | 'transaction';

export const MODES: readonly Mode[] = ['single', 'pipeline', 'transaction'];

/** One instance of a Redis client library. Calls may overlap. */
export type Driver = Disposable & {
  /** Sends INCR `count` times and returns the replies. Rejects with the library's first error. */
  increment(mode: Mode, key: string, count: number): Promise<number[]>;
};

const responseSchema = z.union([
  z.object({ id: z.number(), values: z.array(z.number()) }),
  z.object({ id: z.number(), error: z.string() }),
]);

/**
 * Drives a library in another process. The process reads one JSON object per line,
 * `{id, mode, key, count}`, and prints `{id, values}` or `{id, error}` when that call has ended.
 */
export class ProcessDriver implements Driver {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #calls = new Map<number, PromiseWithResolvers<number[]>>();
  #nextId = 0;
  #exit: Error | undefined;

  constructor([program, ...args]: Command) {
    this.#child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    // The close event reports a process that has exited.
    this.#child.stdin.on('error', () => undefined);
    createInterface(this.#child.stdout).on('line', (line) => {
      const response = responseSchema.parse(JSON.parse(line));
      const call = this.#calls.get(response.id);
      this.#calls.delete(response.id);
      if ('values' in response) call?.resolve(response.values);
      else call?.reject(new Error(response.error));
    });
    this.#child.on('close', (code) => {
      this.#exit = new Error(`${program} has exited with code ${String(code)}`);
      for (const call of this.#calls.values()) call.reject(this.#exit);
    });
  }

  increment(mode: Mode, key: string, count: number): Promise<number[]> {
    if (this.#exit !== undefined) return Promise.reject(this.#exit);
    const id = this.#nextId++;
    const call = Promise.withResolvers<number[]>();
    this.#calls.set(id, call);
    this.#child.stdin.write(`${JSON.stringify({ id, mode, key, count })}\n`);
    return call.promise;
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }
}
