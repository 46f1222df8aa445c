import { describe, expect, it } from '@jest/globals';
import { selectCopy } from '../../../../../../operator/cluster/plan/restore/select-copy.ts';
import type { CopiedDisk } from '../../../../../../operator/observation/jobs/restore-jobs.ts';
import { copiedDisk } from '../../../../../support/operator/fake-restore-jobs.ts';

type Changes = readonly Partial<CopiedDisk>[];

function select(disks: Changes, allowStale = false) {
  const copies = disks.map((changes, ordinal) => ({
    claim: `claim-${String(ordinal)}`,
    reading: { disk: copiedDisk(ordinal, changes) },
  }));
  return selectCopy(copies, allowStale);
}

const at = (term: number, index: number) => ({ lastLog: { term, index } });
const problem = (kind: string) => ({ problems: [{ kind, peer: '', message: '', active: true }] });
const CORRUPT = { corruption: 'a checksum differs' };

describe('selectCopy', () => {
  it.each<[string, Changes]>([
    ['the longest log', [at(2, 10), at(2, 12), at(2, 11)]],
    ['a higher term over a longer log', [at(2, 99), at(3, 12), at(2, 11)]],
    ['an intact disk over a newer corrupt one', [{ ...at(2, 99), ...CORRUPT }, at(2, 12), {}]],
    ['a voter over a removed member', [{ peerId: 'removed' }, {}, {}]],
    [
      'the lineage of a recovery over the one that it superseded',
      [at(9, 99), { lineage: 'old.abc', peers: [copiedDisk(1).peerId] }, at(9, 99)],
    ],
  ])('prefers %s', (_, disks) => {
    expect(select(disks)).toMatchObject({ claim: 'claim-1' });
  });

  it.each<[string, Changes]>([
    ['one of three voters', [{}]],
    ['one intact voter', [{}, CORRUPT, at(0, 0)]],
    ['two copies of one voter', [{}, { peerId: copiedDisk(0).peerId }]],
    ['the newer log of a removed member', [{ peerId: 'removed', ...at(2, 11) }, {}, {}]],
    ['a log whose end may be missing', [{}, problem('LogEndUnverified')]],
    ['conflicting histories', [{}, {}, problem('HistoryConflict')]],
    ['a superseded lineage', [{}, {}, { supersededBy: 'old.abc' }]],
    ['a newer lineage that is corrupt', [{}, {}, { lineage: 'old.abc', ...CORRUPT }]],
    ['too few outgoing voters', [{ outgoingPeers: ['a', 'b', copiedDisk(0).peerId] }, {}]],
  ])('accepts %s only with allowStale, and then warns', (_, disks) => {
    expect(select(disks)).toMatchObject({
      failure: 'StaleVolumes',
      message: expect.stringContaining('allowStale'),
    });
    expect(select(disks, true)).toMatchObject({
      claim: 'claim-0',
      warnings: expect.arrayContaining([expect.stringContaining('may lack acknowledged writes')]),
    });
  });

  it.each<[string, Changes]>([
    ['MixedVolumes', [{}, {}, { clusterId: 'other' }]],
    ['MixedVolumes', [{}, {}, { lineage: 'other' }]],
    ['NotFound', [CORRUPT, at(0, 0)]],
  ])('fails with %s even with allowStale', (failure, disks) => {
    expect(select(disks, true)).toMatchObject({ failure });
  });
});
