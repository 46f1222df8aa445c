import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execPath } from 'node:process';
import { writeImageFiles } from '../../../scripts/image-files.ts';
import { packageVersion } from '../../../common/process/version.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { HealthClient } from '../../support/network/health-client.ts';
import { reflect } from '../../support/network/reflection.ts';

const ports = leasePorts();

// Outside the project, so that the programs cannot find its node_modules.
const root = mkdtempSync(join(tmpdir(), 'atomicraft-image-files-'));

beforeAll(() => writeImageFiles(root));

afterAll(() => {
  rmSync(root, { recursive: true, force: true });
});

function runEntryPoint(...args: readonly string[]) {
  const entryPoint = join(root, 'app/deploy/entrypoint.mjs');
  const { stdout, stderr } = spawnSync(execPath, [entryPoint, ...args], { encoding: 'utf8' });
  return { stdout, stderr };
}

describe("the image's files", () => {
  it.each(['server', 'client', 'operator'])('run the %s without warnings', (name) => {
    expect(runEntryPoint(name, '--version')).toEqual({
      stdout: `${packageVersion()}\n`,
      stderr: '',
    });
  });

  it('complete the commands of the client', () => {
    expect(runEntryPoint('client', 'completion', 'zsh').stdout).toContain('#compdef atomic');
    expect(runEntryPoint('client', 'complete', '--', 'adm').stdout).toMatch(/^admin\t/);
  });

  it('are readable by every user, and include no node_modules', () => {
    const names = ['.', ...readdirSync(root, { recursive: true, encoding: 'utf8' })];
    expect(names.filter((name) => (statSync(join(root, name)).mode & 0o004) === 0)).toEqual([]);
    expect(names.filter((name) => name.includes('node_modules'))).toEqual([]);
  });

  it('include a licence text for each bundled package', () => {
    const text = readFileSync(join(root, 'app/THIRD-PARTY-NOTICES'), 'utf8');
    const notices = text.split(/^-{80}\n(?=.*, licence: )/m).slice(1);
    expect(notices.map((notice) => notice.split(' ')[0])).toEqual(
      expect.arrayContaining(['@grpc/grpc-js', '@kubernetes/client-node', 'protobufjs', 'uplot']),
    );
    expect(notices.filter((notice) => !notice.trim().includes('\n'))).toEqual([]);
  });

  it.each([
    [
      'compiled to WebAssembly',
      ['Lua.org, PUC-Rio', 'Emscripten authors', 'Rich Felker', 'Fedor Indutny'],
    ],
    ['licensed in a subfolder', ['lib/web/fetch/LICENSE:', 'google/LICENSE:']],
    ['credited only in a comment', ['Georges Menie', 'The Closure Library Authors']],
    ['bundled by a dependency', ['\ncolor-convert ']],
    ['generated from protocol files', ['protobuf (embedded)', '2015 The gRPC Authors']],
  ])('include the notices of code that is %s', (_kind, notices) => {
    const text = readFileSync(join(root, 'app/THIRD-PARTY-NOTICES'), 'utf8');
    expect(notices.filter((notice) => !text.includes(notice))).toEqual([]);
  });
});

describe("a server that runs from the image's files", () => {
  const cluster = new ClusterProcess({
    size: 1,
    ports,
    program: join(root, 'app/dist/atomic-server/main.cjs'),
    flags: ['--reflection'],
  });

  beforeAll(() => cluster.start());
  afterAll(() => cluster.stop());

  it('serves counters to the client', () => {
    const flags = [`--conf=${cluster.conf}`, '--timeout-ms=60000'];
    runEntryPoint('client', 'exchange', '7', '42', ...flags);
    expect(runEntryPoint('client', 'get', '7', ...flags)).toEqual({ stdout: '42\n', stderr: '' });
  });

  it.each(['/', '/assets/status.js', '/assets/uplot.js', '/assets/uplot.css'])(
    'serves %s',
    async (path) => {
      expect((await cluster.http(cluster.server(0), path))?.status).toBe(200);
    },
  );

  it('serves gRPC health and reflection', async () => {
    const address = `127.0.0.1:${String(ports.first)}`;
    using health = new HealthClient(address);
    await cluster.until(
      'the server is healthy',
      async () => (await health.check('')) === 'SERVING',
    );
    expect(JSON.stringify(await reflect(address, { listServices: '' }))).toContain('atomic.v1.');
  });
});
