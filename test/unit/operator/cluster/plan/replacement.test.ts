import { describe, expect, it } from '@jest/globals';
import {
  absentFact,
  diskCorruptFact,
  diskLostFact,
} from '../../../../../operator/observation/evidence.ts';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import {
  claim,
  emptyReport,
  facts,
  group,
  observed,
  pod,
  spec,
  voter,
} from '../../../../support/operator/observed.ts';

const silent = voter(1, { participating: false });
const emptied = pod(1, { report: { ...emptyReport(1), incarnation: 'new-disk' } });
const lost = { pods: [pod(0), emptied, pod(2)], group: group([0, silent, 2]) };
const DISK_LOST = diskLostFact(1, 'new-disk');
const REMOVAL = {
  type: 'removePeer',
  ordinal: 1,
  voters: [0, 2],
  configurationIndex: 10,
  fence: 1,
};

describe('planReplacement', () => {
  it('removes a voter whose empty disk has been observed for long enough', () => {
    expect(plan(observed(3, { ...lost, facts: facts(DISK_LOST) })).action).toEqual(REMOVAL);
  });

  it.each([
    ['too briefly', { heldMs: 29_000, observations: 9 }],
    ['only once', { heldMs: 60_000, observations: 1 }],
  ])('does not act on a loss that was observed %s', (_, fact) => {
    const next = plan(observed(3, { ...lost, facts: facts([DISK_LOST, fact]) }));
    expect(next.action).toBeUndefined();
    expect(next.operation?.type).toBe('Replace');
  });

  it('never removes a voter that is merely unresponsive', () => {
    const pods = [pod(0), pod(1, { report: undefined }), pod(2)];
    const next = plan(observed(3, { pods, group: group([0, silent, 2]), facts: facts(DISK_LOST) }));
    expect(next.action).toBeUndefined();
  });

  it('removes no voter when the others have no quorum', () => {
    const other = voter(2, { participating: false });
    const next = plan(
      observed(3, { ...lost, group: group([0, silent, other]), facts: facts(DISK_LOST) }),
    );
    expect(next.action).toBeUndefined();
  });

  it('only reports the loss when onMemberDiskLoss is Manual', () => {
    const manual = spec({ storage: { onMemberDiskLoss: 'Manual' } });
    const next = plan(observed(3, { ...lost, spec: manual, facts: facts(DISK_LOST) }));
    expect(next.action).toBeUndefined();
    expect(next.operation?.message).toContain('Manual');
  });

  it('removes a voter with a corrupt disk, quarantines its data, then adds it again', () => {
    const corruption = { incarnation: 'disk-1', reason: 'a bit flipped' };
    const inspecting = pod(1, { report: undefined, ready: false, corruption });
    const pods = [pod(0), inspecting, pod(2)];
    const corrupt = observed(3, { pods, group: group([0, silent, 2]) });
    const fact = diskCorruptFact(1, corruption);
    const justSeen = plan({
      ...corrupt,
      facts: facts([fact, { heldMs: 29_000, observations: 9 }]),
    });
    expect(justSeen.action).toBeUndefined();
    expect(justSeen.operation?.message).toContain('the disk of c-1 is corrupt');
    expect(plan({ ...corrupt, facts: facts(fact) }).action).toEqual(REMOVAL);
    const removed = { ...corrupt, group: group([0, 2]) };
    expect(plan(removed).action).toEqual({
      type: 'joinFresh',
      ordinal: 1,
      incarnation: 'disk-1',
    });
    const fresh = [pod(0), pod(1, { report: emptyReport(1) }), pod(2)];
    expect(plan({ ...removed, pods: fresh }).action).toEqual({
      type: 'addPeer',
      ordinal: 1,
      voters: [0, 1, 2],
      configurationIndex: 10,
      fence: 1,
    });
  });

  it('asks the administrator for a new volume when a corrupt disk cannot be quarantined', () => {
    const corruption = { incarnation: '', reason: 'permission denied' };
    const pods = [pod(0), pod(1, { report: undefined, corruption }), pod(2)];
    const next = plan(observed(3, { pods, group: group([0, 2]) }));
    expect(next.action).toBeUndefined();
    expect(next.operation?.message).toMatch(
      /permission denied; .*backup, then delete its volume claim/,
    );
  });

  it('removes a voter whose node is gone, replaces its volume, then adds it again', () => {
    const pending = pod(1, { node: undefined, report: undefined });
    const pods = [pod(0), pending, pod(2)];
    const claims = [claim(0), claim(1, { lost: true }), claim(2)];
    const gone = observed(3, {
      pods,
      claims,
      group: group([0, silent, 2]),
      facts: facts(absentFact(1)),
    });
    expect(plan(gone).action).toEqual(REMOVAL);
    const unsure = { ...gone, group: group([0, 2]), facts: facts() };
    expect(plan(unsure).action).toBeUndefined();
    const removed = { ...unsure, facts: facts('claimLost:1:claim-1') };
    expect(plan(removed).action).toEqual({ type: 'deleteClaim', ordinal: 1, uid: 'claim-1' });
    const fresh = [pod(0), pod(1, { report: emptyReport(1) }), pod(2)];
    expect(plan({ ...removed, pods: fresh, claims: [] }).action).toEqual({
      type: 'addPeer',
      ordinal: 1,
      voters: [0, 1, 2],
      configurationIndex: 10,
      fence: 1,
    });
  });

  it('keeps the volume of a voter even when its node is gone', () => {
    const pods = [pod(0), pod(1, { node: undefined, report: undefined }), pod(2)];
    const claims = [claim(0), claim(1, { lost: true }), claim(2)];
    const next = plan(observed(3, { pods, claims, group: group([0, silent, 2]) }));
    expect(next.action?.type).not.toBe('deleteClaim');
  });
});
