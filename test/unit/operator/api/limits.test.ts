import { expect, it } from '@jest/globals';
import { atomicClusterStatusSchema } from '../../../../operator/api/cluster/cluster-status.ts';
import { recoveryStatusSchema } from '../../../../operator/api/atomic-cluster-recovery.ts';
import { limiterFor } from '../../../../operator/api/fields/limits.ts';

const LONG = `cause ${'\u{1F600}'.repeat(5_000)} remedy`;
const condition = {
  type: 'Ready',
  status: 'False',
  reason: 'Stalled',
  message: LONG,
  lastTransitionTime: '2030-01-01T00:00:00Z',
} as const;
const many = <T>(item: T): T[] => Array.from({ length: 50 }, () => item);

it('fits every string and list of a cluster status, keeping the cause and the remedy', () => {
  const member = { name: 'c-0', role: 'None', state: 'Pending', votes: false } as const;
  const status = limiterFor(atomicClusterStatusSchema)({
    members: many({ ...member, version: LONG, message: LONG }),
    operation: { type: 'Roll', message: LONG, startedAt: condition.lastTransitionTime },
    conditions: [condition],
  });
  expect(atomicClusterStatusSchema.safeParse(status).error).toBeUndefined();
  expect(status.conditions?.[0]?.message).toMatch(/^cause \P{Surrogate}+ remedy$/u);
});

it('fits a recovery status', () => {
  const replicas = many({ name: 'c-0', state: 'Silent', reason: LONG, fenced: false } as const);
  const status = limiterFor(recoveryStatusSchema)({
    message: LONG,
    replicas,
    conditions: [condition],
  });
  expect(recoveryStatusSchema.safeParse(status).error).toBeUndefined();
});

it('leaves a status within the limits unchanged', () => {
  const status = { voters: 3, conditions: [{ ...condition, message: 'x'.repeat(4_096) }] };
  expect(limiterFor(atomicClusterStatusSchema)(status)).toEqual(status);
});
