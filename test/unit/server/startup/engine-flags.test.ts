import { expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { engineFlags } from '../../../../server/startup/engine-flags.ts';

const MIB = 1 << 20;

/** Allocates objects that survive collections, which makes V8 grow the young generation. It also shrinks it again. */
const PROGRAM = `
  import { setImmediate } from 'node:timers/promises';
  import { getHeapSpaceStatistics } from 'node:v8';
  const kept = [];
  let peak = 0;
  for (let turn = 0; turn < 2_000; turn++) {
    kept.push(new Array(8_192).fill(turn));
    await setImmediate();
    const space = getHeapSpaceStatistics().find((one) => one.space_name === 'new_space');
    peak = Math.max(peak, space.space_size);
  }
  console.log(peak);
`;

// Node refuses to start with a flag that a new version of V8 has dropped.
it.each([
  { limit: '256 MiB', limitBytes: 256 * MIB, youngMib: 8, growth: 20 },
  { limit: '512 MiB', limitBytes: 512 * MIB, youngMib: 16, growth: 20 },
  { limit: 'none, in a cgroup', limitBytes: 2 ** 64, youngMib: 16, growth: 50 },
  { limit: 'none', limitBytes: 0, youngMib: 16, growth: 50 },
])('sizes the heap for a memory limit of $limit', ({ limitBytes, youngMib, growth }) => {
  const flags = engineFlags(limitBytes);
  const args = [...flags, '--input-type=module', '--eval', PROGRAM];
  const peakMib = Number(execFileSync(process.execPath, args, { encoding: 'utf8' })) / MIB;
  expect(peakMib).toBeGreaterThan(youngMib / 2);
  // V8 also counts a few pages that it has yet to release.
  expect(peakMib).toBeLessThanOrEqual(1.5 * youngMib);
  expect(flags).toContain(`--heap-growing-percent=${growth}`);
});
