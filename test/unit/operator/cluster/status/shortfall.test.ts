import { describe, expect, it } from '@jest/globals';
import type { Termination } from '../../../../../operator/api/cluster/cluster-status.ts';
import {
  CONDITIONS,
  type ConditionType,
} from '../../../../../operator/api/conditions/condition-reasons.ts';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { failedStatus } from '../../../../../operator/cluster/status/unobserved-status.ts';
import type { Observed, PodView } from '../../../../../operator/observation/observed.ts';
import {
  claim,
  facts,
  group,
  observed,
  pod,
  report,
  REVISION,
  spec,
} from '../../../../support/operator/observed.ts';
import { problemOf } from '../../../../support/operator/planned.ts';
import type { ClusterProblemKind } from '../../../../../operator/api/conditions/problem-kinds.ts';

const STARTING = { ready: false, report: undefined };
const SINCE = '2030-01-01T00:00:00Z';

function conditionOf(seen: Observed, type: ConditionType): string {
  const found = statusOf(seen, plan(seen)).conditions.find((one) => one.type === type);
  return found === undefined ? '' : `${found.status}/${found.reason}: ${found.message}`;
}

const withPod = (ordinal: number, view: Partial<PodView>): Partial<Observed> => ({
  pods: [0, 1, 2].map((one) => pod(one, one === ordinal ? view : {})),
});

/** Returns the status that the operator writes for an observation. */
function written(seen: Observed): Observed['status'] {
  const status = statusOf(seen, plan(seen));
  const conditions = status.conditions.map((one) => ({ ...one, lastTransitionTime: SINCE }));
  return { ...status, conditions };
}

describe('a group with a leader', () => {
  const rolling = {
    ...observed().status,
    operation: { type: 'Roll', message: '', startedAt: SINCE },
  };
  const certificate = { reason: 'SecretMissing', message: 'no Secret' } as const;
  const onDelete = spec({ updateStrategy: { type: 'OnDelete' } });

  it.each<[string, Partial<Observed>, RegExp]>([
    ['the last pod of a roll starts', { ...withPod(0, STARTING), status: rolling }, /Rolling.*c-0/],
    ['a pod is missing', { pods: [pod(0), pod(1)] }, /c-2/],
    ['a pod terminates', withPod(1, { deleting: true, disruption: 'drain' }), /c-1.*drain/],
    ['a removed pod terminates', { pods: [0, 1, 2, 3].map((one) => pod(one)) }, /Scaling.*c-3/],
    ['a change is not committed', { group: group([0, 1, 2], { stable: false }) }, /Scaling/],
    ['the fence precedes a new template', { fence: undefined, templateHash: 'new' }, /Rolling/],
    [
      'TLS cannot start',
      { spec: spec({ tls: { secretName: 's' } }), certificate, transport: 'plaintext' },
      /TLSNotReady/,
    ],
    ['a disk is full', withPod(2, { diskFull: true }), /DiskFull.*c-2.*spec.storage.size/],
  ])('is neither Ready nor converged while %s', (_, difference, ready) => {
    const seen = observed(3, difference);
    expect(conditionOf(seen, 'Ready')).toMatch(/^False/);
    expect(conditionOf(seen, 'Ready')).toMatch(ready);
    expect(conditionOf(seen, 'Reconciling')).toMatch(/^True/);
  });

  it.each<[string, Partial<Observed>, RegExp]>([
    [
      'a pod awaits deletion',
      { ...withPod(1, { revision: 'old' }), spec: onDelete },
      /^False.*OnDelete/,
    ],
    ['it is read-only', { group: group([0, 1, 2], { readOnly: true }) }, /^False\/ReadOnly/],
  ])('needs an administrator while %s', (_, difference, ready) => {
    const seen = observed(3, difference);
    expect(conditionOf(seen, 'Ready')).toMatch(ready);
    expect(conditionOf(seen, 'Stalled')).toMatch(/^True\/ActionRequired/);
  });

  it('does not count a member whose server has stopped before the leader notices', () => {
    expect(written(observed(3, withPod(1, STARTING)))).toMatchObject({
      readyReplicas: 2,
      faultTolerance: 0,
    });
  });

  it("is unavailable if the leader's disk is full, but not if a follower's is", () => {
    const available = (ordinal: number) =>
      conditionOf(observed(3, withPod(ordinal, { diskFull: true })), 'Available');
    expect(available(0)).toMatch(/^False\/DiskFull/);
    expect(available(1)).toMatch(/^True/);
  });

  it('expands a full disk before an operation that waits for its member', () => {
    const desired = spec({ replicas: 5, storage: { size: '2Gi' } });
    const seen = observed(3, { ...withPod(1, { diskFull: true }), spec: desired });
    expect(plan(seen).action?.type).toBe('growClaim');
  });

  it('reports a lost volume', () => {
    const claims = [claim(0), claim(1, { lost: true }), claim(2)];
    expect(problemOf(observed(3, { claims }), 'VolumeLost')).toContain('data-c-1');
  });
});

