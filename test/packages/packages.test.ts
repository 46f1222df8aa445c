// Publishes the packages to a local registry, installs each alone into an empty project,
// and uses them as documented.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { delimiter, dirname, join } from 'node:path';
import { NODE_VERSION_MIN } from '../../common/process/node-version.ts';
import { packageVersion } from '../../common/process/version.ts';
import { writeTlsFolder } from '../../scripts/certificate-authority.ts';
import { leasePort, leasePorts } from '../support/network/port-lease.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { writeUsersFile } from '../support/processes/users.ts';
import { codeBlock, PAGES } from '../support/documents/readme-commands.ts';
import { FIRST_OUTPUTS, runRecipe } from '../support/documents/recipes.ts';
import { reflect } from '../support/network/reflection.ts';
import { chainOf } from '../support/network/certificate-chains.ts';
import { sourcesOf } from '../support/releases/commit-build.ts';
import { LATEST_RELEASE } from '../support/releases/releases.ts';
import { requires } from '../support/requires.ts';
import { followRaftReadme, RAFT_README } from './raft-readme.ts';
import { oldestNodeVersion, Project, run, type Output } from './project.ts';
import { Registry } from './registry.ts';
import { snippetsOf } from './snippets.ts';

const CLIENT_BYTES_MAX = 20_000_000;
const RAFT_BYTES_MAX = 25_000_000;
const ports = leasePorts();
const PROGRAMS = ['atomic-server', 'atomic', 'atomic-operator', 'kubectl-atomic'];
/** Other tests check the packages' declarations. */
const ONLY_OWN_CODE = '--skipLibCheck';
const SNIPPETS = PAGES.flatMap(snippetsOf);

const root = new Project();
const client = new Project();
const raft = new Project();
const oldNode = new Project();
/** The client needs no `zlib.crc32c`, so it allows a Node that is too old for the other packages. */
const clientNode = new Project();
const otherRuntimes = new Project();
const registry = new Registry();
let secondAttempt: Output;

async function installNodes(): Promise<void> {
  if (process.platform !== 'linux') return;
  await oldNode.installNode(oldestNodeVersion('package.json'));
  await clientNode.installNode(oldestNodeVersion('client/package.json'));
}

beforeAll(async () => {
  await Promise.all([registry.start(leasePort()), registry.pack('.'), installNodes()]);
  // The first attempt fails after one package, because the next tarball is missing.
  await assert.rejects(registry.publish(), /ENOENT.*atomicraft-client/);
  await registry.pack('client');
  await registry.pack('server/library');
  secondAttempt = await registry.publish();
  await Promise.all([
    registry.install('.', root),
    registry.install('client', client),
    registry.install('server/library', raft),
  ]);
});

afterAll(async () => {
  await registry[Symbol.asyncDispose]();
  for (const project of [root, client, raft, oldNode, clientNode, otherRuntimes]) project.remove();
});

/** Returns a module that imports every entry point. */
function importsOfRootPackage(): string {
  const { exports } = JSON.parse(readFileSync('package.json', 'utf8')) as { exports: object };
  return Object.keys(exports)
    .map((path, at) => `export * as entry${at} from '${join('atomicraft', path)}';`)
    .join('\n');
}

/** Starts a new group of three servers from the installed package for the duration of `test`. */
async function withServers(
  node: string,
  test: (cluster: ClusterProcess) => Promise<void>,
): Promise<void> {
  const cluster = new ClusterProcess({
    size: 3,
    ports,
    program: root.bin('atomic-server'),
    flags: ['--reflection'],
    env: { NODE_OPTIONS: '' },
    hosts: { addressOf: () => '127.0.0.1', commandOn: (_, [, ...args]) => [node, ...args] },
  });
  try {
    await cluster.start();
    await cluster.leader();
    await test(cluster);
  } finally {
    await cluster.stop();
  }
}

