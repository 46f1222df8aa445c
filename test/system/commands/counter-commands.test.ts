import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../../client/index.ts';
import { INT64_MAX } from '../../../common/counters/operation.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { atomicShell } from '../../support/processes/atomic-shell.ts';
import { ClusterProcess, type ProgramEnd } from '../../support/processes/cluster-process.ts';

const cluster = new ClusterProcess({ size: 3 });
const client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
let follower = '';

beforeAll(async () => {
  await cluster.start();
  const leader = await cluster.leader();
  follower = cluster.server((leader.number + 1) % cluster.servers.length).peer;
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

/** Runs a command with the address of one follower. */
function atomic(command: string, ...args: readonly string[]): Promise<ProgramEnd> {
  return cluster.atomic(command, `--conf=${follower}`, '--timeout-ms=60000', ...args);
}

async function jsonOf(command: string, ...args: readonly string[]): Promise<unknown> {
  return JSON.parse((await atomic(command, '--json', ...args)).stdout);
}

const printed = (text: string): ProgramEnd => ({ code: 0, stdout: `${text}\n`, stderr: '' });
const failed = (code: number, message: string) => ({
  code,
  stderr: expect.stringContaining(message),
});

it('the client names an invalid page token', async () => {
  await expect(client.listPage({ pageToken: 'junk' })).rejects.toMatchObject({
    code: 'invalidArgument',
    message: expect.stringMatching(/^pageToken: /),
  });
});

describe('the documents', () => {
  it.each([
    'README.md',
    'docs/guides/counters.md',
    'docs/guides/count-once.md',
    'docs/guides/rates.md',
    'docs/guides/reservations.md',
  ])('%s shows what its commands print', async (file) => {
    const examples = readFileSync(file, 'utf8').matchAll(
      /^\$ (?:atomic|npm run -s atomic --) (.*)\n((?:[^$`].*\n)*)/gm,
    );
    let count = 0;
    for (const [, line = '', output] of examples) {
      const words = line.replace(/ #.*/, '').match(/'[^']*'|\S+/g) ?? [];
      const [command = '', ...args] = words.map((word) => word.replaceAll("'", ''));
      const { stdout, stderr } = await atomic(command, ...args);
      expect([line, stdout + stderr]).toEqual([line, output]);
      count += 1;
    }
    expect(count).toBeGreaterThan(0);
    for await (const { name } of client.list()) await client.delete(name);
  });

  const shell = (script: string) =>
    atomicShell(cluster.folder, { ATOMIC_CONF: cluster.conf })('sh', '-ec', script);

  it('have a monthly quota that blocks the second charge', async () => {
    const charge = codeBlock('600 --max 1000 --ttl 62d');
    expect(await shell(charge)).toBe('600\n');
    await expect(shell(charge)).rejects.toMatchObject({ code: 7 });
    expect(await client.delete('quota:2027-01:acme')).toMatchObject({ oldValue: 600n });
  });

  it('have a nightly job that is repeated after a failure, and then runs once', async () => {
    const job = `date() { echo today; }\n${codeBlock('DONE_KEY')}`;
    const report = join(cluster.folder, 'report.sh');
    writeFileSync(report, 'exit 9', { mode: 0o755 });
    await expect(shell(job)).rejects.toMatchObject({ code: 9 });
    writeFileSync(report, 'echo reported');
    const outputs = await Promise.all([shell(job), shell(job)]);
    expect(outputs.join('')).toBe('reported\n1\n');
    expect(await client.delete('report-done:today')).toMatchObject({ oldValue: 1n });
  });
});

describe('the counter commands', () => {
  it('exit with 7 and print no value if a bound fails', async () => {
    expect(await atomic('add', 'bounded', '-3', '--min', '-2')).toEqual({
      ...failed(7, 'would give -3, which is below --min -2; nothing was changed'),
      stdout: '',
    });
    const json = await jsonOf('add', 'bounded', '--max=0');
    expect(json).toEqual({ name: 'bounded', value: '0', applied: false, exists: false });
  });

  it('report an overflow and a reused request ID', async () => {
    await client.add('large', INT64_MAX, { requestId: 'first' });
    expect(await atomic('add', 'large')).toMatchObject(failed(3, 'outside int64'));
    const reused = await atomic('add', 'large', '-1', '--request-id=first');
    expect(reused).toMatchObject({ code: 2, stderr: expect.stringMatching(/request.id/i) });
    expect(await client.get('large')).toBe(INT64_MAX);
  });

  it('create, compare and delete a name that looks like a flag', async () => {
    const key = '-a_b';
    expect(await atomic('exchange', '--if-absent', '--', key, '0')).toEqual(printed('0'));
    const again = await atomic('exchange', '--if-absent', '--', key, '9');
    expect(again).toMatchObject(failed(5, '-a_b already exists'));
    expect(await atomic('compare-exchange', '--', key, '0', '4')).toEqual(printed('0'));
    const mismatch = await atomic('delete', '--expected=3', '--', key);
    expect(mismatch).toMatchObject(failed(5, 'holds 4, not 3'));
    expect(await atomic('delete', '--', key)).toEqual(printed('4'));
    expect(await client.lookup(key)).toMatchObject({ exists: false });
  });

  it('show a TTL, and exit with 5 for an absent key', async () => {
    expect(await atomic('expire', 'timed', '1m 1.5s')).toMatchObject(failed(5, 'does not exist'));
    await atomic('exchange', 'timed', '1', '--ttl=2d12h30m');
    expect((await atomic('ttl', 'timed')).stdout).toMatch(/^2d 12h /);
    expect(await jsonOf('ttl', 'timed')).toMatchObject({ value: '1', ttlMs: expect.any(Number) });
  });

  it('list a prefix, and escape what a terminal would interpret', async () => {
    const names = ['list:café', 'list:\u001b[2J\n', 'list:\u009b\u202e'];
    await Promise.all([...names, 'unlisted'].map((name) => client.add(name, 2n)));
    const { stdout } = await atomic('list', '--prefix=list:');
    expect(stdout.trimEnd().split('\n').sort()).toEqual([
      '"list:\\u001b[2J\\n"\t2\tnone\tcounter',
      '"list:\\u009b\\u202e"\t2\tnone\tcounter',
      'list:café\t2\tnone\tcounter',
    ]);
    expect(await jsonOf('list', '--prefix=list:\u009b')).toEqual({
      name: names[2],
      value: '2',
      kind: 'counter',
    });
  });

  it('explain why a pattern as the prefix lists nothing', async () => {
    expect(await atomic('list', '--prefix=star:*')).toMatchObject({
      code: 0,
      stdout: '',
      stderr: expect.stringContaining('not a pattern'),
    });
    await client.add('star:*', 1n);
    expect(await atomic('list', '--prefix=star:*')).toMatchObject({ code: 0, stderr: '' });
  });

  it('reject a name in which invalid bytes were replaced', async () => {
    expect(await atomic('add', 'a\uFFFD')).toMatchObject(failed(2, 'not valid UTF-8'));
  });

  it('name the operation that cancels a transaction', async () => {
    const operations = ['add first 5', 'cas second 1 2'];
    expect(await atomic('transaction', ...operations)).toEqual({
      ...failed(5, 'operation 2 of 2: second holds 0, not 1'),
      stdout: '',
    });
    const json = await jsonOf('transaction', ...operations);
    expect(json).toMatchObject({ applied: false, failedIndex: 1 });
    expect(await client.lookup('first')).toMatchObject({ exists: false });
  });
});
