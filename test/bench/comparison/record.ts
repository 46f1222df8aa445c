import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { svgOf } from '../report/chart.ts';
import { chartOf, comparisonOf, expectationsOf } from './summary.ts';
import type { Measurements } from './workloads.ts';

const ROOT = resolve(import.meta.dirname, '../../..');

/**
 * Writes a whole comparison into the documents below `root`. `source` names its machine and commit.
 *
 * @throws Error if a document lacks the comments that enclose its results.
 */
export async function record(
  measurements: Measurements,
  source: string,
  root = ROOT,
): Promise<void> {
  const page = join(root, 'docs/reference/performance.md');
  await replaceBlock(join(root, 'README.md'), 'source', source);
  await replaceBlock(page, 'source', source);
  await replaceBlock(page, 'expectations', expectationsOf(measurements));
  await replaceBlock(page, 'comparison', comparisonOf(measurements));
  await writeFile(join(root, 'docs/pictures/performance.svg'), svgOf(chartOf(measurements)));
}

async function replaceBlock(file: string, name: string, content: string): Promise<void> {
  const opening = `<!-- bench: ${name} -->`;
  const closing = '<!-- bench: end -->';
  const block = new RegExp(`${opening}.*?${closing}`, 's');
  const text = await readFile(file, 'utf8');
  if (!block.test(text)) throw new Error(`${file} lacks ${opening} or ${closing}; restore them`);
  await writeFile(
    file,
    text.replace(block, () => `${opening}\n\n${content}\n\n${closing}`),
  );
}
