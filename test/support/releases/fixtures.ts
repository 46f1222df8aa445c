// Each release has a folder with what it wrote and accepted, which this version must accept.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const FOLDER = 'test/fixtures/releases';

/** Returns the versions that have fixtures. */
export function releasedVersions(): string[] {
  return readdirSync(FOLDER);
}

export function fixturesOf(version: string) {
  const path = (name: string): string => join(FOLDER, version, name);
  return {
    /** The data directory of a server that was killed. */
    data: path('data'),
    backup: path('backup'),
    /** The `contents` of the server that wrote both. */
    contents: path('contents.json'),
    /** From 0.9.0 on: the same three, from a server that keeps the format of the previous release. */
    kept: {
      data: path('kept/data'),
      backup: path('kept/backup'),
      contents: path('kept/contents.json'),
    },
    /** The baseline of `buf breaking`; see scripts/verify.ts. */
    proto: path('proto.binpb'),
    /** The rows of its data format; see operations.ts. */
    operations: path('operations.txt'),
    redisCommands: path('redis-commands.txt'),
    /** What members send each other for scripts and WATCH; see procedures.ts. */
    procedures: path('procedures.json'),
    crdFields: path('crd-fields.txt'),
    /** Objects of our kinds. This is the only file that is written by hand. */
    objects: path('objects.yaml'),
  };
}

/** Returns data in a format that no release with fixtures has as its newest. */
export function formatFixturesOf(format: 5 | 6 | 7) {
  const path = (name: string): string => join('test/fixtures/formats', String(format), name);
  return {
    data: path('data'),
    backup: path('backup'),
    contents: path('contents.json'),
    /** For the formats 5 and 6: a data directory that was prepared from `backup`. */
    pendingRestore: path('pending-restore'),
    /** For format 6: a data directory without a snapshot, whose log continues in format 7. */
    upgraded: path('upgraded'),
  };
}

function migratedFixturesOf(format: 1 | 3) {
  const folder = join('test/fixtures/formats', String(format));
  const member = (number: number): string => join(folder, `member-${number}`);
  /** All were killed: the first after the backup and one more write, the others after a second. */
  const members = [member(0), member(1), member(2)] as const;
  return { format, folder, backup: join(folder, 'backup'), members };
}

/** The data of 0.1.0, which no server opens. */
export const MIGRATED_FIXTURES = [migratedFixturesOf(1), migratedFixturesOf(3)] as const;

/** Describes every file in a folder. A server locks a directory before it reads it, so `lock` files do not count. */
export function digestsOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith('lock'))
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => `${path} ${createHash('sha256').update(readFileSync(path)).digest('hex')}`);
}

/** Returns the data that a server must open: that of the formats 5 to 7, and that of each release. */
export function readableFixtures() {
  const earlier = ([5, 6, 7] as const).map((format) => ({
    name: `format ${format}`,
    ...formatFixturesOf(format),
  }));
  const released = releasedVersions().map((version) => ({
    name: `version ${version}`,
    ...fixturesOf(version),
  }));
  return [...earlier, ...released].map((one) => ({ ...one, format: formatOfBackup(one.backup) }));
}

/** Returns the version in the header of a backup's snapshot. */
function formatOfBackup(backup: string): number {
  const file = readFileSync(join(backup, 'counters.bin'));
  return file.readUInt8(file.indexOf('ATOMICR') + 'ATOMICR'.length);
}

export function linesOf(file: string): string[] {
  return readFileSync(file, 'utf8').trimEnd().split('\n');
}
