import { describe, expect, it } from '@jest/globals';
import {
  recoverySpecSchema,
  type RecoverySpec,
} from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { approvalRejection } from '../../../../../operator/recovery/plan/approval.ts';
import { assess } from '../../../../../operator/recovery/plan/assess.ts';
import type {
  Inventory,
  ObservedMember,
} from '../../../../../operator/recovery/inventory/inventory.ts';
import type { Assessment } from '../../../../../operator/recovery/recovery-observation.ts';
import {
  diskReport,
  inventoryOf,
  NOW,
  planOf,
  observedMember,
} from '../../../../support/operator/recovery-observations.ts';

const specOf = (more: Partial<RecoverySpec> = {}): RecoverySpec =>
  recoverySpecSchema.parse({ clusterName: 'c', ...more });

/** Returns an inventory in which member 0 is readable and the others are as given. */
function withOthers(...others: readonly Partial<ObservedMember>[]): Inventory {
  const inventory = inventoryOf([diskReport(0), undefined, undefined]);
  const members = inventory.members.map((member) => ({
    ...member,
    ...others[member.ordinal - 1],
  }));
  return { ...inventory, members };
}

const claim = { uid: 'u', bound: true, lost: false, quarantined: false, deleting: false };
const pod = {
  uid: 'p',
  node: 'n',
  nodeGone: false,
  nodeReady: true,
  deleting: false,
  running: true,
  hasRun: true,
  error: undefined,
};

/** A member whose volume exists and whose node is not ready. */
const SILENT: Partial<ObservedMember> = { claim, pod: { ...pod, nodeReady: false } };
const STARTING: Partial<ObservedMember> = { claim };
const LOST: Partial<ObservedMember> = {};
const EMPTY: Partial<ObservedMember> = {
  report: diskReport(1, { joined: false, lineage: '', lastLog: { term: 0, index: 0 } }),
};
const CORRUPT: Partial<ObservedMember> = { report: diskReport(1, { corruption: 'a checksum' }) };
const OTHER_CLUSTER: Partial<ObservedMember> = { report: diskReport(1, { clusterId: 'other' }) };
const SUPERSEDED: Partial<ObservedMember> = {
  report: diskReport(1, { supersededBy: 'root.abcdef01' }),
};

const pending = {
  ...pod,
  node: undefined,
  running: false,
  hasRun: false,
  error: 'not enough CPU',
};
/** A member whose pod cannot run and whose volume was read by a reader Job. */
const offline = (more: Parameters<typeof diskReport>[1] = {}): Partial<ObservedMember> => ({
  claim,
  pod: pending,
  volume: { type: 'read', report: diskReport(1, { serving: false, ...more }) },
});

function planFrom(assessment: Assessment) {
  const { outcome } = assessment;
  if (outcome.type !== 'planned') throw new Error(JSON.stringify(outcome));
  return outcome.plan;
}

describe('a member', () => {
  it.each([
    ['Silent', SILENT, false],
    ['Starting', STARTING, false],
    ['Lost', LOST, true],
    ['Empty', EMPTY, true],
    ['Corrupt', CORRUPT, false],
    ['Superseded', SUPERSEDED, true],
    ['Superseded', OTHER_CLUSTER, true],
    ['Starting', { claim, pod: { ...pod, running: false, error: 'ImagePull' } }, false],
    ['Starting', { claim, pod: { ...pod, nodeGone: true } }, false],
    ['Lost', { claim: { ...claim, lost: true }, pod: { ...pod, nodeGone: true } }, true],
    // The claim was recreated after an administrator deleted the claim of a lost disk.
    ['Lost', { claim: { ...claim, bound: false }, pod: { ...pod, node: undefined } }, true],
    ['Silent', { claim: { ...claim, lost: true }, pod: { ...pod, nodeReady: false } }, false],
    ['Starting', offline(), false],
    // A server that Kubernetes has lost track of may still write to the volume.
    ['Corrupt', offline({ corruption: 'a checksum' }), false],
    ['Superseded', offline({ supersededBy: 'root.abcdef01' }), true],
  ] as const)('is classified as %s', (state, seen, fenced) => {
    const { replicas } = assess(withOthers(seen), specOf());
    expect(replicas[1]).toMatchObject({ state, fenced });
  });
});

