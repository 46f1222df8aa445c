import { describe, expect, it } from '@jest/globals';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { FactMemory, observedFacts } from '../../../../../operator/observation/evidence.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { facts, group, observed, pod, spec, voter } from '../../../../support/operator/observed.ts';

const SHARED = { node: 'shared', hasFreeNode: true };
const PODS = [pod(0, SHARED), pod(1, SHARED), pod(2)];
const crowded = (more: Partial<Observed> = {}) =>
  observed(3, { pods: PODS, facts: facts('freeNode'), ...more });

describe('of two voters on one node', () => {
  it('the follower is evicted', () => {
    expect(plan(crowded()).action).toEqual({ type: 'evictPod', ordinal: 1, uid: 'pod-1' });
  });

  it('the leader transfers leadership first if only it can move', () => {
    const pods = PODS.with(1, pod(1, { node: 'shared' }));
    expect(plan(crowded({ pods })).action?.type).toBe('transferLeader');
  });

  const detected = [{ kind: 'StorageCorrupt', message: '', active: true }] as const;

  it.each<[string, Partial<Observed>]>([
    ['the node has only just become free', { facts: facts() }],
    ['a voter lags', { group: group([0, 1, voter(2, { participating: false })]) }],
    ['a pod is unready', { pods: PODS.with(2, pod(2, { ready: false })) }],
    ['a pod is terminating', { pods: PODS.with(2, pod(2, { deleting: true })) }],
    ['a server repairs its files', { pods: PODS.with(2, pod(2, { detected })) }],
    ['its new pod would be rejected', { podRejection: { cause: 'template', message: 'policy' } }],
    [
      'its new pod would have no certificate',
      {
        spec: spec({ tls: { secretName: 'members' } }),
        certificate: { reason: 'SecretMissing', message: '' },
      },
    ],
    ['hosts is Ignored', { spec: spec({ disruption: { spread: { hosts: 'Ignored' } } }) }],
    ['restarts are manual', { spec: spec({ updateStrategy: { type: 'OnDelete' } }) }],
    [
      'there is no third',
      { spec: spec({ replicas: 2 }), group: group([0, 1]), pods: PODS.slice(0, 2) },
    ],
  ])('none is evicted if %s', (_, difference) => {
    expect(plan(crowded(difference)).action?.type).not.toBe('evictPod');
  });

  it('one that the scheduler puts back is evicted only three times in two hours', () => {
    const memory = new FactMemory();
    let seen = crowded();
    let evictions = 0;
    for (let nowMs = 0; nowMs < 7_200_000; nowMs += 10_000) {
      seen = { ...seen, facts: memory.record(observedFacts(seen), nowMs) };
      const next = plan(seen);
      const { moveAttempts } = statusOf(seen, next);
      seen = { ...seen, status: { ...seen.status, moveAttempts } };
      if (next.action?.type === 'evictPod') evictions++;
    }
    expect(evictions).toBe(3);
    const spread = observed(3, { status: seen.status });
    expect(statusOf(spread, plan(spread)).moveAttempts).toBeUndefined();
  });
});
