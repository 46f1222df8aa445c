import type { LogId } from '../../../common/model/ids.ts';
import type { CommittedLog } from './committed-log.ts';
import type { LogMatching } from './log-matching.ts';
import { check } from './violation.ts';

const RULE = 'kept log';

/** How much of the acknowledged log a recovery plan claims to keep (RecoveryPlan.kept). */
type KeptClaim = {
  readonly what: 'Everything' | 'UpTo' | 'Unknown';
  readonly index?: number | undefined;
};

/**
 * Checks a recovery plan's claim: the surviving log contains all acknowledged entries up to the
 * stated index, and the new lineage commits exactly the entries of that log.
 */
export class KeptLog {
  /** The terms of the kept entries, at index - 1. */
  readonly #terms: readonly number[];

  constructor(plan: {
    readonly from: { readonly logs: LogMatching; readonly committed: CommittedLog };
    readonly lastLog: LogId;
    readonly kept: KeptClaim;
  }) {
    const { from, lastLog, kept } = plan;
    this.#terms = from.logs.termsUpTo(lastLog);
    const upTo = kept.what === 'Everything' ? from.committed.lastIndex() : (kept.index ?? 0);
    for (let index = 1; index <= upTo; index++) {
      const term = from.committed.at(index)?.entry.id.term;
      check(
        term === this.#terms[index - 1],
        RULE,
        () => `${String(term)}/${index} was committed; a plan that keeps ${upTo} does not have it`,
      );
    }
  }

  /** Checks an entry that the plan's new lineage has committed. */
  committed({ term, index }: LogId): void {
    const kept = this.#terms[index - 1];
    check(
      kept === undefined || kept === term,
      RULE,
      () => `the plan keeps ${String(kept)}/${index}, and ${term}/${index} is committed`,
    );
  }
}
