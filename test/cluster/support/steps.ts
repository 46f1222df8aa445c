import assert from 'node:assert/strict';
import type { requires } from '../../support/requires.ts';

const HANG_GUARD_MS = 600_000;

/**
 * Returns `it` for tests that each continue where the one before has ended. After a failure, the later
 * ones fail at once, because they would only wait for their hang guards.
 */
export function stepsOf(it: ReturnType<typeof requires>) {
  let hasFailed = false;
  return (title: string, body: () => Promise<void>): void => {
    const guarded = async (): Promise<void> => {
      assert(!hasFailed, 'an earlier test has failed');
      hasFailed = true;
      await body();
      hasFailed = false;
    };
    it(title, guarded, HANG_GUARD_MS);
  };
}
