// Runs the guides' samples for valkey-cli, and their commands for sequences and migrations.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { S3Server } from '../../support/backup/s3-server.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { atomicShell } from '../../support/processes/atomic-shell.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { ReferenceServer } from '../../support/resp/reference-server.ts';

const cluster = new ClusterProcess({ size: 1, resp: true });

beforeAll(() => cluster.start());
afterAll(() => cluster.stop());

/** Runs commands in which `valkey-cli` and `atomic` call the test's server, and returns their words. */
async function wordsOf(commands: string): Promise<string[]> {
  const valkeyCli = `valkey-cli() { command valkey-cli -p ${cluster.server(0).respPort} "$@"; }`;
  const shell = atomicShell(cluster.folder, { ATOMIC_CONF: cluster.conf });
  return (await shell('bash', '-ec', `${valkeyCli}\n${commands}`)).trim().split(/\s+/);
}

requires('valkey')('the transcripts show the replies of the Redis port', async () => {
  for (const block of ['> CL.THROTTLE', '> ATOMIC.RESERVE'].map((text) => codeBlock(text))) {
    const commands = block.match(/(?<=:6379> ).*/g) ?? [];
    const replies = await wordsOf(commands.map((command) => `valkey-cli ${command}`).join('\n'));
    expect(replies).toEqual(block.match(/(?<=\(integer\) )-?\d+/g));
  }
});

requires('valkey')('INCREX counts a login twice, and a large charge only once', async () => {
  const block = codeBlock('increx quota:2027-01:ada');
  expect(await wordsOf(block)).toEqual(['1', '1', '600', '600']);
  expect(await wordsOf(block)).toEqual(['2', '1', '600', '0']);
});

requires('valkey')('a lock is taken, renewed and released on the Redis port', async () => {
  const fence = expect.stringMatching(/^\d{13,14}$/);
  expect(await wordsOf(codeBlock('atomic.lock report'))).toEqual([fence, '1', '1']);
});

it('commands run under a lock and under a semaphore', async () => {
  const block = codeBlock('atomic lock gpu').replace('./job.sh', 'echo job');
  expect(await wordsOf(block)).toEqual(['holding', expect.stringMatching(/^\d{13,14}$/), 'job']);
});

requires('valkey')('keys move from Redis, and back', async () => {
  await using resources = new AsyncDisposableStack();
  const old = resources.use(await ReferenceServer.start('valkey'));
  const target = new ClusterProcess({ size: 1, resp: true });
  resources.defer(() => target.stop());
  await target.start();
  const follow = async (text: string): Promise<string> => {
    const block = codeBlock(text)
      .replace('old:6379', `127.0.0.1:${old.port}`)
      .replace('new:6379', `127.0.0.1:${target.server(0).respPort}`);
    return (await wordsOf(block)).join(' ');
  };
  await wordsOf(`command valkey-cli -p ${old.port} mset orders 41 other 7`);
  expect(await follow("'orders*' --dry-run")).toContain('Dry run: 1 to copy, 0 to skip');
  expect(await follow("'orders*'\n")).toContain('Done: 1 copied, 0 skipped, 1 verified');
  expect(await wordsOf(`atomic add orders --conf=${target.conf}`)).toEqual(['42']);
  await follow('old:6379 --replace');
  expect(await wordsOf(`command valkey-cli -p ${old.port} get orders`)).toEqual(['42']);
});

requires('weed')('a sequence gets a range, is raised, and gets a range by hand', async () => {
  const [, rules = ''] = /--sequences='(.*)'/.exec(codeBlock("--sequences='")) ?? [];
  await using resources = new AsyncDisposableStack();
  const s3 = resources.use(await S3Server.start());
  const ruled = new ClusterProcess({ size: 1, flags: [`--sequences=${rules}`] });
  resources.defer(() => ruled.stop());
  await ruled.start();
  const shell = atomicShell(ruled.folder, { ...s3.env, ATOMIC_CONF: ruled.conf });
  const run = (command: string): Promise<string> =>
    shell('sh', '-ec', command.replace('//bucket', `//${s3.bucket}`).replace('=shop', '=default'));

  const listings = ['$ atomic admin take_ranges', '$ atomic add orders', '$ atomic admin set_seq'];
  for (const step of listings.flatMap((text) => codeBlock(text).split(/^\$ /m).slice(1))) {
    const [command = '', ...output] = step.split('\n');
    expect(await run(command)).toBe(output.join('\n'));
  }
  await run(codeBlock('atomic admin grant_range'));
  expect(await run('atomic add orders')).toBe('4200001\n');
});