describe('a paused operator', () => {
  const paused = spec({ paused: true });

  it('says that it does not apply a change', () => {
    expect(conditionOf(observed(3, { templateHash: 'new', spec: paused }), 'Ready')).toMatch(
      /^False\/Paused/,
    );
  });

  it.each<[ClusterProblemKind, Partial<Observed>]>([
    ['QuorumLost', { group: undefined, facts: facts('noLeader') }],
    ['LineageInconsistent', withPod(1, { report: report(1, { clusterId: 'other' }) })],
  ])('still reports %s', (kind, difference) => {
    expect(problemOf(observed(3, { ...difference, spec: paused }), kind)).not.toBe('');
  });
});

describe('without a leader', () => {
  const lost = written(observed(3, { group: undefined, facts: facts('noLeader') }));

  it('a lost majority stays reported after an operator restart, until there is a leader', () => {
    expect(problemOf(observed(3, { group: undefined, status: lost }), 'QuorumLost')).not.toBe('');
    expect(problemOf(observed(3, { status: lost }), 'QuorumLost')).toBe('');
    expect(conditionOf(observed(3, { group: undefined, status: lost }), 'Stalled')).toMatch(
      /^True/,
    );
  });

  it('a loss that 0.8.0 recorded stays reported, also while the cluster cannot be observed', () => {
    const former = { type: 'Degraded', status: 'True', reason: 'MajorityMissing' } as const;
    const conditions = [{ ...former, message: '', lastTransitionTime: SINCE }];
    const seen = observed(3, { group: undefined, status: { ...observed().status, conditions } });
    const unobserved = failedStatus(seen, 'timeout');
    expect(unobserved.conditions.map(({ type }) => type)).not.toContain('Degraded');
    for (const { problems } of [written(seen), unobserved])
      expect(problems?.[0]).toMatchObject({ kind: 'QuorumLost', since: SINCE });
  });
});

it('withdraws every claim of health when the cluster cannot be observed', () => {
  const status = failedStatus(observed(3, { status: written(observed()) }), 'timeout');
  expect(status.leader).toBeUndefined();
  expect(status.members).toHaveLength(3);
  expect(status.conditions.map(({ type }) => type)).not.toContain('SequencesReady');
  expect(status.conditions.filter((one) => one.status !== 'Unknown')).toEqual([]);
  for (const { reasons } of Object.values(CONDITIONS)) expect(reasons).toHaveProperty('Unknown');
});

describe('a termination', () => {
  const termination: Termination = {
    reason: 'Evicted',
    message: 'low on memory',
    time: SINCE,
    revision: REVISION,
  };
  const status = written(observed(3, { terminations: new Map([[1, termination]]) }));

  it.each<[string, Partial<Observed>, RegExp]>([
    ['is reported after its pod is gone', {}, /^c-1: low on memory/],
    ['expires', { now: '2030-01-01T01:00:01Z' }, /^$/],
    ['is cleared by a new template', withPod(1, { revision: 'new' }), /^$/],
  ])('%s', (_, difference, expected) => {
    const seen = observed(3, { ...difference, status });
    expect(problemOf(seen, 'Evicted')).toMatch(expected);
    expect(written(seen).members?.[1]?.lastTermination).toEqual(termination);
  });
});
