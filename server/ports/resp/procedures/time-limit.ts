import process from 'node:process';
import { Script, createContext, type Context } from 'node:vm';
import { systemErrorCode } from '../../../../proto/model/error.ts';

/**
 * Interrupts synchronous code, including WebAssembly, after a time. Lua's instruction hook cannot do
 * that, because it does not run within C functions such as pattern matching.
 */
export class TimeLimit {
  readonly #script = new Script('run()');
  readonly #context: Context = createContext({ run: undefined });

  /**
   * Runs a task for at most `limitMs`. An interruption can be anywhere, and skips `finally` blocks.
   *
   * @returns undefined if the task has completed, or else the processor time that it had, in ms.
   */
  run(task: () => void, limitMs: number): number | undefined {
    const before = process.threadCpuUsage();
    this.#context['run'] = task;
    try {
      this.#script.runInContext(this.#context, { timeout: limitMs, displayErrors: false });
      return undefined;
    } catch (thrown) {
      if (systemErrorCode(thrown) !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw thrown;
      const { user, system } = process.threadCpuUsage(before);
      return (user + system) / 1_000;
    } finally {
      this.#context['run'] = undefined;
    }
  }
}
