import { describe, expect, it } from '@jest/globals';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { failedStatus } from '../../../../../operator/cluster/status/unobserved-status.ts';
import { statusEvents } from '../../../../../operator/cluster/status/status-events.ts';
import { PROBLEM_KINDS, type ProblemKind } from '../../../../../common/model/problem.ts';
import { group, observed, pod, report, spec } from '../../../../support/operator/observed.ts';
import { problemOf } from '../../../../support/operator/planned.ts';

function statusWith(kind?: ProblemKind, active = true) {
  const detected = kind === undefined ? [] : [{ kind, active, message: 'cause: remedy' }];
  const diskFull = kind === 'DiskFull' && active;
  const seen = observed(3, { pods: [pod(0), pod(1, { detected, diskFull }), pod(2)] });
  return statusOf(seen, plan(seen));
}

describe('a detected problem', () => {
  it.each(PROBLEM_KINDS)('of the kind %s is listed once', (kind) => {
    expect(statusWith(kind).problems?.map((one) => one.kind)).toEqual([kind]);
  });

  it.each([
    ['StateCorrupt', true, 'critical', 'False'],
    ['StorageCorrupt', true, 'critical', 'False'],
    ['LogRegressed', true, 'critical', 'False'],
    ['SyncStalled', true, 'critical', 'False'],
    ['LeaderUnreachable', true, 'warning', 'False'],
    ['StateCorrupt', false, 'warning', 'True'],
    ['ClientAhead', false, 'warning', 'True'],
    ['ConnectionLimit', true, 'warning', 'True'],
    ['MemoryFull', true, 'critical', 'True'],
    ['SlowDisk', true, 'warning', 'True'],
    ['LogLinesDropped', false, 'warning', 'True'],
  ] as const)('%s (active: %s) is %s, and Ready is %s', (kind, active, severity, ready) => {
    const { conditions, problems } = statusWith(kind, active);
    expect(problems).toMatchObject([
      { kind, severity, subject: 'c-1', message: 'c-1: cause: remedy' },
    ]);
    expect(problems?.[0]?.resolved).toBe(active ? undefined : true);
    expect(conditions.find(({ type }) => type === 'Ready')?.status).toBe(ready);
  });

  it.each([
    ['HistoryConflict', ['HistoryConflict', 'Unobserved']],
    ['StateCorrupt', ['StateCorrupt', 'Unobserved']],
    ['SlowDisk', ['Unobserved']],
  ] as const)('%s leaves %j while the cluster cannot be observed', (kind, expected) => {
    const { conditions, ...rest } = statusWith(kind);
    const status = {
      ...rest,
      conditions: conditions.map((one) => ({ ...one, lastTransitionTime: '' })),
    };
    const after = failedStatus({ ...observed(), status }, 'timeout');
    expect(after.problems?.map((one) => one.kind)).toEqual(expected);
    expect(after.historyConflict).toEqual(rest.historyConflict);
  });

  it('causes one event when it appears and one when it is resolved', () => {
    const none = statusWith();
    const active = statusWith('LogRegressed');
    const resolved = statusWith('LogRegressed', false);
    const events = (...statuses: Parameters<typeof statusEvents>) =>
      statusEvents(...statuses).map(({ type, reason }) => `${type} ${reason}`);
    expect(events(none, active)).toEqual(['Warning LogRegressed']);
    expect(events(active, active)).toEqual([]);
    expect(events(active, resolved)).toEqual(['Normal LogRegressedResolved']);
    expect(events(resolved, none)).toEqual([]);
    expect(events(none, resolved)).toEqual(['Warning LogRegressed']);
    expect(events(none, statusWith('HistoryConflict'))).toEqual(['Warning HistoryConflict']);
  });
});

it('reports a memory limit that was lowered in place, with a restart as the remedy', () => {
  const withLimit = (allowedBudgetBytes: number) => {
    const resized = pod(1, {
      allowedBudgetBytes,
      report: report(1, { memoryBudgetBytes: 2 ** 27 }),
    });
    return problemOf(observed(3, { pods: [pod(0), resized, pod(2)] }), 'MemoryLimitLowered');
  };
  expect(withLimit(2 ** 25)).toMatch(/^c-1 .* 128 MiB.* 32 MiB.*kubectl delete pod c-1 -n demo/);
  expect([2 ** 27, 2 ** 28, Infinity].map(withLimit)).toEqual(['', '', '']);
});

it.each([
  ['ErrImagePull: not found', 'correct spec.version or spec.image'],
  ['it cannot be scheduled: 1 node(s) were unschedulable', 'kubectl uncordon NODE'],
])('names the fix for a pod that reports %p', (problem, fix) => {
  const pods = [pod(0), pod(1), pod(2, { ready: false, report: undefined, problem })];
  expect(problemOf(observed(3, { pods }), 'PodNotRunning')).toContain(fix);
});

it.each([
  [8, ['FormatNotKept']],
  [9, []],
  [undefined, []],
])(
  'with spec.keepFormat %p, data of format 9 is Ready with the problems %p',
  (keepFormat, kinds) => {
    const seen = observed(3, {
      spec: spec({ keepFormat }),
      group: { ...group([0, 1, 2]), dataFormat: 9 },
    });
    const { problems = [], conditions } = statusOf(seen, plan(seen));
    expect(problems.map(({ kind }) => kind)).toEqual(kinds);
    expect(conditions.find(({ type }) => type === 'Ready')?.status).toBe('True');
  },
);
