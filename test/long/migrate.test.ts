// Runs `npm run migrate` on data that the commits 1459733 (format 1) and 297c2de8 (format 3) wrote.
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { cpSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type AtomicClient } from '../../client/index.ts';
import { INT64_MAX, INT64_MIN } from '../../common/counters/operation.ts';
import { codeBlock, shell } from '../support/documents/readme-commands.ts';
import { ClusterProcess, runProgram } from '../support/processes/cluster-process.ts';
import { digestsOf, fixturesOf, MIGRATED_FIXTURES } from '../support/releases/fixtures.ts';

const HOUR_MS = 3_600_000;
const cluster = new ClusterProcess({ size: 1 });
let client: AtomicClient;

beforeAll(async () => {
  await cluster.start();
  client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
});

beforeEach(async () => {
  for (const name of Object.keys(await contents())) await client.delete(name);
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

const migrate = (...sources: readonly string[]) =>
  runProgram('scripts/migrate.ts', [...sources, `atomicraft://${cluster.conf}`]);

/** Returns the values by name, with the hours of a TTL. */
async function contents(): Promise<Record<string, unknown>> {
  const values: Record<string, unknown> = {};
  for await (const { name, value, ttlMs } of client.list())
    values[name] = ttlMs === undefined ? value : [value, Math.round(ttlMs / HOUR_MS)];
  return values;
}

async function expectRefusal(message: string, ...sources: readonly string[]): Promise<void> {
  const before = await contents();
  const stderr = expect.stringContaining(message);
  expect(await migrate(...sources)).toMatchObject({ code: 1, stderr });
  expect(await contents()).toEqual(before);
}

describe.each(MIGRATED_FIXTURES)('format $format', ({ format, folder, backup, members }) => {
  const [behind, current] = members;
  const named = format === 1 ? {} : { orders: 42n, 'zähler 1': 1n, window: [7n, 24] };
  const inBackup = { 1: 10n, 3: 0n, '-7': INT64_MIN, [String(INT64_MAX)]: INT64_MAX, ...named };
  const atTheEnd = { ...inBackup, 1: 11n, 2: 20n };

  it.each([
    { name: 'a backup', sources: [backup], expected: inBackup },
    {
      name: 'a majority whose first member is behind',
      sources: [behind, current],
      expected: atTheEnd,
    },
    { name: 'all members', sources: members.toReversed(), expected: atTheEnd },
  ])('copies $name, and leaves it unchanged', async ({ sources, expected }) => {
    const before = digestsOf(folder);
    const stdout = expect.stringContaining(`checked ${Object.keys(expected).length} counters`);
    expect(await migrate(...sources)).toMatchObject({ code: 0, stderr: '', stdout });
    expect(await contents()).toEqual(expected);
    expect(digestsOf(folder)).toEqual(before);
  });

  it('refuses a minority, also if it is given twice', () =>
    expectRefusal('not a majority of the 3 voters', behind, behind));
});

it.each([0, 1])("copies with the guide's command %i", async (line) => {
  const [{ folder, backup }] = MIGRATED_FIXTURES;
  const commands = codeBlock('npm run migrate')
    .replace('backup-1', backup)
    .replaceAll('old/data', `${folder}/member`)
    .replaceAll('127.0.0.1:8300', cluster.conf);
  await shell(commands.split('\n')[line] ?? '');
  expect(await contents()).toMatchObject({ '-7': INT64_MIN });
});

describe('it changes nothing with', () => {
  const [first, { backup, members }] = MIGRATED_FIXTURES;

  it('a target that has a key', async () => {
    await client.set('taken', 1n);
    await expectRefusal('give an empty group', backup);
  });

  it('members of two groups', () => expectRefusal('majority', first.members[0], members[1]));

  it('a backup beside a directory', () => expectRefusal('only source', backup, members[0]));

  it('a missing folder', () => expectRefusal('is not a folder', join(backup, 'missing')));

  it('data of a later release', () =>
    expectRefusal('needs no migration', fixturesOf('0.7.0').data));

  it('a truncated backup', async () => {
    const copy = join(cluster.folder, 'truncated');
    cpSync(backup, copy, { recursive: true });
    truncateSync(join(copy, 'counters.bin'), 100);
    await expectRefusal('corrupt', copy);
  });
});
