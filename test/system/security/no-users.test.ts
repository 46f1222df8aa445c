// A server without a users file must not give the callers of several users the same keys.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Client, credentials, Metadata, status } from '@grpc/grpc-js';
import { connect } from '../../../client/index.ts';
import { HANG_MS } from '../../support/client/fake-servers.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const cluster = new ClusterProcess({ size: 1, resp: true });

beforeAll(() => cluster.start());
afterAll(() => cluster.stop());

const clientOf = (login: string) =>
  connect(`atomicraft://${login}@${cluster.conf}`, { timeoutMs: HANG_MS });

it.each(['shop:secret', 'default:shop%3Asecret'])('rejects the gRPC login %s', async (login) => {
  await using client = clientOf(login);
  await expect(client.add('rejected', 5)).rejects.toThrow('this server has no users');
  await using other = clientOf('default:anything');
  expect(await other.add('rejected', 0)).toMatchObject({ value: 0n });
});

it('rejects a bearer token that names a user', async () => {
  const client = new Client(cluster.conf, credentials.createInsecure());
  const metadata = new Metadata();
  metadata.set('authorization', 'Bearer shop:secret');
  const same = (bytes: Buffer) => bytes;
  const error = await new Promise((resolve) => {
    client.makeUnaryRequest(
      '/atomic.v1.AtomicService/Get',
      same,
      same,
      Buffer.alloc(0),
      metadata,
      resolve,
    );
  });
  client.close();
  expect(error).toMatchObject({ code: status.UNAUTHENTICATED });
});

it.each([
  'AUTH shop secret',
  'AUTH Default secret',
  'AUTH shop:secret',
  'AUTH default shop:secret',
  'HELLO 2 AUTH shop secret',
  'HELLO 2 AUTH default shop:secret',
])('rejects %s, and the commands that are pipelined behind it', async (login) => {
  using client = await RawClient.connect(cluster.server(0).respPort);
  client.write(`${login}\r\nINCR pipelined\r\nAUTH default anything\r\nEXISTS pipelined\r\n`);
  expect(await client.replies(4)).toEqual([
    '-WRONGPASS invalid username-password pair or user is disabled.\r\n',
    expect.stringMatching(/^-NOAUTH/),
    '+OK\r\n',
    ':0\r\n',
  ]);
});

it('logs a rejected Redis login with its cause', async () => {
  using client = await RawClient.connect(cluster.server(0).respPort);
  client.write('AUTH shop secret\r\n');
  const log = () => readFileSync(cluster.server(0).log, 'utf8');
  await cluster.until('it is logged', () => log().includes('denied a RESP login'));
  expect(log()).toMatch(/denied a RESP login.*has no --users-file/);
});
