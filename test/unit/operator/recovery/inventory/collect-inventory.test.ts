import { expect, it } from '@jest/globals';
import { collectInventory } from '../../../../../operator/recovery/inventory/collect-inventory.ts';
import { observed } from '../../../../support/operator/observed.ts';

it('uses a watermark only if it belongs to the current lineage', () => {
  const watermark = { term: 3, commitIndex: 100, lineage: 'a', observedAt: '2030-01-01T00:00:00Z' };
  const watermarkIn = (id: string) => {
    const cluster = observed(1, { status: { lineage: { id, sequence: 0 }, watermark } });
    return collectInventory(cluster, { pods: [], nodesByName: new Map() }, new Map()).watermark;
  };
  expect(watermarkIn('a')).toEqual(watermark);
  expect(watermarkIn('a.0123')).toBeUndefined();
});
