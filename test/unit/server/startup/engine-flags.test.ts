import { expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { engineFlags } from '../../../../server/startup/engine-flags.ts';

const MIB = 1 << 20;
const OLD_MIB = 100;

/** Returns V8's limit for the young generation: its two halves, and as much as one for large objects. */
function youngLimitMib(flags: readonly string[]): number {
  const program = 'String(v8.getHeapStatistics().heap_size_limit)';
  const args = [...flags, `--max-old-space-size=${OLD_MIB}`, '--print', program];
  return Number(execFileSync(process.execPath, args, { encoding: 'utf8' })) / MIB - OLD_MIB;
}

// Node refuses to start with a flag that a new version of V8 has dropped.
it.each([
  { limit: '256 MiB', limitBytes: 256 * MIB, youngMib: 12, growth: 20 },
  { limit: '512 MiB', limitBytes: 512 * MIB, youngMib: 24, growth: 20 },
  { limit: 'none, in a cgroup', limitBytes: 2 ** 64, youngMib: 24, growth: 50 },
  { limit: 'none', limitBytes: 0, youngMib: 24, growth: 50 },
])('sizes the heap for a memory limit of $limit', ({ limitBytes, youngMib, growth }) => {
  const flags = engineFlags(limitBytes);
  expect(youngLimitMib(flags)).toBe(youngMib);
  expect(flags).toContain(`--heap-growing-percent=${growth}`);
});
