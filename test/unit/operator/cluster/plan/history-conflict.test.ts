import { describe, expect, it } from '@jest/globals';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { diskCorruptFact, diskLostFact } from '../../../../../operator/observation/evidence.ts';
import type { Observed, PodView } from '../../../../../operator/observation/observed.ts';
import type { ProblemKind } from '../../../../../common/model/problem.ts';
import {
  claim,
  emptyReport,
  facts,
  group,
  observed,
  pod,
  report,
  spec,
  voter,
} from '../../../../support/operator/observed.ts';
import { planned, problemOf } from '../../../../support/operator/planned.ts';

const watermark = {
  term: 3,
  commitIndex: 120,
  lineage: 'lineage',
  observedAt: '2029-12-31T23:00:00Z',
};
const status = { ...observed().status, watermark };
const silent = voter(2, { participating: false });
const corruption = { incarnation: 'disk-2', reason: 'a bit flipped' };
const corrupt = pod(2, { report: undefined, ready: false, corruption });

function podWith(ordinal: number, kind: ProblemKind, active = true): PodView {
  return pod(ordinal, { detected: [{ kind, active, message: `${kind} found` }] });
}

const inConflict = observed(3, {
  pods: [pod(0), pod(1), podWith(2, 'HistoryConflict')],
  group: group([0, 1, silent]),
});

/** Returns the next observation: the status that `before` leads to, and these changes. */
function then(before: Observed, changes: Partial<Observed> = {}): Observed {
  return {
    ...before,
    status: { ...statusOf(before, planned(before)), conditions: [] },
    ...changes,
  };
}

function accepted(before: Observed): Observed {
  const recorded = then(before);
  return then({ ...recorded, acceptHistory: recorded.status.historyConflict?.id });
}

const isHeld = (seen: Observed): boolean => planned(seen).stalled?.reason === 'HistoryConflict';

describe('the operator detects a history conflict', () => {
  const ahead = { lineage: 'lineage', committedIndex: 101 };

  it.each<[string, Partial<Observed>]>([
    ['that a member reports', inConflict],
    ['that a member reports without a leader', { ...inConflict, group: undefined }],
    ['from a commit index below the watermark', { status }],
    [
      'from a term below that of the watermark',
      { status, group: group([0, 1, 2], { commitIndex: 500, term: 2 }) },
    ],
    [
      'from a longer log that lacks the entry at the watermark',
      { status, group: group([0, 1, 2], { commitIndex: 500, term: 9, lacksWatermark: true }) },
    ],
    [
      'from a non-member that is ahead of the leader',
      { pods: [pod(0), pod(1), pod(2, { report: report(2, ahead) })], group: group([0, 1]) },
    ],
    [
      'from a corrupt disk that is ahead of the leader',
      { pods: [pod(0), pod(1), { ...corrupt, corruption: { ...corruption, ...ahead } }] },
    ],
  ])('%s', (_, seen) => {
    expect(isHeld(observed(3, seen))).toBe(true);
  });

  it.each<[string, Partial<Observed>]>([
    ['a leader at the watermark', { status, group: group([0, 1, 2], { commitIndex: 120 }) }],
    ['members that have not elected a leader', { status, group: undefined }],
    [
      'a watermark of another lineage',
      { status: { ...status, watermark: { ...watermark, lineage: 'older' } } },
    ],
    ["a client's claim", { pods: [podWith(0, 'ClientAhead'), pod(1), pod(2)] }],
    ['a resolved conflict', { pods: [pod(0), pod(1), podWith(2, 'HistoryConflict', false)] }],
  ])('but not in %s', (_, seen) => {
    expect(isHeld(observed(3, seen))).toBe(false);
  });
});

