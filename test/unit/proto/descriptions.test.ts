import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';

// To fix a failure, add a comment in the .proto file and run `npm run generate`.
describe.each(['grpc.md', 'grpc-admin.md'])('%s', (page) => {
  const sections = readFileSync(`docs/reference/generated/${page}`, 'utf8')
    .split(/^(?=#)/m)
    .map((section) => section.trim().split(/\n+/));

  it('describes every method', () => {
    const methods = sections.filter(([heading]) => heading?.startsWith('#### '));
    expect(methods).not.toEqual([]);
    // The description follows the heading and the signature.
    expect(methods.filter((lines) => lines.length < 3)).toEqual([]);
  });

  it('describes every field and enum value', () => {
    const rows = sections.flatMap(([heading = '', ...lines]) =>
      lines.filter((line) => line.startsWith('| `')).map((row) => `${heading} ${row}`),
    );
    expect(rows).not.toEqual([]);
    expect(rows.filter((row) => /\| +\|$/.test(row))).toEqual([]);
  });
});
