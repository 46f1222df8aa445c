import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { Node } from '../../server/raft/node/node.ts';

const root = new URL('../../', import.meta.url);
const textOf = (path: string): string => readFileSync(new URL(path, root), 'utf8');
const parity = textOf('test/fixtures/checklists/braft-coverage.md');

/**
 * Returns the citations of the form `file.test.ts`: "title", "title" in a document. File names
 * without a folder are relative to `folder`.
 */
function citations(page: string, folder: string): [file: string, title: string][] {
  const flat = page.replaceAll(/\s+/g, ' ');
  const found: [string, string][] = [];
  for (const match of flat.matchAll(/`([\w/.-]+\.test\.ts)`:((?: "[^"]+",?)+)/g)) {
    const [, file = '', titles = ''] = match;
    const path = file.includes('/') ? file : `${folder}/${file}`;
    for (const title of titles.matchAll(/"([^"]+)"/g)) found.push([path, title[1] ?? '']);
  }
  return found;
}

describe('test/fixtures/checklists/braft-coverage.md', () => {
  it.each(citations(parity, 'test/conformance'))('%s has the test "%s"', (file, title) => {
    expect(textOf(file)).toContain(title);
  });

  it('has a row for every method of Node that is not a documented addition', () => {
    const rows = parity + textOf('docs/reference/braft-parity.md');
    const own = Object.getOwnPropertyNames(Node.prototype);
    const methods = own.filter((name) => !['constructor', 'state', 'failure'].includes(name));
    expect(methods.length).toBeGreaterThan(20);
    for (const method of methods) expect(rows).toContain(`\`${method}`);
  });
});

describe('test/fixtures/checklists/raft-rs-coverage.md', () => {
  const page = textOf('test/fixtures/checklists/raft-rs-coverage.md');

  it.each(citations(page, 'test/paper'))('%s has the test "%s"', (file, title) => {
    expect(textOf(file)).toContain(title);
  });

  it('gives each raft-rs test either our counterpart or the reason for having none', () => {
    const [covered = '', missing = ''] = page.split('## Not here');
    const points = covered.split(/\n- /).slice(1);
    const transcripts = [...covered.matchAll(/`([\w-]+\.txt)`/g)].map(([, name = '']) => name);
    expect(points).toHaveLength(citations(covered, 'test/paper').length + transcripts.length);
    for (const name of transcripts) {
      expect(existsSync(new URL(`test/interaction/golden/${name}`, root))).toBe(true);
    }
    expect(citations(missing, 'test/paper')).toEqual([]);
  });
});
