// Converts the messages about sequences for both administrative clients.
import {
  SEQUENCE_STATES,
  SET_OUTCOMES,
  type SetResult,
  type KeyPrefix,
  type SequenceStatus,
} from '../../common/counters/sequences.ts';
import type {
  ListSequencesResponse,
  PrepareReopeningRequest,
  SetSequencesResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';

/** The counters to raise before the first write of `lineage`. Each `amount` is a positive int64 in decimal form. */
export type Reopening = {
  readonly lineage: string;
  readonly raises: readonly (KeyPrefix & { readonly amount: string })[];
  /** Fails with EINVAL, and stores nothing, if a raise matches no counter. Default: false. */
  readonly requireMatch?: boolean;
};

/** Returns the listed rules. A state that this version does not know counts as closed. */
export function listedRules({ sequences }: ListSequencesResponse): SequenceStatus[] {
  return sequences.map((status) => ({
    ...status,
    state: SEQUENCE_STATES.find((state) => state === status.state) ?? 'closed',
  }));
}

export function reopeningRequest(group: string, reopening: Reopening): PrepareReopeningRequest {
  const raises = reopening.raises.map((raise) => ({ ...raise, amount: BigInt(raise.amount) }));
  const { lineage, requireMatch = false } = reopening;
  return { group, lineage, raises, requireMatch };
}

/** An outcome of a later version counts as a failure. */
export function setResults({ results }: SetSequencesResponse): SetResult[] {
  return results.map(({ outcome, value }) => ({
    outcome: SET_OUTCOMES.find((known) => known === outcome) ?? 'notASequence',
    value,
  }));
}
