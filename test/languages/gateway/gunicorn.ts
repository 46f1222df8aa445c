import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';

export const WORKERS = 3;

/** Runs observed.py as the example's README runs the gateway. */
export class Gunicorn implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #log = '';

  constructor(interpreter: string, env: NodeJS.ProcessEnv) {
    const args = [
      ...['-m', 'gunicorn', 'observed:app', '--bind=127.0.0.1:0', '--no-control-socket'],
      ...[`--workers=${WORKERS}`, '--worker-class=uvicorn_worker.UvicornWorker'],
      `--pythonpath=${import.meta.dirname},examples/gateway`,
    ];
    this.#child = spawn(interpreter, args, {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.#log += text));
    this.#closed = once(this.#child, 'close');
  }

  get log(): string {
    return this.#log;
  }

  /** Resolves with the URL when all workers have started. @throws Error if Gunicorn exits. */
  async serving(): Promise<string> {
    const hasStarted = (): boolean => {
      if (this.#child.exitCode !== null) throw new Error(`Gunicorn has exited:\n${this.#log}`);
      return this.#log.match(/Application startup complete/g)?.length === WORKERS;
    };
    await until(hasStarted, 'all workers have started', OTHER_PROCESSES);
    return /Listening at: (\S+)/.exec(this.#log)?.[1] ?? '';
  }

  /** Returns the tokens that the responses so far have sent to each user, and their workers. */
  served(): { readonly tokens: Record<string, number>; readonly workers: ReadonlySet<string> } {
    const tokens: Record<string, number> = {};
    const workers = new Set<string>();
    const lines = this.#log.matchAll(/worker (\d+) served (\S+) ([1-9]\d*)\n/g);
    for (const [, worker = '', user = '', count] of lines) {
      tokens[user] = (tokens[user] ?? 0) + Number(count);
      workers.add(worker);
    }
    return { tokens, workers };
  }

  /** SIGKILL would leave the workers running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGTERM');
    await this.#closed;
  }
}
