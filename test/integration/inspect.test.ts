import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { MembershipClient } from '../../client/admin/membership-client.ts';
import { ClusterProcess, runProgram, type ServerProcess } from '../support/cluster-process.ts';
import { HealthClient } from '../support/health-client.ts';

const FIRST_PORT = 27_400;
const HEALTH_PORT = 27_450;

type Report = {
  readonly group: string;
  readonly state: string;
  readonly corruption: string;
  readonly incarnation: string;
  readonly lastLog: { readonly index: number };
  readonly snapshot: { readonly index: number };
};

const cluster = new ClusterProcess({
  size: 3,
  firstPort: FIRST_PORT,
  electionTimeoutMs: 3_000,
  flags: ['--raft_max_segment_size=4096', '--snapshot_interval=0'],
  flagsOf: (number) => [`--health_port=${String(HEALTH_PORT + number)}`],
});
const admin = new MembershipClient({ group: 'Atomic', conf: cluster.conf, timeoutMs: 20_000 });
/** A follower, whose disk is damaged again and again. */
let victim: ServerProcess;
/** What its disk was. */
let whole: string;

beforeAll(async () => {
  await cluster.start();
  const leader = await cluster.leader();
  const load = [
    'bench',
    `--conf=${cluster.conf}`,
    '--duration=2',
    '--warm-up=0',
    '--timeout-ms=20000',
  ];
  expect(await cluster.atomic(...load)).toMatchObject({ code: 0 });
  victim = cluster.servers.find((server) => server !== leader) ?? leader;
  await admin.snapshot(victim.peer);
  expect(await cluster.atomic(...load)).toMatchObject({ code: 0 });
  await cluster.kill(victim);
  whole = join(cluster.folder, 'whole');
  cpSync(victim.dataPath, whole, { recursive: true });
});

afterAll(async () => {
  await admin.close();
  await cluster.stop();
});

async function inspect(path: string): Promise<Report> {
  const { code, stdout, stderr } = await cluster.atomic('admin', 'inspect', path, '--json');
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  const [report] = JSON.parse(stdout) as readonly [Report];
  return report;
}

/** Every file with its size and when it was changed. */
function filesOf(path: string): readonly (readonly [string, number, number])[] {
  const names = readdirSync(path, { recursive: true, encoding: 'utf8' }).sort();
  return names.map((name) => {
    const { size, mtimeMs } = statSync(join(path, name));
    return [name, size, mtimeMs];
  });
}

function flipBit(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
  writeFileSync(path, bytes);
}

const firstOf = (folder: string, name: RegExp): string => {
  const found = readdirSync(join(victim.dataPath, folder)).find((one) => name.test(one));
  return join(victim.dataPath, folder, found ?? `nothing like ${String(name)}`);
};

/** Each returns the file that the verdict must name. */
const DAMAGES: Readonly<Record<string, () => string>> = {
  'a bit flipped in a segment of the log': () => {
    const segment = firstOf('log', /^log_\d+_\d+$/);
    flipBit(segment, 30);
    return segment;
  },
  'a bit flipped in the snapshot': () => {
    const file = firstOf(`snapshot/${basename(firstOf('snapshot', /^snapshot_/))}`, /^[^_]/);
    flipBit(file, 10);
    return file;
  },
  'no log_meta': () => {
    const meta = join(victim.dataPath, 'log/log_meta');
    rmSync(meta);
    return meta;
  },
};

async function health(service: string): Promise<string> {
  using client = new HealthClient(`127.0.0.1:${String(HEALTH_PORT + victim.number)}`);
  return await client.check(service);
}

const inspecting = (): Promise<void> =>
  cluster.until(
    'it tells what is on its disk',
    async () => (await health('startup')) === 'SERVING',
  );

describe('a data directory is inspected offline', () => {
  it('as its server would tell it, and nothing is changed', async () => {
    const before = filesOf(victim.dataPath);
    const report = await inspect(victim.dataPath);
    expect(report).toMatchObject({
      group: 'Atomic',
      state: 'INSPECT',
      corruption: '',
      verified: true,
    });
    expect(report.snapshot.index).toBeGreaterThan(0);
    expect(filesOf(victim.dataPath)).toEqual(before);
    cluster.restart(victim);
    await cluster.serving(victim);
    const { state, incarnation, snapshot, peers } = await admin.getReplica(victim.peer);
    expect(state).toBe('FOLLOWER');
    expect(report).toMatchObject({ incarnation, snapshot, peers });
  });

  it('not while its server runs, which it says how to ask', async () => {
    const refused = await cluster.atomic('admin', 'inspect', victim.dataPath);
    expect(refused.code).toBe(255);
    expect(refused.stderr).toContain(`a server is running on ${victim.dataPath} (process `);
    const [, command = ''] = /query it with: atomic (.*)/.exec(refused.stderr) ?? [];
    const asked = await cluster.atomic(...command.trim().split(' '));
    expect(asked.code).toBe(0);
    expect(asked.stdout).toMatch(/^state +FOLLOWER$/m);
    expect(asked.stdout).toMatch(/^verdict +sound/m);
    await cluster.kill(victim);
  });

  it.each([
    ['no folder', () => join(cluster.folder, 'absent'), /there is no folder/],
    ['a file', () => victim.log, /is not a folder/],
    ['a folder of others', () => join(victim.dataPath, 'log'), /is not a data directory: .*log_0/],
  ])('%s is refused in one sentence', async (_, path, message) => {
    const { code, stdout, stderr } = await cluster.atomic('admin', 'inspect', path());
    expect({ code, stdout }).toEqual({ code: 255, stdout: '' });
    expect(stderr).toMatch(message);
    expect(stderr.trim().split('\n')).toHaveLength(1);
  });
});

