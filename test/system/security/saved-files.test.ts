// A server and the command line with files as Windows editors save them.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { connect } from '../../../client/index.ts';
import { hashPassword } from '../../../common/security/users-file.ts';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { HANG_MS } from '../../support/client/fake-servers.ts';
import { ClusterProcess, runProgram } from '../../support/processes/cluster-process.ts';

let cluster: ClusterProcess;
const pathOf = (name: string) => join(cluster.folder, name);
const notepad = (text: string) => `\uFEFF${text.replaceAll('\n', '\r\n')}\r\n`;
const flags = () => [
  `--users-file=${pathOf('users.json')}`,
  `--auth-secret-file=${pathOf('secret')}`,
];

async function usersText(): Promise<string> {
  const user = { name: 'shop', access: 'ReadWrite', passwordHashes: [await hashPassword('pw')] };
  return JSON.stringify({ users: [user] }, undefined, 2);
}

beforeEach(() => {
  cluster = new ClusterProcess({
    size: 1,
    flagsOf: () => [...flags(), `--config=${pathOf('config')}`],
  });
  writeFileSync(pathOf('secret'), notepad('the secret of the administrator'));
});

afterEach(() => cluster.stop());

it('serves with a byte-order mark and CRLF in every file', async () => {
  const authority = await TestAuthority.create('authority');
  const other = await TestAuthority.create('other');
  const { cert, key } = await authority.issue({ names: ['server.test'] });
  const ca = notepad(other.cert) + notepad(authority.cert);
  writeTlsFolder(pathOf('tls'), { cert: notepad(cert), key: notepad(key), ca });
  writeFileSync(pathOf('users.json'), notepad(await usersText()));
  writeFileSync(
    pathOf('config'),
    notepad(`tls-path: ${pathOf('tls')}\ntls-peer-names: server.test`),
  );
  await cluster.start();
  const url = `atomicrafts://shop:pw@${cluster.conf}?ca=${pathOf('tls/ca.crt')}&serverNames=server.test`;
  await using client = connect(url, { timeoutMs: HANG_MS });
  expect(await client.add('visits')).toMatchObject({ value: 1n });
});

it.each([
  [
    'repeats the field "access"',
    (text: string) => text.replace('"access"', '"access": "ReadOnly", $&'),
  ],
  ['save it as UTF-8', (text: string) => Buffer.from(notepad(text), 'utf16le')],
])('rejects a users file with "%s"', async (cause, save) => {
  writeFileSync(pathOf('users.json'), save(await usersText()));
  const own = [`--port=${cluster.ports.first}`, `--data-path=${pathOf('data')}`];
  const end = await runProgram('server/main.ts', [
    ...own,
    `--stop-with-parent=${process.pid}`,
    ...flags(),
  ]);
  expect(end).toMatchObject({ code: 64, stderr: expect.stringContaining(cause) });
});

it('uses no folder named ~ for a backup', async () => {
  expect(await cluster.atomic('admin', 'list_backups', '--from=~/backups')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('only a shell expands'),
  });
});
