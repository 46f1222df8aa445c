// Writes the fixtures of the version in package.json, unless that version is released.
//
//   node test/support/releases/main.ts
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { OPERATIONS } from '../../../common/counters/operations/table.ts';
import { KEEP_FORMAT_VARIABLE } from '../../../common/model/oldest-release.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { decodeCommand, type Command } from '../../../server/atomic/state/command.ts';
import { LogIndex } from '../../../server/raft/index.ts';
import { nodeFileSystem } from '../../../server/raft/storage/fs/node-file-system.ts';
import { readStoredEntries } from '../../../server/raft/storage/read-data.ts';
import { packageVersion } from '../../../common/process/version.ts';
import { fill } from './calls.ts';
import { crdFields } from './crd-fields.ts';
import { FixtureServer, KEYSPACES, PEER, RULE } from './fixture-server.ts';
import { fixturesOf } from './fixtures.ts';
import { operationsOf } from './operations.ts';
import { procedureSamples } from './procedures.ts';
import { OLDEST_PEER, RELEASES } from './releases.ts';

/** A verdict holds the state hash, which a later version must reach when it replays the log. */
const FREQUENT_VERDICTS = [
  '--import',
  join(import.meta.dirname, '../preloads/frequent-self-checks.ts'),
];

const COMMAND_TYPES: Record<Command['type'], true> = {
  writes: true,
  evaluated: true,
  registerSession: true,
  closeSession: true,
  checkpoint: true,
  verdict: true,
  configure: true,
  tick: true,
  deleteKeyspace: true,
  sequences: true,
};

const fixtures = fixturesOf(packageVersion());

async function writeData(target: typeof fixtures.kept, format: number): Promise<void> {
  for (const folder of [target.data, target.backup])
    rmSync(folder, { recursive: true, force: true });
  mkdirSync(dirname(target.data), { recursive: true });
  const env = { [KEEP_FORMAT_VARIABLE]: format < NEWEST_FORMAT ? String(format) : '' };
  await using server = new FixtureServer({ nodeFlags: FREQUENT_VERDICTS, env });
  const { cluster } = server;
  await server.start();
  const admin = server.admin();
  await server.client('removed').add('key');
  await issueNumbers(server, 'snapshot', 0);
  for (const keyspace of KEYSPACES) await fill(server, keyspace, 'snapshot', format);
  await admin.snapshot(PEER);

  // The log gets a second term, and other settings.
  await cluster.kill(server.process);
  await server.limitShop(2 ** 21);
  cluster.restart(server.process);
  await cluster.serving(server.process);
  for (const keyspace of KEYSPACES) await fill(server, keyspace, 'log', format);
  await issueNumbers(server, 'log', RULE.step);
  await admin.deleteKeyspace('removed');

  await cluster.until('a verdict follows the last write', async () => {
    const types = await loggedTypes(server);
    return types.lastIndexOf('verdict') > types.lastIndexOf('deleteKeyspace');
  });
  checkComplete(await loggedTypes(server), format);
  writeJson(target.contents, await server.contents());
  writeLines(fixtures.redisCommands, (await server.redisCommands()).sort());
  await cluster.kill(server.process);
  cpSync(server.dataPath, target.data, { recursive: true });

  // The backup comes last, because it makes the server take a snapshot.
  cluster.restart(server.process);
  await cluster.serving(server.process);
  await server.adminCommand('backup', `--to=${target.backup}`);
}

async function issueNumbers(server: FixtureServer, part: string, from: number): Promise<void> {
  const { keyspace, prefix, step } = RULE;
  await server.adminCommand(
    'grant_range',
    `--keyspace=${keyspace}`,
    `--prefix=${prefix}`,
    `--from=${from}`,
    `--to=${from + step}`,
  );
  await server.client(keyspace).add(`${prefix}:${part}`, 5n);
}

/** Returns the types of the commands after the snapshot, each followed by those of its operations. */
async function loggedTypes(server: FixtureServer): Promise<string[]> {
  const { snapshotIndex, committedIndex } = await server.admin().getStatus(PEER);
  const range = { from: LogIndex(snapshotIndex + 1), to: LogIndex(committedIndex) };
  const types: string[] = [];
  for await (const entries of readStoredEntries(nodeFileSystem, server.dataPath, range)) {
    for (const entry of entries) {
      if (entry.kind !== 'data') continue;
      const command = decodeCommand(entry.data);
      const batches = 'batches' in command ? command.batches : [];
      const operations = batches.flatMap(({ rows }) => decodeRows(rows));
      types.push(command.type, ...operations.map(({ type }) => type));
    }
  }
  return types;
}

function checkComplete(logged: readonly string[], format: number): void {
  const writes = Object.entries(OPERATIONS).filter(
    ([, { layout }]) => !layout.isRead && layout.since <= format,
  );
  const types = [...Object.keys(COMMAND_TYPES), ...writes.map(([type]) => type)];
  const missing = types.filter((type) => !logged.includes(type));
  if (missing.length === 0) return;
  throw new Error(`the log lacks ${missing.join(', ')}; add calls to calls.ts`);
}

function writeJson(file: string, value: unknown): void {
  writeFileSync(file, `${JSON.stringify(value, undefined, 2)}\n`);
}

function writeLines(file: string, lines: readonly string[]): void {
  writeFileSync(file, `${lines.join('\n')}\n`);
}

if (RELEASES.some(({ version }) => version === packageVersion())) {
  throw new Error(
    `the fixtures of release ${packageVersion()} must not change; set the next version in package.json`,
  );
}
await writeData(fixtures, NEWEST_FORMAT);
await writeData(fixtures.kept, OLDEST_PEER.format);
writeJson(fixtures.procedures, procedureSamples());
writeLines(fixtures.operations, operationsOf(NEWEST_FORMAT));
writeLines(fixtures.crdFields, crdFields());
await run('buf', ['build', 'proto', '--exclude-source-info', `--output=${fixtures.proto}`]);
