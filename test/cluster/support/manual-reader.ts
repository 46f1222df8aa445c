// Types the manual's Kubernetes commands into a shell, as its reader does.
import { afterAll, expect } from '@jest/globals';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { temporaryFolder } from '../../../scripts/deploy/temporary-folder.ts';
import { ADMIN_KUBECONFIG } from '../../../scripts/local-kubernetes/paths.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { openTerminal } from '../../support/documents/tutorial.ts';
import { programFile } from '../../support/processes/programs.ts';
import { runInCluster, withClusterAccess } from './cluster-access.ts';
import { ClusterUnderTest } from './cluster-under-test.ts';

/** What the reader types instead of each placeholder. They are replaced in this order. */
type Replacements = Readonly<Record<string, string>>;

const PROGRAMS = { 'kubectl-atomic': 'operator/plugin/main.ts', atomic: 'server/cli/main.ts' };

/** Returns a block as `codeBlock` does. Fails the test if the block lacks a placeholder. */
export function sample(text: string, replacements: Replacements = {}, page?: string): string {
  let block = codeBlock(text, page);
  for (const [placeholder, value] of Object.entries(replacements)) {
    expect(block).toContain(placeholder);
    block = block.replaceAll(placeholder, () => value);
  }
  return block;
}

/** Returns the `spec` of a YAML block. */
export function specIn(...block: Parameters<typeof sample>): Record<string, unknown> {
  return (parse(sample(...block)) as { readonly spec: Record<string, unknown> }).spec;
}

/**
 * The cluster `counters`, with a shell whose context has that namespace. The shell's folder has the
 * charts and examples of a clone, and is deleted after the file's or the `describe`'s tests.
 */
export class ManualReader extends ClusterUnderTest {
  readonly #folder = temporaryFolder();
  readonly folder = this.#folder.path;

  constructor(namespace: string) {
    super(namespace);
    afterAll(() => this.#folder[Symbol.dispose]());
    for (const name of ['deploy', 'examples', 'helm'])
      symlinkSync(resolve(name), join(this.folder, name));
    mkdirSync(join(this.folder, 'bin'));
    for (const [name, main] of Object.entries(PROGRAMS)) {
      const script = `#!/bin/sh\nexec ${process.execPath} ${resolve(programFile(main))} "$@"\n`;
      writeFileSync(join(this.folder, 'bin', name), script, { mode: 0o755 });
    }
  }

  write(file: string, content: object): void {
    writeFileSync(join(this.folder, file), JSON.stringify(content));
  }

  /** Runs a block, and resolves with its output. */
  follow(...block: Parameters<typeof sample>): Promise<string> {
    return this.type(sample(...block));
  }

  /** Runs commands until one fails, and resolves with their output. */
  type(commands: string): Promise<string> {
    return runInCluster(this.#shell(commands));
  }

  /** Runs commands that do not end by themselves, until they have printed `output`. */
  async watch(commands: string, output: RegExp): Promise<void> {
    const { command, env } = withClusterAccess(this.#shell(commands));
    await using _terminal = await openTerminal({ command: command.join(' '), output }, env);
  }

  #shell(commands: string): readonly string[] {
    const admin = readFileSync(ADMIN_KUBECONFIG, 'utf8');
    const config = JSON.parse(admin) as { contexts: { context: { namespace?: string } }[] };
    for (const { context } of config.contexts) context.namespace = this.namespace;
    this.write('kubeconfig', config);
    const script = join(this.folder, 'typed.sh');
    const prelude = `cd ${this.folder}
      export KUBECONFIG=$PWD/kubeconfig PATH=$PWD/bin:$PATH
      trap 'jobs -p | xargs -r kill' EXIT`;
    writeFileSync(script, `${prelude}\n${commands}`);
    return ['bash', '-eo', 'pipefail', script];
  }
}
