import { expect, it } from '@jest/globals';
import { ActivitySample, type CallSummary } from '../../../../../proto/gen/atomic/v1/monitoring.ts';
import { callsView } from '../../../../../server/ports/http/calls-view.ts';

const NOW_MS = 1_000_500;

/** Returns a member with one sample for each of `counts`, oldest first. */
function member(keyspace: string, counts: Partial<CallSummary>[], intervalMs = 1_000) {
  const samples = counts.map((calls, index) =>
    ActivitySample.create({
      ageMs: 500 + (counts.length - 1 - index) * intervalMs,
      intervalMs,
      startSecond: 1_000 - ((counts.length - index) * intervalMs) / 1_000,
      endSecond: 1_000 - ((counts.length - 1 - index) * intervalMs) / 1_000,
      calls,
      keyspaces: Object.keys(calls).length === 0 ? [] : [{ ...calls, keyspace }],
    }),
  );
  return { peer: 'counted', activity: { samples } };
}

it('adds the rates of members with different intervals, and counts idle intervals', () => {
  const view = callsView(
    [
      member('shop', [{ reads: 999 }, {}, {}, {}, {}, { reads: 50, denials: 5 }]),
      member('shop', [{ reads: 40, errors: [{ kind: 'overload', count: 8 }] }], 4_000),
      member('jobs', [{ writes: 3 }]),
    ],
    NOW_MS,
  );
  expect(view.total).toMatchObject({ reads: 20, writes: 3, denials: 1, errors: 2 });
  expect(view.keyspaces).toMatchObject([
    { name: 'shop', reads: 20, writes: 0, errorKinds: ['overload'] },
    { name: 'jobs', reads: 0, writes: 3, errorKinds: [] },
  ]);
  const reading = view.history.filter(({ reads }) => reads > 0);
  expect(reading.map(({ second, reads }) => `${second}: ${reads}`)).toEqual([
    ...['994: 999', '999: 50'],
    ...['996: 10', '997: 10', '998: 10', '999: 10'],
  ]);
});

it('has five minutes of history, even after a pause of a day', () => {
  const { history } = callsView([member('shop', [{ reads: 1 }], 86_400_000)], NOW_MS);
  expect(history).toHaveLength(300);
});

it('shows the present lock waiters and the highest latency', () => {
  const { total } = callsView(
    [
      member('shop', [{ lockWaiters: 7, latency: { count: 1, p50Ms: 2, p99Ms: 90 } }, {}]),
      member('shop', [{ lockWaiters: 2, latency: { count: 1, p50Ms: 3, p99Ms: 4 } }]),
    ],
    NOW_MS,
  );
  expect(total).toMatchObject({ lockWaiters: 2, p50Ms: 3, p99Ms: 90 });
});

it('names the members that it cannot count, and invents no latency', () => {
  const { uncounted, total, history } = callsView(
    [
      member('shop', [{ latency: { count: 0, p50Ms: 0, p99Ms: 0 } }]),
      { peer: 'down' },
      { peer: 'old', activity: { samples: [ActivitySample.create({ calls: {} })] } },
    ],
    NOW_MS,
  );
  expect(uncounted).toEqual(['down']);
  expect(history.map(({ peer }) => peer)).toEqual(['counted']);
  expect(total.p99Ms).toBeUndefined();
});
