import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { Inventory, LogPosition } from '../inventory/inventory.ts';

/** What a plan guarantees about the writes that were acknowledged to clients. */
export type LossBound = { readonly kept: RecoveryPlan['kept']; readonly sentence: string };

/** Maximum length of the loss description in a recovery's status. */
const SENTENCE_LENGTH_MAX = 1_024;

/** Positions in different histories are not comparable, so they give no bound. */
const AFTER_CONFLICT: LossBound = {
  kept: { what: 'Unknown' },
  sentence:
    'the group had a history conflict; writes that only the other history holds are lost, and ' +
    'their amount is unknown',
};

/**
 * Bounds the data loss if the group continues with a log that ends at `last`. A minority of an
 * odd-sized group cannot prove by itself that nothing is lost. The watermark, which the operator
 * recorded while the group was healthy, provides the bound.
 */
export function lossOf(
  last: LogPosition,
  {
    holdsAll,
    watermark,
    conflictingDisks,
    excess,
  }: Pick<Inventory, 'watermark' | 'conflictingDisks'> & {
    /**
     * Every committed entry is on a disk that was read, and the kept log is at least as up to date.
     */
    readonly holdsAll: boolean;
    /** Descriptions of newer data known to be on disks that are left behind. */
    readonly excess: readonly string[];
  },
): LossBound {
  const { kept, sentence } =
    conflictingDisks === undefined ? boundOf(last, { holdsAll, watermark }) : AFTER_CONFLICT;
  const whole = [sentence, ...excess].join('; ');
  return { kept, sentence: whole.slice(0, SENTENCE_LENGTH_MAX) };
}

function boundOf(
  last: LogPosition,
  { holdsAll, watermark }: Pick<Inventory, 'watermark'> & { readonly holdsAll: boolean },
): LossBound {
  // A log of the watermark's term or later contains what was committed by then (Raft §5.4.3).
  const coversWatermark =
    watermark === undefined || (last.term >= watermark.term && last.index >= watermark.commitIndex);
  if (holdsAll && coversWatermark) {
    const sentence =
      'none: a majority of the disks was read, so the most up-to-date one holds every ' +
      'acknowledged write';
    return { kept: { what: 'Everything', index: last.index }, sentence };
  }
  const end = `The kept log ends at index ${last.index} (term ${last.term})`;
  if (watermark === undefined) {
    const sentence = `data that only the missing members hold is lost, and its amount is unknown. ${end}`;
    return { kept: { what: 'Unknown' }, sentence };
  }
  const { term, commitIndex, observedAt } = watermark;
  const seen = `index ${commitIndex} (observed at ${observedAt})`;
  if (coversWatermark) {
    const sentence =
      `every write acknowledged up to ${seen} is kept. Later writes that reached only the ` +
      `missing members are lost. ${end}`;
    return { kept: { what: 'UpTo', index: commitIndex, seenAt: observedAt }, sentence };
  }
  const missing =
    last.index < commitIndex
      ? `at least ${commitIndex - last.index} entries up to ${seen} are lost`
      : `entries up to ${seen} may differ from the committed ones, because the kept log ends ` +
        `before term ${term}`;
  const sentence = `${missing}. Look for another disk before you approve this plan. ${end}`;
  return { kept: { what: 'Unknown' }, sentence };
}