describe('during a history conflict', () => {
  const empty = pod(2, { report: { ...emptyReport(2), incarnation: 'new' } });
  const expired = claim(3, { quarantinedAt: '2020-01-01T00:00:00Z' });
  const degraded = group([0, 1, silent]);

  it.each<[string, Partial<Observed>]>([
    [
      'removePeer',
      {
        pods: [pod(0), pod(1), corrupt],
        group: degraded,
        facts: facts(diskCorruptFact(2, corruption)),
      },
    ],
    [
      'removePeer',
      { pods: [pod(0), pod(1), empty], group: degraded, facts: facts(diskLostFact(2, 'new')) },
    ],
    ['changePeers', { spec: spec({ replicas: 1 }) }],
    ['joinFresh', { group: group([0, 1]) }],
    ['deleteClaim', { claims: [claim(0), claim(1), claim(2), expired] }],
  ])('the operator does not call %s', (type, cause) => {
    expect(planned(observed(3, cause)).action?.type).toBe(type);
    expect(planned(observed(3, { ...cause, status })).action).toBeUndefined();
  });

  it('the operator still expands volumes', () => {
    const larger = spec({ storage: { size: '2Gi' } });
    expect(planned({ ...inConflict, spec: larger }).action?.type).toBe('growClaim');
  });

  it('the conflict and the watermark outlast the evidence, also while paused', () => {
    const paused = observed(3, { status, spec: spec({ paused: true }) });
    const grown = then(then(paused, { group: group([0, 1, 2], { commitIndex: 900, term: 9 }) }));
    expect(grown.status.watermark).toEqual(watermark);
    expect(statusOf(grown, planned(grown)).conditions).toContainEqual(
      expect.objectContaining({ type: 'Ready', status: 'False', reason: 'HistoryConflict' }),
    );
    expect(isHeld({ ...grown, spec: spec() })).toBe(true);
  });

  it('the message gives the command with the recorded ID', () => {
    const next = then(inConflict, { now: '2030-01-01T01:00:00.000Z' });
    const id = next.status.historyConflict?.id ?? 'missing';
    expect(planned(next).stalled?.message).toMatch(/kubectl annotate .*accept-history=\w+/);
    expect(problemOf(next, 'HistoryConflict')).toContain(`atomicraft.dev/accept-history=${id}`);
    expect(next.status.members?.[2]?.state).toBe('HistoryConflict');
  });
});

describe("an administrator's decision", () => {
  it('starts a new watermark', () => {
    const next = accepted(observed(3, { status }));
    expect(next.status.watermark?.commitIndex).toBe(100);
    expect(planned(next).stalled).toBeUndefined();
  });

  it('lets the operator replace the member in conflict', () => {
    const next = accepted(inConflict);
    expect(planned(next).action).toMatchObject({ type: 'removePeer', ordinal: 2 });
    expect(planned({ ...next, group: group([0, 1]) }).action).toMatchObject({
      type: 'joinFresh',
      discardHistory: true,
    });
  });

  it('has no effect with another ID or without a leader', () => {
    expect(isHeld(then(then(inConflict, { acceptHistory: 'true' })))).toBe(true);
    expect(isHeld(accepted({ ...inConflict, group: undefined }))).toBe(true);
  });

  it('covers neither a disk that appears later nor a second regression', () => {
    const next = accepted(observed(3, { status }));
    expect(isHeld(then(then(next, { pods: inConflict.pods })))).toBe(true);
    expect(isHeld(then(then(next, { group: group([0, 1, 2], { commitIndex: 50 }) })))).toBe(true);
  });

  it('is not needed after a recovery has started a new lineage', () => {
    const newLineage = 'lineage.0123';
    const next = then(inConflict, {
      group: group([0, 1], { lineage: newLineage }),
      recovery: { name: 'r', state: 'Rejoining', message: '', lineage: 'lineage', newLineage },
    });
    expect(planned(next).action).toMatchObject({ type: 'joinFresh', ordinal: 2 });
    expect(then(next).status.historyConflict).toBeUndefined();
  });
});

describe('while a remaining voter reports corrupt data', () => {
  const expired = claim(3, { quarantinedAt: '2020-01-01T00:00:00Z' });

  it.each<[string, PodView, Partial<Observed>]>([
    [
      'removePeer',
      corrupt,
      { group: group([0, 1, silent]), facts: facts(diskCorruptFact(2, corruption)) },
    ],
    ['joinFresh', corrupt, { group: group([0, 1]) }],
    ['changePeers', pod(2), { spec: spec({ replicas: 1 }) }],
    [
      'deleteClaim',
      podWith(2, 'StateCorrupt'),
      { claims: [claim(0), claim(1), claim(2), expired] },
    ],
  ])('the operator delays %s until it is repaired', (type, third, cause) => {
    const actionWith = (active: boolean) => {
      const pods = [podWith(0, 'StorageCorrupt', active), pod(1), third];
      return planned(observed(3, { ...cause, pods })).action?.type;
    };
    expect([actionWith(true), actionWith(false)]).toEqual([undefined, type]);
  });
});

it.each(['StateCorrupt', 'StorageCorrupt', 'LogRegressed', 'ClientAhead', 'SyncStalled'] as const)(
  'the operator replaces no running member for %s',
  (kind) => {
    const pods = [pod(0), pod(1), podWith(2, kind)];
    expect(planned(observed(3, { pods, group: group([0, 1, silent]) })).action).toBeUndefined();
  },
);
