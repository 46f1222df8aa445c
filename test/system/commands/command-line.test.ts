import { execFile, spawn } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { BackupResponse } from '../../../proto/gen/atomic/v1/atomic.ts';
import { checksumText, crc32c } from '../../../common/files/crc32c.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { FakeAtomicServer } from '../../support/client/fake-atomic-server.ts';
import { programFile } from '../../support/processes/programs.ts';
import { checkHistoryFile } from '../../support/linearizability/history-json.ts';

const MAIN = programFile('server/cli/main.ts');
const PORT = leasePort();
const NEW_PEER_PORT = leasePort();
const CLOSED_PORT = leasePort();
const CONF = `--conf=127.0.0.1:${PORT}`;
/** An address on which no server listens. */
const UNREACHABLE_CONF = `--conf=127.0.0.1:${CLOSED_PORT}`;
/** The first call of a load includes the connection, which is slow on a busy machine. */
const PATIENT = '--timeout_ms=60000';

type Exit = { readonly code: number; readonly stdout: string; readonly stderr: string };

let server: FakeAtomicServer;
let folder: string;

beforeAll(async () => {
  server = await FakeAtomicServer.start({ port: PORT });
  folder = await mkdtemp(join(tmpdir(), 'client-command-line-'));
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

beforeEach(() => {
  server.script = () => ({ type: 'apply' });
});

afterEach(() => {
  server.state.values.clear();
  server.origin = {};
  server.adminReplies.clear();
  server.adminCalls.length = 0;
});

function atomic(...args: string[]): Promise<Exit> {
  return atomicIn({}, ...args);
}

function atomicIn(more: Readonly<Record<string, string>>, ...args: string[]): Promise<Exit> {
  return start(more, args).exit;
}

/** Interrupts a load after a number of batches, which no `--duration` guarantees on a busy machine. */
function atomicUntil(batches: number, ...args: string[]): Promise<Exit> {
  const { child, exit } = start({}, [...args, '--duration=0', PATIENT]);
  const { script } = server;
  let left = batches;
  server.script = (batch) => {
    if (--left === 0) child.kill('SIGINT');
    return script(batch);
  };
  return exit;
}

function start(more: Readonly<Record<string, string>>, args: readonly string[]) {
  const { promise: exit, resolve } = Promise.withResolvers<Exit>();
  const env = { ...process.env, ...more };
  const child = execFile(process.execPath, [MAIN, ...args], { env }, (error, stdout, stderr) => {
    const code = error === null ? 0 : Number(error.code);
    resolve({ code, stdout: stdout.trim(), stderr: stderr.trim() });
  });
  return { child, exit };
}

describe('get, exchange and cas', () => {
  it('print their results as text and as JSON', async () => {
    server.state.values.set(-7n, 2n ** 62n);
    expect(await atomic('get', '-7', CONF)).toEqual({
      code: 0,
      stdout: `${2n ** 62n}`,
      stderr: '',
    });
    const exchanged = await atomic('exchange', '-7', '-5', CONF, '--json');
    expect(JSON.parse(exchanged.stdout)).toEqual({
      id: '-7',
      applied: true,
      existed: true,
      oldValue: `${2n ** 62n}`,
      newValue: '-5',
    });
    expect(await atomic('cas', '-7', '-5', '6', CONF)).toMatchObject({ code: 0, stdout: '-5' });
    expect(server.state.values.get(-7n)).toBe(6n);
  });

  it('exit with 5 on a compare-exchange mismatch', async () => {
    server.state.values.set(1n, 9n);
    const exit = await atomic('cas', '1', '4', '5', CONF, '--json');
    expect(exit.code).toBe(5);
    expect(JSON.parse(exit.stdout)).toEqual({
      id: '1',
      exchanged: false,
      oldValue: '9',
      newValue: '9',
    });
    expect(exit.stderr).toContain('nothing was changed');
  });

  it('reject servers whose lineage differs from --lineage, which overrides ATOMIC_LINEAGE', async () => {
    server.origin = { lineage: 'a1' };
    const environment = { ATOMIC_LINEAGE: 'b2' };
    const rejected = await atomicIn(environment, 'exchange', '1', '5', CONF);
    expect(rejected).toMatchObject({ code: 3, stdout: '' });
    expect(rejected.stderr).toContain('expected lineage b2');
    const served = await atomicIn(environment, 'exchange', '1', '5', CONF, '--lineage=a1');
    expect(served).toEqual({ code: 0, stdout: '0', stderr: '' });
  });

  it('exit with 4 when the outcome is unknown, and with 3 when the call had no effect', async () => {
    server.script = () => ({ type: 'applyThenBreak' });
    const unknown = await atomic('exchange', '1', '5', CONF, '--exactly_once=false');
    expect(unknown.code).toBe(4);
    expect(unknown.stderr).toContain('may have taken effect');
    expect((await atomic('exchange', '1', '5', UNREACHABLE_CONF, '--timeout_ms=100')).code).toBe(3);
  });

  it('retry safely by default', async () => {
    let breaks = 1;
    server.script = () => ({ type: breaks-- > 0 ? 'applyThenBreak' : 'apply' });
    expect(await atomic('exchange', '1', '5', CONF)).toMatchObject({
      code: 0,
      stdout: '0',
    });
  });
});

describe('invalid input', () => {
  it.each([
    [['get'], 2, "missing required argument 'key'"],
    [['get', ''], 2, "argument 'key': it is empty; use 1 to 512 bytes"],
    [['get', 'é'.repeat(257)], 2, 'has 514 bytes, but the limit is 512'],
    [['add', 'a', '1.5'], 2, "argument 'delta': expected a whole number"],
    [['add', 'a', '--min=2', '--max=1'], 2, '--min: 2 is greater than --max (1)'],
    [['add', 'a', '--ttl=60'], 2, 'with the units ms, s, m, h or d'],
    [['add', 'a', '--ttl=0s'], 2, 'from 1ms to 100 years'],
    [['add', 'a', '--request-id='], 2, 'expected 1 to 64 bytes'],
    [['expire', 'a', '1.5h'], 2, "argument 'ttl'"],
    [['transaction', 'add', 'a'], 2, 'quote each operation as one argument'],
    [['transaction', 'add a', 'list'], 2, 'operation "list": it must start with one of add'],
    [['exchange', '1', '-9223372036854775809'], 2, 'outside int64'],
    [['get', '1', '--conf=nonsense'], 2, '"nonsense" is not a peer id'],
    [['get', '1', '--conf='], 2, 'the list of servers is empty'],
    [['get', '1', '--timeout_ms=0'], 2, 'whole number from 1'],
    [['get', '1', '--what=1'], 2, "unknown option '--what'"],
    [['set', 'a', 'hello'], 2, 'to store text, use redis-cli SET'],
    [['transaction', 'set a 1'], 2, 'use exchange to store a value'],
    [['decr', 'a', '-9223372036854775808'], 2, 'expected at least -9223372036854775807'],
    [['del', 'a', 'b'], 2, 'too many arguments'],
    [['completion', 'csh'], 2, 'Allowed choices are bash, zsh, fish'],
    [['frobnicate'], 2, "unknown command 'frobnicate'"],
    [[], 2, 'missing command'],
    [['count', '--thread_num=0'], 2, 'whole number from 1'],
    [['bench', '--mix=put'], 2, 'expected get, exchange, cas'],
    [['admin', 'frobnicate'], 2, "unknown command 'frobnicate'"],
    [['admin', 'add_peer', '--group=G', '--conf=127.0.0.1:1'], 255, 'add_peer requires --peer'],
    [['admin', 'change_peers', '--group=G', CONF], 255, 'change_peers requires --new-peers'],
    [['admin', 'snapshot', '--group=G', '--peer=x'], 255, 'atomic: peer: "x" is not'],
    [['admin', 'get_status', '--peer=x'], 2, 'atomic: peer: "x" is not'],
    [['admin', 'list_peers', UNREACHABLE_CONF, '--max-retry=0'], 3, 'atomic: no member'],
    [['admin', 'list_peers', '--conf=nonsense'], 2, 'is not a peer id'],
    [['admin', 'transfer-leader', '--frobnicate'], 255, 'unknown option'],
    [['admin', '--group=x', 'add_peer'], 255, 'unknown option'],
    [['admin', '--group', 'x', 'add-peer'], 255, 'unknown option'],
    [['admin', '--group=x', 'list_peers'], 2, 'unknown option'],
    [['admin', 'bootstrap', '--cluster-id=c', '--new-peers=bad::x'], 2, '--new-peers: '],
    [['admin', 'bootstrap', '--cluster-id=c', '--new-peers='], 2, 'the list of peers is empty'],
    [['admin', 'inspect', 'missing'], 1, 'atomic: there is no folder'],
    [['admin', 'restore', '--from=x', '--data-path=y'], 2, 'use --restore-id=20'],
    [['admin', 'backup', CONF], 2, 'atomic: give --to'],
    [['admin', 'reset_peers', '--new-peers=a:1'], 255, 'reset_peer requires --peer'],
    [['admin', 'remove_peer', '--peer=a:1'], 255, 'remove_peer can lose data'],
    [['admin', 'change_peers', '--new-peers=a:1'], 255, 'change_peers can lose data'],
    [['admin', 'delete_keyspace', '--keyspace=a', '--yes'], 2, 'can lose data'],
    [['admin', 'delete_sequence', '--keyspace=a', '--key=a', '--yes'], 2, 'can lose data'],
    [['admin', 'set_sequence', '--keyspace=a', '--key=a', '--value=1'], 2, 'can lose data'],
    [['admin', 'grant_range', '--keyspace=a', '--prefix=a', '--to=1'], 2, 'can lose data'],
    [['admin', 'close_sequences', '--conf='], 2, 'can lose data'],
    [['test', '--atomic_op=put'], 255, 'Allowed choices are get, set, cas'],
    [['test', '--conf=nonsense'], 255, 'is not a peer id'],
  ])('%j exits with %i and a one-line error', async (args, code, message) => {
    const exit = await atomic(...args);
    expect(exit).toMatchObject({ code, stdout: '' });
    expect(exit.stderr).toContain(message);
    expect(exit.stderr.split('\n')).toHaveLength(1);
  });

  it('--help lists the exit codes and exits with 0', async () => {
    const [whole, one] = await Promise.all([atomic('--help'), atomic('get', '--help')]);
    expect(whole).toMatchObject({ code: 0, stderr: '' });
    expect(whole.stdout).toContain('110  timed out');
    expect(one.stdout).toContain('Exit codes:');
  });

  it("--help shows the peers that an administrator's command needs", async () => {
    const { stdout } = await atomic('admin', 'snapshot', '--help');
    expect(stdout).toContain('the target member (required)');
    expect(stdout).not.toContain('--new-peers');
  });
});

describe('test', () => {
  it.each([
    ['get', ['--atomic_op=get', '--atomic_id=3'], 0, '7'],
    ['set', ['--atomic_op=set', '--atomic_id=3', '--atomic_val=8'], 0, ''],
    [
      'a matching cas',
      ['--atomic_op=cas', '--atomic_id=3', '--atomic_val=7', '--atomic_new_val=9'],
      0,
      '',
    ],
    [
      'a mismatching cas',
      ['--atomic_op=cas', '--atomic_id=3', '--atomic_val=1', '--atomic_new_val=9'],
      5,
      '',
    ],
  ])('%s', async (_, args, code, stdout) => {
    server.state.values.set(3n, 7n);
    expect(await atomic('test', CONF, ...args)).toMatchObject({ code, stdout });
  });

  it('exits with 110 after a timeout', async () => {
    server.script = () => ({ type: 'silence' });
    const args = ['--atomic_op=set', '--atomic_val=1', '--timeout_ms=150'];
    expect((await atomic('test', CONF, ...args)).code).toBe(110);
  });
});

describe('count', () => {
  it('counts for --duration and ends with a summary', async () => {
    server.state.values.set(1n, 500n).set('atomic-count:2', 40n);
    const exit = await atomic('count', CONF, '--thread_num=2', '--duration=3', '--json', PATIENT);
    expect(exit).toMatchObject({ code: 0, stderr: '' });
    const lines = exit.stdout.split('\n').map((line): unknown => JSON.parse(line));
    const summary = lines.at(-1);
    const successes =
      (server.state.values.get('atomic-count:1') ?? 0n) +
      (server.state.values.get('atomic-count:2') ?? 0n) -
      40n;
    expect(server.state.values.get(1n)).toBe(500n);
    expect(lines[0]).toMatchObject({ type: 'second' });
    expect(summary).toMatchObject({ type: 'summary', successes: Number(successes), adopted: 1 });
    expect(successes).toBeGreaterThan(0n);
  });

  it('names the leader in its reports once it has connected', async () => {
    const { child, exit } = start({}, ['count', CONF, '--duration=60', '--json', PATIENT]);
    child.stdout?.on('data', (chunk: string) => {
      if (!child.killed && chunk.includes(server.peerId)) child.kill('SIGINT');
    });
    const lines = (await exit).stdout.split('\n').map((line): unknown => JSON.parse(line));
    expect(lines).toContainEqual(
      expect.objectContaining({ type: 'second', leader: server.peerId }),
    );
  });

  it('prints one line per second, and a summary when interrupted', async () => {
    const child = spawn(process.execPath, [MAIN, 'count', CONF, PATIENT]);
    let stdout = '';
    const code = await new Promise((resolve) => {
      child.stdout.on('data', (chunk: Buffer) => {
        stdout += chunk.toString();
        if (!child.killed && stdout.includes('\n')) child.kill('SIGINT');
      });
      child.on('close', resolve);
    });
    expect(code).toBe(0);
    expect(stdout).toMatch(
      new RegExp(
        String.raw`^Sending Request to Atomic \(127\.0\.0\.1:${PORT}\) at qps=\d+ latency=\d+ p50=\d+ p90=\d+ p99=\d+ max=\d+ us\n`,
      ),
    );
    expect(stdout).toMatch(/Counter client is going to quit: successes=\d+ unknown=0 failures=0/);
  });

  it('prints each response with --log_each_request', async () => {
    const exit = await atomicUntil(1, 'count', CONF, '--log_each_request');
    expect(exit.stdout).toMatch(
      new RegExp(
        String.raw`^Received response from 127\.0\.0\.1:${PORT}:0:0 old_value=0 new_value=1 latency=\d+\nCounter client`,
      ),
    );
  });

  it('continues after a successful write whose response was lost', async () => {
    let batches = 0;
    server.script = () => ({ type: ++batches % 20 === 0 ? 'applyThenUnknown' : 'apply' });
    const exit = await atomicUntil(30, 'count', CONF, '--json');
    const summary: unknown = JSON.parse(exit.stdout.split('\n').at(-1) ?? '');
    expect(exit.code).toBe(0);
    expect(summary).toMatchObject({ broken: null });
    expect(summary).not.toMatchObject({ adopted: 0 });
  });

  it('exits with 255 when an acknowledged write was lost', async () => {
    let batches = 0;
    server.script = () => {
      if (++batches === 50) server.state.values.set('atomic-count:1', 3n);
      return { type: 'apply' };
    };
    const exit = await atomicUntil(100, 'count', CONF);
    expect(exit.code).toBe(255);
    expect(exit.stderr).toContain('counter atomic-count:1 holds 3, but must hold 49');
  });
});

describe('bench', () => {
  it('measures a load and records its history', async () => {
    const file = join(folder, 'history.json');
    const args = ['-n', '8', '--keys=2', '--warm_up=0', '--mix=cas=2,get,exchange'];
    const exit = await atomicUntil(100, 'bench', CONF, ...args, '--json', `--history=${file}`);
    expect(exit).toMatchObject({ code: 0, stderr: '' });
    const report: unknown = JSON.parse(exit.stdout);
    expect(report).toMatchObject({ inFlight: 8, failures: 0 });
    expect(checkHistoryFile(file)).toMatchObject({ ok: true, registers: 2 });
    expect(JSON.parse(await readFile(file, 'utf8'))).toMatchObject({ version: 1 });
  });

  it('ends by itself after its warm-up and its duration', async () => {
    const flags = ['--warm_up=0.2', '--duration=0.5', PATIENT, '--json'];
    const { stdout } = await atomic('bench', CONF, ...flags);
    expect(JSON.parse(stdout)).toMatchObject({ seconds: expect.any(Number), failures: 0 });
  });

  it('records a history that shows lost writes', async () => {
    let batches = 0;
    server.script = () => {
      if (++batches % 30 === 0) server.state.values.clear();
      return { type: 'apply' };
    };
    const file = join(folder, 'lost-writes.json');
    await atomicUntil(100, 'bench', CONF, '-n=2', '--keys=1', `--history=${file}`);
    expect(checkHistoryFile(file).violations).not.toEqual([]);
  });
});

describe('status', () => {
  it('shows all members, including those that only the leader lists', async () => {
    server.peers = () => [server.peerId, `127.0.0.1:${CLOSED_PORT}:0:0`];
    const exit = await atomic('status', CONF);
    server.peers = () => [server.peerId];
    expect(exit.code).toBe(0);
    const [head, first, second] = exit.stdout.split('\n');
    expect(head).toMatch(/^PEER +STATE +TERM +LEADER/);
    expect(first).toMatch(new RegExp(String.raw`^127\.0\.0\.1:${PORT} +LEADER +3 `));
    expect(second).toMatch(new RegExp(String.raw`^127\.0\.0\.1:${CLOSED_PORT} +UNREACHABLE`));
  });

  it('lists problems and the voters that do not count', async () => {
    const { peerId } = server;
    const problems = [
      { kind: 'SyncStalled', message: 'check the disk', active: true },
      { kind: 'LogRegressed', peer: 'b:1:0:0', message: 'an older copy', active: false },
    ];
    const peers = [peerId];
    const status = { peerId, state: 'LEADER', peers, unavailableVoters: peers, problems };
    server.adminReplies.set('getStatus', () => ({
      response: GetStatusResponse.fromPartial(status),
    }));
    const exit = await atomic('status', CONF);
    server.adminReplies.delete('getStatus');
    expect(exit.stdout.split('\n').slice(3)).toEqual([
      expect.stringMatching(
        /^Degraded: .*does not count in the fault tolerance; SyncStalled on [\d.:]+$/,
      ),
      expect.stringContaining(
        `${server.address}: does not count in the fault tolerance: it is behind`,
      ),
      `${server.address}: SyncStalled: check the disk`,
      'b:1: LogRegressed (resolved): an older copy',
    ]);
  });

  it.each([
    [{ lineage: 'other', incarnation: 'old' }, "its lineage other differs from the leader's, root"],
    [{ lineage: '', incarnation: 'new' }, 'its disk new is not the disk old'],
  ])('says why a voter with %j is unavailable', async (disk, cause) => {
    const other = `localhost:${PORT}:0:0`;
    const statuses = [
      {
        peerId: server.peerId,
        state: 'LEADER',
        lineage: 'root',
        unavailableVoters: [other],
        followers: [{ peerId: other, incarnation: 'old' }],
      },
      { peerId: other, state: 'FOLLOWER', ...disk },
    ];
    let calls = 0;
    server.adminReplies.set('getStatus', () => ({
      response: GetStatusResponse.fromPartial(statuses[calls++ % 2] ?? {}),
    }));
    const exit = await atomic('status', `${CONF},127.0.0.1:${PORT}:1`);
    server.adminReplies.delete('getStatus');
    expect(exit.stdout).toContain(cause);
  });

  it('does not take a group for new if only an empty server responds', async () => {
    server.adminReplies.set('getStatus', () => ({
      response: GetStatusResponse.fromPartial({ peerId: server.peerId, state: 'FOLLOWER' }),
    }));
    const alone = await atomic('status', CONF);
    const inOutage = await atomic('status', `${CONF},127.0.0.1:${CLOSED_PORT}`);
    server.adminReplies.delete('getStatus');
    expect(alone.stdout).toMatch(/^Waiting to be added: /m);
    expect(inOutage.stdout).toMatch(/^Unknown: /m);
  });

  it('exits with 3 when there is no leader', async () => {
    expect((await atomic('status', UNREACHABLE_CONF)).code).toBe(3);
  });
});

describe('admin', () => {
  const PEER = `127.0.0.1:${NEW_PEER_PORT}:0:0`;

  it.each([
    ['add_peer', [`--peer=127.0.0.1:${NEW_PEER_PORT}`], { peerId: PEER }],
    ['remove-peer', ['--peer=a:1'], { peerId: 'a:1:0:0' }],
    [
      'change_peers',
      ['--new_peers', `${PEER},127.0.0.1:${PORT}`],
      { newPeers: [PEER, `127.0.0.1:${PORT}:0:0`] },
    ],
  ])('%s prints the change', async (command, args, request) => {
    const change = { oldPeers: ['a:1:0:0'], newPeers: ['a:1:0:0', 'b:1:0:0'] };
    for (const method of ['addPeer', 'removePeer', 'changePeers']) {
      server.adminReplies.set(method, () => ({ response: change }));
    }
    const exit = await atomic('admin', command, '--group=G', CONF, ...args);
    expect(exit.stdout).toBe(
      "Configuration of replication group `G' changed from a:1:0:0 to a:1:0:0,b:1:0:0",
    );
    expect(exit.code).toBe(0);
    expect(server.adminCalls[0]?.request).toMatchObject({
      groupId: 'G',
      leaderId: server.peerId,
      ...request,
    });
    expect(exit.stderr).toBe('');
  });

  it('add_peer warns if the peer was a voter already', async () => {
    const response = { oldPeers: [PEER], newPeers: [PEER] };
    server.adminReplies.set('addPeer', () => ({ response }));
    server.adminReplies.set('getStatus', () => ({ response: GetStatusResponse.fromPartial({}) }));
    const exit = await atomic('admin', 'add_peer', '--group=G', CONF, `--peer=${PEER}`);
    server.adminReplies.delete('addPeer');
    server.adminReplies.delete('getStatus');
    expect(exit).toMatchObject({ code: 0, stderr: expect.stringContaining('already a voter') });
  });

  it('reset_peer sends the new voters, and prints them', async () => {
    const peer = `127.0.0.1:${PORT}`;
    const exit = await atomic(
      'admin',
      'reset_peer',
      '--group=G',
      `--peer=${peer}`,
      `--new_peers=${peer}`,
    );
    expect(exit).toEqual({ code: 0, stdout: expect.stringContaining(peer), stderr: '' });
    expect(server.adminCalls.map(({ request }) => request)).toContainEqual(
      expect.objectContaining({ groupId: 'G', newPeers: [`${peer}:0:0`] }),
    );
  });

  it('reset_peer warns if the new voters exclude the member', async () => {
    const peer = `--peer=127.0.0.1:${PORT}`;
    const exit = await atomic('admin', 'reset_peer', '--group=G', peer, `--new_peers=${PEER}`);
    expect(exit).toMatchObject({ code: 0, stderr: expect.stringContaining('cannot be elected') });
  });

  it('reset_peer tells a script that the member has a leader', async () => {
    server.adminReplies.set('getStatus', () => ({
      response: GetStatusResponse.fromPartial({ peerId: server.peerId, leaderId: PEER }),
    }));
    const peer = `--peer=127.0.0.1:${PORT}`;
    const exit = await atomic('admin', 'reset_peer', '--group=G', peer, `--new_peers=${PEER}`);
    server.adminReplies.delete('getStatus');
    expect(exit).toMatchObject({ code: 0, stderr: expect.stringContaining('change_peers may') });
  });

  it('join_fresh says where to find the incarnation', async () => {
    const exit = await atomic('admin', 'join_fresh', '--group=G', `--peer=${PEER}`);
    expect(exit).toMatchObject({ code: 2, stderr: expect.stringContaining('get_replica') });
  });

  it('change_peers warns if the voters stay the same', async () => {
    const response = { oldPeers: [PEER], newPeers: [PEER] };
    server.adminReplies.set('changePeers', () => ({ response }));
    const exit = await atomic('admin', 'change_peers', '--group=G', CONF, `--new_peers=${PEER}`);
    expect(exit).toMatchObject({ code: 0, stderr: expect.stringContaining('did not change') });
  });

  it.each([
    ['transfer_leader', [`--peer=127.0.0.1:${PORT}`, CONF], { peerId: `127.0.0.1:${PORT}:0:0` }],
    ['snapshot', [`--peer=127.0.0.1:${PORT}`], {}],
    ['add_learner', [`--peer=127.0.0.1:${NEW_PEER_PORT}`, CONF], { peerId: PEER }],
    ['promote_learner', [`--peer=127.0.0.1:${NEW_PEER_PORT}`, CONF], { peerId: PEER }],
    ['vote', [`--peer=127.0.0.1:${PORT}`], {}],
    ['readonly', [`--peer=127.0.0.1:${PORT}`, '--mode=on'], { readonly: true }],
  ])('%s prints nothing on success', async (command, args, request) => {
    const exit = await atomic('admin', command, '--group=G', ...args);
    expect(exit).toEqual({ code: 0, stdout: '', stderr: '' });
    expect(server.adminCalls[0]?.request).toMatchObject({ groupId: 'G', ...request });
  });

  it.each([PEER, '0.0.0.0:0'])('transfer_leader to %s fails if the leader stays', async (peer) => {
    const exit = await atomic('admin', 'transfer_leader', '--group=G', CONF, `--peer=${peer}`);
    expect(exit).toMatchObject({ code: 255, stderr: expect.stringContaining('did not complete') });
  });

  it('add_peer says what to check if the peer does not catch up', async () => {
    const error = { code: 'ECATCHUP', number: 10_003, message: `Peer ${PEER} failed to catch up` };
    server.adminReplies.set('addPeer', () => ({ error }));
    const exit = await atomic('admin', 'add_peer', '--group=G', CONF, `--peer=${PEER}`);
    expect(exit).toMatchObject({ code: 255, stderr: expect.stringContaining('disk is empty') });
  });

  it('remove_peer fails for a learner, which remove_learner removes', async () => {
    const response = {
      peers: [server.peerId],
      outgoingPeers: [],
      learners: [PEER],
      configurationIndex: 1,
      leaderId: server.peerId,
    };
    server.adminReplies.set('listPeers', () => ({ response }));
    const exit = await atomic('admin', 'remove_peer', '--group=G', CONF, `--peer=${PEER}`);
    expect(exit).toMatchObject({ code: 255, stderr: expect.stringContaining('remove_learner') });
    const removed = await atomic('admin', 'remove_learner', '--group=G', CONF, `--peer=${PEER}`);
    expect(removed).toEqual({ code: 0, stdout: '', stderr: '' });
    const call = server.adminCalls.find(({ method }) => method === 'removeLearner');
    expect(call?.request).toMatchObject({ groupId: 'G', peerId: PEER });
  });

  it('get_leader, list_peers and get_status print their results', async () => {
    const group = ['--group=G', CONF];
    expect((await atomic('admin', 'get_leader', ...group)).stdout).toBe(server.address);
    expect((await atomic('admin', 'list_peers', ...group)).stdout).toBe(server.address);
    const status = await atomic(
      'admin',
      'get_status',
      ...group,
      `--peer=127.0.0.1:${PORT}`,
      '--json',
    );
    expect(JSON.parse(status.stdout)).toMatchObject({ state: 'LEADER', term: 3 });
  });

  it('exits with 255 and the cause when the server rejects the call', async () => {
    server.adminReplies.set('addPeer', () => ({
      error: { code: 'EBUSY', number: 16, message: 'another change is in progress' },
    }));
    const exit = await atomic(
      'admin',
      'add_peer',
      '--group=G',
      CONF,
      `--peer=127.0.0.1:${NEW_PEER_PORT}`,
    );
    expect(exit.code).toBe(255);
    expect(exit.stderr).toBe('atomic: another change is in progress');
    expect(server.adminCalls).toHaveLength(1);
  });

  it.each([
    ['list_peers', 'listPeers', 3],
    ['add_learner', 'addLearner', 3],
    ['remove_learner', 'removeLearner', 1],
  ])('%s, whose %s is rejected, exits with %i', async (command, method, code) => {
    const error = { code: 'EBUSY', number: 16, message: 'busy' };
    server.adminReplies.set(method, () => ({ error }));
    const exit = await atomic('admin', command, '--group=G', CONF, `--peer=${PEER}`);
    expect(exit).toEqual({ code, stdout: '', stderr: 'atomic: busy' });
  });

  it('retries a transient rejection --max_retry times', async () => {
    server.adminReplies.set('addPeer', () => ({
      error: { code: 'EPERM', number: 1, message: 'not the leader' },
    }));
    const args = ['--group=G', CONF, `--peer=127.0.0.1:${NEW_PEER_PORT}`, '--max_retry=2'];
    expect((await atomic('admin', 'add_peer', ...args)).code).toBe(255);
    expect(server.adminCalls).toHaveLength(3);
  });
});

describe('backup and restore', () => {
  const data = Buffer.from('1 2\n3 4\n');

  function chunk(part: Partial<BackupResponse>): BackupResponse {
    return {
      clusterId: '',
      lineage: '',
      file: 'data',
      offset: 0,
      data: Buffer.alloc(0),
      fileSize: data.length,
      fileChecksum: checksumText(crc32c(data)),
      elections: [],
      lastIncludedIndex: 12,
      lastIncludedTerm: 3,
      linearizable: true,
      last: false,
      ...part,
    };
  }
  const first = chunk({ data: data.subarray(0, 5) });
  const second = chunk({ data: data.subarray(5), offset: 5, last: true });

  const restore = (from: string, to: string): Promise<Exit> =>
    atomic('admin', 'restore', `--from=${from}`, `--data_path=${to}`, '--restore_id=first');

  it('save a snapshot and prepare a data directory from it', async () => {
    server.backup = [first, second];
    const backup = join(folder, 'backup');
    const target = join(folder, 'restored');
    expect((await atomic('admin', 'backup', '--group=G', CONF, `--to=${backup}`)).code).toBe(0);
    expect(await readFile(join(backup, 'data'))).toEqual(data);
    const restored = await restore(backup, target);
    expect(restored.code).toBe(0);
    expect(await readFile(join(target, 'restore/data'))).toEqual(data);
    expect(JSON.parse(await readFile(join(target, 'restore.json'), 'utf8'))).toEqual({
      source: expect.stringMatching(/backup$/),
      warnings: [],
      format: 1,
      group: 'G',
      lastIncludedIndex: 12,
      lastIncludedTerm: 3,
      consistency: 'linearizable',
      restoreId: 'first',
      startedAt: expect.any(String),
      counters: 2,
      files: [
        {
          name: 'data',
          size: data.length,
          crc32c: first.fileChecksum,
          sha256: createHash('sha256').update(data).digest('hex'),
        },
      ],
      crc32c: expect.stringMatching(/^[0-9a-f]{8}$/),
    });
    const again = await restore(backup, target);
    expect(again).toMatchObject({ code: 0, stdout: expect.stringContaining('unchanged') });
  });

  it.each([
    ['ends early', [first], 'before its last chunk'],
    ['lacks a chunk', [second], 'a chunk is missing'],
    ['has a wrong checksum', [{ ...first, fileChecksum: '00000000' }, second], 'checksum'],
    ['has a file name outside the directory', [{ ...first, file: '../evil' }], 'invalid file name'],
  ])('reject a backup that %s', async (name, chunks, message) => {
    server.backup = chunks;
    const to = join(folder, `rejected ${name}`);
    const exit = await atomic('admin', 'backup', '--group=G', CONF, `--to=${to}`);
    expect(exit.code).toBe(1);
    expect(exit.stderr).toContain(message);
    expect(await readdir(to)).toEqual([]);
  });

  it('reject a backup whose checksum is correct but whose content is invalid', async () => {
    const invalid = Buffer.from('1 2\n3 x\n');
    const fileChecksum = checksumText(crc32c(invalid));
    server.backup = [chunk({ data: invalid, fileChecksum, last: true })];
    const to = join(folder, 'invalid');
    const exit = await atomic('admin', 'backup', '--group=G', CONF, `--to=${to}`);
    expect(exit).toMatchObject({ code: 1, stderr: expect.stringContaining('is invalid') });
    expect(await readdir(to)).toEqual([]);
  });

  it('report a transfer that breaks off as a failure of the cluster', async () => {
    server.backup = [{ ...first, clusterId: 'a' }];
    const log = join(folder, 'termination-log');
    await atomic('admin', 'backup', CONF, `--into=${folder}/broken`, `--termination-log=${log}`);
    expect(JSON.parse(await readFile(log, 'utf8'))).toMatchObject({ reason: 'ClusterUnavailable' });
    expect(await readdir(join(folder, 'broken'), { recursive: true })).toHaveLength(2);
  });

  it('reject a cluster ID that would leave the destination', async () => {
    server.backup = [{ ...first, clusterId: '../a' }, second];
    const exit = await atomic('admin', 'backup', CONF, `--into=${folder}/inner`);
    expect(exit.stderr).toContain('no cluster ID that can name a folder');
  });

  it.each([
    ['a target that is not empty', ['backup', CONF, '--to=test'], 'test is not empty'],
    ['a file as the target', ['backup', CONF, '--to=package.json/x'], 'is not a directory'],
    ['an unreachable group', ['backup', UNREACHABLE_CONF], 'no member knows a leader'],
    [
      'an unreachable member',
      ['backup', UNREACHABLE_CONF, `--peer=127.0.0.1:${CLOSED_PORT}`],
      `127.0.0.1:${CLOSED_PORT}`,
    ],
    ['no target', ['backup', CONF, '--to='], 'give a directory or s3://BUCKET/PREFIX'],
  ])('print one line for %s', async (_name, [command = '', ...flags], message) => {
    const defaults = [`--to=${folder}/unused`, '--max-retry=0'];
    const { code, stderr } = await atomic('admin', command, ...defaults, ...flags);
    expect({ code, lines: stderr.split('\n') }).toEqual({
      code: 1,
      lines: [expect.stringContaining(message)],
    });
  });

  it.each([
    ['data', ['3 4', '3 5'], 'is corrupt: the checksum does not match; use another backup'],
    [
      'manifest.json',
      ['"lastIncludedIndex": 12', '"lastIncludedIndex": 13'],
      'the checksum does not match; it is not a backup, or the backup is incomplete or corrupt',
    ],
  ] as const)('reject a restore from a backup whose %s is corrupt', async (name, change, why) => {
    const [before, after] = change;
    server.backup = [first, second];
    const backup = join(folder, `corrupt ${name}`);
    await atomic('admin', 'backup', '--group=G', CONF, `--to=${backup}`);
    const text = await readFile(join(backup, name), 'utf8');
    expect(text).toContain(before);
    await writeFile(join(backup, name), text.replace(before, after));
    const exit = await restore(backup, `${folder}/never`);
    expect(exit.code).toBe(1);
    expect(exit.stderr).toContain(why);
  });
});
