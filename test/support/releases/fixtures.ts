// Each release has a folder with what it wrote and accepted, which this version must accept.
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
    /** The baseline of `buf breaking`; see scripts/verify.ts. */
    proto: path('proto.binpb'),
    /** The rows of its data format; see operations.ts. Releases before 0.5.0 lack the file. */
    operations: path('operations.txt'),
    redisCommands: path('redis-commands.txt'),
    /** What members send each other for scripts and WATCH; see procedures.ts. */
    procedures: path('procedures.json'),
    crdFields: path('crd-fields.txt'),
    /** Objects of our kinds. This is the only file that is written by hand. */
    objects: path('objects.yaml'),
  };
}

/** Returns what 0.2.0 wrote in format 5, or 0.3.0 in format 6. This version refuses both. */
export function olderFixturesOf(format: 5 | 6) {
  const path = (name: string): string => join('test/fixtures/older-formats', String(format), name);
  return { data: path('data'), backup: path('backup'), contents: path('contents.json') };
}

export function linesOf(file: string): string[] {
  return readFileSync(file, 'utf8').trimEnd().split('\n');
}