it('warns of a survivor whose volume claim is being deleted', () => {
  const { members, ...inventory } = withOthers(LOST, LOST);
  const leaving = members.map((one) =>
    one.ordinal === 0 ? { ...one, claim: { ...claim, deleting: true } } : one,
  );
  const plan = planFrom(assess({ ...inventory, members: leaving }, specOf()));
  expect(plan.losslessAlternatives).toContain(
    'copy the volume of c-0 now: its volume claim is being deleted and will be removed with its pod',
  );
});

describe('a plan', () => {
  it('needs only an approval when the other disks are certainly gone', () => {
    const plan = planFrom(assess(withOthers(LOST, EMPTY), specOf()));
    expect(plan).toMatchObject({
      survivors: ['c-0'],
      leader: 'c-0',
      term: 4,
      newLineage: `root.${plan.hash}`,
      needsAcceptMissing: [],
      needsAcceptUnfenced: [],
      uncommitted: 0,
    });
  });

  it('is not created while an unread disk is missing from acceptMissing', () => {
    for (const other of [SILENT, STARTING, CORRUPT]) {
      const inventory = withOthers(other, LOST);
      const { outcome } = assess(inventory, specOf());
      expect(outcome).toMatchObject({ type: 'incomplete' });
      expect(outcome.type === 'incomplete' && outcome.message).toContain('c-1');
      const plan = planFrom(assess(inventory, specOf({ acceptMissing: ['c-1'] })));
      expect(plan.needsAcceptMissing).toEqual(['c-1']);
    }
  });

  it('needs acceptMissing for newer data on a member that an inactive lineage superseded', () => {
    const supersededBy = 'root.abcdef01';
    const lastLog = { term: 3, index: 120 };
    const more = withOthers({ report: diskReport(1, { supersededBy, lastLog }) }, LOST);
    expect(assess(more, specOf()).outcome).toMatchObject({
      type: 'incomplete',
      message: expect.stringContaining(
        'the log of c-1 ends at index 120 (term 3), 20 entries ahead of that of c-0',
      ),
    });
    const plan = planFrom(assess(more, specOf({ acceptMissing: ['c-1'] })));
    expect(plan.needsAcceptMissing).toEqual(['c-1']);
    const unstarted = withOthers(offline({ supersededBy, lastLog }), LOST);
    expect(assess(unstarted, specOf()).outcome.type).toBe('incomplete');
    const same = withOthers({ report: diskReport(1, { supersededBy }) }, LOST);
    expect(planFrom(assess(same, specOf())).needsAcceptMissing).toEqual([]);
  });

  it('reports that an offline volume holds no newer data, but still needs acceptMissing', () => {
    const inventory = withOthers(offline(), LOST);
    expect(assess(inventory, specOf()).outcome).toMatchObject({
      type: 'incomplete',
      message: expect.stringContaining(
        'the log of c-1 ends at index 100 (term 3), not ahead of that of c-0',
      ),
    });
    const plan = planFrom(assess(inventory, specOf({ acceptMissing: ['c-1'] })));
    expect(plan).toMatchObject({ survivors: ['c-0'], needsAcceptMissing: ['c-1'] });
    // Two of three disks were read, so every acknowledged write is on one of them.
    expect(plan.kept.what).toBe('Everything');
    expect(plan.losslessAlternatives[0]).toMatch(
      /wait for c-1, or fix what keeps its pod from running: not enough CPU; its volume was read/,
    );
  });

  it('reports how far an offline volume is ahead, before and after it is given up', () => {
    const inventory = withOthers(offline({ lastLog: { term: 3, index: 120 } }), LOST);
    const more = 'the log of c-1 ends at index 120 (term 3), 20 entries ahead of that of c-0';
    const { outcome, replicas } = assess(inventory, specOf());
    expect(outcome).toMatchObject({ type: 'incomplete', message: expect.stringContaining(more) });
    expect(replicas[1]?.lastLog).toEqual({ term: 3, index: 120 });
    const plan = planFrom(assess(inventory, specOf({ acceptMissing: ['c-1'] })));
    expect(plan).toMatchObject({ needsAcceptMissing: ['c-1'], kept: { what: 'Unknown' } });
    expect(plan.loss).toContain(more);
  });

  it.each([
    [{ type: 'inProgress' }, 'its volume is being read'],
    [{ type: 'failed', message: 'no image' }, 'its volume could not be read: no image'],
  ] as const)('reports a volume reading without a result: %j', (volume, text) => {
    const inventory = withOthers({ claim, pod: pending, volume }, LOST);
    const { outcome } = assess(inventory, specOf());
    expect(outcome).toMatchObject({ type: 'incomplete', message: expect.stringContaining(text) });
  });

  it('lists unfenced members only if they could be a majority of the old group', () => {
    const both = specOf({ acceptMissing: ['c-1', 'c-2'] });
    expect(planFrom(assess(withOthers(SILENT, SILENT), both)).needsAcceptUnfenced).toEqual([
      'c-1',
      'c-2',
    ]);
    expect(planFrom(assess(withOthers(SILENT, LOST), both)).needsAcceptUnfenced).toEqual([]);
  });

  it('lists the new half of a joint configuration as unfenced, as it may have continued alone', () => {
    const joint = diskReport(0, { voters: [1, 2], outgoing: [0, 1, 2] });
    const inventory = { ...withOthers(SILENT, SILENT) };
    const members = inventory.members.map((one) =>
      one.ordinal === 0 ? { ...one, report: joint } : one,
    );
    const spec = specOf({ acceptMissing: ['c-1', 'c-2'] });
    const plan = planFrom(assess({ ...inventory, members }, spec));
    expect(plan.needsAcceptUnfenced).toEqual(['c-1', 'c-2']);
    expect(plan.kept.what).not.toBe('Everything');
  });

  it('lists unfenced members that may be a majority after a scale-down unknown to the survivors', () => {
    const voters = [0, 1, 2, 3, 4];
    const read = (ordinal: number) => ({ report: diskReport(ordinal, { voters }) });
    const seen = inventoryOf(voters.map(() => undefined));
    const members = seen.members.map((one, at) => ({
      ...one,
      ...[LOST, SILENT, SILENT, read(3), read(4)][at],
    }));
    const accept = specOf({ acceptMissing: ['c-1', 'c-2'] });
    const unfenced = (replicas: number) =>
      planFrom(assess({ ...seen, configurationIndex: 1, members, replicas }, accept))
        .needsAcceptUnfenced;
    expect(unfenced(3)).toEqual(['c-1', 'c-2']);
    expect(unfenced(5)).toEqual([]);
  });

  it('needs acceptMissing for a new member whose log is ahead of the survivor', () => {
    const seen = withOthers(LOST, LOST);
    const report = diskReport(3, { lastLog: { term: 3, index: 150 } });
    const newMember = { ...observedMember(3, report), votes: false };
    const members = [...seen.members, newMember];
    const { outcome } = assess({ ...seen, configurationIndex: 1, members }, specOf());
    expect(outcome).toMatchObject({ type: 'incomplete' });
    const plan = planFrom(
      assess({ ...seen, configurationIndex: 1, members }, specOf({ acceptMissing: ['c-3'] })),
    );
    expect(plan.loss).toContain(
      'the log of c-3 ends at index 150 (term 3), 50 entries ahead of that of c-0',
    );
  });

  it('does not use a member that had been removed when the cluster was last healthy', () => {
    const inventory = withOthers(LOST, LOST);
    const members = inventory.members.map((one) => ({ ...one, votes: one.ordinal !== 0 }));
    const { outcome } = assess({ ...inventory, members, configurationIndex: 2 }, specOf());
    expect(outcome).toMatchObject({ type: 'incomplete' });
  });

  it('is not needed when a majority is readable', () => {
    const inventory = inventoryOf([diskReport(0), diskReport(1), undefined]);
    expect(assess(inventory, specOf()).outcome.type).toBe('notNeeded');
  });

  it.each([
    ['c-1', LOST, /c-1 cannot be a survivor: it is Lost/],
    ['c-1', CORRUPT, /c-1 cannot be a survivor: it is Corrupt: a checksum/],
    [
      'c-1',
      offline(),
      /c-1 cannot be a survivor: it is Starting: not enough CPU; its volume was read/,
    ],
    ['c-7', LOST, /c-7 cannot be a survivor: there is no such member/],
  ] as const)('is rejected for the unusable survivor %s', (name, seen, message) => {
    const { outcome } = assess(withOthers(seen, LOST), specOf({ survivors: [name] }));
    expect(outcome).toMatchObject({ type: 'rejected', message: expect.stringMatching(message) });
  });

  it('keeps the most up-to-date log, and needs acceptMissing to give it up', () => {
    const reports = [
      diskReport(0, { lastLog: { term: 2, index: 300 } }),
      diskReport(1, { lastLog: { term: 3, index: 7 }, commitIndex: 5 }),
    ].map((report) => ({ ...report, voters: [0, 1, 2, 3, 4] }));
    const inventory = inventoryOf([...reports, undefined, undefined, undefined]);
    const plan = planFrom(assess(inventory, specOf()));
    expect(plan).toMatchObject({ leader: 'c-1', lastLog: { term: 3, index: 7 } });
    const shorter = assess(inventory, specOf({ survivors: ['c-0'] }));
    expect(shorter.outcome).toMatchObject({ type: 'incomplete' });
    const spec = specOf({ survivors: ['c-0'], acceptMissing: ['c-1'] });
    expect(planFrom(assess(inventory, spec)).needsAcceptMissing).toEqual(['c-1']);
  });

  it('lists the lossless alternatives', () => {
    const spec = specOf({ acceptMissing: ['c-1', 'c-2'] });
    const { losslessAlternatives } = planFrom(assess(withOthers(SILENT, LOST), spec));
    expect(losslessAlternatives).toEqual([
      expect.stringMatching(/^bring c-1 back: .* node n, which is not ready/),
      expect.stringMatching(/^restore the volume of c-2, or a copy taken after its last write/),
    ]);
  });
});

