import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';

const root = new URL('../../', import.meta.url);
const textOf = (path: string): string => readFileSync(new URL(path, root), 'utf8');

/** Returns the test names in a checklist, skipping comments and `file:` headings. */
function checklist(name: string): readonly string[] {
  const text = textOf(`test/fixtures/checklists/${name}.txt`);
  return text.replaceAll(/^#.*$|^\S.*:$/gm, '').match(/\w+/g) ?? [];
}

/** Maps each test name in a document's bullet list to the explanation that follows it. */
function bulletPoints(path: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const point of textOf(path).split(/\n(?=- )|\n\n/)) {
    const [, names = '', rest = ''] = /^- ((?:`\w+`,?\s+)*`\w+`):\s(.+)/s.exec(point) ?? [];
    for (const name of names.match(/\w+/g) ?? []) {
      if (found.has(name)) throw new Error(`${path} names ${name} twice`);
      found.set(name, rest);
    }
  }
  return found;
}

/** Returns the names that precede the colon in the titles of our tests. */
function namesInTitles(): ReadonlySet<string> {
  const files = readdirSync(new URL('test/', root), { recursive: true, encoding: 'utf8' });
  const sources = files
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => textOf(`test/${file}`));
  const titles = sources.flatMap((source) => [
    ...source.matchAll(/(?:\bit|\))\(\s*['"`](\w+(?:, \w+)*): /g),
  ]);
  return new Set(titles.flatMap(([, names = '']) => names.split(', ')));
}

describe('the tests of other implementations', () => {
  it('cover each braft test with a test of the same name or a documented reason', () => {
    const names = checklist('braft');
    const tested = namesInTitles();
    const excused = bulletPoints('test/fixtures/checklists/braft-coverage.md');
    expect(names.length).toBeGreaterThan(100);
    expect(names.filter((name) => !tested.has(name) && !excused.has(name))).toEqual([]);
    expect(names.filter((name) => tested.has(name) && excused.has(name))).toEqual([]);
    expect([...excused.keys()].filter((name) => !names.includes(name))).toEqual([]);
  });

  it('list each raft-rs test with our counterpart or the reason for having none', () => {
    const names = checklist('raft-rs');
    const known = bulletPoints('test/fixtures/checklists/raft-rs-coverage.md');
    expect(names.length).toBeGreaterThan(200);
    expect(names.filter((name) => !known.has(name))).toEqual([]);
    expect([...known.keys()].filter((name) => !names.includes(name))).toEqual([]);
  });
});
