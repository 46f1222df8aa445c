import { describe, expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { flipBits } from '../fuzz/bit-flips.ts';

/** Few enough for seconds, and no multiple of a byte; `npm run fuzz` flips all. */
const ONE_IN = 7;

/**
 * Whoever writes files in the server. A new one may mean a new kind of file: it belongs onto
 * a disk of fuzz/bit-flips.ts, unless no member starts from it.
 */
const WRITERS = [
  'server/atomic/snapshot/files.ts',
  // Orders that a start carries out before it reads any data.
  'server/data-dir/fresh-start.ts',
  'server/data-dir/restore.ts',
  'server/raft/storage/fs/directory-lock.ts',
  'server/raft/storage/log/durable-mark.ts',
  'server/raft/storage/meta/identity-file.ts',
  'server/raft/storage/log/log-files.ts',
  'server/raft/storage/meta/meta-file.ts',
  'server/raft/storage/meta/raft-meta-file.ts',
  'server/raft/storage/safety-copy.ts',
  'server/raft/storage/log/segment-factory.ts',
  'server/raft/storage/snapshot/content.ts',
  // What arrives is checked before it counts.
  'server/raft/storage/snapshot/intake.ts',
];
const WRITING =
  /\b(replaceFile|saveMetaFile|writeFile|appendFile|copyFile)\(|open\(.*'w'|\? 'create'|, 'create'/;

describe('one flipped bit in the data directory of a member', () => {
  it('is looked for in everything that the server writes', () => {
    const writers = globSync('server/**/*.ts').filter((file) => {
      return WRITING.test(readFileSync(file, 'utf8'));
    });
    expect(writers.sort()).toEqual([...WRITERS].sort());
  });

  it('gives the right state or a refusal, never another state', async () => {
    const counts = await flipBits(ONE_IN);
    const verdicts = counts.map(({ kind, ...ofKind }) => [kind, Object.keys(ofKind).sort()]);
    expect(Object.fromEntries(verdicts)).toEqual({
      'closed segments': ['refused'],
      'open segments': ['refused', 'right'],
      'spare segments': ['right'],
      durable: ['right'],
      log_meta: ['refused'],
      raft_meta: ['refused'],
      __raft_snapshot_meta: ['refused'],
      'counters.bin': ['refused'],
      'identity.json': ['refused'],
      'complete.json': ['refused'],
    });
  });
});
