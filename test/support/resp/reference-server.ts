import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { leasePort } from '../network/port-lease.ts';
import { REFERENCES, referenceFolder, type Reference } from './reference-programs.ts';

/** A real Valkey or Redis on loopback that stores nothing on disk. Use it with `requires`. */
export class ReferenceServer implements AsyncDisposable {
  readonly port: number;
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess, port: number) {
    this.port = port;
    this.#child = child;
  }

  /** @throws Error with the server's log if it exits before it accepts connections. */
  static async start(
    reference: Reference,
    port = leasePort(),
    extraFlags: readonly string[] = [],
  ): Promise<ReferenceServer> {
    const program = join(referenceFolder(reference) ?? '', REFERENCES[reference].program);
    const flags = ['--bind', '127.0.0.1', '--port', String(port), '--save', '', ...extraFlags];
    const child = spawn(program, flags, { cwd: tmpdir(), stdio: ['ignore', 'pipe', 'inherit'] });
    await new Promise<void>((resolve, reject) => {
      let log = '';
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        log += text;
        if (log.includes('Ready to accept connections')) resolve();
      });
      child.on('error', reject).on('close', () => {
        reject(new Error(`${program} has exited:\n${log}`));
      });
    });
    return new ReferenceServer(child, port);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, 'close');
    this.#child.kill('SIGKILL');
    await ended;
  }
}
