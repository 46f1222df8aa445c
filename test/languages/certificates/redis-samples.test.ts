// The manual's samples and the examples for Redis clients, with the Secret of a default cluster.
// None may count twice when a reply is lost.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { SHARED_LIMIT, statusesOfTwoInstances } from '../../support/documents/recipes.ts';
import { issuedByOperator } from '../../support/network/issued-certificate.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { ReplyLoser } from '../../support/network/reply-loser.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires } from '../../support/requires.ts';
import { referenceFolder } from '../../support/resp/reference-programs.ts';
import { askEnvoyService, ENVOY_SERVICE } from '../limiters/applications.ts';
import { WebServer } from '../limiters/web-server.ts';
import { djangoInterpreter, GO, outputOf, type Command } from '../programs.ts';

/** Stands for the cluster's Service. */
const HOST = 'localhost';
const LOGIN = 'default:secret';

const flags = ['--tls_peer_names=*.counters-peer.demo.svc'];
const cluster = new ClusterProcess({ size: 1, resp: true, flags });
const caFile = join(cluster.folder, 'ca.crt');
/** The samples connect through a proxy on this port. */
const PORT = leasePort();
const uri = `rediss://${LOGIN}@${HOST}:${PORT}`;
const NODE = [process.execPath, '--input-type=module', '--eval'] as const;
let proxy: ReplyLoser;
/** Reads the counters without the proxy. */
let observer: Redis;

beforeAll(async () => {
  const [tls, users] = [join(cluster.folder, 'tls'), join(cluster.folder, 'users.json')];
  flags.push(`--tls_path=${tls}`, `--users_file=${users}`);
  const parts = await issuedByOperator('counters', [HOST]);
  writeTlsFolder(tls, parts);
  await writeUsersFile(users, [{ name: 'default', password: 'secret' }]);
  await cluster.start();
  const { respPort } = cluster.server(0);
  proxy = await ReplyLoser.listen(PORT, respPort);
  observer = new Redis(`rediss://${LOGIN}@${HOST}:${respPort}`, { tls: { ca: parts.ca } });
  for (const [key, value] of Object.entries({ uri, host: HOST, 'ca.crt': parts.ca }))
    writeFileSync(join(cluster.folder, key), value);
});

afterAll(async () => {
  observer.disconnect();
  await proxy[Symbol.asyncDispose]();
  await cluster.stop();
});

async function totalOf(pattern: string): Promise<number> {
  let total = 0;
  for await (const keys of observer.scanStream({ match: pattern })) {
    for (const key of keys as string[]) total += Number(await observer.get(key));
  }
  return total;
}

/** Loses the reply to the first write that `act` makes to the keys, and returns what was added. */
async function addedAfterLoss(pattern: string, act: () => Promise<unknown>): Promise<number> {
  const before = await totalOf(pattern);
  proxy.loseOnce(async () => (await totalOf(pattern)) !== before);
  // A sample that does not resend reports the broken connection.
  await act().catch(() => undefined);
  expect(proxy.isWaiting).toBe(false);
  return (await totalOf(pattern)) - before;
}

const sampleWith = (text: string): string =>
  codeBlock(text).replaceAll('/credentials/', `${cluster.folder}/`);

/** Also loses a reply, and checks that the sample verifies the server, by giving it another CA. */
async function expectToCount(command: Command, refusal: string, cwd = '.'): Promise<void> {
  const run = () => outputOf(command, cwd, GO);
  expect(await run()).toMatch(/^\d+\n/);
  expect(await addedAfterLoss('page-views', run)).toBe(1);
  const ca = readFileSync(caFile);
  writeFileSync(caFile, (await issuedByOperator('counters', [HOST])).ca);
  try {
    await expect(run()).rejects.toThrow(refusal);
  } finally {
    writeFileSync(caFile, ca);
  }
}

requires()('the sample for ioredis counts', async () => {
  const code = `${sampleWith("file('ca.crt')")}redis.disconnect();`;
  await expectToCount([...NODE, code], 'certificate');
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
  const [, ...command] = await ENVOY_SERVICE.command(PORT, port);
  const settings = ['REDIS_TLS=true', `REDIS_TLS_CACERT=${caFile}`, `REDIS_AUTH=${LOGIN}`];
  const atHost = command.map((word) => word.replace('URL=127.0.0.1', `URL=${HOST}`));
  await using service = new WebServer(['env', ...settings, ...atHost], port);
  await service.listening();
  const limit = { requestsPerUnit: 1, unit: 'YEAR' };
  const ask = async () =>
    (await askEnvoyService(service.url, [{ entries: [{ key: 'api_key', value: 'ada' }], limit }]))
      .status;
  expect([await ask(), await ask()]).toEqual([200, 429]);
  expect(await addedAfterLoss('*api_key_ada*', ask)).toBe(1);
});

