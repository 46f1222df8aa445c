// Follows the guides that start servers by hand. test/long/operations-recipes.test.ts replaces members.
import { expect, it } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startNode } from '../../../server/library/index.ts';
import { S3Server } from '../../support/backup/s3-server.ts';
import { ReaderMachine } from '../../support/documents/reader-machine.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { functionsOf } from '../../support/documents/recipes.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires } from '../../support/requires.ts';

const CONF = '10.0.0.1:8100,10.0.0.2:8100,10.0.0.3:8100';

/** Returns the guide's command for the first start of the server on 10.0.0.`host`. */
const firstStart = (host: number): string =>
  codeBlock('--data-path=/var/lib/atomic --cluster-id=c1 --initial-state=new')
    .replace('--peer=10.0.0.1', `--peer=10.0.0.${host}`)
    .replace('/var/lib/atomic', `data-${host}`)
    .trimEnd();

/** Follows the OpenSSL recipe, and gives each folder the CA and a certificate for its name. */
async function issueCertificates(machine: ReaderMachine, names: Record<string, string>) {
  const [define, createCa, issue = ''] = codeBlock('openssl req').split(/^(?="|kubectl)/m);
  const steps = Object.entries(names).map(
    ([folder, name]) => `${issue.replace(/(?<=subjectAltName=)[^']*/, name)}
      mkdir -p ${folder}; cp ca.crt tls.crt tls.key ${folder}`,
  );
  await machine.run([define, createCa, ...steps].join('\n'));
}

requires('linux')('a cluster starts, changes its members, and continues from one', async () => {
  await using machine = new ReaderMachine({ CONF });
  const servers = await Promise.all([1, 2, 3].map((host) => machine.serve(firstStart(host))));
  expect(await machine.run(codeBlock('get_leader --conf=$CONF'))).toMatch(/127\.0\.0\.[123]:/);
  await machine.run('atomic set stock 42 --conf=$CONF');

  await machine.serve(firstStart(4).replace('--initial-state=new', ''));
  const newPeers = '10.0.0.1:8100,10.0.0.2:8100,10.0.0.4:8100';
  await machine.run(codeBlock('change_peers').replace('NEW_PEERS', newPeers));
  expect(await machine.run('atomic admin get_leader --conf=$CONF')).toContain('127.0.0.2:');
  const members = await machine.run('atomic admin list_peers --conf=$CONF');
  expect(new Set(members.match(/(?<=127\.0\.0\.)\d/g))).toEqual(new Set('124'));

  await Promise.all(servers.map((server) => server.stop('SIGKILL')));
  await machine.run(codeBlock('--to=backup-1').replace('/var/lib/atomic', 'data-2'));
  expect(await machine.run('ls backup-1')).toContain('counters.bin');
  await machine.run(codeBlock('--peer=SURVIVOR').replaceAll(/SURVIVORS?/g, '10.0.0.4:8100'));
  expect(await machine.run('atomic get stock --conf=10.0.0.4:8100')).toBe('42\n');
});

requires('linux', 'openssl')('a cluster is bootstrapped, and gets a shared secret', async () => {
  await using machine = new ReaderMachine({ CONF });
  const start = (host: number, flags = '') =>
    machine.serve(`${firstStart(host).replaceAll(/--(conf|initial-state)=\S+/g, '')} ${flags}`);
  const servers = await Promise.all([1, 2, 3].map((host) => start(host)));
  await machine.run(codeBlock('admin bootstrap').repeat(2));
  expect(await machine.run('atomic add page-views --conf=$CONF')).toBe('1\n');

  await machine.run(`mkdir /etc/atomic\n${codeBlock('>/etc/atomic/secret')}`);
  await Promise.all(servers.map((server) => server.stop('SIGTERM')));
  const flag = '--auth-secret-file=/etc/atomic/secret';
  await Promise.all([1, 2, 3].map((host) => start(host, flag)));
  expect(await machine.run('atomic add page-views --conf=$CONF')).toBe('2\n');
  await machine.run(codeBlock(flag));
  await expect(machine.run(codeBlock(flag).replace(flag, ''))).rejects.toThrow('secret');
});

requires('openssl', 'valkey')('clients use TLS, with a certificate or a password', async () => {
  await using machine = new ReaderMachine();
  const names = { '/etc/atomic/tls': 'IP:10.0.0.1', '/etc/atomic/client': 'DNS:app' };
  await issueCertificates(machine, names);
  const alone = '--peer=10.0.0.1:8100 --conf=10.0.0.1:8100 --data-path=data --resp-port=6379';
  const start = (flags: string) =>
    machine.serve(codeBlock('--tls-admin-names').replace('...', `${alone} ${flags}`));
  const follow = (text: string) =>
    machine.run(
      codeBlock(text).replace('valkey-cli', 'echo pass | $& -p 6379').replace('HOST', '10.0.0.1'),
    );
  const server = await start('--initial-state=new');
  expect(await follow('--tls-path=/etc/atomic/client')).toBe('0\n1\n');

  await server.stop('SIGTERM');
  await writeUsersFile(join(machine.folder, 'users.json'), [{ name: 'shop', password: 'pass' }]);
  await start('--users-file=users.json');
  expect(await follow('--askpass')).toMatch(/\b1\n$/);
});

requires('linux', 'openssl')('a cluster starts from the configuration file', async () => {
  await using machine = new ReaderMachine();
  const file = codeBlock('data-path: /var/lib/atomic')
    .replaceAll(/atomic-(\d)\.example\.net/g, '10.0.0.1$1')
    .replace('*.example.net', '10.0.0.*');
  await issueCertificates(machine, { '/etc/atomic/tls': 'IP:10.0.0.10,IP:10.0.0.11' });
  writeFileSync(join(machine.folder, 'server.yaml'), machine.local(file));
  const start = 'atomic-server --config=server.yaml --cluster-id=c1 --initial-state=new';
  await machine.serve(start);
  await machine.serve(`${start} --peer=10.0.0.11:8100 --data-path=data`);
  const list = 'atomic admin list_sequences --conf=10.0.0.10:8100,10.0.0.11:8100';
  expect(await machine.run(`${list} --tls-path=/etc/atomic/tls`)).toMatch(/orders .* 1000000 /);
});

requires('openssl')("the Raft library's sample for TLS starts a member", async () => {
  await using machine = new ReaderMachine();
  await issueCertificates(machine, { tls: 'DNS:a.raft.example.net' });
  const sample = codeBlock('peerNames')
    .replace('7101', machine.local('8100'))
    .replace('0.0.0.0', '127.0.0.1')
    .replaceAll(/\/(etc|var\/lib)\/raft/g, machine.folder);
  const scope = { startNode, stateMachine: { onApply: () => undefined } };
  type Started = { started: () => Awaited<ReturnType<typeof startNode>> };
  const { started } = await functionsOf<Started>(
    `${sample}function started() { return node; }`,
    scope,
  );
  await using running = new AsyncDisposableStack();
  running.defer(() => started().shutdown());
  const check =
    'openssl s_client -connect 127.0.0.1:8100 -CAfile ca.crt -cert tls.crt -key tls.key';
  expect(await machine.run(`${check} -alpn h2 </dev/null`)).toContain('Verification: OK');
});

requires('weed')('sequences, backups and restores work under the S3 policy', async () => {
  await using s3 = await S3Server.start({ policy: codeBlock('s3:ListBucket') });
  const variables = { ATOMIC_CONF: '127.0.0.1:8300', CONF: '127.0.0.1:8300' };
  const owner = { ATOMIC_OWNER: 'shop/counters' };
  await using machine = new ReaderMachine({
    ...s3.env,
    ...s3.policyCredentials,
    ...variables,
    ...owner,
  });
  const run = (commands: string) =>
    machine.run(
      commands
        .replaceAll(/s3:\/\/(bucket|old)\/prod/g, 's3://backups/counters')
        .replace('--keyspace=shop', '--keyspace=default')
        .replace('NEW_ID', 'restored'),
    );
  const server = await machine.serve(codeBlock("--sequences='"));

  const listings = ['$ atomic admin take_ranges', '$ atomic add orders', '$ atomic admin set_seq'];
  for (const step of listings.flatMap((text) => codeBlock(text).split(/^\$ /m).slice(1))) {
    const [command = '', ...output] = step.split('\n');
    expect(await run(command)).toBe(output.join('\n'));
  }
  await run(codeBlock('atomic admin grant_range'));
  expect(await run('atomic add orders; atomic add visits')).toBe('4200001\n1\n');

  await expect(run('atomic admin backup --into=s3://backups/other')).rejects.toThrow(/denied/i);
  // The second backup deletes the first.
  await run('atomic admin backup --into=s3://bucket/prod');
  const listing = await run(codeBlock('--keep=7').replace('--keep=7', '--keep=1'));
  expect(new Set(listing.match(/^s3:\S+/gm)).size).toBe(1);
  expect(await run(codeBlock('get_owner'))).toContain('shop/counters@');
  await server.stop('SIGTERM');

  const [location = ''] =
    /s3:\S+/.exec(await run('atomic admin find_backup --from=s3://bucket/prod')) ?? [];
  const start = codeBlock('--peer=PEER').replaceAll(/(NEW_)?PEERS?/g, '127.0.0.1:8300');
  for (const [restore, visits] of [
    ['LOCATION --data-path=/new', 1],
    ["--raise='", 1_000_001],
  ] as const) {
    await run(`rm -rf /new/dir\n${codeBlock(restore).replace('LOCATION', location)}`);
    await using _restored = await machine.serve(start.replace('NEW_ID', 'restored'));
    expect(await run('atomic get visits')).toBe(`${visits}\n`);
  }
  expect(await run(codeBlock('retire_destination'))).toContain('is retired');
});

it('a server for tests reports its ports, and becomes ready', async () => {
  await using machine = new ReaderMachine();
  const start = codeBlock('--port=0')
    .replace('node_modules/.bin/', '')
    .replace(/ +#.*\n/, '');
  await machine.serve(`${start} | tee -i log`);
  const line = await machine.run(`until grep '"serving"' log; do sleep 0.1; done`);
  const { port, respPort, httpPort } = JSON.parse(line) as Record<string, number>;
  expect(respPort).toBeGreaterThan(0);
  expect(await machine.run(`atomic add page-views --conf=127.0.0.1:${port}`)).toBe('1\n');
  expect((await fetch(`http://127.0.0.1:${httpPort}/readyz`)).status).toBe(200);
});
