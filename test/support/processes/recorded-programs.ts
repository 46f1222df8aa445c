import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Maps a shell pattern for a program's arguments to the commands to run. The first match wins. */
export type Responses = Readonly<Record<string, string>>;

export type Outcome = { readonly code: number | null; readonly output: string };

/** A folder of stand-ins for programs, which record their arguments and by default succeed. */
export class RecordedPrograms implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'recorded-programs-'));
  readonly #log = join(this.folder, 'calls');

  constructor(programs: Readonly<Record<string, Responses | undefined>>) {
    for (const [name, responses] of Object.entries(programs)) {
      if (responses !== undefined) this.set(name, responses);
    }
  }

  set(name: string, responses: Responses): void {
    const cases = Object.entries(responses).map(
      ([pattern, commands]) => `${pattern.replaceAll(' ', '\\ ')}) ${commands};;`,
    );
    const record = `printf '%s\\n' "${name} $*" >>'${this.#log}'`;
    const script = ['#!/bin/sh', record, 'case "$*" in', ...cases, 'esac', ''];
    writeFileSync(join(this.folder, name), script.join('\n'), { mode: 0o755 });
  }

  /** Returns the recorded command lines that match `pattern`, in order. */
  calls(pattern: RegExp): readonly string[] {
    const lines = existsSync(this.#log) ? readFileSync(this.#log, 'utf8').split('\n') : [];
    return lines.filter((line) => pattern.test(line));
  }

  /** Runs Node in the folder, with nothing but the stand-ins on the PATH. */
  async runNode(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<Outcome> {
    const child = spawn(process.execPath, args, {
      cwd: this.folder,
      env: { NODE_OPTIONS: process.env['NODE_OPTIONS'], PATH: this.folder, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
    }
    const [code] = (await once(child, 'close')) as [number | null];
    return { code, output };
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
