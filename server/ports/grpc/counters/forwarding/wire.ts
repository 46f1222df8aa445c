import { status, type ChannelOptions, type Metadata } from '@grpc/grpc-js';
import {
  Consistency,
  OutcomeDetail_Outcome,
  type OutcomeDetail,
} from '../../../../../proto/gen/atomic/v1/atomic.ts';
import { RAFT_ERROR_NUMBERS } from '../../../../../proto/model/rejection.ts';
import type { RaftErrorCode, ReadConsistency } from '../../../../raft/index.ts';
import type { Failure } from '../failure.ts';

/** How members connect to and authenticate each other. The Raft transport uses the same settings. */
export type PeerAccess = {
  readonly channelOptions: (address: string) => ChannelOptions;
  /** Returns the metadata of an outgoing call. */
  readonly metadata: () => Metadata;
};

export const WIRE_CONSISTENCY: Readonly<Record<ReadConsistency, Consistency>> = {
  linearizable: Consistency.CONSISTENCY_LINEARIZABLE,
  lease: Consistency.CONSISTENCY_LEASE,
  member: Consistency.CONSISTENCY_MEMBER,
};

const STATUS_CODES = new Map<number, status>(
  Object.values(status).flatMap((code) =>
    typeof code === 'string' ? [] : [[code, code] as const],
  ),
);

const SERVICE_REASONS: Readonly<Record<Exclude<Failure['reason'], RaftErrorCode>, true>> = {
  SESSION_EXPIRED: true,
  WINDOW_EXCEEDED: true,
  REQUEST_ID_REUSED: true,
  UPGRADE_PENDING: true,
  HISTORY_LOST: true,
  INTERNAL: true,
};

/** The inverse of `detailOf`. A reason that this version does not know becomes INTERNAL. */
export function failureFromWire(detail: OutcomeDetail): Failure {
  const { outcome, reason, message, leader } = detail;
  return {
    outcome: outcome === OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED ? 'notProposed' : 'unknown',
    status: STATUS_CODES.get(detail.status) ?? status.UNKNOWN,
    reason: isReason(reason) ? reason : 'INTERNAL',
    message,
    leader,
  };
}

function isReason(text: string): text is Failure['reason'] {
  return Object.hasOwn(RAFT_ERROR_NUMBERS, text) || Object.hasOwn(SERVICE_REASONS, text);
}
