import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { PassThrough } from 'node:stream';
import { StartOutput } from '../../../scripts/start/start-output.ts';
import { Redis } from 'ioredis';
import { connect } from '../../../client/index.ts';
import { INT64_MAX } from '../../../common/counters/operation.ts';
import { leasePort, leasePorts } from '../../support/network/port-lease.ts';
import { ClusterProcess, runProgram } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';

const HANG_GUARD_MS = 120_000;
const ports = leasePorts();

let runtime: string;
let start: ChildProcess | undefined;
let printed = '';

beforeEach(() => {
  runtime = mkdtempSync(join(tmpdir(), 'atomicraft-start-'));
  printed = '';
});

afterEach(async () => {
  if (start?.exitCode === null) start.kill('SIGKILL');
  await runProgram('scripts/stop.ts', [`--runtime_dir=${runtime}`, '--force']);
  rmSync(runtime, { recursive: true, force: true });
});

const flags = (): string[] => [`--runtime_dir=${runtime}`, `--port=${String(ports.first)}`];

/** Adds the script's output to a failure. */
async function waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  await until(condition, what, OTHER_PROCESSES).catch((cause: unknown) => {
    throw new Error(`${String(cause)}\n${printed}`, { cause });
  });
}

async function startAndCount(...more: readonly string[]): Promise<ChildProcess> {
  const child = spawn(process.execPath, ['scripts/start.ts', ...flags(), ...more]);
  child.stdout.on('data', (chunk: Buffer) => (printed += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (printed += chunk.toString()));
  start = child;
  await waitFor('the client counts', () => /Increments: [1-9]/.test(printed));
  return child;
}

const admin = (...args: readonly string[]) => runProgram('server/cli/main.ts', ['admin', ...args]);

const pidOf = (number: number): number =>
  Number(readFileSync(join(runtime, String(number), 'server.pid'), 'utf8'));

function isAlive(pid: number): boolean {
  // An exited process has no /proc entry, and a zombie has an empty command line.
  return (
    existsSync(`/proc/${String(pid)}/cmdline`) &&
    readFileSync(`/proc/${String(pid)}/cmdline`, 'utf8') !== ''
  );
}

describe('npm start', () => {
  requires('linux')(
    'counts, prints the status page URLs, rejects a second start, and stops its servers on SIGTERM',
    async () => {
      const child = await startAndCount();
      expect(printed).toContain(`status page http://127.0.0.1:${String(ports.at(100))}/`);
      const respPort = Number(/valkey-cli -p (\d+)/.exec(printed)?.[1]);
      const redis = new Redis(respPort, '127.0.0.1');
      expect(await redis.incr('page-views')).toBe(1);
      await redis.quit();
      for (const name of ['log', 'raft_meta', 'snapshot']) {
        expect(existsSync(join(runtime, '0', 'data', name))).toBe(true);
      }
      const second = await runProgram('scripts/start.ts', flags());
      expect(second).toMatchObject({ code: 1 });
      expect(second.stderr).toContain('already running here');
      const pids = [0, 1, 2].map(pidOf);
      expect(pids.every(isAlive)).toBe(true);
      const ended = once(child, 'exit');
      child.kill('SIGTERM');
      expect(await ended).toEqual([0, null]);
      expect(pids.some(isAlive)).toBe(false);
    },
  );

  it('keeps counting whatever other clients do to its counter', async () => {
    const child = await startAndCount();
    const servers = `127.0.0.1:${String(ports.first)}`;
    await using client = connect({ servers, timeoutMs: HANG_GUARD_MS });
    const commands = [
      ['exchange', '1', '5'],
      ['exchange', 'demo:1', '-5'],
      ['delete', 'demo:1'],
      ['transaction', 'exchange demo:1 7', 'expire demo:1 1ms'],
      ['exchange', 'demo:1', String(INT64_MAX)],
      ['admin', 'snapshot', '--group=Atomic', `--peer=${servers}`],
    ];
    for (const command of commands) {
      const end = await runProgram('server/cli/main.ts', [...command, `--conf=${servers}`]);
      expect(end).toMatchObject({ code: 0, stderr: '' });
      let previous = INT64_MAX;
      await waitFor(`the counter increases after ${command.join(' ')}`, async () => {
        const before = previous;
        previous = await client.get('demo:1');
        return previous > before;
      });
    }
    expect(child.exitCode).toBeNull();
  });

  it('counts at a modest rate, and is found by admin commands without an address', async () => {
    await startAndCount('--port=8300', '--resp-port=0');
    expect(Number(/(\d+) a second/.exec(printed)?.[1])).toBeLessThan(50);
    expect(await admin('list_peers')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^(127\.0\.0\.1:830[012]\n){3}$/),
    });
    const into = `--into=${runtime}/backups`;
    expect(await admin('backup', into)).toMatchObject({ code: 0, stderr: '' });

    // A --peer that is given alone is called directly, and not through the local servers.
    await using stack = new AsyncDisposableStack();
    const other = stack.adopt(new ClusterProcess({ size: 1, ports }), (one) => one.stop());
    await other.start();
    const peer = `--peer=${other.server(0).peer}`;
    expect(await admin('snapshot', peer)).toMatchObject({ code: 0 });
    expect(await admin('backup', peer, `--to=${runtime}/other`)).toMatchObject({ code: 0 });
  });

  it('keeps the cluster ID of its data', async () => {
    const conf = `--conf=127.0.0.1:${String(ports.first)}`;
    for (let run = 0; run < 2; run++) {
      printed = '';
      const child = await startAndCount('--server-num=1');
      expect(await admin('backup', conf, `--into=${runtime}/backups`)).toMatchObject({ code: 0 });
      child.kill();
      await once(child, 'exit');
    }
    expect(readdirSync(`${runtime}/backups`)).toEqual([expect.stringMatching(/^local-/)]);
  });

  it('takes the cluster ID of a pending restore', async () => {
    const conf = `--conf=127.0.0.1:${String(ports.first)}`;
    const child = await startAndCount('--server-num=1');
    expect(await admin('backup', conf, `--to=${runtime}/backup`)).toMatchObject({ code: 0 });
    child.kill();
    await once(child, 'exit');
    rmSync(`${runtime}/0/data`, { recursive: true });
    const paths = [`--from=${runtime}/backup`, `--data-path=${runtime}/0/data`];
    const restored = await admin('restore', ...paths, '--restore-id=r', '--cluster-id=restored');
    expect(restored).toMatchObject({ code: 0 });
    printed = '';
    await startAndCount('--server-num=1');
    expect(readFileSync(`${runtime}/0/server.yaml`, 'utf8')).toContain('cluster-id: restored');
  });

  it('reports a server that dies, and prints a command that restarts it', async () => {
    await startAndCount();
    process.kill(pidOf(1), 'SIGKILL');
    await waitFor('the restart command is printed', () =>
      printed.includes('npm run -s atomic-server -- --config='),
    );
    expect(printed).toContain(`server 1 (127.0.0.1:${ports.at(1)}) was killed`);
    // The printed command uses a path relative to the project directory.
    const config = relative(process.cwd(), join(runtime, '1', 'server.yaml'));
    const again = spawn(process.execPath, ['server/main.ts', `--config=${config}`]);
    await waitFor('the server is ready again', async () => {
      const url = `http://127.0.0.1:${String(ports.at(101))}/readyz`;
      return fetch(url).then(
        (response) => response.ok,
        () => false,
      );
    });
    const ended = once(again, 'exit');
    const stopped = await runProgram('scripts/stop.ts', [`--runtime_dir=${runtime}`]);
    expect(stopped.code).toBe(0);
    await ended;
    expect(again.exitCode).toBe(0);
  });

  requires('linux')('leaves no server running when it is killed', async () => {
    const child = await startAndCount('--exactly_once');
    const pids = [0, 1, 2].map(pidOf);
    child.kill('SIGKILL');
    await waitFor('the servers are gone', () => !pids.some(isAlive));
  });
});

