// Reads a backup or data directories of version 0.1.0, without changing them.
import assert from 'node:assert/strict';
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../common/model/error.ts';
import { loadOldCode, type OldCode, type OldState } from './old-code.ts';
import { mostUpToDate, type Member } from './majority.ts';

type Print = (line: string) => void;

/**
 * Returns the state in one backup, or that of the most up-to-date member.
 *
 * @throws Error if a source is unreadable, corrupt or in use, and as `mostUpToDate` and `loadOldCode`.
 */
export async function readSources(paths: readonly string[], print: Print): Promise<OldState> {
  const missing = paths.find((path) => !statSync(path, { throwIfNoEntry: false })?.isDirectory());
  if (missing !== undefined)
    throw new Error(`${missing} is not a folder; give a local backup, or data directories`);
  const backup = paths.find((path) => existsSync(join(path, 'manifest.json')));
  if (backup !== undefined && paths.length > 1)
    throw new Error(`${backup} is a backup; give it as the only source`);
  const old = await loadOldCode(print);
  if (backup !== undefined) return reading(backup, readBackup(old, backup, print));
  const members: Member[] = [];
  for (const path of paths) members.push(await reading(path, inspect(old, path)));
  const { directory } = mostUpToDate(members);
  print(`Reading ${directory}, which is the most up-to-date.`);
  const { files } = await reading(directory, old.replayDataPath(directory, { allowStale: false }));
  return old.loadSnapshot(files[0].bytes, new old.TurnBudget(old.systemClock));
}

async function readBackup(old: OldCode, folder: string, print: Print): Promise<OldState> {
  let state: OldState | undefined;
  const manifest = await old.verifyBackup(old.directoryReader(folder), async (_names, read) => {
    state = await old.loadSnapshot(read('counters.bin'), new old.TurnBudget(old.systemClock));
  });
  for (const warning of old.warningsOf(manifest)) print(`Warning: ${warning}`);
  return state ?? assert.fail('the backup was not read');
}

async function inspect(old: OldCode, dataPath: string): Promise<Member> {
  const [directory = dataPath, ...others] = await old.dataDirectories(dataPath);
  if (others.length > 0)
    throw new Error(`it holds several groups; give the folder of one, such as ${directory}`);
  await old.checkUnused(directory, 'stop every member');
  const { status, replica } = await old.inspectDirectory(directory);
  if (replica.corruption !== '') throw new Error(`${replica.corruption}; leave this member out`);
  return { directory, status };
}

/** The old code's own remedy for a later format is to upgrade it. */
function reading<T>(path: string, work: Promise<T>): Promise<T> {
  return work.catch((cause: unknown) => {
    const hint = 'Data of 0.2.0 or later needs no migration: a server opens it.';
    throw new Error(`cannot read ${path} as data of 0.1.0: ${messageOf(cause)}\n${hint}`, {
      cause,
    });
  });
}
