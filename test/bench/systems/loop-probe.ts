import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../cluster/environment/wait.ts';
import { PROBE_FOLDER, type LoopDelay } from './loop-probe-server.ts';

export type { LoopDelay };

const ANSWER_MS = 60_000;

/** Measures the event loop of server processes from inside. */
export class LoopProbe implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'loop-probe-'));

  /** What the servers must be started with. */
  get serverOptions() {
    const module = join(import.meta.dirname, 'loop-probe-server.ts');
    return { nodeFlags: ['--import', module], env: { [PROBE_FOLDER]: this.#folder } };
  }

  /** The delays of a process since they were last taken. */
  async take(pid: number): Promise<LoopDelay> {
    const file = join(this.#folder, String(pid));
    process.kill(pid, 'SIGUSR2');
    await eventually(
      'the server tells its delays',
      () => Promise.resolve(existsSync(file)),
      ANSWER_MS,
    );
    const delay = JSON.parse(readFileSync(file, 'utf8')) as LoopDelay;
    rmSync(file);
    return delay;
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
