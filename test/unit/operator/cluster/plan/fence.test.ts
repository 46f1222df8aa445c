import { describe, expect, it } from '@jest/globals';
import { facts, group, observed, spec } from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

describe('planFence', () => {
  const work = { spec: spec({ replicas: 1 }) };

  it('claims the fence before changing the group', () => {
    const next = planned(observed(3, { ...work, fence: undefined }));
    expect(next.action).toEqual({ type: 'claimFence', fence: 2, configurationIndex: 10 });
  });

  it('waits before taking the fence back from another operator', () => {
    const taken = observed(3, { ...work, group: group([0, 1, 2], { fence: 2 }) });
    expect(planned(taken).stalled?.reason).toBe('OperatorConflict');
    expect(planned(taken).action).toBeUndefined();
    const later = planned({ ...taken, facts: facts('fenceLost') });
    expect(later.action).toEqual({ type: 'claimFence', fence: 3, configurationIndex: 10 });
  });
});

describe('planChangeInFlight', () => {
  it('starts nothing while a membership change is in progress', () => {
    const busy = group([0, 1, 2], { stable: false });
    const next = planned(observed(3, { group: busy, spec: spec({ replicas: 5 }) }));
    expect(next.action).toBeUndefined();
  });
});

describe('planNothing', () => {
  it.each([{ spec: spec({ paused: true, replicas: 5 }) }, { deleting: true }])(
    'does not change a paused or deleted cluster: %j',
    (more) => {
      expect(planned(observed(3, more)).action).toBeUndefined();
    },
  );
});
