import { describe, expect, it } from '@jest/globals';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { env } from 'node:process';
import { rewritten } from '../support/golden-file.ts';

const FOLDER = new URL('golden/', import.meta.url);
const FILES = readdirSync(FOLDER).filter((name) => name.endsWith('.txt'));

/** `UPDATE_GOLDEN=1` rewrites the files instead of comparing them. Review the diff afterwards. */
const updates = env['UPDATE_GOLDEN'] === '1';

describe('golden transcripts of the Raft core', () => {
  it.each(FILES)('%s', (name) => {
    const url = new URL(name, FOLDER);
    const before = readFileSync(url, 'utf8');
    const after = rewritten(before);
    if (updates && after !== before) writeFileSync(url, after);
    else expect(after).toBe(before);
  });
});