describe.each([
  { folder: '.', project: root, profile: 'esm-only' },
  { folder: 'client', project: client, profile: 'strict' },
  // Module resolution older than Node 16 cannot find the subpath `./core`.
  { folder: 'server/library', project: raft, profile: 'node16' },
])('the tarball of $folder', ({ folder, project, profile }) => {
  it('has a manifest that publint accepts', async () => {
    await project.run('publint', 'run', '--strict', registry.tarball(folder));
  });

  it('contains neither the Go nor the Python package', async () => {
    const { stdout } = await project.run('tar', '-tf', registry.tarball(folder));
    const files = stdout.split('\n');
    expect(files).toContain('package/package.json');
    // The examples of the root package only use them.
    const own = files.filter((file) => !file.startsWith('package/examples/'));
    expect(own.filter((file) => /\.(go|pyi?)$|\/(go\.mod|pyproject\.toml)$/.test(file))).toEqual(
      [],
    );
  });

  it(`has types that resolve in the profile ${profile} of attw`, async () => {
    await project.run(
      'attw',
      '--profile',
      profile,
      '--no-definitely-typed',
      registry.tarball(folder),
    );
  });
});

describe('the release workflow', () => {
  const version = packageVersion();

  it('publishes only the missing packages after a failure', () => {
    expect(secondAttempt.stdout.trim().split('\n')).toEqual([
      `atomicraft@${version} is already published`,
      `+ atomicraft-client@${version}`,
      `+ atomicraft-raft@${version}`,
    ]);
  });

  it('fails if the registry has the version with other contents', async () => {
    const tarball = registry.tarball('.');
    const original = readFileSync(tarball);
    writeFileSync(tarball, 'another build');
    try {
      await expect(registry.publish()).rejects.toThrow(`atomicraft@${version} with other contents`);
    } finally {
      writeFileSync(tarball, original);
    }
  });
});

describe('the installed packages', () => {
  it('add their programs, but no `node` that would replace the Node of npm scripts', () => {
    expect(root.bins()).toEqual(expect.arrayContaining(PROGRAMS));
    expect([...root.bins(), ...client.bins(), ...raft.bins()]).not.toContain('node');
  });

  it('have the notices of the third-party code that they contain', async () => {
    const notices = async (folder: string): Promise<string> =>
      (await root.run('tar', '-xOf', registry.tarball(folder), 'package/dist/THIRD-PARTY-NOTICES'))
        .stdout;
    expect(await notices('.')).toMatch(/^@grpc\/grpc-js [^]*Lua\.org, PUC-Rio/m);
    expect(await notices('.')).toMatch(/^@prometheus-io\/client .*Apache-2/m);
    expect(await notices('client')).toContain('Google Inc.');
  });

  it('keep the client within 20 MB', () => {
    expect(client.installedBytes()).toBeLessThanOrEqual(CLIENT_BYTES_MAX);
  });

  it('keep the Raft library within 25 MB', () => {
    expect(raft.installedBytes()).toBeLessThanOrEqual(RAFT_BYTES_MAX);
  });

  it.each(['client', 'server/library'])(
    'have the same version, Node and dependency versions in %s',
    (folder) => {
      const read = (file: string) =>
        JSON.parse(readFileSync(file, 'utf8')) as Record<string, unknown>;
      const { version, engines, dependencies } = read(`${folder}/package.json`);
      // Only the client also runs on an older Node.
      const node = folder === 'client' ? {} : { engines };
      expect(read('package.json')).toMatchObject({ version, ...node, dependencies });
    },
  );

  it('have client types for both import and require', async () => {
    const code = `
      import { connect } from 'atomicraft-client';
      import { MembershipClient, type MemberList } from 'atomicraft-client/admin';
      const admin = new MembershipClient({ group: 'Atomic', conf: '127.0.0.1:1' });
      export const members: Promise<MemberList> = admin.listPeers();
      const client = connect({ servers: '127.0.0.1:1' });
      export const value: Promise<bigint> = client.get(1n);
      // @ts-expect-error IDs are bigints.
      void client.get(1);`;
    client.write('types.mts', code);
    client.write('types.cts', code);
    await client.compile('types.mts', 'types.cts');
  });

  it('have Raft types for both import and require', async () => {
    const code = `
      import { startNode } from 'atomicraft-raft';
      export { step } from 'atomicraft-raft/core';
      // @ts-expect-error A node needs a state machine.
      void startNode({ dataPath: 'data', peer: '127.0.0.1:1' });`;
    raft.write('types.mts', code);
    raft.write('types.cts', code);
    await raft.compile('types.mts', 'types.cts');
  });

  it('have types for every entry point of the root package', async () => {
    root.write('types.mts', importsOfRootPackage());
    await root.compile('types.mts');
  });

  it('are documented by at least one snippet in each README', () => {
    expect(snippetsOf('README.md')).not.toEqual([]);
    expect(snippetsOf('client/README.md')).not.toEqual([]);
  });
});

