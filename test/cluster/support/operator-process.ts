import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LOGS_FOLDER } from '../../../scripts/local-kubernetes/daemon.ts';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { programFile } from '../../support/processes/programs.ts';
import { withClusterAccess } from './cluster-access.ts';

const MAIN = resolve(programFile('operator/main.ts'));

/** Returns the flags of an operator that leaves the clusters of other test files alone. */
export function confinedTo(namespace: string): readonly string[] {
  return [`--namespace=${namespace}`, `--lease-namespace=${namespace}`];
}

/**
 * Runs the operator as a process that tests can kill. Like a Deployment, this class
 * restarts the process if it exits by itself, as it does when it loses its Lease.
 */
export class OperatorProcess implements AsyncDisposable {
  readonly #args: readonly string[];
  readonly #name: string;
  #child: ChildProcess | undefined;

  constructor(name: string, args: readonly string[] = []) {
    this.#name = name;
    this.#args = args;
  }

  start(): void {
    const flags = ['--image', PRODUCT_IMAGE, '--health-port', '0', '--log-format', 'human'];
    const { command, env } = withClusterAccess([process.execPath, MAIN, ...flags, ...this.#args]);
    const [program = '', ...args] = command;
    mkdirSync(LOGS_FOLDER, { recursive: true });
    const log = openSync(join(LOGS_FOLDER, `${this.#name}.log`), 'a');
    const environment = { ...process.env, ...env, POD_NAME: this.#name };
    const child = spawn(program, args, { stdio: ['ignore', log, log], env: environment });
    closeSync(log);
    this.#child = child;
    child.once('close', () => {
      if (this.#child === child) this.start();
    });
  }

  /** Sends SIGKILL; resolves when the process has exited. */
  kill(): Promise<void> {
    return this.#end('SIGKILL');
  }

  /** Sends SIGTERM; resolves when the process has exited. */
  stop(): Promise<void> {
    return this.#end('SIGTERM');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const closed = once(child, 'close');
    child.kill(signal);
    await closed;
  }
}
