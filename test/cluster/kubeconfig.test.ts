// The plugin and the operator with real kubeconfig files and kubectl. It needs no running cluster.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { isolatedEnvironment } from '../../scripts/local-kubernetes/clients.ts';

const PLUGIN = resolve(import.meta.dirname, '../../operator/plugin/main.ts');
const OPERATOR = resolve(import.meta.dirname, '../../operator/main.ts');

let folder: string;
let server: Server;
/** The cluster, namespace and credentials of each patch. */
let patches: string[];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'kubeconfig-'));
  patches = [];
  server = createServer(({ method, url = '', headers }, response) => {
    const [, cluster, namespace] = /^\/(\w+)\/.*namespaces\/(\w+)/.exec(url) ?? [];
    if (method === 'PATCH') patches.push(`${cluster} ${namespace} ${headers.authorization}`);
    response.setHeader('Content-Type', 'application/json');
    response.end(JSON.stringify({ metadata: { name: 'c' }, spec: {}, items: [] }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
});

afterEach(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

function write(name: string, text: string): string {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o700 });
  return path;
}

/** Every file calls its user `admin`, as those of kubeadm and k3s do. */
function kubeconfig(name: string, user: object = { token: name }): string {
  const { port } = server.address() as AddressInfo;
  const cluster = { server: `http://127.0.0.1:${port}/${name}`, 'insecure-skip-tls-verify': true };
  const config = {
    'current-context': name,
    clusters: [{ name, cluster }],
    users: [{ name: 'admin', user }],
    contexts: [{ name, context: { cluster: name, user: 'admin', namespace: 'shop' } }],
  };
  return write(`${name}/config`, JSON.stringify(config));
}

function run(command: readonly string[], files: readonly string[], variables: object = {}) {
  const [program = '', ...args] = command;
  const { PATH } = isolatedEnvironment();
  const env = { PATH, HOME: folder, KUBECONFIG: files.join(':'), ...variables };
  return new Promise<{ code: unknown; out: string; err: string }>((done) => {
    const child = execFile(program, args, { env }, (error, out, err) => {
      done({ code: error?.code ?? 0, out, err });
    });
    child.stdin?.write('typed\n');
  });
}

const PAUSE = [process.execPath, PLUGIN, 'pause', 'c'];

it("changes the first file's cluster despite repeated names and missing files, and names it", async () => {
  const files = [join(folder, 'missing'), kubeconfig('staging'), kubeconfig('prod')];
  const { code, err } = await run(PAUSE, files);
  expect(err).toMatch(/^using context staging, namespace shop\n/);
  expect({ code, patches }).toEqual({ code: 0, patches: ['staging shop Bearer staging'] });
});

it('follows --context and --kubeconfig', async () => {
  const files = [kubeconfig('staging'), kubeconfig('prod')];
  await run([...PAUSE, '--context=prod', '-n', 'other'], files);
  await run([...PAUSE, '--kubeconfig', kubeconfig('dev')], files);
  expect(patches).toEqual(['prod other Bearer staging', 'dev shop Bearer dev']);
});

it('reads a token file, relative to the kubeconfig that defines the user', async () => {
  write('staging/token', 'rotated\n');
  const files = [write('empty', ''), kubeconfig('staging', { token: 'old', tokenFile: 'token' })];
  await run(PAUSE, files);
  expect(patches).toEqual(['staging shop Bearer rotated']);
});

it('lets a credential plugin prompt on the terminal, once', async () => {
  write(
    'staging/login',
    `#!/bin/sh\necho "$KUBERNETES_EXEC_INFO" >>"$HOME/calls"; echo "$1:" >&2; read code
     echo "{\\"status\\": {\\"token\\": \\"$PREFIX$code\\"}}"`,
  );
  const exec = {
    apiVersion: 'client.authentication.k8s.io/v1',
    command: './login',
    args: ['Your code'],
    env: [{ name: 'PREFIX', value: 'was-' }],
    interactiveMode: 'Always',
    provideClusterInfo: true,
  };
  const files = [kubeconfig('staging', { exec })];
  const { out } = await run(['script', '-qec', PAUSE.join(' '), '/dev/null'], files);
  expect(out).toContain('Your code:');
  expect(patches).toEqual(['staging shop Bearer was-typed']);
  expect(JSON.parse(readFileSync(join(folder, 'calls'), 'utf8'))).toMatchObject({
    apiVersion: exec.apiVersion,
    spec: { interactive: true, cluster: { server: expect.stringMatching(/staging$/) } },
  });
  expect((await run(PAUSE, files)).err).toContain('needs a terminal');
});

it.each([
  ['an unknown context', ['--context=typo'], {}, /typo.*get-contexts/],
  ['a missing kubectl', [], { PATH: '/nowhere' }, /put kubectl on your PATH/],
])('reports %s and changes nothing', async (_, flags, variables, message) => {
  const { code, err } = await run([...PAUSE, ...flags], [kubeconfig('staging')], variables);
  expect(err).toMatch(message);
  expect({ code, patches }).toEqual({ code: 1, patches: [] });
});

it('keeps the operator from choosing among several files', async () => {
  const files = [kubeconfig('staging'), kubeconfig('prod')];
  const { code, out } = await run([process.execPath, OPERATOR, '--image=atomicraft:1'], files);
  expect(out).toContain('KUBECONFIG names 2 files');
  expect(code).toBe(1);
});
