// The server of an invented next release, in which `delete` is an operation of a new format version.
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

const PATCHES = [
  { file: '/counters/format.ts', from: 'NEWEST_FORMAT = ', to: 'NEWEST_FORMAT = 1 + ' },
  {
    file: '/operations/delete.ts',
    from: 'FORMAT_OF.counters',
    to: '1 + Math.max(...Object.values(FORMAT_OF))',
  },
];

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const patch = PATCHES.find(({ file }) => url.endsWith(file));
    if (patch === undefined) return loaded;
    const source = readFileSync(new URL(url), 'utf8');
    if (!source.includes(patch.from)) throw new Error(`${url} no longer has "${patch.from}"`);
    return { ...loaded, source: source.replace(patch.from, patch.to) };
  },
});
await import('../../../server/main.ts');
