import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { isMap, isScalar, parseDocument } from 'yaml';
import { table } from './reference-text.ts';

const MARKER = '<!-- `npm run generate` writes the rest of this file from values.yaml. -->';

/**
 * Returns the README of a chart in helm/, with a new table of values after its handwritten part.
 *
 * @throws Error if the README lacks the comment that marks the end of that part.
 */
export function chartReadme(chart: string): string {
  const read = (file: string): string =>
    readFileSync(resolve(import.meta.dirname, '../helm', chart, file), 'utf8');
  const [handwritten = '', generated] = read('README.md').split(MARKER);
  if (generated === undefined)
    throw new Error(`add this line to helm/${chart}/README.md: ${MARKER}`);
  const rows = valueRows(parseDocument(read('values.yaml')).contents, '');
  return [handwritten + MARKER, '', ...table(['Value', 'Default', 'Meaning'], rows), ''].join('\n');
}

/** Returns a row for each value with a comment. A map is one value unless its fields have comments. */
function valueRows(node: unknown, prefix: string): readonly (readonly string[])[] {
  if (!isMap(node)) return [];
  return node.items.flatMap(({ key, value }, at) => {
    if (!isScalar(key)) return [];
    const path = prefix + String(key.value);
    const fields = valueRows(value, `${path}.`);
    // The parser attaches the comment above the first field to the map.
    const comment = key.commentBefore ?? (at === 0 ? node.commentBefore : undefined) ?? '';
    if (fields.length > 0 || comment === '') return fields;
    const meaning = comment.split('\n\n').at(-1) ?? '';
    // The spaces let a long default wrap in its column.
    const json = JSON.stringify(value, null, 1);
    return [
      [`\`${path}\``, `\`${json}\``, meaning].map((cell) => cell.replaceAll(/\s+/g, ' ').trim()),
    ];
  });
}
