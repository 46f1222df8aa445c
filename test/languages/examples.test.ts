import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { STOPPING, exhausted } from '../../common/counters/failure.ts';
import { MEMORY_FULL } from '../../common/counters/results.ts';
import { hashPassword } from '../../common/security/users-file.ts';
import { TestAuthority, writeTlsFolder } from '../../scripts/certificate-authority.ts';
import { WRITE_TIMED_OUT, notLeader } from '../../server/atomic/service/failures.ts';
import { leasePorts } from '../support/network/port-lease.ts';
import { AtomicGrpc } from '../support/counters/atomic-grpc.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { requires } from '../support/requires.ts';
import { interruptingProxy } from './interrupting-proxy.ts';
import {
  djangoInterpreter,
  GO,
  goPrograms,
  pythonPrograms,
  run,
  type Command,
} from './programs.ts';

const ports = leasePorts();
const PUBLIC = `127.0.0.1:${ports.at(0)}`;
/** This member runs with --reflection. */
const REFLECTING = `127.0.0.1:${ports.at(1)}`;
const LOGINS = 'login allowed: true\nlogin allowed: true\nlogin allowed: false\n';
const CLICKS = 'like clicks: 1\nshare clicks: 1\nlike clicks: 2\n';

const LANGUAGES = [
  { facility: 'go', programs: goPrograms },
  { facility: 'python3', programs: pythonPrograms },
] as const;

const cluster = new ClusterProcess({
  size: 3,
  ports,
  resp: true,
  flagsOf: (number) => (number === 1 ? ['--reflection'] : []),
});

/** A server with TLS and users. */
const closed: ClusterProcess = new ClusterProcess({
  size: 1,
  flagsOf: () => [
    `--users_file=${join(closed.folder, 'users.json')}`,
    `--tls_path=${join(closed.folder, 'tls')}`,
    '--tls_peer_names=127.0.0.1',
  ],
});
const PASSWORD = 'a b@:/é';

beforeAll(async () => {
  // Idle servers would slow the builds down. A failed build is reported by the test that needs it.
  await Promise.allSettled(LANGUAGES.map(({ programs }) => programs()));
  const authority = await TestAuthority.create('authority');
  const server = await authority.issue({ names: ['127.0.0.1'] });
  writeTlsFolder(join(closed.folder, 'tls'), { ...server, ca: authority.cert });
  const passwordHashes = [await hashPassword(PASSWORD)];
  const users = LANGUAGES.map(({ facility }) => ({ name: facility, passwordHashes }));
  writeFileSync(join(closed.folder, 'users.json'), JSON.stringify({ users }));
  await Promise.all([cluster.start(), closed.start()]);
});
afterAll(() => Promise.all([cluster.stop(), closed.stop()]));

async function outputOf([program, ...args]: Command, ...more: readonly string[]): Promise<string> {
  return (await run(program, [...args, ...more])).stdout;
}

function grpcurl(...args: readonly string[]): Promise<string> {
  return outputOf(['grpcurl', '-plaintext'], ...args);
}

describe.each(LANGUAGES)('the example for $facility', ({ facility, programs }) => {
  requires(facility)('counts, applies a rate limit and sends a batch', async () => {
    const output = await outputOf((await programs()).example, PUBLIC);
    expect(output.toLowerCase()).toMatch(new RegExp(`^page views: [12]\n${LOGINS}${CLICKS}$`));
  });

  requires(facility)('connects with the password and the CA in ATOMIC_URL', async () => {
    const { example } = await programs();
    const outputWith = (password: string): Promise<string> => {
      const login = `${facility}:${encodeURIComponent(password)}`;
      const url = `atomicrafts://${login}@${closed.conf}?ca=${join(closed.folder, 'tls/ca.crt')}`;
      return outputOf(['env', `ATOMIC_URL=${url}`, ...example]);
    };
    expect((await outputWith(PASSWORD)).toLowerCase()).toBe(`page views: 1\n${LOGINS}${CLICKS}`);
    await expect(outputWith('wrong')).rejects.toThrow('authentication failed');
  });

  requires(facility)("retries the server's rejections", async () => {
    const { example } = await programs();
    await using rig = await AtomicGrpc.start();
    const rejections = [
      notLeader(undefined),
      exhausted('EBUSY', 'busy'),
      STOPPING,
      WRITE_TIMED_OUT,
    ];
    const write = rig.core.write.bind(rig.core);
    rig.core.write = (keyspace, call) => {
      const rejection = rejections.pop();
      if (rejection === undefined) write(keyspace, call);
      else call.failed(rejection);
    };
    expect((await outputOf(example, rig.address)).toLowerCase()).toBe(
      `page views: 1\n${LOGINS}${CLICKS}`,
    );
    expect(rejections).toEqual([]);
  });

  requires(facility)(
    'repeats a call that fails after its headers, and counts it once',
    async () => {
      const { example } = await programs();
      await using rig = await AtomicGrpc.start();
      using proxy = await interruptingProxy(rig.address);
      expect((await outputOf(example, proxy.address)).toLowerCase()).toBe(
        `page views: 1\n${LOGINS}${CLICKS}`,
      );
    },
  );

  requires(facility)('does not retry when the memory budget is used up', async () => {
    const { example } = await programs();
    await using rig = await AtomicGrpc.start();
    let attempts = 0;
    rig.core.write = (_keyspace, call) => {
      attempts++;
      const zero = new Uint8Array(8);
      call.succeeded({ statuses: Uint8Array.of(MEMORY_FULL), values: zero, ttls: zero }, undefined);
    };
    await expect(outputOf(example, rig.address)).rejects.toThrow('memory budget');
    expect(attempts).toBe(1);
  });
});

