import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  recoverySpecSchema,
  type RecoveryPlan,
} from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { assess } from '../../../../../operator/recovery/plan/assess.ts';
import type {
  DiskReport,
  Inventory,
} from '../../../../../operator/recovery/inventory/inventory.ts';
import {
  executeRaft,
  type RaftExecution,
  type RaftStep,
} from '../../../../support/operator/raft-execution.ts';
import {
  diskReport,
  inventoryOf,
  nameOf,
} from '../../../../support/operator/recovery-observations.ts';

const SIZES = [2, 3, 4, 5];
const SEEN_AT = '2026-05-01T09:59:00Z';

const step: fc.Arbitrary<RaftStep> = fc.oneof(
  fc.record({
    type: fc.constant('elect' as const),
    candidate: fc.nat(4),
    voters: fc.integer({ min: 1, max: 4 }),
  }),
  fc.record({ type: fc.constant('append' as const), entries: fc.integer({ min: 1, max: 3 }) }),
  fc.record({ type: fc.constant('replicate' as const), to: fc.nat(4), upTo: fc.nat(40) }),
  fc.record({
    type: fc.constant('replicate' as const),
    to: fc.nat(4),
    upTo: fc.constant('all' as const),
  }),
  fc.record({ type: fc.constant('recordWatermark' as const) }),
);

const loss = fc.record({
  size: fc.constantFrom(...SIZES),
  steps: fc.array(step, { minLength: 5, maxLength: 60 }),
  /** Bit mask of the members whose disks are available. */
  available: fc.nat(31),
  /** Bit mask of those that the administrator chooses as survivors; no bit set means all. */
  chosen: fc.nat(31),
});

function report(execution: RaftExecution, ordinal: number): DiskReport {
  const { members } = execution;
  const { term = 0, log = [], commitIndex = 0 } = members[ordinal] ?? {};
  const voters = members.map((_, at) => at);
  const lastLog = { term: log.at(-1) ?? 0, index: log.length };
  return diskReport(ordinal, { term, lastLog, commitIndex, voters });
}

function lostOf(execution: RaftExecution, available: number): Inventory {
  const isAvailable = (ordinal: number): boolean => ((available >> ordinal) & 1) === 1;
  const reports = execution.members.map((_, at) =>
    isAvailable(at) ? report(execution, at) : undefined,
  );
  const { watermark } = execution;
  return {
    ...inventoryOf(reports),
    configurationIndex: 1,
    watermark: watermark && { ...watermark, lineage: 'root', observedAt: SEEN_AT },
  };
}

/** Returns the indexes of committed entries that are missing from the log that a plan keeps. */
function missing({ members, committed }: RaftExecution, plan: RecoveryPlan['leader']): number[] {
  const log = members.find((_, at) => nameOf(at) === plan)?.log ?? [];
  return committed.flatMap((term, at) => (log[at] === term ? [] : [at + 1]));
}

describe('the data that a plan guarantees to keep', () => {
  it('is in the kept log for any earlier Raft execution', async () => {
    let plans = 0;
    let losses = 0;
    const property = fc.property(loss, ({ size, steps, available, chosen }) => {
      const execution = executeRaft(size, steps);
      const inventory = lostOf(execution, available);
      const names = inventory.members.map(({ name }) => name);
      const survivors = names.filter((_, at) => ((available & chosen) >> at) % 2 === 1);
      const spec = recoverySpecSchema.parse({ clusterName: 'c', survivors, acceptMissing: names });
      const { outcome } = assess(inventory, spec);
      if (outcome.type !== 'planned') return;
      plans++;
      const { kept, leader } = outcome.plan;
      const gone = missing(execution, leader);
      if (gone.length > 0) losses++;
      if (kept.what === 'Everything') expect(gone).toEqual([]);
      if (kept.what === 'UpTo') expect(gone.filter((at) => at <= (kept.index ?? 0))).toEqual([]);
    });
    await fc.assert(property, { numRuns: 20_000, seed: 7 });
    // Guard against a vacuous property.
    expect(plans).toBeGreaterThan(5_000);
    expect(losses).toBeGreaterThan(200);
  });

  it.each([
    { what: '3 to 2', voters: [0, 1], outgoing: [], others: [] },
    { what: '3 to 1', voters: [0], outgoing: [0, 1, 2], others: [] },
    { what: '3 to 5', voters: [0, 1, 2, 3, 4], outgoing: [0, 1, 2], others: [3, 4] },
  ])(
    'is not Everything based on a leader that was partitioned during a change from $what',
    ({ voters, outgoing, others }) => {
      const lastLog = { term: 5, index: 101 };
      const cutOff = { term: 5, lastLog, commitIndex: 100, configurationIndex: 101 };
      const reports = [0, 1, 2, ...others].map((at) =>
        at === 0 || others.includes(at)
          ? diskReport(at, { ...cutOff, voters, outgoing })
          : undefined,
      );
      const found = inventoryOf(reports);
      // The other members have since elected a leader and continued with three voters.
      const members = found.members.map((one) => ({ ...one, votes: one.ordinal < 3 }));
      const names = members.map(({ name }) => name);
      const spec = recoverySpecSchema.parse({ clusterName: 'c', acceptMissing: names });
      const inventory = { ...found, members, configurationIndex: 101 };
      const { outcome } = assess(inventory, spec);
      expect(outcome).toMatchObject({ type: 'planned', plan: { kept: { what: 'Unknown' } } });
    },
  );

  it('is not Everything with half of an even group, as the rest may have added a member', () => {
    const all = (followers: readonly number[]): RaftStep[] =>
      followers.map((to) => ({ type: 'replicate', to, upTo: 'all' }));
    const execution = executeRaft(4, [
      { type: 'elect', candidate: 0, voters: 3 },
      { type: 'append', entries: 5 },
      ...all([1, 2, 3]),
      { type: 'recordWatermark' },
      { type: 'append', entries: 2 },
      ...all([1, 2]),
    ]);
    const keptBy = (available: number): RecoveryPlan['kept'] | undefined => {
      const acceptMissing = [0, 1, 2, 3].map(nameOf);
      const spec = recoverySpecSchema.parse({ clusterName: 'c', acceptMissing });
      const { outcome } = assess(lostOf(execution, available), spec);
      return outcome.type === 'planned' ? outcome.plan.kept : undefined;
    };
    expect(keptBy(0b1100)).toEqual({ what: 'UpTo', index: 5, seenAt: SEEN_AT });
    expect(keptBy(0b1000)).toEqual({ what: 'UpTo', index: 5, seenAt: SEEN_AT });
    expect(keptBy(0b0111)).toBeUndefined();
  });
});
