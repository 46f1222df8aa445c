// dependency-cruiser's rule for folders also counts the imports between a folder and its subfolders.
import { expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns the sibling folders that contain two files, unless one file's folder contains the other. */
function siblingsOf(file: string, imported: string): readonly [string, string] | undefined {
  const [from, to] = [dirname(file).split('/'), dirname(imported).split('/')];
  const depth = from.findIndex((name, at) => name !== to[at]);
  if (depth === -1 || depth >= to.length) return undefined;
  return [from.slice(0, depth + 1).join('/'), to.slice(0, depth + 1).join('/')];
}

/** Returns one example of each dependency between sibling folders, by importer and imported. */
function folderImports(): Map<string, Map<string, string>> {
  const imports = new Map<string, Map<string, string>>();
  const exclude = ['**/dist/**', '**/node_modules/**'];
  for (const file of globSync('{client,common,operator,proto,server}/**/*.ts', { exclude })) {
    const paths = readFileSync(file, 'utf8').matchAll(/(?<=(?:from |import\()')\.[^']+/g);
    for (const [path] of paths) {
      const imported = join(dirname(file), path);
      const [from, to] = siblingsOf(file, imported) ?? [];
      if (from === undefined || to === undefined) continue;
      const known = imports.get(from) ?? new Map<string, string>();
      imports.set(from, known.set(to, `${file} -> ${imported}`));
    }
  }
  return imports;
}

it('has no import cycle between sibling folders', () => {
  const imports = folderImports();
  const reachableFrom = (folder: string): ReadonlySet<string> => {
    const reached = new Set([folder]);
    for (const one of reached) for (const next of imports.get(one)?.keys() ?? []) reached.add(next);
    return reached;
  };
  const inCycles = [...imports].flatMap(([from, targets]) =>
    [...targets].filter(([to]) => reachableFrom(to).has(from)).map(([, example]) => example),
  );
  expect(imports.size).toBeGreaterThan(0);
  expect(inCycles).toEqual([]);
});
