import { describe, expect, it } from '@jest/globals';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { whatIf, type WhatIfStep } from '../../../../../operator/plugin/what-if/what-if.ts';
import {
  brokenPod,
  claim,
  emptyReport,
  group,
  nothingYet,
  observed,
  pod,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';

const scaled = (members: number, replicas: number, more: Partial<Observed> = {}): Observed =>
  observed(members, { spec: spec({ replicas }), ...more });

const rolled = (members: number, more: Partial<Observed> = {}): Observed =>
  observed(members, { spec: spec({ replicas: members }), templateHash: 'hash-2', ...more });

function text({ type, message, voters, toleranceDuringStep, tolerance }: WhatIfStep): string {
  const [low, end] = [toleranceDuringStep, tolerance].map((one) => String(one ?? '-'));
  const numbers = `${String(voters ?? '-')} voters, ${low ?? ''}/${end ?? ''}`;
  return `${type === 'wait' ? 'waits: ' : ''}${message} (${numbers})`;
}

const steps = (start: Observed): readonly string[] => whatIf(start).steps.map(text);

function voters({ end }: ReturnType<typeof whatIf>): readonly number[] | undefined {
  return end.group?.voters.map(({ ordinal }) => ordinal);
}

describe('whatIf', () => {
  it('returns no steps for a settled cluster', () => {
    const result = whatIf(observed(3));
    expect(result.steps).toEqual([]);
    expect(result.blockedBy).toBeUndefined();
  });

  it('scales from three to five in one joint change', () => {
    const start = scaled(3, 5);
    expect(steps(start)).toEqual([
      'adding c-3, c-4 (3 voters, 1/1)',
      'adding c-3, c-4 (5 voters, 1/2)',
    ]);
    const result = whatIf(start);
    expect(result.blockedBy).toBeUndefined();
    expect(voters(result)).toEqual([0, 1, 2, 3, 4]);
    expect(result.end.pods).toHaveLength(5);
  });

  it('scales from one to three', () => {
    const result = whatIf(scaled(1, 3));
    expect(result.blockedBy).toBeUndefined();
    expect(voters(result)).toEqual([0, 1, 2]);
  });

  it('scales from five to three, moving leadership first and quarantining the volumes', () => {
    const start = scaled(5, 3, { group: group([0, 1, 2, 3, 4], { leader: 4 }) });
    expect(steps(start)).toEqual([
      'transferring leadership to c-0 (5 voters, 2/2)',
      'removing c-3, c-4 (3 voters, 1/1)',
      'stopping c-3 and higher pods (3 voters, 1/1)',
      'data-c-3 is quarantined: a scale-down removed its member (3 voters, 1/1)',
      'data-c-4 is quarantined: a scale-down removed its member (3 voters, 1/1)',
    ]);
    const result = whatIf(start);
    expect(result.blockedBy).toBeUndefined();
    expect(voters(result)).toEqual([0, 1, 2]);
    expect(result.end.pods).toHaveLength(3);
    expect(result.end.claims).toHaveLength(5);
  });

  it('reuses a quarantined volume for a new member', () => {
    const kept = claim(3, { quarantinedAt: '2029-12-31T00:00:00.000Z' });
    const claims = [claim(0), claim(1), claim(2), kept];
    expect(steps(scaled(3, 4, { claims }))).toEqual([
      'adding c-3 (3 voters, 1/1)',
      'c-3 is quarantining its old data (3 voters, 1/1)',
      'adding c-3 (3 voters, 1/1)',
      'adding c-3 (4 voters, 1/1)',
    ]);
  });

  it('rolls three members, the leader last', () => {
    const start = rolled(3);
    expect(steps(start)).toEqual([
      'applying the new template to the StatefulSet (3 voters, 1/1)',
      'restarting c-2 with the new template (3 voters, 0/1)',
      'restarting c-1 with the new template (3 voters, 0/1)',
      'transferring leadership to c-1, which is up to date (3 voters, 1/1)',
      'restarting c-0 with the new template (3 voters, 0/1)',
    ]);
    const { end, blockedBy } = whatIf(start);
    expect(blockedBy).toBeUndefined();
    expect(new Set(end.pods.map(({ revision }) => revision))).toEqual(new Set(['planned']));
  });

  it('rolls and then scales up when both are requested', () => {
    const result = whatIf(rolled(3, { spec: spec({ replicas: 5 }) }));
    expect(result.blockedBy).toBeUndefined();
    expect(voters(result)).toEqual([0, 1, 2, 3, 4]);
    expect(result.steps.map(({ operation }) => operation)).toEqual([
      'Roll',
      'Roll',
      'Roll',
      'Roll',
      'Roll',
      'ScaleUp',
      'ScaleUp',
    ]);
  });

  it('creates a new cluster', () => {
    const result = whatIf(nothingYet());
    expect(result.blockedBy).toBeUndefined();
    expect(voters(result)).toEqual([0, 1, 2]);
    expect(result.steps.map(({ action }) => action)).toEqual([
      'createStatefulSet',
      'recordClusterId',
      'bootstrap',
      'claimFence',
      'setReplicas',
      'changePeers',
    ]);
  });

  it('expands volumes and recreates the StatefulSet', () => {
    const result = whatIf(observed(3, { spec: spec({ storage: { size: '2Gi' } }) }));
    expect(result.blockedBy).toBeUndefined();
    expect(result.steps.map(({ action }) => action)).toEqual([
      'growClaim',
      'growClaim',
      'growClaim',
      'orphanPods',
      'createStatefulSet',
    ]);
  });

  it('replaces a lost disk once the loss has been observed for long enough', () => {
    const pods = [pod(0), pod(1), pod(2, { report: emptyReport(2) })];
    const lost = pods.map((one) =>
      one.ordinal === 2 && one.report !== undefined
        ? { ...one, report: { ...one.report, incarnation: 'another' } }
        : one,
    );
    const result = whatIf(observed(3, { pods: lost, group: group([0, 1, 2]) }));
    expect(result.steps.map(text)).toEqual([
      'waits: c-2 has lost its disk: waiting to confirm that this persists (3 voters, 1/1)',
      'c-2 has lost its disk: removing c-2 from the group (2 voters, 0/0)',
      'adding c-2 (3 voters, 0/1)',
    ]);
    expect(result.blockedBy).toBeUndefined();
  });
});

describe('whatIf with a missing member', () => {
  const missing = group([0, 1, voter(2, { participating: false })]);
  const pods = [pod(0), pod(1), brokenPod(2)];

  it('blocks a scale-up without a quorum of the larger group', () => {
    const { steps: found, blockedBy } = whatIf(scaled(3, 5, { pods, group: missing }));
    expect(found.map(({ type }) => type)).toEqual(['wait']);
    expect(blockedBy).toBe(
      'only 2 of 3 voters are participating: waiting for a quorum of 5; pod c-2: ImagePullBackOff',
    );
  });

  it('blocks a rolling update before it applies the template', () => {
    const unresponsive = [pod(0), pod(1), pod(2, { report: undefined })];
    const { blockedBy } = whatIf(rolled(3, { pods: unresponsive, group: missing }));
    expect(blockedBy).toBe('waiting for c-2 to participate before rolling out a new template');
  });

  it('blocks a scale-down that would leave no quorum', () => {
    const down = (ordinal: number) => voter(ordinal, { participating: false });
    const weak = group([0, down(1), down(2), 3, 4]);
    const { blockedBy } = whatIf(scaled(5, 3, { group: weak }));
    expect(blockedBy).toBe(
      'c-0, c-1, c-2 would have no quorum without c-3, c-4: waiting for them to participate',
    );
  });

  it('is blocked without a leader', () => {
    const { blockedBy, steps: found } = whatIf(scaled(3, 5, { group: undefined }));
    expect(found.map(({ message }) => message)).toEqual(['no leader is confirmed by a quorum']);
    expect(blockedBy).toContain('a majority of the members has not participated');
  });

  it('is blocked by a new member that cannot be scheduled', () => {
    const newMember = brokenPod(3, { node: undefined, problem: 'it cannot be scheduled: no room' });
    const start = scaled(3, 4, {
      pods: [pod(0), pod(1), pod(2), newMember],
      statefulSet: statefulSet(4),
      claims: [claim(0), claim(1), claim(2), claim(3, { clusterId: undefined })],
    });
    expect(whatIf(start).blockedBy).toBe('waiting for pod c-3: it cannot be scheduled: no room');
  });

  it('rolls back a template whose first pod does not run', () => {
    const start = observed(3, {
      status: { ...observed(3).status, lastGoodRevision: 'rev-0' },
      pods: [
        pod(0, { revision: 'rev-0' }),
        pod(1, { revision: 'rev-0' }),
        brokenPod(2, { report: undefined }),
      ],
      group: missing,
    });
    const { steps: found, blockedBy } = whatIf(start);
    expect(found.map(({ action }) => action)).toEqual([
      undefined,
      'rollBack',
      'deletePod',
      undefined,
    ]);
    expect(blockedBy).toContain('correct the spec');
  });
});

it('whatIf first waits for a membership change in progress', () => {
  const start = scaled(3, 5, { group: group([0, 1, 2], { stable: false }) });
  expect(steps(start)[0]).toBe('waits: a membership change is in progress (3 voters, 1/1)');
});
