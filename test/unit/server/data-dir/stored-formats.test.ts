import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { NEWEST_FORMAT, OLDEST_STORED_FORMAT } from '../../../../common/counters/format.ts';
import { replayState } from '../../../../server/data-dir/offline-backup.ts';
import { MIGRATED_FIXTURES, readableFixtures } from '../../../support/releases/fixtures.ts';
import { STORED_HASHES } from '../../../support/releases/stored-hashes.ts';

const OPTIONS = { group: undefined, allowStale: false };
const FORMATS = Array.from(
  { length: NEWEST_FORMAT - OLDEST_STORED_FORMAT + 1 },
  (_, at) => OLDEST_STORED_FORMAT + at,
);

// released-data.test.ts starts a server on each of these fixtures, and compares the contents.
it.each(FORMATS)('format %i has a fixture that opens', async (format) => {
  const fixtures = readableFixtures().filter((one) => one.format === format);
  expect(fixtures).not.toEqual([]);
  for (const { data } of fixtures)
    expect((await replayState(data, OPTIONS)).state.format).toBe(format);
});

it('the compatibility page lists exactly the formats that have fixtures', () => {
  const page = readFileSync('docs/reference/compatibility.md', 'utf8');
  const listed = [...page.matchAll(/^\| (\d+)(?: to (\d+))? +\|/gm)].flatMap((row) => row.slice(1));
  const migrated = MIGRATED_FIXTURES.map(({ format }) => format);
  expect(listed.filter(Boolean).map(Number)).toEqual([...migrated, ...FORMATS]);
});

it.each(STORED_HASHES)('replays $directory to the state that 0.5.0 had', async (stored) => {
  const { state } = await replayState(stored.directory, OPTIONS);
  expect(state.hash()).toBe(stored.hash);
});
