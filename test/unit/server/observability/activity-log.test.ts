import { describe, expect, it } from '@jest/globals';
import {
  ACTIVITY_SAMPLES_MAX,
  ActivityLog,
} from '../../../../server/observability/activity-log.ts';
import { Calls } from '../../../../server/ports/calls/calls.ts';

function logOver(source: { now: number; applied: number; jumpMs?: number }): ActivityLog {
  return new ActivityLog({
    takeCalls: () => new Calls().endInterval(),
    now: () => source.now,
    wallTimeMs: () => 100_000 + source.now + (source.jumpMs ?? 0),
    appliedOperations: () => source.applied,
    loopDelayMaxMs: () => 3,
  });
}

describe('the latencies of an interval', () => {
  it.each([
    [[1], 1, 1],
    [Array.from({ length: 100 }, (_, i) => i + 1), 50, 99],
    [[0, 0, 0, 200], 0.001, 200],
  ])('have the percentiles of %j within one percent', (durations, p50, p99) => {
    const log = logOver({ now: 0, applied: 0 });
    for (const duration of durations) log.recordRead(duration);
    log.endInterval();
    const reads = log.samples(1)[0]?.reads;
    expect(reads?.count).toBe(durations.length);
    for (const [found, exact] of [
      [reads?.p50Ms, p50],
      [reads?.p99Ms, p99],
    ] as const) {
      expect(found).toBeGreaterThanOrEqual(exact * 0.999);
      expect(found).toBeLessThanOrEqual(exact * 1.01);
    }
  });

  it('do not carry over to the next interval', () => {
    const log = logOver({ now: 0, applied: 0 });
    log.recordWrite(5);
    log.recordRead(5);
    log.endInterval();
    log.endInterval();
    const empty = { count: 0, p50Ms: 0, p99Ms: 0 };
    expect(log.samples(1)).toMatchObject([{ writes: empty, reads: empty }]);
  });
});

describe('ActivityLog', () => {
  it('counts what was applied in each interval', () => {
    const source = { now: 0, applied: 10 };
    const log = logOver(source);
    log.recordWrite(2);
    Object.assign(source, { now: 1000, applied: 25 });
    log.endInterval();
    Object.assign(source, { now: 2500, applied: 25 });
    log.endInterval();
    source.now = 2600;
    expect(log.samples(10)).toMatchObject([
      { ageMs: 1600, intervalMs: 1000, appliedOperations: 15, writes: { count: 1 } },
      { ageMs: 100, intervalMs: 1500, appliedOperations: 0, writes: { count: 0 } },
    ]);
  });

  it('gives each second to one interval, also after late timers and jumps of the clock', () => {
    const source = { now: 0, applied: 0, jumpMs: 0 };
    const log = logOver(source);
    const ends = [[1_400], [2_600], [4_000], [5_000, 60_000], [6_000, 0]] as const;
    for (const [now, jumpMs = 0] of ends) {
      Object.assign(source, { now, jumpMs });
      log.endInterval();
    }
    const spans = log.samples(5).map((sample) => `${sample.startSecond}-${sample.endSecond}`);
    expect(spans).toEqual(['100-101', '101-103', '103-104', '164-165', '105-106']);
  });

  it('reports no negative rate when the applied count decreases', () => {
    const source = { now: 0, applied: 10 };
    const log = logOver(source);
    source.applied = 3;
    log.endInterval();
    expect(log.samples(1)).toMatchObject([{ appliedOperations: 0 }]);
  });

  it('keeps a bounded number of samples and returns the newest', () => {
    const source = { now: 0, applied: 0 };
    const log = logOver(source);
    for (let i = 1; i <= ACTIVITY_SAMPLES_MAX + 5; i++) {
      source.applied += i;
      log.endInterval();
    }
    expect(log.samples(10_000)).toHaveLength(ACTIVITY_SAMPLES_MAX);
    expect(log.samples(1)).toMatchObject([{ appliedOperations: ACTIVITY_SAMPLES_MAX + 5 }]);
    expect(log.samples(0)).toEqual([]);
  });
});
