// The operator recognizes these messages in the termination message of a container, whose version
// may differ from its own. Change the program, not the pattern, if a test fails.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cpSync, existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { MembershipClient } from '../../../client/admin/index.ts';
import { connect } from '../../../client/index.ts';
import { INSPECT_ERROR } from '../../../operator/observation/jobs/restore-jobs.ts';
import {
  FOREIGN_DATA,
  NEWER_FORMAT,
  NO_SPACE,
  UNKNOWN_FLAG,
} from '../../../operator/observation/pods/pod-causes.ts';
import { jobResultSchema } from '../../../common/backup/job-result.ts';
import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import { SmallDisk } from '../../support/disk/small-disk.ts';
import { ClusterProcess, runProgram } from '../../support/processes/cluster-process.ts';
import { currentBuild } from '../../support/releases/builds.ts';
import { buildCommit } from '../../support/releases/commit-build.ts';
import { fixturesOf } from '../../support/releases/fixtures.ts';
import { OLDEST_PEER, PEER_RELEASES } from '../../support/releases/releases.ts';
import { requires } from '../../support/requires.ts';

const ports = leasePorts();
const PEER = `127.0.0.1:${ports.first}`;
const TIMEOUT_MS = 120_000;
/** Kubernetes takes the termination message from the end of the log, and keeps this much of it. */
const LOG_TAIL_BYTES = 2_048;

const releases = await Promise.all(
  PEER_RELEASES.map(async (release) => ({ ...release, build: await buildCommit(release.commit) })),
);
const fixtures = fixturesOf(OLDEST_PEER.version);
const future = new ClusterProcess({
  size: 1,
  ports,
  program: 'test/support/processes/next-format-server.ts',
  flags: ['--snapshot_interval=0'],
});
const newFolder = (): string => mkdtempSync(join(future.folder, 'test-'));

/** Data directories in a format that no version reads. */
const newer = { log: join(future.folder, 'in-log'), snapshot: join(future.folder, 'in-snapshot') };

beforeAll(async () => {
  await future.start();
  const server = future.server(0);
  await using admin = new MembershipClient({ group: 'Atomic', conf: PEER, timeoutMs: TIMEOUT_MS });
  await using client = connect({ servers: PEER, timeoutMs: TIMEOUT_MS });
  await future.until('the group uses the next format', async () => {
    return (await admin.getStatus(server.peer)).formatVersion > NEWEST_FORMAT;
  });
  await client.add('key');
  await future.kill(server);
  cpSync(server.dataPath, newer.log, { recursive: true });
  future.restart(server);
  // A member compacts its log up to its previous snapshot.
  for (let saved = 0; saved < 2; saved++) {
    await client.add('key');
    await admin.snapshot(server.peer);
  }
  await client.close();
  await future.kill(server, 'SIGTERM');
  cpSync(server.dataPath, newer.snapshot, { recursive: true });
});

afterAll(() => future.stop());

/** Runs a program that fails, and returns the termination message that Kubernetes would report. */
async function messageOf(program: string, args: readonly string[], file?: string): Promise<string> {
  const { code, stdout, stderr } = await runProgram(program, args);
  expect(code).not.toBe(0);
  const written = file !== undefined && existsSync(file) ? readFileSync(file, 'utf8') : '';
  return written || (stdout + stderr).slice(-LOG_TAIL_BYTES);
}

describe.each([
  ...releases,
  { version: 'this build', build: currentBuild(), format: NEWEST_FORMAT },
])('the operator recognizes from $version', ({ build, format }) => {
  const server = (dataPath: string, ...flags: readonly string[]): Promise<string> => {
    const common = [`--port=${ports.first}`, `--peer=${PEER}`, `--stop_with_parent=${process.pid}`];
    return messageOf(build.server, [...common, `--data_path=${dataPath}`, ...flags]);
  };
  const job = (...args: readonly string[]): Promise<string> => {
    const file = join(newFolder(), 'termination-log');
    return messageOf(build.cli, ['admin', ...args, `--termination-log=${file}`], file);
  };
  const restore = (dataPath: string) =>
    ['restore', `--from=${fixtures.backup}`, `--data-path=${dataPath}`, '--restore-id=a'] as const;

  it.each([
    { owner: 'peer', flags: [], text: `peer 127.0.0.1:25971:0:0, not ${PEER}:0:0` },
    { owner: 'group', flags: ['--group=Other'], text: 'group Atomic, not Other' },
  ])('the data directory of another $owner', async ({ flags, text }) => {
    const dataPath = newFolder();
    cpSync(fixtures.data, dataPath, { recursive: true });
    expect(FOREIGN_DATA.exec(await server(dataPath, ...flags))?.[0]).toBe(
      `the data directory ${dataPath} belongs to ${text}`,
    );
  });

  it.each([
    { cause: 'without voters', prepared: [], flags: [] },
    { cause: 'for other voters', prepared: ['--conf=127.0.0.1:1'], flags: [] },
    { cause: 'for another cluster', prepared: ['--cluster-id=a'], flags: ['--cluster_id=b'] },
  ])('a restore that was prepared $cause', async ({ prepared, flags }) => {
    const dataPath = newFolder();
    const staged = await runProgram(build.cli, ['admin', ...restore(dataPath), ...prepared]);
    expect(staged).toMatchObject({ code: 0 });
    expect(FOREIGN_DATA.exec(await server(dataPath, ...flags))?.[0]).toContain(
      `${dataPath} is to be restored, and `,
    );
  });

  it.each(['--later_flag=1', '--later_flag'])('the unknown flag %s', async (flag) => {
    expect(UNKNOWN_FLAG.exec(await server(newFolder(), flag))?.[1]).toBe('--later_flag');
  });

  // With this flag, which the operator sets, a server stays up if it finds its disk corrupt.
  it.each(['log', 'snapshot'] as const)('a newer format in the %s', async (place) => {
    const message = await server(newer[place], '--inspect_on_corruption');
    expect(NEWER_FORMAT.exec(message)?.slice(1).map(Number)).toEqual([NEWEST_FORMAT + 1, format]);
  });

  it('a failed inspection', async () => {
    const missing = join(newFolder(), 'missing');
    expect(INSPECT_ERROR.exec(await job('inspect', missing, '--json'))?.[1]).toContain(missing);
  });

  requires(
    'linux',
    'root',
    'loopDevice',
  )('a full volume', async () => {
    const disk = new SmallDisk(8);
    try {
      disk.fill();
      const dataPath = join(disk.path, 'data');
      const result = jobResultSchema.parse(JSON.parse(await job(...restore(dataPath))));
      const message = expect.stringContaining('the volume is full');
      expect(result).toMatchObject({ ok: false, message, isVolumeFull: true });
      expect(await server(dataPath)).toMatch(NO_SPACE);
    } finally {
      disk.remove();
    }
  });
});
