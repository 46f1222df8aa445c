import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';

/**
 * Reads a file of an installed package. A bundle has a copy next to it, because the image has no
 * node_modules; see scripts/bundle-programs.ts.
 */
export function readPackageFile(specifier: string): Buffer {
  const copy = new URL(basename(specifier), import.meta.url);
  return readFileSync(existsSync(copy) ? copy : createRequire(import.meta.url).resolve(specifier));
}
