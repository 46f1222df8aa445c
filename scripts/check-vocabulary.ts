// Rejects words that this project once used in place of the field's standard terms, in text,
// identifiers and file names. docs/reference/glossary.md defines the terms to use.
import { globSync, readFileSync } from 'node:fs';
import { findNonstandardTerms } from './vocabulary.ts';

const FILES = [
  '*.{md,js,mjs}',
  '.*.cjs',
  '.ci/run',
  '{client,deploy,docs,examples,findings,helm,operator,proto,scripts,server,test}/**/*.' +
    '{ts,mjs,js,md,html,css,yaml,tpl,txt,json,proto,sh,go}',
];
const EXCLUDED = [
  '**/node_modules/**',
  '**/dist/**',
  'test/fixtures/**',
  // These files list the words themselves.
  'scripts/vocabulary.ts',
  'test/unit/scripts/vocabulary.test.ts',
  'CHANGELOG.md',
];

for (const file of globSync(FILES, { exclude: EXCLUDED }).sort()) {
  // Line 0 is the file's name.
  const lines = [file, ...readFileSync(file, 'utf8').split('\n')];
  for (const [number, line] of lines.entries()) {
    for (const { found, replacement } of findNonstandardTerms(line)) {
      console.log(`${file}:${String(number)}: "${found}": use "${replacement}"`);
      process.exitCode = 1;
    }
  }
}
