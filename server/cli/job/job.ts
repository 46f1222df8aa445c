import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import process from 'node:process';
import { isatty } from 'node:tty';
import { messageOf } from '../../../common/model/error.ts';
import { ExitError, EXIT } from '../exit-code.ts';
import { printableName } from '../terminal.ts';
import { Watchdog } from './watchdog.ts';

type Terms = {
  readonly env: NodeJS.ProcessEnv;
  /** A unique `NAME=VALUE` of `env`. */
  readonly marker: string;
  /** Ends the command and its descendants. */
  readonly stop: AbortSignal;
};

const KEYBOARD: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT'];
const ENDING: readonly NodeJS.Signals[] = [...KEYBOARD, 'SIGTERM', 'SIGHUP'];
const FORWARDED: readonly NodeJS.Signals[] = [...ENDING, 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'];
const SIGNAL_EXIT_BASE = 128;

/** The command of `atomic lock`. It handles this process's signals until it is disposed. */
export class Job implements Disposable {
  readonly #words: readonly string[];
  readonly #graceMs: number;
  readonly #interruption = new AbortController();
  /**
   * Node creates a process group only with a new session, which has no /dev/tty for password prompts.
   * On Linux, the watchdog finds the descendants without a group.
   */
  readonly #sharesTerminal = process.platform === 'linux' && isatty(0);
  #child: ChildProcess | undefined;

  /** @param graceMs - the time from SIGTERM to SIGKILL. */
  constructor(words: readonly string[], graceMs: number) {
    this.#words = words;
    this.#graceMs = graceMs;
    for (const signal of FORWARDED) process.on(signal, this.#forward);
    // Ctrl-Z would stop the renewals, but not a command in another session.
    if (!this.#sharesTerminal) process.on('SIGTSTP', this.#forward);
  }

  /** Aborts with an `ExitError` when a signal asks this process to end. */
  get interrupted(): AbortSignal {
    return this.#interruption.signal;
  }

  /** Runs the command, and returns its exit code as a shell does. @throws if it was not started. */
  async run({ env, marker, stop }: Terms): Promise<number> {
    const watchdog = new Watchdog(marker, this.#graceMs);
    await watchdog.started.catch((error: unknown) => {
      throw new ExitError(`this command needs /bin/sh: ${messageOf(error)}`, EXIT.lockFailed);
    });
    // The second step covers a watchdog that was killed.
    const end = (): void => void watchdog.endJob().then(() => this.#child?.kill('SIGKILL'));
    stop.addEventListener('abort', end);
    const cutShort = AbortSignal.any([stop, this.interrupted]);
    let hasFinished = false;
    try {
      cutShort.throwIfAborted();
      const { exitCode, signalCode } = await this.#spawn(env, watchdog);
      hasFinished = signalCode === null && !cutShort.aborted;
      return signalCode === null ? (exitCode ?? EXIT.done) : exitCodeOf(signalCode);
    } finally {
      stop.removeEventListener('abort', end);
      // The children of an interrupted script would continue its work without the lock.
      await (hasFinished ? watchdog.dismiss() : watchdog.endJob());
    }
  }

  [Symbol.dispose](): void {
    for (const signal of [...FORWARDED, 'SIGTSTP']) process.off(signal, this.#forward);
  }

  /** Returns the process when it has exited. */
  async #spawn(env: NodeJS.ProcessEnv, watchdog: Watchdog): Promise<ChildProcess> {
    const [program = '', ...args] = this.#words;
    const detached = !this.#sharesTerminal;
    try {
      const child = spawn(program, args, { env, detached, stdio: 'inherit' });
      this.#child = child;
      watchdog.watch(child.pid);
      await once(child, 'exit');
      return child;
    } catch (error) {
      const isMissing = error instanceof Error && 'code' in error && error.code === 'ENOENT';
      const cause = isMissing ? 'not found; for shell syntax, use sh -c' : messageOf(error);
      const message = `cannot run ${printableName(program)}: ${cause}`;
      throw new ExitError(message, isMissing ? EXIT.commandNotFound : EXIT.commandNotRun);
    } finally {
      this.#child = undefined;
    }
  }

  readonly #forward = (signal: NodeJS.Signals): void => {
    const isEnding = ENDING.includes(signal);
    if (isEnding) {
      const message = `${signal} ended the wait for the lock; the command was not run`;
      this.#interruption.abort(new ExitError(message, exitCodeOf(signal)));
    }
    const pid = this.#child?.pid;
    // The terminal has also sent these to the command, and a second Ctrl-C often skips the cleanup.
    if (pid === undefined || (this.#sharesTerminal && KEYBOARD.includes(signal))) return;
    try {
      process.kill(isEnding && !this.#sharesTerminal ? -pid : pid, signal);
    } catch {
      // The command has just ended, or belongs to another user.
    }
  };
}

function exitCodeOf(signal: NodeJS.Signals): number {
  return SIGNAL_EXIT_BASE + constants.signals[signal];
}
