// The manual's samples and the examples for Redis clients, with the Secret of a default cluster.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { SHARED_LIMIT, statusesOfTwoInstances } from '../../support/documents/recipes.ts';
import { issuedByOperator } from '../../support/network/issued-certificate.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires } from '../../support/requires.ts';
import { askEnvoyService, ENVOY_SERVICE } from '../limiters/applications.ts';
import { WebServer } from '../limiters/web-server.ts';
import { djangoInterpreter, GO, outputOf, type Command } from '../programs.ts';

/** Stands for the cluster's Service. */
const HOST = 'localhost';
const LOGIN = 'default:secret';

const flags = ['--tls_peer_names=*.counters-peer.demo.svc'];
const cluster = new ClusterProcess({ size: 1, resp: true, flags });
const caFile = join(cluster.folder, 'ca.crt');
let uri: string;

beforeAll(async () => {
  const [tls, users] = [join(cluster.folder, 'tls'), join(cluster.folder, 'users.json')];
  flags.push(`--tls_path=${tls}`, `--users_file=${users}`);
  const parts = await issuedByOperator('counters', [HOST]);
  writeTlsFolder(tls, parts);
  await writeUsersFile(users, [{ name: 'default', password: 'secret' }]);
  await cluster.start();
  uri = `rediss://${LOGIN}@${HOST}:${cluster.server(0).respPort}`;
  for (const [key, value] of Object.entries({ uri, host: HOST, 'ca.crt': parts.ca }))
    writeFileSync(join(cluster.folder, key), value);
});

afterAll(() => cluster.stop());

const sampleWith = (text: string): string =>
  codeBlock(text).replaceAll('/credentials/', `${cluster.folder}/`);

/** Also checks that the sample verifies the server, by giving it another CA. */
async function expectToCount(command: Command, refusal: string, cwd = '.'): Promise<void> {
  const run = () => outputOf(command, cwd, GO);
  expect(await run()).toMatch(/^\d+\n/);
  const ca = readFileSync(caFile);
  writeFileSync(caFile, (await issuedByOperator('counters', [HOST])).ca);
  try {
    await expect(run()).rejects.toThrow(refusal);
  } finally {
    writeFileSync(caFile, ca);
  }
}

requires()('the sample for ioredis counts', async () => {
  // Otherwise ioredis tries a refused certificate twenty times.
  const failFast = "redis.on('error', (error) => { throw error; });";
  const sample = sampleWith("file('ca.crt')").replace('console.log', `${failFast} console.log`);
  const code = `${sample}redis.disconnect();`;
  const command = [process.execPath, '--input-type=module', '--eval', code] as const;
  await expectToCount(command, 'certificate');
});

requires('python3')('the sample for redis-py counts', async () => {
  const code = sampleWith('ssl_ca_certs="/credentials');
  await expectToCount([await djangoInterpreter(), '-c', code], 'CERTIFICATE_VERIFY_FAILED');
});

requires('go')('the sample for go-redis counts', async () => {
  const file = join(cluster.folder, 'sample.go');
  writeFileSync(
    file,
    `package main
    import ("context"; "crypto/x509"; "fmt"; "os"; "github.com/redis/go-redis/v9")
    ${sampleWith('options.TLSConfig.RootCAs')}
    func main() {
      client, err := connect(os.Args[1])
      if err != nil { panic(err) }
      value, err := client.Incr(context.Background(), "page-views").Result()
      if err != nil { panic(err) }
      fmt.Println(value)
    }`,
  );
  await expectToCount(['go', 'run', file, uri], 'x509', 'test/languages/redis/go-redis');
});

requires()('the examples for ioredis trust NODE_EXTRA_CA_CERTS', async () => {
  const env = { REDIS_URL: uri, NODE_EXTRA_CA_CERTS: caFile };
  const run = (name: string) => outputOf([process.execPath, `examples/${name}/main.ts`], '.', env);
  expect(await run('redis')).toContain('login allowed: false');
  expect(await run('ioredis-lock')).toMatch(/^holding \d+\ndone \d+\n$/);
});

requires('python3')('the examples for redis-py trust the CA file in their URL', async () => {
  const python = ['env', `REDIS_URL=${uri}?ssl_ca_certs=${caFile}`, await djangoInterpreter()];
  const commandOf = (name: string): Command => ['env', ...python, `examples/${name}/main.py`];
  expect(await outputOf(commandOf('python-redis'), '.')).toContain('over the tenant budget');
  expect(await statusesOfTwoInstances(commandOf('django'), '')).toEqual(SHARED_LIMIT);
});

requires('go')("Envoy's rate limit service counts with REDIS_TLS", async () => {
  const port = leasePort();
  const { respPort } = cluster.server(0);
  const [, ...command] = await ENVOY_SERVICE.command(respPort, port);
  const settings = ['REDIS_TLS=true', `REDIS_TLS_CACERT=${caFile}`, `REDIS_AUTH=${LOGIN}`];
  const atHost = command.map((word) => word.replace('URL=127.0.0.1', `URL=${HOST}`));
  await using service = new WebServer(['env', ...settings, ...atHost], port);
  await service.listening();
  const limit = { requestsPerUnit: 1, unit: 'YEAR' };
  const ask = async () =>
    (await askEnvoyService(service.url, [{ entries: [{ key: 'api_key', value: 'ada' }], limit }]))
      .status;
  expect([await ask(), await ask()]).toEqual([200, 429]);
});
