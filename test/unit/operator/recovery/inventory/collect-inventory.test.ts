import { expect, it } from '@jest/globals';
import { collectInventory } from '../../../../../operator/recovery/inventory/collect-inventory.ts';
import type { DiskReport } from '../../../../../operator/recovery/inventory/inventory.ts';
import { observed } from '../../../../support/operator/observed.ts';
import { diskReport } from '../../../../support/operator/recovery-observations.ts';

it('uses a watermark only if it belongs to the current lineage', () => {
  const watermark = { term: 3, commitIndex: 100, lineage: 'a', observedAt: '2030-01-01T00:00:00Z' };
  const watermarkIn = (id: string) => {
    const cluster = observed(1, { status: { lineage: { id, sequence: 0 }, watermark } });
    return collectInventory(cluster, { pods: [], nodesByName: new Map() }, new Map()).watermark;
  };
  expect(watermarkIn('a')).toEqual(watermark);
  expect(watermarkIn('a.0123')).toBeUndefined();
});

it('keeps the histories apart after a decision, until the disk in conflict is replaced', () => {
  const time = '2030-01-01T00:00:00Z';
  const { incarnation } = diskReport(0);
  const disks = [{ member: 'c-0', incarnation }];
  const historyConflict = { id: '1', lineage: 'a', detectedAt: time, acceptedAt: time, disks };
  const cluster = observed(1, { status: { lineage: { id: 'a', sequence: 0 }, historyConflict } });
  const conflictingWith = (report: DiskReport) =>
    collectInventory(cluster, { pods: [], nodesByName: new Map() }, new Map([[0, report]]))
      .conflictingDisks;
  expect(conflictingWith(diskReport(0))).toEqual([incarnation]);
  expect(conflictingWith(diskReport(0, { incarnation: 'new' }))).toBeUndefined();
});
