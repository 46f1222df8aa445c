// On platforms without a pinned Node, such as macOS, the npm scripts run on the installed Node.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { leasePorts } from '../support/network/port-lease.ts';
import { requires } from '../support/requires.ts';
import { oldestNodeVersion, Project, run } from './project.ts';

const VERSION = oldestNodeVersion('package.json');
const HANG_GUARD_MS = 120_000;

const project = new Project();
const env = {
  ATOMICRAFT_NODE: project.bin('node'),
  NODE_OPTIONS: '',
  JEST_RESULTS_FILE: undefined,
};
const npm = (...args: string[]) => run('npm', ['--silent', ...args], { cwd: '.', env });
const it = requires('linux');

beforeAll(async () => {
  if (process.platform === 'linux') await project.installNode(VERSION);
});

afterAll(() => {
  project.remove();
});

describe(`the npm scripts on Node ${VERSION}`, () => {
  it('run on that Node', async () => {
    const { stdout } = await npm('run', 'x', '--', 'node', '--version');
    expect(stdout).toBe(`v${VERSION}\n`);
  });

  it('use the installed Node if the pinned one cannot run, as on Alpine', async () => {
    const copy = join(project.folder, 'copy');
    const pinned = join(copy, `node_modules/node-linux-${process.arch}/bin/node`);
    cpSync('scripts/bootstrap', join(copy, 'scripts/bootstrap'), { recursive: true });
    mkdirSync(dirname(pinned), { recursive: true });
    writeFileSync(pinned, '#!/missing/loader\n', { mode: 0o755 });
    const code =
      "import('./scripts/bootstrap/runtime.mjs').then((it) => console.log(it.runtime()))";
    const { stdout } = await run(process.execPath, ['-e', code], { cwd: copy });
    expect(stdout).toBe(`${process.execPath}\n`);
  });

  it('npm start runs servers and a client that counts', async () => {
    const flags = [`--runtime_dir=${project.folder}/runtime`, `--port=${leasePorts().first}`];
    const start = spawn('npm', ['--silent', 'start', '--', ...flags], {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: HANG_GUARD_MS,
    });
    const closed = once(start, 'close');
    const lines: string[] = [];
    for await (const line of createInterface({ input: start.stdout })) {
      lines.push(line);
      if (/qps=[1-9]/.test(line) && !start.killed) start.kill('SIGTERM');
    }
    await closed;
    expect(lines.join('\n')).toMatch(/qps=[1-9][^]*Stopped\.$/);
  });

  it('are not needed to run Jest', async () => {
    const args = ['node_modules/.bin/jest', 'test/unit/server/data-dir/backup-staging.test.ts'];
    const { stderr } = await run(project.bin('node'), args, { cwd: '.', env });
    expect(stderr).toContain('Test Suites: 1 passed');
  });

  it('npm test passes tests that run `using` declarations in-process and in child processes', async () => {
    await npm('test', '--', '--runInBand', 'test/system/backup.test.ts');
  });
});
