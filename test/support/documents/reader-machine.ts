import { temporaryFolder } from '../../../scripts/deploy/temporary-folder.ts';
import { leasePorts } from '../network/port-lease.ts';
import { atomicShell } from '../processes/atomic-shell.ts';
import { openTerminal, type Terminal } from './tutorial.ts';

/**
 * Runs the manual's commands in a temporary folder. The hosts 10.0.0.N become 127.0.0.N, which needs
 * Linux, the ports become leased ones, and absolute paths become relative.
 */
export class ReaderMachine implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  readonly #ports = this.#resources.use(leasePorts());
  readonly folder = this.#resources.use(temporaryFolder()).path;
  readonly #shell: ReturnType<typeof atomicShell>;

  /** @param variables - the environment of `run`. */
  constructor(variables: Readonly<Record<string, string>> = {}) {
    const local = Object.entries(variables).map(
      ([name, text]) => [name, this.local(text)] as const,
    );
    this.#shell = atomicShell(this.folder, Object.fromEntries(local));
  }

  /** Returns the text with this machine's addresses and paths. */
  local(text: string): string {
    return text
      .replaceAll('10.0.0.', '127.0.0.')
      .replaceAll(/\b8[13]00\b/g, String(this.#ports.first))
      .replaceAll(/\b6379\b/g, String(this.#ports.at(50)))
      .replaceAll(/\/(?:var\/lib|etc|new)\//g, '');
  }

  /** Runs commands until one fails, and resolves with their output. */
  run(commands: string): Promise<string> {
    return this.#shell('bash', '-ec', this.local(commands));
  }

  /** Runs commands that end with `atomic-server`, and waits until that server listens. */
  async serve(commands: string): Promise<Terminal> {
    // Unlike the default port, the leased one must be given.
    const withPort = commands.replace(/atomic-server (?!--port)/, '$&--port=8100 ');
    const command = `cd ${this.folder}; PATH=$PWD/bin:$PATH\n${this.local(withPort)}`;
    return this.#resources.use(await openTerminal({ command, output: /serving/ }, {}));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}