describe.each([
  { version: 'current', node: process.execPath, nodeOfClient: process.execPath, test: requires() },
  {
    version: 'oldest',
    node: oldNode.bin('node'),
    nodeOfClient: clientNode.bin('node'),
    test: requires('linux'),
  },
])('on the $version Node', ({ node, nodeOfClient, test }) => {
  test('import and require of the client return the same classes', async () => {
    client.write(
      'both.cjs',
      `const assert = require('node:assert');
      for (const entry of ['atomicraft-client', 'atomicraft-client/admin']) {
        const required = require(entry);
        import(entry).then((imported) => {
          for (const name of Object.keys(required)) assert.equal(imported[name], required[name], name);
        });
      }
      import('atomicraft-client').then(({ AtomicError }) => {
        assert.throws(() => require('atomicraft-client').connect({ servers: 'no port' }), AtomicError);
      });`,
    );
    expect(await client.run(nodeOfClient, 'both.cjs')).toEqual({ stdout: '', stderr: '' });
  });

  test('the entry point for administration lists the members', async () => {
    client.write(
      'admin.js',
      `import { MembershipClient } from 'atomicraft-client/admin';
      const admin = new MembershipClient({ group: 'Atomic', conf: process.argv[2], timeoutMs: 60_000 });
      console.log((await admin.listPeers()).peers.length);
      await admin[Symbol.asyncDispose]();`,
    );
    await withServers(node, async ({ conf }) => {
      expect((await client.run(nodeOfClient, 'admin.js', conf)).stdout).toBe('3\n');
    });
  });

  test('import and require of the Raft library return the same values', async () => {
    raft.write(
      'both.cjs',
      `const assert = require('node:assert');
      for (const [entry, main] of [['atomicraft-raft', 'startNode'], ['atomicraft-raft/core', 'step']]) {
        const required = require(entry);
        import(entry).then((imported) => {
          for (const name of Object.keys(required)) assert.equal(imported[name], required[name], name);
          assert.equal(typeof imported[main], 'function');
        });
      }`,
    );
    expect(await raft.run(node, 'both.cjs')).toEqual({ stdout: '', stderr: '' });
  });

  test('every entry point of the root package loads', async () => {
    root.write('entries.js', importsOfRootPackage());
    await root.run(node, 'entries.js');
  });

  test('atomic completes its commands', async () => {
    const { stdout } = await root.run(node, root.bin('atomic'), 'complete', '--', 'adm');
    expect(stdout).toMatch(/^admin\t/);
  });

  for (const program of PROGRAMS) {
    test(`${program} prints its version`, async () => {
      const argument = program === 'kubectl-atomic' ? 'version' : '--version';
      const { stdout, stderr } = await root.run(node, root.bin(program), argument);
      expect({ stdout, stderr }).toEqual({
        stdout: expect.stringContaining(packageVersion()),
        stderr: '',
      });
    });
  }

  test('servers with reflection serve the atomic program and the status page', async () => {
    await withServers(node, async (cluster) => {
      const atomic = (...args: string[]) => root.run(node, root.bin('atomic'), ...args);
      const flags = [`--conf=${cluster.conf}`, '--timeout_ms=30000'];
      await atomic('add', 'page-views', '4242', ...flags);
      expect((await atomic('get', 'page-views', ...flags)).stdout).toContain('4242');

      const server = cluster.server(0);
      const services = await reflect(`127.0.0.1:${server.port}`, { listServices: '' });
      expect(JSON.stringify(services)).toContain('atomic.v1.AtomicService');
      // The clone exists on this machine, so only the text shows a dependency on it.
      expect(readFileSync(root.bin('atomic-server'), 'latin1').includes(process.cwd())).toBe(false);
      const page = (await (await cluster.http(server, '/'))?.text()) ?? '';
      const assets = page.match(/assets\/[\w.]+/g) ?? [];
      expect(assets).toContain('assets/uplot.js');
      for (const asset of assets) {
        expect([asset, (await cluster.http(server, `/${asset}`))?.status]).toEqual([asset, 200]);
      }

      await cluster.kill(server, 'SIGTERM');
      expect((await atomic('admin', 'inspect', server.dataPath)).stdout).toContain('group Atomic');
    });
  });

  test('the recipes run from a copy of the installed examples', async () => {
    // Node does not run TypeScript inside node_modules.
    const examples = join(root.folder, 'examples');
    cpSync(join(root.folder, 'node_modules/atomicraft/examples'), examples, { recursive: true });
    await withServers(node, async ({ conf }) => {
      const commandOf = (name: string) => [node, join(examples, name, 'main.ts')] as const;
      for (const [name, output] of Object.entries(FIRST_OUTPUTS)) {
        expect(await runRecipe(commandOf(name), conf)).toBe(output);
      }
    });
  });

  test("the program in the Raft library's README counts, restarts and changes its members", async () => {
    await followRaftReadme(raft, node);
  });
});

