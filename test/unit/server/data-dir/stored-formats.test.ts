import { expect, it } from '@jest/globals';
import { replayState } from '../../../../server/data-dir/offline-backup.ts';
import { STORED_HASHES } from '../../../support/releases/stored-hashes.ts';

it.each(STORED_HASHES)('replays $directory to the state that 0.5.0 had', async (stored) => {
  const { state } = await replayState(stored.directory, { group: undefined, allowStale: false });
  expect(state.hash()).toBe(stored.hash);
});
