import { afterAll, describe, expect, it } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exhausted } from '../../common/counters/failure.ts';
import { TestAuthority } from '../../scripts/certificate-authority.ts';
import { WRITE_TIMED_OUT } from '../../server/atomic/service/failures.ts';
import { AtomicGrpc } from '../support/counters/atomic-grpc.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { TcpProxy } from '../support/network/tcp-proxy.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { requires } from '../support/requires.ts';
import { interruptingProxy } from './interrupting-proxy.ts';
import { SecureGroup } from './java/secure-group.ts';
import { javaLinter, javaPrograms, run } from './programs.ts';

const OUTPUT = `page views: 1
login allowed: true
login allowed: true
login allowed: false
credited: true
credited again: false
holding the lock
`;

async function outputAt(address: string): Promise<string> {
  const [program, ...args] = (await javaPrograms()).example;
  return (await run(program, [...args, address])).stdout;
}

/** Returns the lines that java/example/Driver.java prints. */
async function drive(scenario: string, ...urls: readonly string[]): Promise<string[]> {
  const [program, ...args] = (await javaPrograms()).driver;
  return (await run(program, [...args, scenario, ...urls])).stdout.trimEnd().split('\n');
}

describe('the Java sources', () => {
  requires('java')('pass the linter', async () => {
    const [program, ...args] = await javaLinter();
    const folders = ['examples/java/src', 'examples/spring-lock/src', 'test/languages/java'];
    const { stdout } = await run(program, [...args, ...folders]);
    expect(stdout).toBe('Starting audit...\nAudit done.\n');
  });

  it('keep the class that users copy within 400 lines', () => {
    const source = readFileSync('examples/java/src/main/java/example/Counters.java', 'utf8');
    expect(source.trimEnd().split('\n').length).toBeLessThanOrEqual(400);
  });
});

describe('the Java example', () => {
  requires('java')('counts once although the reply to its first call is cut off', async () => {
    await javaPrograms();
    await using running = new AsyncDisposableStack();
    const cluster = new ClusterProcess({ size: 1 });
    running.defer(() => cluster.stop());
    await cluster.start();
    using proxy = await interruptingProxy(cluster.conf);
    expect(await outputAt(proxy.address)).toBe(OUTPUT);
  });

  requires('java')('leaves a connection that freezes during a write, and counts once', async () => {
    await using rig = await AtomicGrpc.start();
    const port = leasePort();
    let thaw = (): void => undefined;
    await using proxy = await TcpProxy.listen(port, () => {
      thaw();
      return Number(rig.address.split(':')[1]);
    });
    const write = rig.core.write.bind(rig.core);
    rig.core.write = (keyspace, call) => {
      rig.core.write = write;
      proxy.block('toClient');
      thaw = () => {
        proxy.restore();
      };
      write(keyspace, call);
    };
    expect(await outputAt(`127.0.0.1:${port}`)).toBe(OUTPUT);
    expect(proxy.connections).toBe(2);
  });

  requires('java')(
    'reports a rejection as not applied only if no attempt is in doubt',
    async () => {
      await using rig = await AtomicGrpc.start();
      const full = exhausted('ENOSPC', 'no space');
      const failures = [full, WRITE_TIMED_OUT, full];
      rig.core.write = (_keyspace, call) => {
        call.failed(failures.shift() ?? full);
      };
      await expect(outputAt(rig.address)).rejects.toThrow('not applied: RESOURCE_EXHAUSTED');
      await expect(outputAt(rig.address)).rejects.toThrow('have been applied: RESOURCE_EXHAUSTED');
    },
  );
});

describe("the Java class, with the URL of a user's Secret", () => {
  let started: Promise<SecureGroup> | undefined;
  const sharedGroup = () => (started ??= javaPrograms().then(() => SecureGroup.start()));

  afterAll(async () => (await started)?.[Symbol.asyncDispose]());

  requires('java')('verifies the servers, and explains a URL that it cannot use', async () => {
    const { url, cluster } = await sharedGroup();
    const { cert } = await TestAuthority.create('stranger');
    const stranger = new X509Certificate(cert).raw.toString('base64url');
    const one = url.replace(/,[^?]*/, '');
    const untrusted = /^not applied: UNAVAILABLE.*check the URL's ca-data and serverNames/;
    const cases: (readonly [string, RegExp])[] = [
      [url, /^true$/],
      [url.replace('@', `@127.0.0.1:${leasePort()},`), /^true$/],
      [one.replace('ca-data=', `ca-data=${stranger}.`), /^true$/],
      [one.replace('serverNames=', 'serverNames=other.test,'), /^true$/],
      [one.replace(/ca-data=.*/, `ca=${join(cluster.folder, 'tls/ca.crt')}`), /^true$/],
      [one.replace(/ca-data=.*/, `ca-data=${stranger}`), untrusted],
      [one.replace(/&ca-data=.*/, ''), untrusted],
      [one.replace('.demo.', '.other.'), untrusted],
      [one.replace(/serverNames=[^&]*/, 'serverNames=*.svc'), untrusted],
      [one.replace(/serverNames=[^&]*&/, ''), untrusted],
      [one.replace('hunter2', 'hunter2x'), /^not applied: UNAUTHENTICATED/],
      [one.slice(0, -40), /cannot read the URL's CAs/],
      [one.replace('atomicrafts', 'atomicraft'), /only atomicrafts:.. takes parameters/],
      [one.replace('atomicrafts', 'rediss'), /not valid: use atomicraft/],
      [one.replace('atomicrafts://', ''), /not valid: use atomicraft/],
      [one.replace('hunter2', 'hunter2/'), /not valid: .*percent-encoded/],
      [one.replace('hunter2', '%hunter2'), /not valid: write a "%" as %25/],
      [one.replace(/:\d+\?/, '?'), /not valid: give each HOST:PORT/],
      [`${one}&verify=no`, /not valid: use ca, ca-data or serverNames/],
    ];
    const lines = await drive('charge', ...cases.map(([text]) => text));
    expect(lines).toEqual(cases.map(([, line]) => expect.stringMatching(line)));
    expect(lines.join()).not.toContain('hunter2');
  });

  requires('java')('counts an event once, also one that another client has counted', async () => {
    const { url, client } = await sharedGroup();
    await client.add('a', 5n, { once: 'from JavaScript', onceTtlMs: 3_600_000 });
    const results = ['DUPLICATE', 'DENIED', 'COUNTED', 'DUPLICATE', 'ALREADY_COUNTED'];
    expect(await drive('events', url)).toEqual(results);
    expect([await client.get('a'), await client.get('b')]).toEqual([10n, 5n]);
  });

  requires('java')('renews a lock, and leaves nothing behind after interruptions', async () => {
    const { url, client } = await sharedGroup();
    expect(await drive('locks', url)).toEqual(['still waiting: true', 'interrupted: true']);
    expect(await client.lookup('held')).toMatchObject({ exists: false });
  });

  requires('java')('counts exactly, and has one lock holder, through killed leaders', async () => {
    const group = await sharedGroup();
    const { driver } = await javaPrograms();
    const sumOf = await group.expectExactQuota('quota', [...driver, 'load', group.url]);
    for (const key of ['events', 'turns']) {
      expect(sumOf(key)).toBeGreaterThan(0n);
      expect(await group.client.get(key)).toBe(sumOf(key));
    }
  });
});