describe('the hash of a plan', () => {
  const base = withOthers(SILENT, LOST);
  const spec = specOf({ acceptMissing: ['c-1'] });
  const hashOf = (inventory: Inventory): string => planFrom(assess(inventory, spec)).hash;
  const changed = (ordinal: number, change: Partial<ObservedMember>): Inventory => ({
    ...base,
    members: base.members.map((one) => (one.ordinal === ordinal ? { ...one, ...change } : one)),
  });

  it('is stable when only the time, pods and commit indexes change', () => {
    const moved = changed(0, { report: diskReport(0, { commitIndex: 99 }), pod });
    expect(hashOf({ ...moved, now: '2026-05-01T10:05:00Z' })).toBe(hashOf(base));
  });

  it('changes when the loss guarantee is weaker', () => {
    const watermark = { lineage: 'root', term: 3, commitIndex: 100, observedAt: NOW };
    const accept = specOf({ acceptMissing: ['c-1', 'c-2'] });
    const planWith = (second: Partial<ObservedMember>) =>
      planFrom(assess({ ...withOthers(second, SILENT), configurationIndex: 1, watermark }, accept));
    const [all, some] = [planWith(offline()), planWith(SILENT)];
    expect([all.kept, some.kept]).toMatchObject([
      { what: 'Everything', index: 100 },
      { what: 'UpTo', index: 100 },
    ]);
    expect(all.hash).not.toBe(some.hash);
  });

  it('is stable when a survivor restarts and loses its commit index', () => {
    const voters = [0, 1, 2, 3, 4];
    const hashWith = (commitIndex: number): string => {
      const disks = [commitIndex, 100].map((known, ordinal) =>
        diskReport(ordinal, { voters, commitIndex: known }),
      );
      const lost = inventoryOf([...disks, undefined, undefined, undefined]);
      const plan = planFrom(assess(lost, specOf({ acceptMissing: ['c-2', 'c-3', 'c-4'] })));
      expect(plan.survivors).toEqual(['c-0', 'c-1']);
      return plan.hash;
    };
    expect(hashWith(50)).toBe(hashWith(100));
  });

  it.each([
    [
      'the log of a survivor',
      changed(0, { report: diskReport(0, { lastLog: { term: 3, index: 101 } }) }),
    ],
    ['the disk of a survivor', changed(0, { report: diskReport(0, { incarnation: 'another' }) })],
    ['the term of a survivor', changed(0, { report: diskReport(0, { term: 9 }) })],
    ['the state of another member', changed(1, { claim: undefined, pod: undefined })],
    ['the watermark', { ...base, clusterID: 'id', watermark: watermarkAt(50) }],
  ])('changes with %s', (_, inventory) => {
    expect(hashOf(inventory)).not.toBe(hashOf(base));
  });
});