requires('go')("counts and holds a lock as in the Go package's README", async () => {
  const file = join(cluster.folder, 'package-readme.go');
  const code = codeBlock('package main', 'client/go/README.md');
  writeFileSync(
    file,
    code.replace(/127\.0\.0\.1:8300[^"]*/, PUBLIC).replace('page-views', 'go-views'),
  );
  const options = { cwd: 'client/go', env: { ...process.env, ...GO } };
  expect((await run('go', ['run', file], options)).stdout).toMatch(/^views: 1\nholding \d{13,}\n$/);
});

requires('grpcurl')('counts and holds a lock with the calls of grpcurl in the guides', async () => {
  const follow = (text: string): Promise<string> =>
    outputOf(['bash', '-ec', codeBlock(text).replaceAll('127.0.0.1:8300', PUBLIC)]);
  expect(await follow('describe atomic.v1')).toMatch(/rpc Add [^]*"applied": true[^]*"SERVING"/);
  expect(await follow('call Lock')).toMatch(/"acquired": true[^]*("applied": true[^]*){2}/);
});

describe('the Python code in the guides', () => {
  requires('python3')("counts and holds a lock as in the package's README", async () => {
    const [interpreter] = (await pythonPrograms()).example;
    const code = codeBlock('from atomicraft import', 'client/python/README.md');
    const output = await outputOf([
      interpreter,
      '-c',
      code.replace(/127\.0\.0\.1:8300[^"]*/, PUBLIC),
    ]);
    expect(output).toMatch(/^1\nholding \d{13,}\n$/);
  });

  requires('python3')('counts with redis-py', async () => {
    const code = codeBlock('Redis.from_url("redis://127.0.0.1');
    // The examples count page views in database 0.
    const onTestPort = code.replace(':6379', `:${cluster.server(0).respPort}/1`);
    expect(await outputOf([await djangoInterpreter(), '-c', onTestPort])).toBe('1\n');
  });
});

describe('reflection', () => {
  requires('grpcurl')('lists only the counter and health services by default', async () => {
    expect(await grpcurl(PUBLIC, 'list')).toBe('atomic.v1.AtomicService\ngrpc.health.v1.Health\n');
    expect(await grpcurl(PUBLIC, 'grpc.health.v1.Health/Check')).toContain('"status"');
    await expect(grpcurl(PUBLIC, 'describe', 'raft.v1.CliService')).rejects.toThrow('not found');
    expect(await grpcurl(REFLECTING, 'describe')).toContain('raft.v1.CliService is a service');
  });

  requires('grpcurl')('lets grpcurl send a Duration to any member', async () => {
    for (const { port } of cluster.servers) {
      const request = JSON.stringify({ name: `grpcurl/${port}`, delta: 0, ttl: '90.5s' });
      const output = await grpcurl(
        '-d',
        request,
        `127.0.0.1:${port}`,
        'atomic.v1.AtomicService/Add',
      );
      expect(JSON.parse(output)).toEqual({
        value: '0',
        applied: true,
        ttl: '90.500s',
        exists: true,
      });
    }
  });

  requires('python3')('lets Python build the messages', async () => {
    const [interpreter] = (await pythonPrograms()).example;
    expect(await outputOf([interpreter, 'test/languages/reflection.py'], PUBLIC)).toBe('0 90\n');
  });
});
