// The documents and examples of the latest release, from its own commit.
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { sourcesOf } from '../../support/releases/commit-build.ts';
import { LATEST_RELEASE } from '../../support/releases/releases.ts';

export type Block = {
  readonly page: string;
  /** `page:line`. */
  readonly location: string;
  readonly language: string;
  readonly code: string;
};

const ROOT = await sourcesOf(LATEST_RELEASE.commit);

export function releasedFile(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

function blocksOf(page: string): Block[] {
  const text = releasedFile(page);
  return [...text.matchAll(/^( *)```(\w+)\n([^]*?)^\1```$/gm)].map(
    ({ 1: indent = '', 2: language = '', 3: body = '', index }) => ({
      page,
      location: `${page}:${text.slice(0, index).split('\n').length}`,
      language,
      code: body.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
    }),
  );
}

export const BLOCKS: readonly Block[] = globSync(
  ['README.md', 'docs/**/*.md', '{client,examples}/**/README.md'],
  { cwd: ROOT },
)
  .sort()
  .flatMap(blocksOf);

/** @throws AssertionError unless exactly one block contains the text. */
export function blockWith(text: string): Block {
  const [block, ...others] = BLOCKS.filter(({ code }) => code.includes(text));
  assert(block !== undefined && others.length === 0, `not exactly one block contains "${text}"`);
  return block;
}
