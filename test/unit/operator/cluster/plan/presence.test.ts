import { describe, expect, it } from '@jest/globals';
import { observedFacts } from '../../../../../operator/observation/evidence.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import {
  brokenPod,
  claim,
  facts,
  group,
  observed,
  pod,
  report,
  spec,
  statefulSet,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

describe('planHibernation', () => {
  it('stops all pods at once and then does nothing', () => {
    const asleep = observed(3, { spec: spec({ hibernate: true }) });
    expect(planned(asleep).action).toEqual({ type: 'setReplicas', replicas: 0 });
    const off = { ...asleep, pods: [], group: undefined, statefulSet: statefulSet(0) };
    expect(planned(off).action).toBeUndefined();
  });

  it('restarts all members at once, even if the spec now has fewer replicas', () => {
    const off = { pods: [], group: undefined, statefulSet: statefulSet(0) };
    const woken = observed(5, { ...off, spec: spec({ replicas: 1 }) });
    expect(planned(woken).action).toEqual({ type: 'setReplicas', replicas: 5 });
  });
});

describe('planPods', () => {
  it('recreates a deleted StatefulSet with a pod for every member', () => {
    const next = planned(observed(3, { statefulSet: undefined, spec: spec({ replicas: 1 }) }));
    expect(next.action).toEqual({ type: 'createStatefulSet', replicas: 3 });
  });

  it('keeps pods that still vote in a membership change in progress', () => {
    const leaving = group([0], { stable: false });
    const next = planned(observed(3, { statefulSet: undefined, group: leaving }));
    expect(next.action).toEqual({ type: 'createStatefulSet', replicas: 3 });
  });

  it('undoes a manual scale-down of the StatefulSet', () => {
    const next = planned(observed(3, { statefulSet: statefulSet(1) }));
    expect(next.action).toEqual({ type: 'setReplicas', replicas: 3 });
  });

  it('uses the report that needs the most pods when there is no leader', () => {
    const pods = [
      pod(0, { report: report(0, { voters: [0, 1, 2], configurationIndex: 5 }) }),
      pod(1, { report: report(1, { voters: [0, 1], configurationIndex: 9 }) }),
    ];
    const next = planned(observed(2, { pods, group: undefined }));
    expect(next.action).toEqual({ type: 'setReplicas', replicas: 3 });
  });

  it('uses the claims when the status is lost and no pod is left', () => {
    const bare = { statefulSet: undefined, pods: [], group: undefined };
    const status = { lineage: { id: 'lineage', sequence: 0 } };
    const next = planned(observed(3, { ...bare, status }));
    expect(next.action).toEqual({ type: 'createStatefulSet', replicas: 3 });
  });
});

describe('a claim that is rejected', () => {
  const rejected = (isClaimTemplateOutdated: boolean) =>
    observed(3, {
      pods: [pod(0), pod(1)],
      podRejection: { cause: 'claim', message: 'unknown team', isClaimTemplateOutdated },
    });

  it('is quoted, and gets a new claim template once the spec has changed', () => {
    expect(planned(rejected(false)).stalled?.message).toContain('unknown team');
    expect(planned(rejected(true)).action).toEqual({ type: 'orphanPods', uid: 'set' });
  });
});

it('a pod that exceeds a LimitRange stalls the cluster, with the field to set', () => {
  const message = 'maximum memory usage per Container is 256Mi, but limit is 512Mi';
  const podRejection = { cause: 'template', message } as const;
  const { stalled } = planned(observed(3, { pods: [pod(0), pod(1)], podRejection }));
  expect(stalled?.message).toMatch(/limit is 512Mi; .*spec\.pod\.resources/);
});

describe('planLineage', () => {
  it('stalls when a disk has another lineage', () => {
    const pods = [pod(0), pod(1), pod(2, { report: report(2, { lineage: 'other' }) })];
    const next = planned(observed(3, { pods, spec: spec({ replicas: 1 }) }));
    expect(next.action).toBeUndefined();
    expect(next.stalled?.reason).toBe('LineageInconsistent');
  });

  it('does not accept a leader of a lineage that was rolled back', () => {
    const newLineage = 'lineage.0123456789abcdef';
    const recovery = { name: 'c-recovery-1', message: '', lineage: 'lineage', newLineage };
    const pods = [pod(0, { report: report(0, { lineage: newLineage }) }), pod(1), pod(2)];
    const returned = { pods, group: group([0], { lineage: newLineage }) };
    const reasonIn = (state: 'ReadOnly' | 'RolledBack') =>
      planned(observed(3, { ...returned, recovery: { ...recovery, state } })).stalled?.reason;
    expect(reasonIn('RolledBack')).toBe('LineageInconsistent');
    expect(reasonIn('ReadOnly')).toBeUndefined();
  });
});

describe('planWithoutLeader', () => {
  const down = { group: undefined, statefulSet: statefulSet(3, { templateHash: 'hash-0' }) };

  it('takes no destructive action and reports quorum loss after the grace period', () => {
    const claims = [claim(0), claim(1, { lost: true }), claim(2, { lost: true })];
    const lost = observed(3, { group: undefined, claims, spec: spec({ replicas: 1 }) });
    expect(planned(lost).stalled).toBeUndefined();
    const later = planned({ ...lost, facts: facts('noLeader') });
    expect(later.action).toBeUndefined();
    expect(later.stalled?.reason).toBe('QuorumLost');
  });

  it('gives broken pods a new template, and never the one that failed', () => {
    const pods = [pod(0), brokenPod(1), brokenPod(2)];
    expect(planned(observed(3, { ...down, pods })).action).toEqual({ type: 'applyTemplate' });
    const failed = observed(3, { ...down, pods, status: { failedTemplate: 'hash-1' } });
    expect(planned(failed).action).toBeUndefined();
  });

  it('restarts running pods only if all respond and there has long been no leader', () => {
    const stuck = observed(3, down);
    const held = (seen: Observed) => ({ ...seen, facts: facts(...observedFacts(seen)) });
    expect(planned(held(stuck)).action).toEqual({ type: 'applyTemplate' });
    expect(planned(stuck).action).toBeUndefined();
    const unseen = observed(3, { ...down, pods: [pod(0), pod(1, { report: undefined }), pod(2)] });
    expect(planned(held(unseen)).action).toBeUndefined();
    const gone = { node: undefined, report: undefined };
    const few = observed(3, { ...down, pods: [pod(0), pod(1, gone), pod(2, gone)] });
    expect(planned(held(few)).action).toBeUndefined();
    // The pods have responded only briefly and may still be electing a leader.
    expect(planned({ ...stuck, facts: facts('noLeader') }).action).toBeUndefined();
  });
});
