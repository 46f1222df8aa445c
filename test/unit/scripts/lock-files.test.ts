// A registry mirror may lack the packages of other platforms, which `npm install` then omits.
import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';

type Entry = { integrity?: string; link?: true; optionalDependencies?: Record<string, string> };

describe.each(['.', 'scripts/docs/site', 'examples/shop'])('the lock file in %s', (folder) => {
  const { packages } = JSON.parse(readFileSync(`${folder}/package-lock.json`, 'utf8')) as {
    packages: Record<string, Entry>;
  };
  const installed = Object.entries(packages).filter(([path]) => path.includes('node_modules/'));

  it('has the hash of every package', () => {
    const unchecked = installed.filter(([, entry]) => !(entry.link ?? entry.integrity));
    expect(unchecked.map(([path]) => path)).toEqual([]);
  });

  it('has the optional packages of every platform', () => {
    const names = Object.values(packages).flatMap((entry) =>
      Object.keys(entry.optionalDependencies ?? {}),
    );
    const isLocked = (name: string) =>
      installed.some(([path]) => path.endsWith(`node_modules/${name}`));
    expect(names.filter((name) => !isLocked(name))).toEqual([]);
  });
});
