import { describe, expect, it } from '@jest/globals';
import { emptinessOf, type Report } from './report.ts';

describe('the report of a run under faults', () => {
  const run: Omit<Report, 'violation'> = {
    seed: 1,
    servers: 3,
    consistency: 'linearizable',
    isPrivate: true,
    minutes: 3,
    operations: 1,
    failed: 0,
    unknown: 0,
    faults: { kills: 1, 'pauses of 60 s': 1, 'one-way partitions': 1 },
  };

  it.each([
    ['has seen some of everything', run, ''],
    ['is too short to tell', { ...run, minutes: 2.9, faults: {} }, ''],
    [
      'cannot disturb the network',
      { ...run, isPrivate: false, faults: { kills: 1, pauses: 1 } },
      '',
    ],
    ['had no answers', { ...run, operations: 0 }, 'shows nothing: no answers'],
    ['had no faults', { ...run, faults: {} }, 'shows nothing: no kills, no pauses, no partitions'],
  ])('judges a run that %s', (_what, given, expected) => {
    expect(emptinessOf(given)).toBe(expected);
  });
});
