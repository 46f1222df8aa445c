import { describe, expect, it } from '@jest/globals';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { env } from 'node:process';
import { rewritten } from '../support/raft/golden-file.ts';

const FOLDER = new URL('golden/', import.meta.url);
const FILES = readdirSync(FOLDER).filter((name) => name.endsWith('.txt'));

/** `UPDATE_GOLDEN=1` rewrites the files instead of comparing them. Review the diff afterwards. */
const updates = env['UPDATE_GOLDEN'] === '1';

// The commands are defined in test/support/raft/transcript.ts, and the output format in
// server/raft/core/text.ts. `3@2` is entry 3 of term 2. `ade<-abc+l[ab]` is a configuration with
// voters a, d, e, outgoing voters a, b, c, learner l, and bound incarnations for a and b.
describe('golden transcripts of the Raft core', () => {
  it.each(FILES)('%s', (name) => {
    const url = new URL(name, FOLDER);
    const before = readFileSync(url, 'utf8');
    const after = rewritten(before);
    if (updates && after !== before) writeFileSync(url, after);
    else expect(after).toBe(before);
  });

  it.each(FILES)('%s explains every step with a comment', (name) => {
    const blocks = readFileSync(new URL(name, FOLDER), 'utf8').split(/\n{2,}/);
    expect(blocks.filter((block) => !block.startsWith('# '))).toEqual([]);
  });
});
