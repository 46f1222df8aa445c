import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { Inventory, LogPosition } from '../inventory/inventory.ts';

/** What a plan can promise of the entries that clients were told of. */
export type LossBound = { readonly kept: RecoveryPlan['kept']; readonly sentence: string };

/** As the status of a recovery has room for. */
const SENTENCE_LENGTH_MAX = 1_024;

/**
 * What may be lost when the group goes on with a log that ends at `last`. The survivors of a lost
 * majority of an odd group never prove it by themselves; what was noted outside of the group while it
 * was well (the watermark) bounds it.
 */
export function lossOf(
  last: LogPosition,
  {
    holdsAll,
    watermark,
    excess,
  }: Pick<Inventory, 'watermark'> & {
    /** Whatever was committed is on a disk that was read, and none of these has a longer log. */
    readonly holdsAll: boolean;
    /** What is known to be on disks that are left behind. */
    readonly excess: readonly string[];
  },
): LossBound {
  const { kept, sentence } = boundOf(last, { holdsAll, watermark });
  const whole = [sentence, ...excess].join('; ');
  return { kept, sentence: whole.slice(0, SENTENCE_LENGTH_MAX) };
}

function boundOf(
  last: LogPosition,
  { holdsAll, watermark }: Pick<Inventory, 'watermark'> & { readonly holdsAll: boolean },
): LossBound {
  // In a log of that term or a later one, what was committed by then is there (Raft §5.4.3).
  const hasSeen =
    watermark === undefined || (last.term >= watermark.term && last.index >= watermark.commitIndex);
  if (holdsAll && hasSeen) {
    const sentence =
      'nothing: a majority of the disks was read, so whatever was acknowledged is on the longest of them';
    return { kept: { what: 'Everything', index: last.index }, sentence };
  }
  const end = `the log that is kept ends at ${String(last.term)}/${String(last.index)}`;
  if (watermark === undefined) {
    const sentence = `${end}; what else only the missing members hold is lost, and nobody knows how much that is`;
    return { kept: { what: 'Unknown' }, sentence };
  }
  const { term, commitIndex, observedAt } = watermark;
  const seen = `index ${String(commitIndex)}, seen at ${observedAt}`;
  if (hasSeen) {
    const sentence = `${end}; everything acknowledged up to ${seen}, is in it; what was acknowledged after that and reached only the missing members is lost`;
    return { kept: { what: 'UpTo', index: commitIndex, seenAt: observedAt }, sentence };
  }
  const missing =
    last.index < commitIndex
      ? `at least the ${String(commitIndex - last.index)} entries up to ${seen}, are lost`
      : `it is of a term before ${String(term)}: entries up to ${seen}, may be others`;
  const sentence = `${end}; ${missing}: look for another disk before you approve this`;
  return { kept: { what: 'Unknown' }, sentence };
}
