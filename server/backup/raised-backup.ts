// A restore with raises first saves the raised state as a backup of the new cluster, and then stages
// that backup. The next restore therefore starts from the raised values, whenever it happens.
import { isDeepStrictEqual } from 'node:util';
import {
  WITHOUT_HISTORY,
  type BackupSource,
  type SourceFile,
} from '../../common/backup/manifest.ts';
import type { Raise } from '../../common/backup/raise.ts';
import { loadSnapshotStreams, stateFileOf } from '../atomic/snapshot/files.ts';
import type { AtomicState } from '../atomic/state/atomic-state.ts';
import { raiseCounters } from '../atomic/state/raise.ts';
import { isOfRestore, raisedLineage } from '../data-dir/restored-lineage.ts';
import { findAncestors, withParent } from './ancestry.ts';
import { BackupError } from './backup-error.ts';
import { checkedReader, saveBackup } from './backup.ts';
import { clusterEntries, denialOfLast, isComplete, newBackupName } from './catalog.ts';
import { latestAmong, positionOf } from './order.ts';
import { findBackup, type FoundBackup } from './selection.ts';
import type { BackupFolder } from './store.ts';

/** One restore with raises. `clusterId` and `group` are those of the new group. */
export type RaiseTask = {
  readonly destination: BackupFolder;
  readonly restoreId: string;
  readonly clusterId: string;
  readonly group: string | undefined;
  readonly rules: readonly Raise[];
  /** Whether a rule for a keyspace without keys is refused as mistyped. Default: false. */
  readonly requiresKeyspaces?: boolean;
};

/** The state of a backup or of a data directory, in memory. */
export type LoadedState = {
  readonly location: string;
  readonly description: BackupSource['description'];
  readonly state: AtomicState;
  readonly warnings: readonly string[];
};

/**
 * Returns the newest backup that descends from an earlier attempt of this restore, if any. That is
 * the raised state, unless the new group has already served and made backups.
 */
export async function findEarlierAttempt(task: RaiseTask): Promise<FoundBackup | undefined> {
  const folder = task.destination.child(task.clusterId);
  const entries = await clusterEntries(folder);
  const denial = denialOfLast(entries);
  if (denial !== undefined) throw denial;
  const own = entries
    .filter(isComplete)
    .filter(({ manifest }) => isOfRestore(manifest.lineage ?? '', task.restoreId));
  const [newest, ...rivals] = latestAmong(own);
  if (newest === undefined) return undefined;
  const isInDoubt = rivals.length > 0 || entries.some(({ state }) => state === 'unreadable');
  return findBackup(isInDoubt ? folder : newest.folder);
}

/** As `saveRaised` for a backup. Returns it unchanged if this task has already raised it. */
export async function raiseBackup(found: FoundBackup, task: RaiseTask): Promise<FoundBackup> {
  const { folder, manifest, warnings } = found;
  const { raised } = manifest;
  const isDone =
    raised?.restoreId === task.restoreId && isDeepStrictEqual(raised.rules, task.rules);
  if (isDone) return found;
  const state = await loadState(found);
  return saveRaised({ location: folder.location, description: manifest, state, warnings }, task);
}

/** Reads a backup into memory. */
export function loadState({ folder, manifest: { files } }: FoundBackup): Promise<AtomicState> {
  const names = files.map(({ name }) => name);
  return loadSnapshotStreams(names, checkedReader(folder, files));
}

/** @throws BackupError NotFound if a rule names a keyspace without keys, while others have some. */
export function checkKeyspaces(state: AtomicState, rules: readonly Raise[]): void {
  const names = state.keyspaces.summaries().flatMap(({ name, keys }) => (keys > 0 ? name : []));
  const unknown = rules.find(({ keyspace }) => !names.includes(keyspace));
  if (unknown === undefined || names.length === 0) return;
  throw new BackupError(
    'NotFound',
    `the source has no keys in the keyspace ${unknown.keyspace}, so nothing was restored; remove ` +
      `that raise, or give it one of the source's keyspaces: ${names.join(', ')}`,
  );
}

/**
 * Raises the counters of a state and saves it in the new cluster's folder. The backup keeps the
 * start time and the consistency of its source, because it holds the same writes.
 *
 * @throws Error if a counter would overflow; BackupError from `checkKeyspaces` or the destination.
 */
export async function saveRaised(source: LoadedState, task: RaiseTask): Promise<FoundBackup> {
  const { destination, restoreId, clusterId, rules } = task;
  const { description, state } = source;
  if (task.requiresKeyspaces === true) checkKeyspaces(state, rules);
  const { counters, unmatched } = raiseCounters(state, rules);
  const warnings = [...source.warnings, ...unmatchedWarnings(unmatched)];
  const parent = positionOf(description);
  const ancestors = description.ancestors ?? (await findAncestors(destination, description));
  const raised = {
    ...description,
    ...WITHOUT_HISTORY,
    clusterId,
    group: task.group ?? description.group,
    // Attempts that run at the same time derive the same lineage, so they are not taken for a fork.
    lineage: raisedLineage(restoreId, { parent, rules }),
    ancestors: withParent(parent, ancestors),
    raised: { restoreId, rules: [...rules], counters, source: source.location, warnings },
  };
  const folder = destination.child(clusterId).child(newBackupName(new Date()));
  const backup = { description: raised, files: [stateFileOf(state)] };
  return { folder, manifest: await saveBackup(backup, await folder.openWriter()), warnings: [] };
}

/** Yields the snapshot of a read-only group with the values that its reopening is going to produce. */
export async function* raisedFiles(
  files: BackupSource['files'],
  rules: readonly Raise[],
): AsyncGenerator<SourceFile> {
  for await (const { name, bytes } of files) {
    const state = await loadSnapshotStreams([name], () => bytes);
    raiseCounters(state, rules, 'saturate');
    yield stateFileOf(state);
  }
}

function unmatchedWarnings(unmatched: readonly Raise[]): string[] {
  if (unmatched.length === 0) return [];
  const prefixes = unmatched.map(
    ({ keyspace, prefix }) => `${JSON.stringify(prefix)} in keyspace ${keyspace}`,
  );
  return [`nothing was raised for a prefix that no counter has: ${prefixes.join(', ')}`];
}
