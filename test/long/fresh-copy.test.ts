// A newcomer's first commands, in a copy of the sources without .git or node_modules. The tests
// continue from one another.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  globSync,
  lstatSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { oldestNodeVersion, Project, run } from '../packages/project.ts';
import { readmeBlock } from '../support/documents/readme-commands.ts';
import { leasePorts } from '../support/network/port-lease.ts';
import { requires } from '../support/requires.ts';

const NOT_SOURCES = ['.git', '.cache', 'node_modules', 'dist', 'runtime', 'data'];
const START_MIB_MAX = 452;
const RUNTIME_PACKAGE = 'node_modules/croner';
const FAKE_TIMERS_TEST = 'test/unit/server/data-dir/backup-staging.test.ts';
const SERVERS_TEST = 'test/integration/new-group.test.ts';
const [START = '', TEST = ''] = readmeBlock('npm test').replaceAll(/ +#.*/g, '').split('\n');
const it = requires('linux');

describe.each([
  { node: oldestNodeVersion('package.json'), npm: '11.19.1' },
  { node: '26.15.1', npm: '12.2.3' },
])('a fresh copy on Node $node with npm $npm', ({ node, npm }) => {
  const host = new Project();
  const copy = new Project();
  const cwd = copy.folder;
  const inherited = Object.keys(process.env).filter((name) => /^(JEST|TEST)_/.test(name));
  const env = {
    ...process.env,
    ...Object.fromEntries(inherited.map((name) => [name, undefined])),
    PATH: [dirname(host.bin('node')), '/usr/bin', '/bin'].join(delimiter),
    NODE_OPTIONS: '',
    npm_config_prefer_offline: 'true',
  };
  const shell = (command: string) => run('sh', ['-c', command], { cwd, env });
  const processes = new AsyncDisposableStack();
  let port = 0;

  /** Starts npm in its own process group. */
  function startNpm(command: string) {
    const child = spawn('sh', ['-c', `exec ${command}`], { cwd, env, detached: true });
    const closed = once(child, 'close');
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
    }
    const isRunning = () => child.exitCode === null && child.signalCode === null;
    const stop = async (signal: NodeJS.Signals): Promise<void> => {
      if (child.pid !== undefined && isRunning()) process.kill(-child.pid, signal);
      await closed;
    };
    processes.defer(() => stop('SIGTERM'));
    const waitFor = async (isReached: (output: string) => boolean): Promise<void> => {
      await until(() => isReached(output) || !isRunning(), String(isReached), OTHER_PROCESSES);
      if (!isRunning()) throw new Error(`${command} exited early:\n${output}`);
    };
    return { stop, waitFor };
  }

  /** Returns a line for each installed package, which changes if npm replaces the package. */
  function installedPackages(): string[] {
    return globSync('node_modules/{*,@*/*}/package.json', { cwd }).map(
      (file) => `${file} ${lstatSync(join(cwd, file)).ctimeMs}`,
    );
  }

  beforeAll(async () => {
    port = leasePorts().first;
    cpSync('.', cwd, { recursive: true, filter: (path) => !NOT_SOURCES.includes(path) });
    if (process.platform !== 'linux') return;
    await host.installNode(node);
    await host.install(`npm@${npm}`);
  });

  afterAll(async () => {
    await processes.disposeAsync();
    copy.remove();
    host.remove();
  });

  it('runs the product without installing the development tools', async () => {
    await startNpm(`${START} -- --port=${port}`).waitFor((output) =>
      /Increments: [1-9]/.test(output),
    );
    for (const script of ['atomic', 'atomic-server', 'atomic-operator', 'migrate', 'stop']) {
      await shell(`npm run ${script} -- --help`);
    }
    writeFileSync(join(cwd, 'sale.js'), readmeBlock('const sale').replace('8300', String(port)));
    expect((await shell('node sale.js')).stdout).toBe('true\n');
    expect(existsSync(join(cwd, 'node_modules/jest'))).toBe(false);
    const { stdout } = await shell('du -sm node_modules');
    expect(Number.parseInt(stdout, 10)).toBeLessThanOrEqual(START_MIB_MAX);
  });

  it('adds the tools after an interruption, without disturbing the servers', async () => {
    const before = installedPackages();
    const interrupted = startNpm(`${TEST} -- ${FAKE_TIMERS_TEST}`);
    await interrupted.waitFor(() => existsSync(join(cwd, 'node_modules/jest/package.json')));
    await interrupted.stop('SIGKILL');
    // This package is half extracted, wherever npm was stopped.
    rmSync(join(cwd, 'node_modules/jest/bin'), { recursive: true, force: true });

    await shell(`${TEST} -- ${FAKE_TIMERS_TEST}`);
    expect(installedPackages()).toEqual(expect.arrayContaining(before));
    const added = await shell(`npm run -s atomic -- add visits --conf=127.0.0.1:${port}`);
    expect(added.stdout).toBe('1\n');
    await shell('npm stop');
  });

  it('keeps the tools when npm start installs a missing package', async () => {
    rmSync(join(cwd, RUNTIME_PACKAGE), { recursive: true });
    const before = installedPackages();
    await shell('npm start -- --help');
    expect(installedPackages()).toEqual(
      expect.arrayContaining([...before, expect.stringContaining(RUNTIME_PACKAGE)]),
    );
  });

  for (const command of ['cd client && npm pack --dry-run', 'npm run simulate -- --help']) {
    it(`adds the tools for ${command}`, async () => {
      await shell(`npm prune --omit=dev --ignore-scripts --no-save && ${command}`);
    });
  }

  it('builds the package and the files of the image', async () => {
    await shell('npm run build -- image-files && npm run build');
  });

  it('leaves the manifest and the lock file unchanged', () => {
    for (const file of ['package.json', 'package-lock.json']) {
      expect(readFileSync(join(cwd, file), 'utf8')).toBe(readFileSync(file, 'utf8'));
    }
  });

  it('runs npx jest after npm ci', async () => {
    const { stderr } = await shell(`npm ci && npx jest ${FAKE_TIMERS_TEST} ${SERVERS_TEST}`);
    expect(stderr).toContain('Test Suites: 2 passed');
    await expect(shell('npx jest no-such-test')).rejects.toThrow('No tests found');
  });

  it('runs npx tsc', async () => {
    expect((await shell('npx tsc')).stdout).toBe('');
  });
});
