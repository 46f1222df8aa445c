import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageVersion } from '../../common/process/version.ts';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { bashArgumentsOf } from '../support/releases/workflows.ts';
import { Project, run, type Output } from './project.ts';

/** It is not in package.json, so that only this suite installs it. */
const VERDACCIO = 'verdaccio@6.10.4';
const CONFIG = {
  storage: 'storage',
  max_body_size: '100mb',
  web: { enable: false },
  packages: { '**': { access: '$all', publish: '$all' } },
};

type Manifest = { readonly name: string; readonly dependencies: Readonly<Record<string, string>> };

/** A local npm registry that has only what the release workflow's commands publish to it. */
export class Registry implements AsyncDisposable {
  readonly #project = new Project();
  readonly #processes = new AsyncDisposableStack();
  readonly #release = join(this.#project.folder, 'dist/release');
  #url = '';

  async start(port: number): Promise<void> {
    const project = this.#project;
    this.#url = `http://127.0.0.1:${port}/`;
    await project.install('--ignore-scripts', VERDACCIO);
    project.write('config.yaml', JSON.stringify(CONFIG));
    // npm does not publish without a token, even if the registry needs none.
    project.write('npmrc', `//127.0.0.1:${port}/:_authToken=unused`);
    const args = [project.bin('verdaccio'), '--config=config.yaml', `--listen=${this.#url}`];
    const child = spawn(process.execPath, args, {
      cwd: project.folder,
      env: {},
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const closed = once(child, 'close');
    this.#processes.defer(async () => {
      child.kill('SIGKILL');
      await closed;
    });
    const responds = async (): Promise<boolean> => {
      assert.equal(child.exitCode, null, 'Verdaccio has exited');
      const response = await fetch(`${this.#url}-/ping`, { method: 'HEAD' }).catch(() => undefined);
      return response?.ok === true;
    };
    await until(responds, 'Verdaccio responds', OTHER_PROCESSES);
  }

  /** Packs a folder of the repository to where the workflow expects its tarball. */
  async pack(folder: string): Promise<void> {
    mkdirSync(this.#release, { recursive: true });
    await run('npm', ['pack', '--silent', '--pack-destination', this.#release], { cwd: folder });
  }

  /** Returns the path of the tarball that `pack` writes. */
  tarball(folder: string): string {
    return join(this.#release, `${manifestOf(folder).name}-${packageVersion()}.tgz`);
  }

  /** Runs the workflow's step, without provenance, which needs GitHub's identity token. */
  publish(): Promise<Output> {
    const env = { ...this.#settings(), GITHUB_REF_NAME: `v${packageVersion()}` };
    const args = bashArgumentsOf('npm', 'Publish the packages');
    return run('bash', args, { cwd: this.#project.folder, env });
  }

  /** Installs the published package of a folder by its name. */
  async install(folder: string, project: Project): Promise<void> {
    const { name, dependencies } = manifestOf(folder);
    // These come from the usual registry. npm keeps only those that the published package needs.
    await project.install(
      '--no-save',
      ...Object.entries(dependencies).map((pair) => pair.join('@')),
    );
    await run('npm', ['install', '--no-audit', name], {
      cwd: project.folder,
      env: this.#settings(),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#processes.disposeAsync();
    this.#project.remove();
  }

  /** Replaces the user's npm settings and credentials, so that nothing reaches another registry. */
  #settings(): NodeJS.ProcessEnv {
    const inherited = Object.keys(process.env).filter((name) => /^npm_config_/i.test(name));
    return {
      ...Object.fromEntries(inherited.map((name) => [name, undefined])),
      npm_config_registry: new URL(this.#url).href,
      npm_config_noproxy: '127.0.0.1',
      npm_config_userconfig: join(this.#project.folder, 'npmrc'),
      npm_config_cache: join(this.#project.folder, 'cache'),
    };
  }
}

function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
}
