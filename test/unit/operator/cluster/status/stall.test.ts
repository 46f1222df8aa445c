import { expect, it } from '@jest/globals';
import { conditionOf } from '../../../../../operator/api/conditions/condition.ts';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import type {
  Monitored,
  Observed,
  PodView,
  UsersView,
} from '../../../../../operator/observation/observed.ts';
import { viewOf } from '../../../../../operator/recovery/recovery-object.ts';
import {
  brokenPod,
  claim,
  facts,
  group,
  observed,
  pod,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';

const NEVER = 'never';
const MINUTES_MAX = 200;

/** Repeats one observation every minute, and returns when and why it is first Stalled. */
function firstStall(difference: Partial<Observed>): string {
  const first = observed(3, difference);
  let { status } = first;
  for (let minute = 0; minute < MINUTES_MAX; minute++) {
    const now = new Date(Date.parse(first.now) + minute * 60_000).toISOString();
    const seen = { ...first, status, now };
    const next = statusOf(seen, plan(seen));
    status = {
      ...next,
      conditions: next.conditions.map((one) => ({ ...one, lastTransitionTime: now })),
    };
    const stalled = conditionOf(status, 'Stalled');
    if (stalled?.status === 'True') return `${stalled.reason} after ${minute}`;
  }
  return NEVER;
}

const overdue = (minutes: number): string => `ProgressDeadlineExceeded after ${minutes}`;
const withPod = (last: PodView) => ({ pods: [pod(0), pod(1), last] });
const readOnlyRecovery = (more: object) => ({
  recovery: viewOf({
    metadata: { name: 'r' },
    spec: { clusterName: 'c', ...more },
    status: { state: 'ReadOnly' },
  }),
});

const LAGGING = [0, 1, voter(2, { participating: false })];
const FULL = withPod(pod(2, { diskFull: true }));
const GROWING = {
  spec: spec({ storage: { size: '2Gi' } }),
  claims: [claim(0, { requestedBytes: 2 ** 31 }), claim(1), claim(2)],
};
const NEW_SPEC = { generation: 2, status: { ...observed().status, observedGeneration: 1 } };
/** As a restarted operator sees it. */
const FAILING = {
  ...withPod(brokenPod(2, { unreadySince: '2029-12-31T00:00:00Z' })),
  facts: facts(['notReady:2:pod-2:scheduled', { heldMs: 0, observations: 1 }]),
};

const INVALID_SCHEDULE = {
  backup: { problem: { kind: 'BackupSettingsInvalid', message: '' }, summary: undefined },
} as const;
const monitor = (reason: Monitored['reason']) => ({
  spec: spec({ monitoring: { serviceMonitor: 'Enabled' } }),
  monitored: { reason, message: '' },
});
const users = (more: Partial<UsersView>) => ({
  users: { revision: 'new', users: [], isComplete: true, ...more },
});
const failingRangeJob = (isProtected: boolean): Partial<Observed> => {
  const rule = { keyspace: 'shop', prefix: 'orders' };
  const rules = [{ ...rule, state: 'Open', protected: isProtected } as const];
  const failure = { reason: 'AccessDenied', message: '' };
  return {
    spec: spec({ sequences: [{ ...rule, step: 1_000_000 }] }),
    status: { ...observed().status, sequences: { rules, destination: 's3://b', failure } },
  };
};

it.each<[string, string, Partial<Observed>]>([
  [
    'a failed backup',
    NEVER,
    { backup: { problem: { kind: 'BackupFailed', message: '' }, summary: undefined } },
  ],
  ['an invalid schedule', 'SettingNotApplied after 0', INVALID_SCHEDULE],
  ['an invalid schedule in a pause', NEVER, { ...INVALID_SCHEDULE, spec: spec({ paused: true }) }],
  ['rejected limits', overdue(2), users({ limitProblem: 'too large' })],
  ['an unusable Secret', overdue(2), users({ users: [{ name: 'shop', message: 'missing' }] })],
  ['users that no member loads', overdue(15), users({})],
  ['a rejected ServiceMonitor', overdue(2), monitor('Rejected')],
  ['a foreign ServiceMonitor', 'ForeignObject after 0', monitor('ForeignObject')],
  ['no Prometheus operator', overdue(15), monitor('CRDMissing')],
  ['a rule that never gets protected', overdue(15), failingRangeJob(false)],
  ['a failing Job for a protected rule', NEVER, failingRangeJob(true)],
  ['a paused update', NEVER, { spec: spec({ paused: true }), templateHash: 'new' }],
  ['a lagging member', overdue(15), { group: group(LAGGING) }],
  ['a snapshot transfer', overdue(150), { group: group(LAGGING, { sendsSnapshot: true }) }],
  ['a pod that never terminates', overdue(15), withPod(pod(2, { deleting: true }))],
  ['an eviction without effect', overdue(15), withPod(pod(2, { revision: 'old' }))],
  [
    'pods that outlast hibernation',
    overdue(15),
    { spec: spec({ hibernate: true }), statefulSet: statefulSet(0), group: undefined },
  ],
  ['a volume that never grows', overdue(15), GROWING],
  ['a full disk', overdue(2), FULL],
  ['a full disk that is being expanded', overdue(15), { ...FULL, ...GROWING }],
  ['a recovery without a resolution', 'ActionRequired after 0', readOnlyRecovery({})],
  ['a recovery that reopens by itself', overdue(15), readOnlyRecovery({ reopen: 'Automatic' })],
  ['a pod that failed before the operator started', 'PodFailing after 0', FAILING],
  ['a failing pod and a new spec', 'PodFailing after 2', { ...FAILING, ...NEW_SPEC }],
  [
    'an invalid report and a new spec',
    'InvalidReport after 2',
    { ...withPod(pod(2, { invalidReport: 'too long' })), ...NEW_SPEC },
  ],
  [
    'a lost quorum and a new spec',
    'QuorumLost after 5',
    { group: undefined, facts: facts('noLeader'), ...NEW_SPEC },
  ],
])('with %s, the minutes until Stalled are: %s', (_, expected, difference) => {
  expect(firstStall(difference)).toBe(expected);
});
