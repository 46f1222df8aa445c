import { describe, expect, it } from '@jest/globals';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { notReadyFact } from '../../../../../operator/observation/evidence.ts';
import {
  emptyReport,
  facts,
  group,
  observed,
  pod,
  spec,
  statefulSet,
} from '../../../../support/operator/observed.ts';

const UNREADY = pod(1, { ready: false });
const JOINING = [3, 4].map((ordinal) => pod(ordinal, { report: emptyReport(ordinal) }));

describe.each([
  [
    'a rolling update',
    'evictPod',
    observed(3, { statefulSet: statefulSet(3, { updateRevision: 'new' }) }),
  ],
  ['a scale-down', 'changePeers', observed(5)],
  [
    'a scale-up',
    'changePeers',
    observed(5, {
      spec: spec({ replicas: 5 }),
      group: group([0, 1, 2]),
      pods: [...observed().pods, ...JOINING],
    }),
  ],
])('%s of a cluster with sequences', (_, action, plain) => {
  const status = { ...plain.status, sequences: { rules: [], destination: 's3://bucket' } };
  const pods = plain.pods.with(1, UNREADY);

  it('waits until a participating voter is ready', () => {
    const next = plan({ ...plain, status, pods });
    expect(next.action).toBeUndefined();
    expect(next.operation?.message).toContain('waiting for c-1 to be ready');
    expect(plan({ ...plain, status }).action?.type).toBe(action);
  });

  it('continues after the canary deadline', () => {
    const next = plan({ ...plain, status, pods, facts: facts(notReadyFact(UNREADY)) });
    expect(next.action?.type).toBe(action);
  });
});