describe('on a Node that is too old,', () => {
  const test = requires('linux');
  const node = clientNode.bin('node');
  const version = oldestNodeVersion('client/package.json');
  const problem = `needs Node ${NODE_VERSION_MIN} or newer; this is Node ${version}\n`;
  /** Returns all that a failed program has printed. */
  const failureOf = (result: Promise<Output>) =>
    result.then(
      () => 'succeeded',
      (error: unknown) => String(error).replace(/.* failed:\n/, ''),
    );

  for (const program of PROGRAMS) {
    test(`${program} prints one sentence`, async () => {
      const name = program.replace('kubectl-', 'kubectl ');
      expect(await failureOf(root.run(node, root.bin(program)))).toBe(`${name} ${problem}`);
    });
  }

  test('the Raft library names the version', async () => {
    const loading = raft.run(node, '--require=atomicraft-raft', '--eval=0');
    expect(await failureOf(loading)).toContain(`atomicraft-raft ${problem}`);
  });

  test('the npm scripts print one sentence', async () => {
    const env = { PATH: [dirname(node), process.env['PATH']].join(delimiter) };
    expect(
      await failureOf(run('npm', ['start', '--silent', '--', '--help'], { cwd: '.', env })),
    ).toBe(`atomicraft: Node ${version} is too old: install Node ${NODE_VERSION_MIN} or newer\n`);
  });
});

it(`the program in the Raft library's README of ${LATEST_RELEASE.version} still works`, async () => {
  const page = join(await sourcesOf(LATEST_RELEASE.commit), RAFT_README);
  await followRaftReadme(raft, process.execPath, page);
});

