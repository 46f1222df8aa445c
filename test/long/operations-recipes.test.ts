// Gets a key back and erases a customer with the commands of the documents, on real servers.
// test/cluster/long/moves.test.ts has the commands for Kubernetes.
import { expect, it } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { openTerminal } from '../support/documents/tutorial.ts';
import { atomicShell } from '../support/processes/atomic-shell.ts';
import { ClusterProcess, type ServerProcess } from '../support/processes/cluster-process.ts';
import { programFile } from '../support/processes/programs.ts';
import { writeUsersFile } from '../support/processes/users.ts';
import { requires } from '../support/requires.ts';

const CUSTOMER = 'ada@example.com';
const KEYSPACES = ['shop', 'billing'];

/** Starts three members with users, and returns them with an administrator's shell. */
async function startGroup(running: AsyncDisposableStack, ...moreFlags: readonly string[]) {
  const flags = ['--cluster-id=prod', ...moreFlags];
  const cluster = new ClusterProcess({ size: 3, resp: true, flags });
  running.defer(() => cluster.stop());
  const [secret, users] = [join(cluster.folder, 'secret'), join(cluster.folder, 'users.json')];
  writeFileSync(secret, 'the-secret-of-the-administrator', { mode: 0o600 });
  await writeUsersFile(
    users,
    KEYSPACES.map((name) => ({ name, password: 'password' })),
  );
  flags.push(`--auth-secret-file=${secret}`, `--users-file=${users}`);
  await cluster.start();
  const variables = { CONF: cluster.conf, ATOMIC_AUTH_SECRET_FILE: secret };
  const run = atomicShell(cluster.folder, variables);
  return { cluster, shell: (script: string) => run('bash', '-ec', script) };
}

it('gets one key back from an earlier backup, and keeps the later writes to other keys', async () => {
  await using running = new AsyncDisposableStack();
  const { cluster, shell } = await startGroup(running);
  const inShop = (command: string) => shell(`atomic ${command} --conf=$CONF --keyspace=shop`);
  const backUp = () => shell('atomic admin backup --conf=$CONF --into=backups');
  await inShop('set stock 42');
  await backUp();
  const beforeMistake = new Date().toISOString();
  await inShop('delete stock');
  await inShop('set visits 7');
  await backUp();

  const step = (text: string): string =>
    codeBlock(text)
      .replace('s3://bucket/prod', 'backups')
      .replace('2026-03-14T10:00:00Z', beforeMistake)
      .replaceAll('8500', String(cluster.ports.at(10)))
      .trimEnd();
  const withoutVariables = (script: string) => atomicShell(cluster.folder)('bash', '-ec', script);
  const [find = '', restore = '', serve = ''] = step('--data-path=copy').split('\n');
  const [location = ''] = /\S*backups\/prod\/[\w-]+/.exec(await withoutVariables(find)) ?? [];
  await withoutVariables(restore.replace('LOCATION', location));
  const server = `exec '${process.execPath}' '${resolve(programFile('server/main.ts'))}'`;
  const command = `cd ${cluster.folder}; ${serve.replace('atomic-server', server)}`;
  running.use(await openTerminal({ command, output: /leader/i }, {}));

  expect(await withoutVariables(`${step('describe stock --conf')} --keyspace=shop`)).toMatch(
    /\b42\b/,
  );
  expect(await inShop('get stock')).toBe('0\n');
  await shell(step('set stock 42 --conf').replace('# with the same --keyspace', '--keyspace=shop'));
  expect([await inShop('get stock'), await inShop('get visits')]).toEqual(['42\n', '7\n']);
});

/** Returns the files below `path` that name the customer. */
function search(path: string): string {
  const { stdout, stderr } = spawnSync('grep', ['-rlF', CUSTOMER, path], { encoding: 'utf8' });
  expect(stderr).toBe('');
  return stdout;
}

