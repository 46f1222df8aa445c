// Uses the packed packages with an application's other tools: test runners, a tracer and a bundler.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { Project, run } from './project.ts';

const TOOLS = [
  '@opentelemetry/api@1.10.0',
  '@opentelemetry/context-async-hooks@3.1.2',
  '@opentelemetry/instrumentation-grpc@0.300.0',
  '@opentelemetry/sdk-trace@3.1.2',
  'ioredis@6.2.0',
  'vitest@5.1.2',
];
const IMPORTS = `
  import assert from 'node:assert/strict';
  import { connect } from 'atomicraft/client';
  import { startServer } from 'atomicraft/testing';`;
const REQUIRES = `
  const assert = require('node:assert/strict');
  const { connect } = require('atomicraft-client');
  const { startServer } = require('atomicraft/testing');`;

const project = new Project();

beforeAll(async () => {
  await project.install(await project.pack('.'), await project.pack('client'), ...TOOLS);
});

afterAll(() => {
  project.remove();
});

describe('startServer', () => {
  const testWith = (timers: string) => `
    test('counts', async () => {
      ${timers}.useFakeTimers();
      const server = await startServer();
      ${timers}.useRealTimers();
      const client = connect(server.url);
      assert.equal((await client.add('key')).value, 1n);
      await client.close();
      await server.stop();
    }, 120_000);`;

  /** Runs Node with an empty temporary folder, and returns the folder. */
  async function runNode(...args: readonly string[]): Promise<string> {
    const folder = mkdtempSync(join(project.folder, 'tmp-'));
    await run(process.execPath, args, { cwd: project.folder, env: { TMPDIR: folder } });
    return folder;
  }

  it('works under Jest, as CommonJS and with fake timers', async () => {
    project.write('jest.test.cjs', REQUIRES + testWith('jest'));
    await runNode(resolve('node_modules/jest/bin/jest.js'), 'jest.test.cjs');
  });

  it("passes the guide's test file for Jest, and leaves no data", async () => {
    // As in a project from `npm init`, the file is CommonJS.
    mkdirSync(join(project.folder, 'guide'));
    project.write('guide/package.json', '{}');
    project.write('guide/seats.test.js', codeBlock('npx jest'));
    const jest = [resolve('node_modules/jest/bin/jest.js'), '--cacheDirectory=jest-cache'];
    expect(readdirSync(await runNode(...jest, '--config=guide/package.json'))).toEqual([]);
  });

  it('works in a worker thread of Vitest, with fake timers', async () => {
    project.write('vi.test.js', `${IMPORTS} import { test, vi } from 'vitest'; ${testWith('vi')}`);
    await runNode(project.bin('vitest'), 'run', '--pool=threads', 'vi.test.js');
  });

  it('runs separate servers in parallel under node:test, and deletes their data', async () => {
    project.write(
      'parallel.ts',
      `${IMPORTS}
      import { test } from 'node:test';
      import { Redis } from 'ioredis';
      async function count() {
        await using server = await startServer({ flags: ['--log_level=error'] });
        const redis = new Redis(server.redisUrl, { retryStrategy: () => null });
        assert.equal(await redis.incr('key'), 1);
        redis.disconnect();
        await using client = connect(server.url);
        assert.equal(await client.get('key'), 1n);
        return server;
      }
      test('counts', async () => {
        for (const server of await Promise.all(Array.from({ length: 6 }, count))) {
          await assert.rejects(fetch(server.httpUrl));
          await server.stop();
        }
        await assert.rejects(startServer({ flags: ['--wrong'] }), /unknown flag '--wrong/);
        for (const wrong of [{ port: 1234 }, { flags: '--wrong' }])
          await assert.rejects(startServer(wrong as object), /takes only flags/);
      });`,
    );
    await project.compile('--skipLibCheck', 'parallel.ts');
    expect(readdirSync(await runNode('--test', 'parallel.js'))).toEqual([]);
  });

  it.each([
    ['forgets it', ''],
    ['is killed with its process group', "process.kill(0, 'SIGKILL');"],
  ])('stops and deletes its data if the parent %s', async (_, end) => {
    project.write(
      'parent.cjs',
      `require('atomicraft/testing').startServer().then(() => {
        console.log(require('node:fs').readdirSync(process.env.TMPDIR).length);
        ${end}
      });`,
    );
    const folder = await runNode(
      '--eval',
      `const { stdout } = child_process.spawnSync(process.execPath, ['parent.cjs'], { detached: true });
      assert.equal(String(stdout).trim(), '1');`,
    );
    await until(() => readdirSync(folder).length === 0, 'the data is deleted', OTHER_PROCESSES);
  });
});

describe('an ES module bundle from the command in the guide', () => {
  it.each(['atomicraft/client', 'atomicraft-client'])(
    'runs %s without node_modules',
    async (entry) => {
      const command = codeBlock('npx esbuild').replace('npx ', '');
      // The application's own createRequire and require must not collide with those of the banner.
      project.write(
        'app.js',
        `import { createRequire } from 'node:module';
        import { connect } from '${entry}';
        const require = createRequire(import.meta.url);
        const client = connect({ servers: require('node:process').argv[2], timeoutMs: 60_000 });
        console.log(String((await client.withLock('lock', () => client.add('key', 7))).value));
        await client.close();`,
      );
      await project.run('sh', '-c', command);

      await using resources = new AsyncDisposableStack();
      const cluster = resources.adopt(new ClusterProcess({ size: 1 }), (one) => one.stop());
      await cluster.start();
      const empty = resources.adopt(new Project(), (one) => {
        one.remove();
      });
      empty.write('app.mjs', readFileSync(join(project.folder, 'app.mjs'), 'utf8'));
      expect((await empty.run(process.execPath, 'app.mjs', cluster.conf)).stdout).toBe('7\n');
    },
  );
});

