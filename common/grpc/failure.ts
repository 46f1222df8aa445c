// Translates between `Failure` and gRPC's statuses and outcome details.
import { Buffer } from 'node:buffer';
import { Metadata, status, type StatusObject } from '@grpc/grpc-js';
import {
  FAILURE_CAUSES,
  SERVICE_REASONS,
  type Failure,
  type FailureCode,
} from '../counters/failure.ts';
import { OutcomeDetail, OutcomeDetail_Outcome } from '../../proto/gen/atomic/v1/atomic.ts';
import { RAFT_ERROR_NUMBERS } from '../model/rejection.ts';
import { shortened } from '../text/shortened.ts';
import { withoutRetry } from './pushback.ts';
import { causeIn } from './status-text.ts';

/** Name of the binary trailer that reports whether a failed call was proposed. */
export const OUTCOME_TRAILER = 'atomic-outcome-bin';

/** A message can quote a caller's input, and many gRPC clients accept only 8 KiB of trailers. */
const MESSAGE_LENGTH_MAX = 800;

const STATUSES: Readonly<Record<FailureCode, status>> = {
  invalid: status.INVALID_ARGUMENT,
  outOfRange: status.OUT_OF_RANGE,
  notFound: status.NOT_FOUND,
  denied: status.PERMISSION_DENIED,
  precondition: status.FAILED_PRECONDITION,
  exhausted: status.RESOURCE_EXHAUSTED,
  unavailable: status.UNAVAILABLE,
  timeout: status.DEADLINE_EXCEEDED,
  dataLoss: status.DATA_LOSS,
  unknown: status.UNKNOWN,
};

const CODES = new Map<number, FailureCode>([
  ...(Object.keys(STATUSES) as FailureCode[]).map((code) => [STATUSES[code], code] as const),
  [status.UNAUTHENTICATED, 'denied'],
  [status.UNIMPLEMENTED, 'denied'],
]);

/** The statuses with which a server rejects a call from its headers. */
const DENIAL_REASONS = new Map<number, Failure['reason']>([
  [status.UNAUTHENTICATED, 'UNAUTHENTICATED'],
  [status.PERMISSION_DENIED, 'EACCES'],
  [status.UNIMPLEMENTED, 'ENOENT'],
]);

/** Converts a failure to the message used in batch results and in the outcome trailer. */
export function detailOf(failure: Failure): OutcomeDetail {
  const { outcome, message, reason, cause, leader } = failure;
  return {
    outcome:
      outcome === 'unknown'
        ? OutcomeDetail_Outcome.OUTCOME_UNKNOWN
        : OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED,
    status: statusOf(failure),
    message: shortened(message, MESSAGE_LENGTH_MAX),
    reason,
    cause,
    leader,
  };
}

/** The inverse of `detailOf`. A reason that this version does not know becomes INTERNAL. */
export function failureOfDetail(detail: OutcomeDetail): Failure {
  const { outcome, reason, message, leader } = detail;
  return {
    outcome: outcome === OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED ? 'notProposed' : 'unknown',
    code: CODES.get(detail.status) ?? 'unknown',
    reason: isReason(reason) ? reason : 'INTERNAL',
    cause: FAILURE_CAUSES.find((known) => known === detail.cause),
    message,
    leader,
  };
}

/** Converts a failure to a gRPC error with the outcome trailer. */
export function grpcErrorOf(failure: Failure): StatusObject {
  const metadata = new Metadata();
  const detail = OutcomeDetail.encode(detailOf(failure)).finish();
  metadata.set(OUTCOME_TRAILER, Buffer.from(detail));
  const error = { code: statusOf(failure), details: failure.message, metadata };
  // Space does not free up within the attempts of a retry policy.
  return failure.reason === 'ENOSPC' ? withoutRetry(error) : error;
}

/** Callers may take any other status to mean that nothing has changed. */
function statusOf({ outcome, code }: Failure): status {
  return outcome === 'unknown' ? status.UNKNOWN : STATUSES[code];
}

function isReason(text: string): text is Failure['reason'] {
  return Object.hasOwn(RAFT_ERROR_NUMBERS, text) || SERVICE_REASONS.some((each) => each === text);
}

/** Final status of a gRPC call: a ServiceError or a StatusObject. */
export type CallEnd = Pick<StatusObject, 'details' | 'metadata'> & { readonly code: number };

/**
 * Converts the final status of a call. Without the server's outcome trailer, the outcome is usually
 * unknown, because the status may come from a proxy, a deadline or a connection that broke after
 * the request was sent. `isBegun` means that the server has already accepted the call.
 */
export function failureOfCall({ code, details, metadata }: CallEnd, isBegun: boolean): Failure {
  const [detail] = metadata.get(OUTCOME_TRAILER);
  if (detail instanceof Buffer)
    return { ...failureOfDetail(OutcomeDetail.decode(detail)), message: details };
  const message = causeIn(details);
  const reason = isBegun ? undefined : DENIAL_REASONS.get(code);
  if (reason !== undefined) return { outcome: 'notProposed', code: 'denied', reason, message };
  return { outcome: 'unknown', code: 'unavailable', reason: 'EHOSTUNREACH', message };
}
