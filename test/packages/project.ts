import { execFile } from 'node:child_process';
import { lstatSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

const HANG_GUARD_MS = 300_000;

/** What a program printed. */
export type Output = { readonly stdout: string; readonly stderr: string };

/** Runs a program without the test runner's NODE_OPTIONS; rejects with its output if it fails. */
export async function run(
  program: string,
  args: readonly string[],
  options: { readonly cwd: string; readonly env?: NodeJS.ProcessEnv },
): Promise<Output> {
  const env = { ...process.env, NODE_OPTIONS: '', ...options.env };
  try {
    return await promisify(execFile)(program, args, { ...options, env, timeout: HANG_GUARD_MS });
  } catch (cause) {
    const { stdout, stderr } = cause as Output;
    throw new Error(`${program} ${args.join(' ')} failed:\n${stdout}${stderr}`, { cause });
  }
}

/** Returns the oldest Node version that the `engines` field of a manifest allows, such as 22.19.0. */
export function oldestNodeVersion(manifest: string): string {
  const { engines } = JSON.parse(readFileSync(manifest, 'utf8')) as { engines: { node: string } };
  const [major = '', minor = '0'] = engines.node.replace('>=', '').split('.');
  return `${major}.${minor}.0`;
}

/** An empty npm project in a temporary folder, as a new user would create it. */
export class Project {
  readonly folder = mkdtempSync(join(tmpdir(), 'atomicraft-project-'));

  constructor() {
    this.write('package.json', '{ "private": true, "type": "module" }');
  }

  /** Runs `npm pack` in a folder of the repository and returns the tarball's path in this project. */
  async pack(source: string): Promise<string> {
    const pack = ['pack', '--silent', '--pack-destination', this.folder];
    const { stdout } = await run('npm', pack, { cwd: source });
    return `./${stdout.trim()}`;
  }

  /** Installs a Linux build of Node as `node_modules/.bin/node`. */
  async installNode(version: string): Promise<void> {
    await this.install(`node-linux-${process.arch}@${version}`);
  }

  /** Returns the path of an installed program. */
  bin(name: string): string {
    return join(this.folder, 'node_modules/.bin', name);
  }

  bins(): readonly string[] {
    return readdirSync(dirname(this.bin('node')));
  }

  installedBytes(): number {
    return readdirSync(join(this.folder, 'node_modules'), { recursive: true, withFileTypes: true })
      .map((entry) => lstatSync(join(entry.parentPath, entry.name)).size)
      .reduce((sum, size) => sum + size, 0);
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text);
  }

  run(program: string, ...args: readonly string[]): Promise<Output> {
    return run(program, args, { cwd: this.folder });
  }

  /** Type-checks files, and the declarations that they import, and emits JavaScript beside them. */
  async compile(...files: readonly string[]): Promise<void> {
    const options = ['--strict', '--module', 'node16', '--target', 'es2022', '--types', 'node'];
    await this.run('tsc', ...options, '--skipDefaultLibCheck', ...files);
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  async install(...specifiers: readonly string[]): Promise<void> {
    await this.run('npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...specifiers);
  }
}