describe('the client on other runtimes', () => {
  const RUNTIMES = [
    ['bun', 'run'],
    ['deno', 'run', '--no-lock', '--allow-net', '--allow-env', '--allow-read'],
  ];
  const env = { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1' };
  const runOn = ([name = '', ...flags]: readonly string[], ...args: readonly string[]) =>
    run(otherRuntimes.bin(name), [...flags, 'add.js', ...args], { cwd: client.folder, env });

  beforeAll(async () => {
    // Their scripts select the program for this platform.
    otherRuntimes.write('package.json', '{ "allowScripts": { "bun": true, "deno": true } }');
    await otherRuntimes.install('bun@1.5.0', 'deno@2.9.11');
    client.write(
      'add.js',
      `import { connect } from 'atomicraft-client';
      for (const url of process.argv.slice(2)) {
        const client = connect({ url, timeoutMs: 60_000 });
        console.log(await client.add('visits').then(({ value }) => String(value), String));
        await client.close();
      }`,
    );
  });

  it('makes a call with TLS on Bun and on Deno', async () => {
    const folder = join(client.folder, 'server-tls');
    writeTlsFolder(folder, await chainOf(['member.test'], [{}, {}, { rsaBits: 2_048 }]));
    await writeUsersFile(join(folder, 'users'), [{ name: 'shop', password: 'secret' }]);
    const cluster = new ClusterProcess({
      size: 1,
      ports,
      flags: [
        `--tls_path=${folder}`,
        '--tls_peer_names=member.test',
        `--users_file=${folder}/users`,
      ],
    });
    try {
      await cluster.start();
      const url = `atomicrafts://shop:secret@${cluster.conf}?ca=${folder}/ca.crt&serverNames=member.test`;
      for (const [at, runtime] of RUNTIMES.entries()) {
        expect(await runOn(runtime, url)).toEqual({ stdout: `${at + 1}\n`, stderr: '' });
      }
    } finally {
      await cluster.stop();
    }
  });

  it('rejects weak keys and signatures anywhere in the chain', async () => {
    const weak = { rsaBits: 1_024 };
    const chains = [
      [{}, weak],
      [{}, weak, {}],
      [weak, {}],
      [{}, { digest: 'SHA-1' }],
    ];
    using servers = new DisposableStack();
    const urls: string[] = [];
    for (const [at, links] of chains.entries()) {
      const { ca, cert, key } = await chainOf(['localhost'], links);
      client.write(`weak-${at}.crt`, ca);
      // A member does not start with such a certificate.
      const server = createSecureServer({ cert, key, ciphers: 'DEFAULT:@SECLEVEL=0' });
      servers.defer(() => void server.close());
      await once(server.listen(ports.at(at), '127.0.0.1'), 'listening');
      urls.push(`atomicrafts://localhost:${ports.at(at)}?ca=weak-${at}.crt`);
    }
    for (const runtime of RUNTIMES) {
      const lines = (await runOn(runtime, ...urls)).stdout.trim().split('\n');
      expect(lines).toEqual(urls.map(() => expect.stringMatching(/too weak|not trusted/)));
    }
  });
});

// The rest of the tests use the client on the current Node.
describe('the oldest Node, with the snippets of the documents,', () => {
  const nodeIn = (project: Project) =>
    process.platform === 'linux' ? project.bin('node') : process.execPath;
  const [node, nodeOfClient] = [nodeIn(oldNode), nodeIn(clientNode)];

  it.each([
    ['server', [{}, { rsaBits: 1_024 }]],
    ['CA', [{ rsaBits: 1_024 }, {}]],
  ])('rejects a %s with a weak key', async (_owner, links) => {
    const { ca, cert, key } = await chainOf(['localhost'], links);
    client.write('weak-ca.crt', ca);
    client.write(
      'weak.js',
      `import { createSecureServer } from 'node:http2';
      import { connect } from 'atomicraft-client';
      const options = { ...${JSON.stringify({ cert, key })}, ciphers: 'DEFAULT:@SECLEVEL=1' };
      const server = createSecureServer(options).on('stream', () => console.log('accepted'));
      server.listen(0, 'localhost', async () => {
        const servers = 'localhost:' + server.address().port;
        const client = connect({ servers, tls: { caFile: 'weak-ca.crt' }, timeoutMs: 5_000 });
        await client.get('visits').catch(({ message }) => console.log(message));
        process.exit();
      });`,
    );
    const { stdout } = await client.run(nodeOfClient, 'weak.js');
    expect(stdout).not.toContain('accepted');
    expect(stdout).toContain('too weak');
  });

  it('runs the monthly quota and the nightly job, which are parts of programs', async () => {
    client.write(
      'parts.js',
      `import { mock } from 'node:test';
      import { connect } from 'atomicraft-client';
      mock.method(Date.prototype, 'toISOString', () => '2027-01-15T02:00:00.000Z');
      const client = connect({ servers: process.argv[2], timeoutMs: 60_000 });

      ${codeBlock('function charge(')}
      console.log((await charge('acme', 600)).applied, (await charge('acme', 600)).applied);

      const writeReport = () => console.log('reported');
      async function job() { ${codeBlock('const doneKey')} }
      await Promise.all(Array.from({ length: 5 }, job));
      await client.close();`,
    );
    await withServers(node, async ({ conf }) => {
      const { stdout } = await client.run(nodeOfClient, 'parts.js', conf);
      expect(stdout).toBe('true false\nreported\n');
    });
  });

  for (const { location, packageName, extension, code, expectedLines } of SNIPPETS) {
    it(`runs the one at ${location}`, async () => {
      const project = packageName === 'atomicraft' ? root : client;
      // The documents use the ports of `npm start`, which may be running on this machine.
      const onTestPorts = code.replaceAll(/:830(\d)\b/g, (_, n) => `:${ports.at(Number(n))}`);
      project.write(`snippet.${extension}`, onTestPorts);
      if (extension === 'ts') await project.compile(ONLY_OWN_CODE, 'snippet.ts');
      await withServers(node, async () => {
        const file = extension === 'cjs' ? 'snippet.cjs' : 'snippet.js';
        const { stdout } = await project.run(project === root ? node : nodeOfClient, file);
        if (expectedLines.length > 0) expect(stdout.trimEnd().split('\n')).toEqual(expectedLines);
      });
    });
  }
});
