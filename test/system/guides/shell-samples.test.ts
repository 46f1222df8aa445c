// Runs the guides' samples for valkey-cli, locks, migrations and `npm start`.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { DatabaseSync } from 'node:sqlite';
import { temporaryFolder } from '../../../scripts/deploy/temporary-folder.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { codeBlock, readmeBlock, shell } from '../../support/documents/readme-commands.ts';
import { openTerminal } from '../../support/documents/tutorial.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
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
  const run = atomicShell(cluster.folder, { ATOMIC_CONF: cluster.conf });
  return (await run('bash', '-ec', `${valkeyCli}\n${commands}`)).trim().split(/\s+/);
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

it('the SQL statement rejects a write with a lower fencing number', () => {
  using db = new DatabaseSync(':memory:');
  db.exec("CREATE TABLE reports (id, body, fence); INSERT INTO reports VALUES (1, '', 0)");
  const update = db.prepare(codeBlock('UPDATE reports'));
  const changes = [7, 7, 6].map((fence) => update.run({ id: 1, body: 'text', fence }).changes);
  expect(changes).toEqual([1, 1, 0]);
});

requires('valkey')(
  "npm start serves the README's program, and continues while a server is killed",
  async () => {
    using ports = leasePorts();
    using folder = temporaryFolder();
    const env = { ATOMIC_CONF: [0, 1, 2].map((at) => `127.0.0.1:${ports.at(at)}`).join() };
    const runtime = `--runtime-dir=${folder.path}`;
    const [start, ...steps] = codeBlock('npm run stop').replaceAll(/ +#.*/g, '').trim().split('\n');
    const stop = steps.pop();
    const command = `${start} -- --port=${ports.first} --resp-port=${ports.at(50)} ${runtime}`;
    await using _terminal = await openTerminal({ command, output: /^Counting/m }, env);
    const counting = steps.join('\n').replace('6379', String(ports.at(50)));
    expect(await shell(counting, env)).toBe('1\n2\n');

    // Node resolves the imports as it does for a file at the top of the clone.
    const SALE = readmeBlock('const sale').replace('8300', String(ports.first));
    expect(await shell('node --input-type=module --eval "$SALE"', { SALE })).toBe('true\n');

    const failure = codeBlock('runtime/1/server.yaml').replaceAll('runtime/', `${folder.path}/`);
    expect(await shell(failure, env)).toBe('3\n');
    const isReady = () =>
      fetch(`http://127.0.0.1:${ports.at(101)}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    await until(isReady, 'the server is back', OTHER_PROCESSES);
    await shell(`${stop} -- ${runtime}`);
    expect(await isReady()).toBe(false);
  },
);