describe('under OpenTelemetry with the instrumentation of gRPC', () => {
  /** Prints every span that was started, as `PARENT > NAME` with its decision and its error. */
  const PROGRAM = `
    import { createRequire } from 'node:module';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { context, trace } from '@opentelemetry/api';
    import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
    import { GrpcInstrumentation } from '@opentelemetry/instrumentation-grpc';
    import { TracerProvider } from '@opentelemetry/sdk-trace';
    import { startServer } from 'atomicraft/testing';

    const spans = new Map();
    const recorder = { onStart: (span) => spans.set(span.spanContext().spanId, span), onEnd() {} };
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [recorder] }));
    new GrpcInstrumentation().enable();
    const grpc = createRequire(import.meta.url)('@grpc/grpc-js');
    const { connect } = await import(process.argv[2]);
    const server = await startServer();
    const client = connect(server.url);
    const request = (name, run) =>
      trace.getTracer('test').startActiveSpan(name, (span) => run().finally(() => span.end()));

    await Promise.all(Array.from({ length: 20 }, (_, at) => request('r' + at, () => client.add('a'))));
    await request('other', async () => {
      await client.add('a', 2n ** 63n - 1n).catch(() => {});
      await client.transaction([{ type: 'get', key: 'a' }]);
      await client.set('a', 1);
      await client.listPage();
      for (let call = 0; call < 60; call++) await client.blockAllocator('b').next();
      await client.allowance('c', { max: 10 }).take();
      for (const _ of [1, 2]) await client.throttle('d', { count: 1, periodMs: 200 }, { waitMs: 9000 });
      const options = { id: 'id', ttlMs: 1500, renew: true };
      const hold = await client.reserve([{ key: 'e', amount: 1, max: 1 }], options);
      await hold.extend(1500);
      // The client renews the reservation and the lock, and checks the leader meanwhile.
      await client.withLock('f', { ttlMs: 6000 }, () => sleep(2500));
      await client.add('a', 1, { max: 1 });
      await client.create('a', 1);
      await client.compareExchange('a', { expectedValue: 7, newValue: 8 });
      await client.transaction([{ type: 'get', key: 'b' }, { type: 'add', key: 'a', delta: 1, max: 1 }]);
      await client.reserve([{ key: 'a', amount: 1, max: 1 }], { ttlMs: 1500 });
      await client.allowance('a', { max: 1 }).take();
      for (const options of [{}, {}, { waitMs: 0 }])
        await client.throttle('g', { count: 1, periodMs: 3_600_000 }, options);
      await client.lock('h');
      await client.lock('h', { waitMs: 0 }).catch(() => {});
      await client.settle('id', 0);
      await client.close();
      const own = new grpc.Client(new URL(server.url).host, grpc.credentials.createInsecure());
      const method = '/grpc.health.v1.Health/Check';
      await new Promise((done) => own.makeUnaryRequest(method, Buffer.from, String, '', done));
    });
    await server.stop();
    for (const { name, parentSpanContext, status, attributes, ended } of spans.values()) {
      const parent = spans.get(parentSpanContext?.spanId)?.name ?? 'root';
      const error = status.code === 2 ? ': ' + attributes['error.type'] : '';
      const decision = attributes['atomicraft.decision']?.replace(/^/, ' ') ?? '';
      console.log(parent + ' > ' + name + decision + error + (ended ? '' : ' has not ended'));
    }`;
  const OTHER_CALLS = [
    'add: overflow',
    'transaction',
    'set allowed',
    'list',
    'next',
    'take allowed',
    'throttle allowed',
    'throttle allowed',
    'reserve allowed',
    'extend',
    'lock allowed',
    'settle',
    'add denied',
    'exchange denied',
    'compareExchange denied',
    'transaction denied',
    'reserve denied',
    'take denied',
    'throttle allowed',
    'throttle denied',
    'throttle denied',
    'lock allowed',
    'lock denied: lockNotGranted',
    'settle',
  ];

  beforeAll(async () => {
    project.write('traced.js', PROGRAM);
    project.write('entry.js', "export { connect } from 'atomicraft-client';");
    await project.run('esbuild', 'entry.js', '--bundle', '--platform=node', '--outfile=bundle.cjs');
  });

  it.each(['atomicraft/client', 'atomicraft-client', './bundle.cjs'])(
    '%s reports one span for each call, and nothing else',
    async (entry) => {
      const { stdout } = await project.run(process.execPath, 'traced.js', entry);
      expect(stdout.trimEnd().split('\n')).toEqual([
        ...Array.from({ length: 20 }, (_, at) => [
          `root > r${at}`,
          `r${at} > atomicraft.add allowed`,
        ]).flat(),
        'root > other',
        ...OTHER_CALLS.map((call) => `other > atomicraft.${call}`),
        // The application's own gRPC call shows that the instrumentation is active.
        'other > grpc.grpc.health.v1.Health/Check',
      ]);
    },
  );
});
