// The last commit of version 0.1.0, which reads every format of that version.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { installCommit } from '../commit-sources.ts';

const COMMIT = '297c2de8';
const MODULES = [
  'client/backup/backup.ts',
  'client/backup/directory-store.ts',
  'server/atomic/snapshot/load.ts',
  'server/atomic/turn-budget.ts',
  'server/data-dir/inspect-disk.ts',
  'server/data-dir/offline-backup.ts',
  'server/raft/node/clock.ts',
];

export type OldCounter = {
  readonly name: string;
  readonly value: bigint;
  /** What remained at the last write. Group time stands still while a group is stopped. */
  readonly ttlMs: number | undefined;
};

export type OldState = {
  list(query: { prefix: string; position: number; pageSize: number }): {
    readonly counters: readonly OldCounter[];
    readonly nextPosition: number | undefined;
  };
};

/** What a member would report if it were started. */
export type OldStatus = {
  readonly peer: string;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly identity: { readonly incarnation: string; readonly lineage: string | undefined };
  readonly configuration: {
    readonly configuration: {
      readonly voters: ReadonlySet<string>;
      /** The previous voters, during a change of members. */
      readonly outgoing?: ReadonlySet<string>;
      readonly incarnations: ReadonlyMap<string, string>;
    };
  };
};

type Bytes = AsyncIterable<Uint8Array>;

/** The exports of `MODULES` that the migration uses. */
export type OldCode = {
  readonly systemClock: unknown;
  readonly TurnBudget: new (clock: unknown) => unknown;
  directoryReader(folder: string): unknown;
  verifyBackup(
    reader: unknown,
    validate: (names: readonly string[], read: (name: string) => Bytes) => Promise<unknown>,
  ): Promise<unknown>;
  warningsOf(manifest: unknown): string[];
  loadSnapshot(bytes: Bytes, budget: unknown): Promise<OldState>;
  dataDirectories(dataPath: string): Promise<readonly string[]>;
  checkUnused(directory: string, remedy: string): Promise<void>;
  inspectDirectory(
    directory: string,
  ): Promise<{ readonly status: OldStatus; readonly replica: { readonly corruption: string } }>;
  replayDataPath(
    directory: string,
    options: { allowStale: boolean },
  ): Promise<{ readonly files: readonly [{ readonly bytes: Bytes }] }>;
};

/** @throws Error as `installCommit`. */
export async function loadOldCode(print: (line: string) => void): Promise<OldCode> {
  const root = await installCommit(COMMIT, print);
  const modules = await Promise.all(
    MODULES.map((path) => import(pathToFileURL(join(root, path)).href) as Promise<object>),
  );
  return Object.assign({}, ...modules) as OldCode;
}
