import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { UsageError } from '../../../../server/config/command-line.ts';
import { isLoopback } from '../../../../server/config/loopback.ts';
import { parseServerFlags, type ServerOptions } from '../../../../server/config/server-options.ts';
import { codeBlock } from '../../../support/documents/readme-commands.ts';

const folders: string[] = [];

afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

async function options(...argv: string[]): Promise<ServerOptions> {
  const parsed = await parseServerFlags(argv, '9.9.9');
  if (parsed.type !== 'run') throw new Error(parsed.text);
  return parsed.options;
}

async function printed(...argv: string[]): Promise<string> {
  const parsed = await parseServerFlags(argv, '9.9.9');
  if (parsed.type !== 'print') throw new Error('expected help or version');
  return parsed.text;
}

async function usageError(...argv: string[]): Promise<string> {
  try {
    await parseServerFlags(argv, '9.9.9');
  } catch (error) {
    if (error instanceof UsageError) return error.message;
    throw error;
  }
  return '';
}

function configFile(content: string | Buffer): string {
  const folder = mkdtempSync(join(tmpdir(), 'flags-'));
  folders.push(folder);
  const path = join(folder, 'server.yaml');
  writeFileSync(path, content);
  return path;
}

describe('parseServerFlags', () => {
  it("has the defaults of braft's example, except for a shorter election timeout", async () => {
    expect(await options()).toMatchObject({
      port: 8100,
      conf: new Set(),
      groups: [{ name: 'Atomic' }],
      electionTimeoutMs: 1000,
      catchUpTimeoutMs: 5000,
      snapshotInterval: 30,
      disableCli: false,
      checkTerm: true,
      logAppliedTask: false,
      allowAbsentKey: false,
      mapCapacity: 1024,
    });
  });

  it('derives the peer, the listen address and the HTTP port from the port', async () => {
    expect(await options('--port=8300')).toMatchObject({
      peer: '127.0.0.1:8300:0:0',
      listenAddress: '127.0.0.1',
      httpPort: 8400,
    });
  });

  it.each([
    ['10.0.0.1:8100', '0.0.0.0'],
    ['atomic-0.example:8100', '::'],
    ['[2001:db8::1]:8100', '::'],
    ['[::1]:8100', '::1'],
    ['localhost:8100', '127.0.0.1'],
    ['127.0.0.2:8100', '127.0.0.2'],
    ['127.example.net:8100', '::'],
  ])('listens for the peer %s on %s', async (peer, address) => {
    expect((await options(`--peer=${peer}`, '--tls_mode=off')).listenAddress).toBe(address);
  });

  it.each([
    ['-election_timeout_ms=700'],
    ['--election_timeout_ms=700'],
    ['--election-timeout-ms=700'],
    ['--election_timeout_ms', '700'],
    ['-election-timeout-ms', '700'],
  ])('accepts the form %s %s', async (...argv) => {
    expect((await options(...argv)).electionTimeoutMs).toBe(700);
  });

  it.each([
    [['--check_term=false'], false],
    [['-nocheck_term'], false],
    [['--no-check-term'], false],
    [['--no_check_term'], false],
    [['--check_term'], true],
    [['--check_term=1'], true],
    [['--nocheck_term', '--check_term'], true],
  ])('reads %j as a boolean', async (argv, value) => {
    expect((await options(...argv)).checkTerm).toBe(value);
  });

  it('keeps the data of one group in the data path and that of several in folders', async () => {
    expect((await options('--data_path=/d', '--group=A')).groups).toEqual([
      { name: 'A', dataPath: '/d' },
    ]);
    expect((await options('--data_path=/d', '--group=A', '--group=B')).groups).toEqual([
      { name: 'A', dataPath: '/d/A' },
      { name: 'B', dataPath: '/d/B' },
    ]);
  });

  it('reads a config file and gives the command line precedence', async () => {
    const path = configFile('port: 8200\nelection-timeout-ms: 300\nconf: [a:1, b:2]\n');
    const parsed = await options(`--config=${path}`, '--port=8201');
    expect(parsed.port).toBe(8201);
    expect(parsed.electionTimeoutMs).toBe(300);
    expect([...parsed.conf]).toEqual(['a:1:0:0', 'b:2:0:0']);
  });

  it.each([
    [['--tls_path=/t', '--tls_peer_names=a'], 'require'],
    [['--tls_path=/t', '--tls_peer_names=a', '--tls_mode=prefer'], 'prefer'],
    [['--peer=b:1', '--tls_mode=off'], undefined],
    [['--tls_mode=off'], undefined],
  ])('derives the TLS mode from %j', async (argv, mode) => {
    expect((await options(...argv)).tls?.mode).toBe(mode);
  });

  it.each([
    [[]],
    [['--peer=127.1.2.3:1']],
    [['--peer=[::1]:1']],
    [['--peer=localhost:1']],
    [['--listen_address=localhost']],
  ])('needs no certificates on a loopback address: %j', async (argv) => {
    const { tls, listenAddress } = await options(...argv);
    expect(tls).toBeUndefined();
    expect(isLoopback(listenAddress)).toBe(true);
  });

  it.each([
    [['--peer=10.0.0.1:1'], '10.0.0.1'],
    [['--peer=atomic-0.example:1'], 'atomic-0.example'],
    [['--peer=[2001:db8::1]:1'], '2001:db8::1'],
    [['--peer=10.0.0.1:1', '--listen_address=127.0.0.1'], '10.0.0.1'],
    [['--listen_address=0.0.0.0'], '0.0.0.0'],
    [['--listen_address=[::]', '--tls_mode=require'], '::'],
  ])('requires certificates or --tls-mode=off with %j', async (argv, host) => {
    const message = await usageError(...argv);
    expect(message).toContain(`${host} is not a loopback address`);
    expect(message).toContain('give the folder with the certificates, or --tls-mode=off');
    expect(await usageError(...argv, '--tls-mode=off')).toBe('');
  });

  it("accepts the guide's config file", async () => {
    const parsed = await options(`--config=${configFile(codeBlock('data-path: /var/lib/atomic'))}`);
    expect([[...parsed.conf].length, parsed.tls?.mode]).toEqual([3, 'require']);
  });

  it('reads tls_mode: off in a config file as a string', async () => {
    expect(
      (await options(`--config=${configFile('peer: a:1\ntls_mode: off\n')}`)).tls,
    ).toBeUndefined();
  });

  it('defaults the HTTP address to the listen address', async () => {
    expect((await options('--peer=a:1', '--tls-mode=off')).httpAddress).toBe('::');
    expect((await options('--listen-address=127.0.0.1', '--http-address=[::1]')).httpAddress).toBe(
      '::1',
    );
  });

  it('explains every flag with its default', async () => {
    const help = await printed('--help');
    expect(help).toMatch(/--election-timeout-ms <number> [^(]*\(default: +1000\)/s);
    expect(help).toMatch(/--allow-absent-key .*no effect/s);
    expect(help).toContain('Exit codes');
  });

  it('prints the version', async () => {
    expect((await printed('--version')).trim()).toBe('9.9.9');
  });

  it.each([
    [['--port=abc'], '--port: expected a whole number from 0 to 65535, got "abc"; see --help'],
    [['--port=70000'], '--port: expected a whole number from 0 to 65535, got "70000"; see --help'],
    [['--port=1e3'], '--port: expected a whole number from 0 to 65535, got "1e3"; see --help'],
    [['--check-term=maybe'], '--check-term: expected true or false, got "maybe"; see --help'],
    [['--prot=1'], "unknown flag '--prot=1' (Did you mean --port?); see --help"],
    [['--port'], '--port: needs a value, as in --flag=value; see --help'],
    [['--log-level=loud'], 'expected one of info, error, warn, debug, got "loud"'],
    [['--conf=127.0.0.1'], '"127.0.0.1" is not a peer id: expected host:port'],
    [['--conf=a:1,a:1:0'], 'the same peer is listed twice'],
    [['--peer=a:1:0:1'], 'witnesses (role 1) are not supported'],
    [['--conf=a:1:0:1'], 'witnesses are not supported'],
    [['--peer=0.0.0.0:1'], 'other members cannot connect to 0.0.0.0'],
    [['--port=0', '--conf=a:1'], 'omit --peer and --conf'],
    [['--port=0', '--peer=a:1'], 'omit --peer and --conf'],
    [['--dev', '--conf=a:1'], 'omit --dev or --conf'],
    [['--dev', '--tls-path=/tls'], 'omit --dev or --tls-path'],
    [['--dev', '--users-file=users.json'], 'omit --dev or --users-file'],
    [['--dev', '--cluster-id=production'], 'omit --dev or --cluster-id'],
    [['--initial-state=new'], 'a new group needs its voters'],
    [['--initial-state=new', '--conf=a:1'], "does not contain this server's peer id"],
    [['--group=../x'], 'must be 1 to 100 letters'],
    [['--group=A', '--group=A'], 'the same group is named twice'],
    [['--port=65500'], '--http-port: --port + 100 is above 65535'],
    [['--http-port=8100'], '--http-port: must differ from --port'],
    [['--config=/nonexistent/x.yaml'], '--config: cannot read /nonexistent/x.yaml'],
    [['extra'], 'arguments must be flags'],
    [['--tls-mode=prefer'], '--tls-path: required by the other --tls-* flags'],
    [['--tls-client-names=a'], '--tls-path: required by the other --tls-* flags'],
    [['--tls-mode=off', '--tls-path=/t'], '--tls-mode=off: conflicts with the other --tls-* flags'],
    [
      ['--tls-mode=off', '--tls-peer-names=a'],
      '--tls-mode=off: conflicts with the other --tls-* flags',
    ],
    [['--tls-path=/tls', '--tls-peer-names=,'], '--tls-peer-names: list the certificate names'],
  ])('rejects %j', async (argv, expected) => {
    expect(await usageError(...argv)).toContain(expected);
  });

  it('reports each invalid flag on its own line', async () => {
    expect((await usageError('--port=a', '--log-level=b')).split('\n')).toHaveLength(2);
  });

  it.each(['007', '1.10', '12345678901234567890', '0x1f', 'true'])(
    'keeps the cluster ID %s of a config file as it is written',
    async (id) => {
      const path = configFile(`\uFEFF# A comment\rcluster-id: ${id}\r\n`);
      expect((await options(`--config=${path}`)).clusterId).toBe(id);
    },
  );

  it('reads sequence rules as a YAML list, and keeps a prefix of digits as text', async () => {
    const path = configFile('sequences:\n  - { keyspace: default, prefix: 007, step: 1000000 }\n');
    expect((await options(`--config=${path}`)).sequences).toEqual([
      { keyspace: 'default', prefix: '007', step: 1_000_000 },
    ]);
  });

  it.each(['users-file', 'auth-secret-file', 'tls-path', 'config'])(
    'rejects an empty --%s',
    async (flag) => {
      expect(await usageError(`--${flag}=`)).toContain(`--${flag}: the value is empty`);
    },
  );

  it('rejects a path that only a shell would expand', async () => {
    const path = configFile('data-path: ~/atomic');
    expect(await usageError(`--config=${path}`)).toContain('only a shell expands');
  });

  it.each([
    ['data-path: a\ndata_path: b', '"data_path" repeats an earlier flag'],
    ['users-file: ""', 'users-file: the value is empty'],
    ['auth-secret-file: ""', 'auth-secret-file: the value is empty'],
    ['tls-path: ""', 'tls-path: the value is empty'],
    ['port: 1\n---\nport: 2', 'line 2 starts a second YAML document'],
    ['data-path: [a, b]', 'expected one value'],
    ['cluster-id: !a', 'not valid YAML'],
    ['tls-peer-names: *.example.net', 'put the value in quotes'],
    [Buffer.from('data-path: café', 'latin1'), 'save it as UTF-8'],
    [Buffer.from('\uFEFFport: 1', 'utf16le'), 'save it as UTF-8'],
    [Buffer.from('port: 1', 'utf16le'), 'save it as UTF-8'],
    ['port: [', 'not valid YAML'],
    ['- 1', 'expected lines such as'],
    ['prot: 1', 'unknown flag "prot"'],
    ['config: other.yaml', 'unknown flag "config"'],
    ['port: {a: 1}', 'expected a string, a number, true or false'],
    ['port: abc', 'port: expected a whole number'],
  ])('rejects a config file with %j', async (content, expected) => {
    const path = configFile(content);
    const message = await usageError(`--config=${path}`);
    expect(message).toContain(path);
    expect(message).toContain(expected);
  });
});

it('makes --port=0 a new group on free ports, and deletes only a folder of its own choice', async () => {
  const parsed = await parseServerFlags(['--port=0', '--resp-port=auto'], '9.9.9');
  if (parsed.type !== 'run') throw new Error('expected options');
  const { port, respPort, httpPort, peer, conf, groups, temporaryPath } = parsed.options;
  expect(new Set([0, port, respPort, httpPort]).size).toBe(4);
  expect([[...conf], temporaryPath]).toEqual([[peer], groups[0].dataPath]);
  const kept = await parseServerFlags(['--port=0', '--data-path=./data'], '9.9.9');
  expect(kept).not.toHaveProperty('options.temporaryPath');
});

it('gives --dev fixed ports on loopback', async () => {
  expect(await options('--dev', '--data-path=/nonexistent')).toMatchObject({
    port: 8300,
    respPort: 6379,
    httpPort: 8400,
    listenAddress: '127.0.0.1',
    httpAddress: '127.0.0.1',
    raftSync: true,
  });
});