describe.each(Object.keys(DAMAGES))('a disk with %s', (name) => {
  let file: string;

  beforeAll(async () => {
    await cluster.kill(victim);
    rmSync(victim.dataPath, { recursive: true });
    cpSync(whole, victim.dataPath, { recursive: true });
    file = DAMAGES[name]?.() ?? '';
  });

  it('is told to be damaged, and where', async () => {
    const { corruption, lastLog, snapshot } = await inspect(victim.dataPath);
    expect(corruption).toContain(file);
    if (name.includes('segment')) expect(corruption).toContain('corrupt at offset');
    else expect(lastLog.index).toBeGreaterThan(snapshot.index);
  });

  it('ends a server, with one sentence and exit code 74', async () => {
    cluster.restart(victim);
    if (victim.child.exitCode === null) await once(victim.child, 'exit');
    expect(victim.child.exitCode).toBe(74);
    expect(readFileSync(victim.log, 'utf8')).toContain(`atomic-server: ${file}`);
  });

  it('leaves one alive that inspects it: never ready, with the report, refusing all else', async () => {
    cluster.restart(victim, ['--inspect_on_corruption']);
    await inspecting();
    expect(await health('liveness')).toBe('SERVING');
    expect(await health('readiness')).toBe('NOT_SERVING');
    expect((await cluster.http(victim, '/healthz'))?.status).toBe(200);
    const ready = await cluster.http(victim, '/readyz');
    expect(ready?.status).toBe(503);
    expect(await ready?.text()).toContain(file);
    const report = await admin.getReplica(victim.peer);
    expect(report).toMatchObject({ state: 'INSPECT', joined: true, verified: true });
    expect(report.corruption).toContain(file);
    await using once = new MembershipClient({ group: 'Atomic', conf: victim.peer, maxRetry: 0 });
    const refused = { code: 'EIO', message: expect.stringContaining(file) };
    await expect(once.getStatus(victim.peer)).rejects.toMatchObject(refused);
    await expect(once.snapshot(victim.peer)).rejects.toMatchObject(refused);
    const read = await cluster.atomic('get', '1', `--conf=${victim.peer}`, '--timeout-ms=2000');
    expect(read).toMatchObject({ code: 3, stderr: expect.stringContaining(file) });
    // Its group and its clients go on without it.
    const patient = [`--conf=${cluster.conf}`, '--timeout-ms=60000'];
    expect(await cluster.atomic('exchange', '1', '2', ...patient)).toMatchObject({ code: 0 });
    await cluster.kill(victim, 'SIGTERM');
    expect(victim.child.exitCode).toBe(0);
  });
});

describe('a member whose server inspects a damaged disk', () => {
  it('is replaced without anybody at its disk', async () => {
    cluster.restart(victim, ['--inspect_on_corruption']);
    await inspecting();
    const { incarnation: old } = await admin.getReplica(victim.peer);
    await expect(admin.joinFresh(victim.peer, 'another')).rejects.toMatchObject({
      code: 'ESTALE',
    });
    await admin.removePeer(victim.peer);
    const ended = once(victim.child, 'exit');
    await admin.joinFresh(victim.peer, old);
    await ended;
    cluster.restart(victim, ['--inspect_on_corruption']);
    await inspecting();
    expect(readdirSync(join(victim.dataPath, 'quarantine'))).toEqual([old]);
    await admin.addPeer(victim.peer);
    await cluster.serving(victim);
    expect((await admin.getReplica(victim.peer)).incarnation).not.toBe(old);
  });
});

it('a server does not live on for other reasons than its disk', async () => {
  const flags = ['--inspect_on_corruption', `--data_path=${join(cluster.folder, 'other')}`];
  const { port } = await cluster.leader();
  const taken = await runProgram('server/main.ts', [...flags, `--port=${String(port)}`]);
  expect(taken.code).toBe(69);
});
