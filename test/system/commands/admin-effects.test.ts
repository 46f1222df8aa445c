import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { MembershipClient } from '../../../client/admin/index.ts';
import { connect } from '../../../client/index.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { programFile } from '../../support/processes/programs.ts';
import { requires } from '../../support/requires.ts';

const CALL_MS = 60_000;

const cluster = new ClusterProcess({ size: 3, flags: ['--snapshot_interval=0'] });
const members = new MembershipClient({ group: 'Atomic', conf: cluster.conf, maxRetry: 20 });
const client = connect({ servers: cluster.conf, timeoutMs: CALL_MS });

/** Runs an admin command and returns its exit code and its error output. */
async function admin(
  command: string,
  { peer }: ServerProcess,
  ...flags: string[]
): Promise<string> {
  const target = ['--group=Atomic', `--conf=${cluster.conf}`, `--peer=${peer}`];
  const { code, stderr } = await cluster.atomic('admin', command, ...target, ...flags);
  return `exit ${String(code)} ${stderr}`.trim();
}

/** Runs an admin command on a terminal, answers its question, and returns its exit code and the screen. */
async function onTerminal(args: readonly string[], answer: string): Promise<string> {
  const words = [process.execPath, programFile('server/cli/main.ts'), 'admin', ...args];
  const child = spawn('script', ['-qec', words.map((word) => `'${word}'`).join(' '), '/dev/null']);
  let screen = '';
  child.stdout.on('data', (chunk: Buffer) => {
    const wasAsked = screen.includes('[y/N]');
    screen += chunk.toString();
    if (!wasAsked && screen.includes('[y/N]')) child.stdin.write(`${answer}\r`);
  });
  await once(child, 'close');
  return `exit ${String(child.exitCode)} ${screen}`;
}

function running(server: ServerProcess): Promise<void> {
  return cluster.until('the server is up', async () => {
    return (await cluster.http(server, '/healthz'))?.ok === true;
  });
}

async function wipe(server: ServerProcess, flags: readonly string[] = []): Promise<void> {
  await cluster.kill(server);
  rmSync(server.dataPath, { recursive: true });
  cluster.restart(server, flags);
  await running(server);
}

beforeAll(async () => {
  await cluster.start();
  await client.exchange('n', 20);
});

afterAll(async () => {
  await client.close();
  await members.close();
  await cluster.stop();
});

describe('admin commands exit with 0 only if they had their effect', () => {
  it('transfer_leader and vote succeed in a healthy group', async () => {
    await cluster.until('member 1 takes over, and then member 0', async () => {
      if ((await admin('transfer_leader', cluster.server(1))) !== 'exit 0') return false;
      return (await admin('vote', cluster.server(0), '--timeout_ms=5000')) === 'exit 0';
    });
  });

  it('remove_learner fails for a voter', async () => {
    const end = await admin('remove_learner', cluster.server(1), '--max_retry=20');
    expect(end).toMatch(/^exit 1 .*is a voter/);
  });

  it.each([
    ['remove_peer', 'removePeer'],
    ['remove_learner', 'removeLearner'],
  ] as const)(
    '%s fails for a misspelled address, although the RPC succeeds',
    async (command, call) => {
      const peer = 'misspelled:8100';
      await members[call](peer);
      const flags = [`--conf=${cluster.conf}`, `--peer=${peer}`, '--max_retry=20'];
      expect(await cluster.atomic('admin', command, ...flags)).toMatchObject({
        code: command === 'remove_peer' ? 255 : 1,
        stdout: '',
        stderr: expect.stringContaining('is not a member'),
      });
    },
  );

  it('add_peer fails for a voter whose disk was wiped', async () => {
    await cluster.until('every member is bound to its disk', async () => {
      const { followers } = await members.getStatus(await members.getLeader());
      return followers.length === 2 && followers.every(({ matchIndex }) => matchIndex > 0);
    });
    await wipe(cluster.server(2));
    await cluster.until('add_peer reports the unavailable voter', async () => {
      return /^exit 255 .*already a voter/.test(await admin('add_peer', cluster.server(2)));
    });
  });

  it('snapshot fails on a member that has applied nothing', async () => {
    const end = await admin('snapshot', cluster.server(2), '--max_retry=0');
    expect(end).toMatch(/^exit 255 .*no snapshot was saved/);
  });
});

it('bench changes no key outside its prefix', async () => {
  await Promise.all(['1000000', 'load/1000000'].map((key) => client.exchange(key, 42)));
  const flags = ['--mix=cas,add', '-n=1', '--warm-up=0', '--duration=1', `--timeout-ms=${CALL_MS}`];
  await cluster.atomic('bench', `--conf=${cluster.conf}`, ...flags);
  const keys = await Array.fromAsync(client.list());
  const others = keys.filter(({ name }) => !name.startsWith('atomic-bench:'));
  expect(others.length).toBeLessThan(keys.length);
  expect(Object.fromEntries(others.map(({ name, value }) => [name, value]))).toEqual({
    n: 20n,
    '1000000': 42n,
    'load/1000000': 42n,
  });
});

describe('a survivor and two empty servers', () => {
  const survivor = (): ServerProcess => cluster.server(0);

  it('vote fails without a quorum', async () => {
    await wipe(cluster.server(1), ['--initial_state=new']);
    await cluster.until('the survivor has no leader', async () => {
      return (await members.getStatus(survivor().peer)).leaderId === '';
    });
    expect(await admin('vote', survivor(), '--timeout_ms=1000')).toMatch(/^exit 1 /);
  });

  it('reject a reset to all three, and recover from the survivor alone', async () => {
    const all = `--new_peers=${cluster.conf}`;
    for (const empty of [cluster.server(1), cluster.server(2)]) {
      expect(await admin('reset_peer', empty, all)).toMatch(/^exit 255 .*--allow-empty/);
    }
    expect(await admin('reset_peer', survivor(), all)).toMatch(/^exit 255 .*already has these/);
    const alone = `--new_peers=${survivor().peer}`;
    const reset = ['admin', 'reset_peer', `--peer=${survivor().peer}`, alone];
    expect(await cluster.atomic(...reset)).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^Reset the voters of \S+ from \S+,\S+,\S+ to [^,]+\n$/),
      stderr: '',
    });
    expect(await cluster.atomic(...reset)).toEqual({
      code: 0,
      stdout: expect.stringContaining('nothing has changed'),
      stderr: '',
    });
    expect(await client.get('n')).toBe(20n);
  });

  requires('linux')('ask before a reset on a terminal, unless it has --yes', async () => {
    const { peer } = cluster.server(1);
    const reset = ['reset_peers', `--peer=${peer}`, `--new-peers=${peer}`, '--allow-empty'];
    expect(await onTerminal(reset, '')).toMatch(/^exit 255 .*are lost.*not confirmed/s);
    expect(await members.getStatus(peer)).not.toMatchObject({ peers: [peer] });
    expect(await onTerminal(reset, 'y')).toMatch(/^exit 0 .*Reset the voters/s);
    expect(await members.getStatus(peer)).toMatchObject({ peers: [peer] });
    expect(await onTerminal([...reset, '--yes'], 'n')).toMatch(/^exit 0 \S+ already had/);
  });

  it('resets an empty disk with --allow_empty', async () => {
    const empty = cluster.server(2);
    const flags = [`--new_peers=${empty.peer}`, '--allow_empty'];
    expect(await admin('reset_peer', empty, ...flags)).toBe('exit 0');
    expect(await members.getStatus(empty.peer)).toMatchObject({ peers: [empty.peer] });
  });
});
