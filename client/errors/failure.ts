import { status, type Metadata, type ServiceError } from '@grpc/grpc-js';
import { OutcomeDetail, OutcomeDetail_Outcome } from '../../proto/gen/atomic/v1/atomic.ts';
import type { Failure } from '../routing/retry.ts';

/** The binary trailer that says whether a failed call was proposed. */
export const OUTCOME_TRAILER = 'atomic-outcome-bin';

/** Final status of a gRPC call: a ServiceError or a StatusObject. */
export type CallEnd = {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
};

/** Statuses with which a server rejects a call before it processes the request. */
const NEVER_STARTED: ReadonlySet<number> = new Set([
  status.PERMISSION_DENIED,
  status.UNIMPLEMENTED,
  status.UNAUTHENTICATED,
]);

/** Converts the server's outcome detail for a failed call or batch. */
export function failureOfDetail(detail: OutcomeDetail): Failure {
  const notProposed = detail.outcome === OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED;
  return {
    outcome: notProposed ? 'notProposed' : 'unknown',
    status: detail.status,
    message: detail.message,
    reason: detail.reason,
    leader: detail.leader,
  };
}

/**
 * Converts the final status of a call. Without the server's outcome trailer, the outcome is usually
 * unknown, because the status may come from a proxy, a deadline or a connection that broke after
 * the request was sent. `isBegun` means that the server has already accepted the call.
 */
export function failureOfCall(end: CallEnd, { isBegun = false } = {}): Failure {
  const detail = outcomeDetail(end.metadata);
  if (detail !== undefined) return { ...failureOfDetail(detail), message: end.details };
  const isRejected = !isBegun && NEVER_STARTED.has(end.code);
  return {
    outcome: isRejected ? 'notProposed' : 'unknown',
    status: end.code,
    message: end.details,
    reason: '',
    connectionLost: !isRejected,
  };
}

/**
 * Returns the failure for a response that the lineage guard rejected. Only for calls that do not
 * change counters.
 */
export function failureOfMismatch(message: string): Failure {
  return { outcome: 'notProposed', status: status.FAILED_PRECONDITION, message, reason: '' };
}

/**
 * Returns the text to append to a server's address if the connection could not be established, in
 * place of the verbose grpc-js message. Returns undefined for other errors.
 */
export function noConnectionText({
  code,
  details,
}: Pick<ServiceError, 'code' | 'details'>): string | undefined {
  if (code !== status.UNAVAILABLE || !/connect|resol/i.test(details)) return undefined;
  const cause = /Last error: (?:Error[^:]*: )?(.*?)(?:\. Resolution note:|$)/s.exec(details);
  const why = cause?.[1] ?? '';
  if (/certificate|TLS/.test(why)) return `: ${why}`;
  const wasClosed = /Failed to connect|ECONNRESET/.test(why);
  return wasClosed
    ? ' closed the connection: it may require a client certificate'
    : ' cannot be reached';
}

function outcomeDetail(metadata: Metadata): OutcomeDetail | undefined {
  const [bytes] = metadata.get(OUTCOME_TRAILER);
  return bytes instanceof Buffer ? OutcomeDetail.decode(bytes) : undefined;
}
