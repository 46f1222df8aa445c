import { expect, it } from '@jest/globals';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { ALLOCATOR_SETTINGS } from '../../../../common/process/launch.ts';

const MODULE = new URL('../../../../common/process/launch.ts', import.meta.url).href;
const FLAGS = ['--max-semi-space-size=4', '--no-parallel-scavenge'];
const PROGRAM = `
  import { readFileSync } from 'node:fs';
  import { relaunchWith } from '${MODULE}';
  relaunchWith(${JSON.stringify(FLAGS)});
  const { pid, env, execArgv, argv } = process;
  const flags = execArgv.slice(0, execArgv.indexOf('--input-type=module'));
  const input = readFileSync(Number(/fd.(3)$/.exec(argv.at(-1))?.[1] ?? 0), 'utf8');
  console.log(JSON.stringify({ pid, env, flags, args: argv.slice(1), input }));
  process.exitCode = 7;
`;

function launch({ nodeFlags = [] as string[], args = [] as string[], env = {} }) {
  const command = [process.execPath, ...nodeFlags, '--input-type=module', '--eval', PROGRAM];
  const shell = ['--norc', '-c', 'exec "$@" 3<<<inherited', 'bash', ...command, ...args];
  const { pid, status, stdout, stderr } = spawnSync('bash', shell, {
    env: { PATH: process.env['PATH'], ...env },
    input: 'typed',
    encoding: 'utf8',
  });
  expect({ status, stderr }).toEqual({ status: 7, stderr: '' });
  const seen = JSON.parse(stdout) as Record<string, unknown>;
  expect(seen['pid']).toBe(pid);
  return seen;
}

it('adds the settings, and keeps the process ID, the arguments, the streams and the exit code', () => {
  const args = ['first', '', 'with "spaces"', '--port=1'];
  expect(launch({ args, env: { OTHER: 'kept' } })).toMatchObject({
    flags: FLAGS,
    args,
    env: { ...ALLOCATOR_SETTINGS, OTHER: 'kept' },
    input: 'typed',
  });
});

it.each([
  '--max-semi-space-size=64',
  '--max_semi_space_size=64',
  '--no-warnings  "--max-semi-space-size=64"',
  '--max-heap-size=512 --max-old-space-size=400',
])('leaves the young generation to NODE_OPTIONS=%s', (NODE_OPTIONS) => {
  expect(launch({ env: { NODE_OPTIONS } })).toMatchObject({ flags: ['--no-parallel-scavenge'] });
});

it("keeps the flags on Node's command line, also if they say the opposite", () => {
  const nodeFlags = ['--parallel-scavenge', '--max-old-space-size=80'];
  expect(launch({ nodeFlags })).toMatchObject({ flags: ['--max-semi-space-size=4', ...nodeFlags] });
});

it("keeps the user's allocator settings", () => {
  const env = { MALLOC_ARENA_MAX: '2' };
  expect(launch({ env })).toMatchObject({ env: { ...ALLOCATOR_SETTINGS, ...env } });
});

it('closes no file that the shell has opened for the program', () => {
  expect(launch({ args: ['copy', '--auth-secret-file=/dev/fd/3'] })).toMatchObject({
    input: 'inherited\n',
  });
});

it('relaunches only once, although the allocator settings do not arrive', () => {
  const dropSetting = '--import=data:text/javascript,delete process.env.MALLOC_ARENA_MAX';
  const { env, flags } = launch({ nodeFlags: [dropSetting] });
  expect(flags).toEqual([...FLAGS, dropSetting]);
  expect(Object.keys(env as object).join()).not.toContain('RELAUNCHED');
});

it("runs without the settings under Node's permission model", () => {
  const nodeFlags = ['--permission', '--allow-fs-read=*', '--no-warnings'];
  expect(launch({ nodeFlags })).toMatchObject({ flags: nodeFlags });
});

it('keeps the channel to a parent that has forked it', async () => {
  const program = `import { relaunchWith } from '${MODULE}'; relaunchWith([]); process.send('up');`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const [first] = (await Promise.race([once(child, 'message'), once(child, 'close')])) as unknown[];
  expect(first).toBe('up');
});
