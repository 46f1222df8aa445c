import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/** Replaces a text that occurs once in a file. All paths here are relative to the repository. */
export type SourceMutant = readonly [file: string, text: string, replacement: string];

const RELATIVE_IMPORT = /(?<=from ')\.[^']+/g;

/**
 * Imports a copy of `entry` that uses the mutant.
 *
 * @param through - the modules between `entry` and the mutated file. All others are shared.
 */
export async function importMutated<Module>(
  entry: string,
  through: readonly string[],
  [file, text, replacement]: SourceMutant,
): Promise<Module> {
  const parts = readFileSync(file, 'utf8').split(text);
  if (parts.length !== 2) throw new Error(`${file} must contain "${text}" once; update the mutant`);
  // Inside the repository, the copies find its packages.
  const folder = mkdtempSync(resolve('.cache/mutant-'));
  const copied = [entry, ...through, file];
  const locate = (path: string): string => resolve(copied.includes(path) ? folder : '.', path);
  try {
    for (const path of copied) {
      const source = path === file ? parts.join(replacement) : readFileSync(path, 'utf8');
      const linked = source.replaceAll(RELATIVE_IMPORT, (to) => locate(join(dirname(path), to)));
      mkdirSync(dirname(locate(path)), { recursive: true });
      writeFileSync(locate(path), linked);
    }
    return (await import(locate(entry))) as Module;
  } finally {
    rmSync(folder, { recursive: true });
  }
}