describe('after a lost reply', () => {
  const PLAIN_URL = 'redis://127.0.0.1:6379';
  const pythonUri = `${uri}?ssl_ca_certs=${caFile}`;
  const node = (...args: readonly string[]): Command => [
    'env',
    ...[`REDIS_URL=${uri}`, `NODE_EXTRA_CA_CERTS=${caFile}`, 'WORK_MS=1', ...args],
  ];
  const python = async (...args: readonly string[]): Promise<Command> => [
    'env',
    ...[`REDIS_URL=${pythonUri}`, await djangoInterpreter(), ...args],
  ];
  const addedBy = (pattern: string, command: Command) =>
    addedAfterLoss(pattern, () => outputOf(command, '.'));

  /** The first request creates the key, and the second loses its reply. */
  async function addedByRequest(pattern: string, command: Command): Promise<number> {
    const port = leasePort();
    await using server = new WebServer(['env', `PORT=${port}`, ...command], port);
    await server.listening();
    const request = async () => (await fetch(server.url)).text();
    await request();
    return await addedAfterLoss(pattern, request);
  }

  requires('python3')("the guide's first sample counts once", async () => {
    const code = codeBlock(`Redis.from_url("${PLAIN_URL}`).replace(PLAIN_URL, pythonUri);
    expect(await addedBy('page-views', await python('-c', code))).toBe(1);
  });

  requires()("the guide's sample for outages takes one token", async () => {
    // With a longer period, the tokens do not return during the test.
    const block = codeBlock('function isAllowed', 'docs/guides/redis.md').replace('60)', '60000)');
    const call = "await isAllowed('ada', { failOpen: true }); redis.disconnect();";
    proxy.loseOnce(async () => (await observer.exists('rate:ada')) === 1);
    await outputOf(node(...NODE, block.replace(PLAIN_URL, uri) + call), '.');
    expect(proxy.isWaiting).toBe(false);
    const reply = await observer.call('CL.THROTTLE', 'rate:ada', 99, 100, 60_000);
    expect((reply as number[]).slice(0, 3)).toEqual([0, 100, 98]);
  });

  requires()('the client of the sample for Testcontainers counts once', async () => {
    const [setup] = /const options = [^]*?new Redis.*/.exec(codeBlock('GenericContainer')) ?? [];
    const code = `import { Redis } from 'ioredis';
      const randomUUID = () => 'tested';
      const container = { getMappedPort: () => '${uri}' };
      let redis;
      ${setup}
      await redis.incr('page-views').finally(() => redis.disconnect());`;
    const viaUrl = code.replace(' container.getHost(),', '');
    expect(await addedBy('tested:*', node(...NODE, viaUrl))).toBe(1);
  });

  requires('valkey')('valkey-cli counts once', async () => {
    const cli = join(referenceFolder('valkey') ?? '', 'valkey-cli');
    const command = [cli, '--cacert', caFile, '-u', uri, 'incr', 'page-views'] as const;
    expect(await addedBy('page-views', command)).toBe(1);
  });

  requires()('the examples for ioredis count once', async () => {
    const example = (name: string) => node(process.execPath, `examples/${name}/main.ts`);
    expect(await addedBy('page-views', example('redis'))).toBe(1);
    await observer.del('rate:login:ada');
    expect(await addedBy('rate:login:*', example('redis'))).toBe(1);
    expect(await addedByRequest('rl:*', example('rate-limit'))).toBe(1);
  });

  requires()('the lock example resends, holds the lock once and releases it', async () => {
    const isHeld = async () =>
      ((await observer.call('ATOMIC.HOLDERS', 'report')) as unknown[]).flat().length > 1;
    proxy.loseOnce(isHeld);
    const output = await outputOf(node(process.execPath, 'examples/ioredis-lock/main.ts'), '.');
    expect(output).toMatch(/^holding (\d+)\ndone \1\n$/);
    expect([proxy.isWaiting, await isHeld()]).toEqual([false, false]);
  });

  requires('python3')('the examples for redis-py count once', async () => {
    expect(await addedByRequest(':1:rl:*', await python('examples/django/main.py'))).toBe(1);
    // The other test has used up the budgets of database 0.
    await observer.select(1);
    try {
      const [env, ...words] = await python('examples/python-redis/main.py');
      const inDatabase = words.map((word) => word.replace(`${PORT}?`, `${PORT}/1?`));
      expect(await addedBy('tokens:tenant:*', [env, ...inDatabase])).toBe(4_000);
    } finally {
      await observer.select(0);
    }
  });
});