function watermarkAt(commitIndex: number): Inventory['watermark'] {
  return { term: 3, commitIndex, lineage: 'root', observedAt: '2026-05-01T09:59:00Z' };
}

describe('an approval', () => {
  const now = '2026-05-01T10:00:00Z';
  const plan = planOf(1, { needsAcceptMissing: ['c-1'], needsAcceptUnfenced: ['c-2'] });
  const approval = {
    approvedPlanHash: plan.hash,
    acceptMissing: ['c-1'],
    acceptUnfenced: ['c-2'],
  };

  it('is valid with the right hash and acceptances, before expiry and with the guard', () => {
    expect(
      approvalRejection({ spec: specOf(approval), plan, now, unguarded: undefined }),
    ).toBeUndefined();
  });

  it.each([
    ['WrongHash', { ...approval, approvedPlanHash: 'beef' }, now, undefined],
    ['Expired', approval, plan.expiresAt, undefined],
    ['NotAccepted', { ...approval, acceptMissing: [] }, now, undefined],
    ['NotAccepted', { ...approval, acceptUnfenced: [] }, now, undefined],
    ['ApprovalUnguarded', approval, now, 'no policy'],
  ] as const)('is rejected as %s', (reason, more, at, unguarded) => {
    const { acceptMissing, acceptUnfenced } = more;
    const spec = specOf({
      ...more,
      acceptMissing: [...acceptMissing],
      acceptUnfenced: [...acceptUnfenced],
    });
    expect(approvalRejection({ spec, plan, now: at, unguarded })).toMatchObject({ reason });
  });
});

describe('a recovery during a history conflict', () => {
  // Member 1 continued in a later term without entries that member 0 had committed.
  const later = diskReport(1, { term: 9, lastLog: { term: 9, index: 900 } });
  const inventory = {
    ...withOthers({ report: later }, EMPTY),
    conflictingDisks: [diskReport(0).incarnation],
  };

  it('is needed although a majority is readable, and does not choose a history by itself', () => {
    expect(assess(inventory, specOf()).outcome).toEqual({
      type: 'rejected',
      message: expect.stringContaining('committed entries on c-0 are missing on c-1'),
    });
  });

  it.each([
    ['c-0', 'c-1'],
    ['c-1', 'c-0'],
  ])('keeps the history of %s on request, and promises no bound on the loss', (kept, other) => {
    const { outcome } = assess(inventory, specOf({ survivors: [kept], acceptMissing: [other] }));
    expect(outcome).toMatchObject({ plan: { survivors: [kept], kept: { what: 'Unknown' } } });
  });
});