/** Puts the customer into every kind of key, a reservation, a lock and their IDs. */
const REDIS_COMMANDS = [
  `SET visits:${CUSTOMER} 5`,
  `SET "name of ${CUSTOMER}" ${CUSTOMER}`,
  `HSET profile:${CUSTOMER} email ${CUSTOMER}`,
  `CL.THROTTLE rate:${CUSTOMER} 10 1 3600`,
  `SET expired:${CUSTOMER} 1 PX 1`,
  `ATOMIC.RESERVE cart:${CUSTOMER} 3600000 RELEASE quota:${CUSTOMER} 1 10`,
  `ATOMIC.SETTLE cart:${CUSTOMER} 1`,
  `ATOMIC.LOCK lock:${CUSTOMER} token:${CUSTOMER} 3600000`,
  `ATOMIC.UNLOCK token:${CUSTOMER}`,
  'SET visits:bob@example.com 9',
];

requires('valkey')('erases a customer from every volume, and keeps the others', async () => {
  await using running = new AsyncDisposableStack();
  // Periodic snapshots would do a step's work if the runbook omitted it.
  const flags = ['--request-window-s=2', '--snapshot-interval=0'];
  const { cluster, shell } = await startGroup(running, ...flags);
  const urls = KEYSPACES.map(
    (user) => `redis://${user}:password@127.0.0.1:${cluster.server(0).respPort}`,
  );
  const databases = urls.flatMap((url) => [0, 1, 15].map((db) => `valkey-cli -u ${url} -n ${db}`));
  for (const cli of databases) {
    expect(await shell(`echo '${REDIS_COMMANDS.join('\n')}' | ${cli}`)).not.toMatch(/ERR|WRONG/);
  }
  const asShop = '--conf=$CONF --keyspace=shop';
  await shell(`atomic add orders --request-id=order:${CUSTOMER} ${asShop}`);
  await shell(`atomic reserve stock 1 10 --ttl=1h --id=open:${CUSTOMER} ${asShop}`);
  const found = () => cluster.servers.map(({ dataPath }) => search(dataPath) !== '');
  expect(found()).toEqual([true, true, true]);

  const deleteKeys = codeBlock('--scan') + codeBlock('<keys.txt');
  for (const url of urls) await shell(`REDIS_URL=${url}\n${deleteKeys}`);
  const [takeSnapshots = '', grep = ''] = codeBlock('for peer in')
    .replace('=KEYSPACE', '=shop')
    .split(/^(?=grep)/m);
  const searchSnapshot = ({ dataPath }: ServerProcess): Promise<string> =>
    shell(
      `CUSTOMER=${CUSTOMER}; ${grep.trimEnd().replace('/var/lib/atomic', dataPath)} || [ $? = 1 ]`,
    );
  // The reader has overlooked a reservation, which the runbook's search reveals.
  await shell(takeSnapshots);
  expect(await searchSnapshot(cluster.server(0))).not.toBe('');
  expect(await shell(`atomic reservations ${asShop}`)).toContain(`open:${CUSTOMER}`);
  await shell(`atomic settle open:${CUSTOMER} 0 ${asShop}`);
  await cluster.until('the snapshots no longer name the customer', async () => {
    await shell(takeSnapshots);
    return (await Promise.all(cluster.servers.map(searchSnapshot))).join('') === '';
  });
  expect(found()).toEqual([true, true, true]);

  for (const server of cluster.servers) {
    const follow = (text: string) =>
      shell(codeBlock(text).replace('10.0.0.3:8100', `127.0.0.1:${server.port}`));
    await shell('atomic admin get_leader --conf=$CONF');
    await follow('remove_peer --conf=$CONF --peer=10.0.0.3');
    await cluster.kill(server, 'SIGTERM');
    rmSync(server.dataPath, { recursive: true });
    cluster.restart(server);
    await cluster.until(
      'it listens',
      async () => (await cluster.probe(server, '/healthz'))?.ok === true,
    );
    await follow('add_peer --conf=$CONF --peer=10.0.0.3');
    await cluster.serving(server);
  }
  await shell('atomic admin backup --conf=$CONF --to=backup');
  // This folder also has the new backup and the servers' logs.
  expect(search(cluster.folder)).toBe('');
  for (const cli of databases) expect(await shell(`${cli} get visits:bob@example.com`)).toBe('9\n');
});
