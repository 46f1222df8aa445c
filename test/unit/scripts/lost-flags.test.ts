import { spawnSync } from 'node:child_process';
import { expect, it } from '@jest/globals';

it.each([
  ['--max', '10'],
  ['--ttl', '1m'],
  ['--dry-run', 'true'],
  ['--url', 'atomicraft://127.0.0.1:1'],
])('does not run a write whose %s was taken by npm', (flag, value) => {
  const args = ['run', 'atomic', 'add', 'seats', flag, value];
  const { status, stderr } = spawnSync('npm', args, { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({
    status: 1,
    // npm 12 itself rejects the flags that it does not know.
    stderr: expect.stringMatching(`npm took ${flag} as its own|(cli|abbreviated) flag[^]*${flag}`),
  });
});
