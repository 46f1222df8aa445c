import type { LogId } from '../../../proto/model/ids.ts';
import type { CommittedLog } from './committed-log.ts';
import type { LogMatching } from './log-matching.ts';
import { check } from './violation.ts';

const RULE = 'kept log';

/** What a plan promises of what the group had acknowledged (RecoveryPlan.kept). */
type Promised = {
  readonly what: 'Everything' | 'UpTo' | 'Unknown';
  readonly index?: number | undefined;
};

/**
 * What a plan says is kept is kept: the log that it goes on with holds all that was acknowledged up to
 * where the plan says, and the history that it begins commits this log, to the last entry.
 */
export class KeptLog {
  /** Of the entries that are kept, by index - 1. */
  readonly #terms: readonly number[];

  constructor(plan: {
    readonly from: { readonly logs: LogMatching; readonly committed: CommittedLog };
    readonly lastLog: LogId;
    readonly kept: Promised;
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

  /** The history that the plan begins has committed the entry `id`. */
  committed({ term, index }: LogId): void {
    const kept = this.#terms[index - 1];
    check(
      kept === undefined || kept === term,
      RULE,
      () => `the plan keeps ${String(kept)}/${index}, and ${term}/${index} is committed`,
    );
  }
}
