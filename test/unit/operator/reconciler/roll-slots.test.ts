import { beforeEach, describe, expect, it } from '@jest/globals';
import type { Plan } from '../../../../operator/cluster/plan/action.ts';
import type { Observed } from '../../../../operator/observation/observed.ts';
import { RollSlots } from '../../../../operator/reconciler/roll-slots.ts';
import {
  claim,
  facts,
  group,
  observed,
  pod,
  spec,
  statefulSet,
  voter,
} from '../../../support/operator/observed.ts';

const NEW = 'rev-2';
/** A StatefulSet with the template of the previous operator version. */
const lacking = { statefulSet: statefulSet(3, { templateHash: 'hash-0' }) };
const recorded = { clusterID: 'cluster', lineage: { id: 'lineage', sequence: 0 } };
const inherited = observed(3, { ...lacking, status: { ...recorded, observedGeneration: 1 } });
const rolling = observed(3, { statefulSet: statefulSet(3, { updateRevision: NEW }) });
const rolledOut = observed(3, {
  statefulSet: statefulSet(3, { updateRevision: NEW }),
  pods: [0, 1, 2].map((ordinal) => pod(ordinal, { revision: NEW })),
});

let slots: RollSlots;
beforeEach(() => {
  slots = new RollSlots(1);
});

function admitted(key: string, seen: Observed): Plan['action'] {
  return slots.plan(key, seen).action;
}

describe('clusters whose template changes with an operator upgrade', () => {
  it('are rolled one at a time', () => {
    expect(admitted('a', inherited)?.type).toBe('applyTemplate');
    expect(admitted('b', inherited)).toBeUndefined();
    expect(admitted('a', rolling)?.type).toBe('evictPod');
    expect(admitted('b', inherited)).toBeUndefined();
    expect(admitted('a', rolledOut)).toBeUndefined();
    expect(admitted('b', inherited)?.type).toBe('applyTemplate');
  });

  it('wait at most an hour for one whose members never report that it is done', () => {
    admitted('a', inherited);
    const now = new Date(Date.parse(inherited.now) + 3_600_000).toISOString();
    admitted('a', { ...rolledOut, now, group: group([0, 1, voter(2, { participating: false })]) });
    expect(admitted('b', inherited)?.type).toBe('applyTemplate');
  });

  it('wait at most an hour for one that is no longer planned, because its spec is invalid', () => {
    admitted('a', inherited);
    const now = new Date(Date.parse(inherited.now) + 3_600_000).toISOString();
    expect(admitted('b', { ...inherited, now })?.type).toBe('applyTemplate');
  });

  it('wait while the first lacks a member or a leader', () => {
    admitted('a', inherited);
    const short = group([0, 1, voter(2, { participating: false })]);
    for (const state of [short, undefined]) {
      admitted('a', {
        ...rolledOut,
        group: state,
        statefulSet: rolling.statefulSet,
        pods: [pod(0)],
      });
      expect(admitted('b', inherited)).toBeUndefined();
    }
  });

  it.each([
    ['a membership change is in progress', { group: group([0, 1, 2], { stable: false }) }],
    ['the operator has to claim its fence first', { fence: undefined }],
  ])('wait while the first is in the middle of its roll and %s', (_, seen) => {
    admitted('a', inherited);
    admitted('a', { ...rolling, ...seen });
    expect(admitted('b', inherited)).toBeUndefined();
  });

  it.each([
    ['has paused the first', { ...rolling, spec: spec({ paused: true }) }],
    [
      'must restore the majority of the first',
      observed(3, { statefulSet: rolling.statefulSet, group: undefined, facts: facts('noLeader') }),
    ],
  ])('continue when an administrator %s', (_, seen) => {
    admitted('a', inherited);
    admitted('a', seen);
    expect(admitted('b', inherited)?.type).toBe('applyTemplate');
  });

  it('wait for a roll that a previous operator started', () => {
    expect(admitted('a', rolling)?.type).toBe('evictPod');
    expect(admitted('b', inherited)).toBeUndefined();
  });

  it('are scaled and repaired while they wait', () => {
    admitted('a', inherited);
    const short = observed(3, {
      ...inherited,
      spec: spec({ replicas: 4 }),
      group: group([0, 1, 2]),
    });
    expect(admitted('b', short)).toEqual({ type: 'setReplicas', replicas: 4 });
    const grown = observed(3, { ...inherited, spec: spec({ storage: { size: '5Gi' } }) });
    expect(admitted('c', grown)?.type).toBe('growClaim');
  });

  it('keep their StatefulSet while they wait, because a new one would have the new template', () => {
    admitted('a', inherited);
    const large = [0, 1, 2].map((at) => claim(at, { requestedBytes: 5e9, capacityBytes: 5e9 }));
    const grown = observed(3, {
      ...inherited,
      claims: large,
      spec: spec({ storage: { size: '4Gi' } }),
    });
    expect(admitted('b', grown)).toBeUndefined();
  });

  it('continue when the first is deleted', () => {
    admitted('a', inherited);
    slots.forget('a');
    expect(admitted('b', inherited)?.type).toBe('applyTemplate');
  });

  it('report no operation or stall while they wait', () => {
    admitted('a', inherited);
    const { operation, blockedBy } = slots.plan('b', inherited);
    expect({ operation, blockedBy }).toEqual({ operation: undefined, blockedBy: undefined });
  });
});

describe('a change to the spec', () => {
  it('does not wait for others', () => {
    admitted('a', inherited);
    expect(admitted('b', observed(3))).toBeUndefined();
    expect(admitted('b', observed(3, { templateHash: 'hash-2' }))?.type).toBe('applyTemplate');
  });

  it('does not wait when it was made while no operator ran', () => {
    admitted('a', inherited);
    const changed = observed(3, { ...inherited, generation: 2 });
    expect(admitted('b', changed)?.type).toBe('applyTemplate');
  });

  it('does not wait even if the cluster was already waiting', () => {
    admitted('a', inherited);
    expect(admitted('b', inherited)).toBeUndefined();
    const changed = { ...inherited, templateHash: 'hash-2' };
    expect(admitted('b', changed)?.type).toBe('applyTemplate');
  });
});