describe('the progress of npm start', () => {
  const second = (qps: number) => JSON.stringify({ type: 'second', qps, leader: 'a:1' });
  const lines = [
    second(10),
    second(10),
    'atomic: warning: cannot increment demo:1: no leader',
    '... and 9 more failures in this second',
    second(0),
    second(0),
    'atomic: a fatal error',
  ];

  function outputOf(terminal: { readonly isTTY?: boolean; readonly columns?: number }): string {
    const stream = Object.assign(new PassThrough(), terminal);
    const output = new StartOutput(stream);
    for (const line of lines) output.showClientLine(line);
    return String(stream.read(stream.readableLength));
  }

  it('overwrites one line of a terminal, and does not let it wrap', () => {
    expect(outputOf({ isTTY: true, columns: 30 }).split('\x1b[1G\x1b[2K')).toEqual([
      '',
      'Increments: 10, 10 a second; ',
      'Increments: 20, 10 a second; ',
      'Increments: 20, waiting: no l',
      'Increments: 20, waiting: no l',
      'atomic: a fatal error\n',
    ]);
  });

  it('prints a plain line elsewhere when counting starts or stops', () => {
    expect(outputOf({}).split('\n')).toEqual([
      'Increments: 10, 10 a second; the leader is a:1',
      'Increments: 20, waiting: no leader',
      'atomic: a fatal error',
      '',
    ]);
  });
});

describe('npm run stop', () => {
  requires('linux')('stops all servers and the client with --force', async () => {
    const { pid } = await startAndCount();
    const path = `/proc/${String(pid)}/task/${String(pid)}/children`;
    const children = readFileSync(path, 'utf8').trim().split(' ').map(Number);
    expect(children).toHaveLength(4);
    const flag = `--runtime_dir=${runtime}`;
    expect(await runProgram('scripts/stop.ts', [flag, '--force'])).toMatchObject({ code: 0 });
    await waitFor('all processes have exited', () => !children.some(isAlive));
  });

  it('succeeds when nothing is running', async () => {
    const stopped = await runProgram('scripts/stop.ts', [`--runtime_dir=${runtime}`]);
    expect(stopped).toMatchObject({ code: 0, stdout: 'Nothing is running.\n' });
  });
});

describe('the counting client', () => {
  it('exits cleanly when its output is closed', async () => {
    const args = ['server/cli/main.ts', 'count', `--conf=127.0.0.1:${leasePort()}`, '--json'];
    const client = spawn(process.execPath, args);
    let stderr = '';
    client.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    const ended = once(client, 'close');
    await once(client.stdout, 'data');
    client.stdout.destroy();
    expect(await ended).toEqual([0, null]);
    expect(stderr.replaceAll(/^atomic: warning: cannot increment .*\n/gm, '')).toBe('');
  });
});

it("resolves the paths of `npm run atomic-server` in the caller's folder, as `npm run atomic` does", () => {
  writeFileSync(join(runtime, 'server.yaml'), 'unknown-setting: 1\n');
  const script = ['--prefix', process.cwd(), 'run', '-s', 'atomic-server'];
  const { stderr } = spawnSync('npm', [...script, '--', '--config=server.yaml'], { cwd: runtime });
  expect(String(stderr)).toContain('unknown-setting');
});
