import { status, type ServiceError } from '@grpc/grpc-js';
import { CUT_OFF_REMEDY, type Failure } from '../../common/counters/failure.ts';
import { AtomicError, type AtomicErrorCode } from './atomic-error.ts';

/** A failure that may have arisen in the client itself, which then knows its error code. */
type ClientFailure = Failure & { readonly errorCode?: AtomicErrorCode };

const CODES_BY_REASON: Partial<Record<Failure['reason'], AtomicErrorCode>> = {
  SESSION_EXPIRED: 'sessionExpired',
  UPGRADE_PENDING: 'upgradePending',
  HISTORY_LOST: 'historyLost',
  REQUEST_ID_REUSED: 'requestIdReused',
  UNAUTHENTICATED: 'unauthenticated',
  EACCES: 'permissionDenied',
  ENOSPC: 'busy',
  TOO_MANY_WAITERS: 'busy',
  EHOSTUNREACH: 'connectionLost',
};

/** The errors with which a server of 0.8.0 rejects a later operation, or a later field of one. */
const UNKNOWN_OPERATION = /\boperations\[\d+\]: the (code|field bits) \d/;

/** For a client without TLS whose server requires it. */
export const TLS_REMEDY = "use a URL with atomicrafts:// and the cluster's CA";

/** Returns a failure with which the client ends calls. The sender sets their outcomes. */
export function clientFailure(errorCode: AtomicErrorCode, message: string): ClientFailure {
  return { outcome: 'notProposed', code: 'unavailable', reason: 'ECANCELED', message, errorCode };
}

/** A member that cannot forward calls advises trying another, which the client has done by itself. */
export function withClientAdvice({ cause, message }: Failure): string {
  if (cause !== 'cutOff') return message;
  return `${message.replace(CUT_OFF_REMEDY, '')}; check the network between the members`;
}

/** Converts the final failure of a call. */
export function errorOf(failure: ClientFailure): AtomicError {
  const { outcome, code, errorCode } = failure;
  if (UNKNOWN_OPERATION.test(failure.message)) {
    const message = 'a server lacks this operation; upgrade the servers before their clients';
    return new AtomicError('upgradePending', message, { outcome, reason: failure.reason });
  }
  const reason =
    errorCode !== undefined && failure.reason === 'ECANCELED' ? undefined : failure.reason;
  const otherwise = code === 'unknown' ? 'lostLeadership' : 'rejected';
  const known =
    errorCode ?? (failure.cause === 'memoryFull' ? 'memoryFull' : CODES_BY_REASON[failure.reason]);
  return new AtomicError(known ?? otherwise, withClientAdvice(failure), { outcome, reason });
}

/**
 * Returns the text to append to a server's address if the connection could not be established, in
 * place of the verbose grpc-js message. Returns undefined for other errors.
 */
export function noConnectionText(
  { code, details }: Pick<ServiceError, 'code' | 'details'>,
  usesTls: boolean,
): string | undefined {
  if (code !== status.UNAVAILABLE || !/connect|resol/i.test(details)) return undefined;
  const cause = /Last error: (?:Error[^:]*: )?(.*?)(?:\. Resolution note:|$)/s.exec(details);
  const why = cause?.[1] ?? '';
  if (/certificate|TLS/.test(why)) return `: ${why}`;
  if (why.startsWith('Protocol error')) return ' does not speak gRPC: check the port';
  if (!/Failed to connect|ECONNRESET/.test(why)) return ' cannot be reached';
  const missing = usesTls ? 'a valid client certificate' : `TLS (${TLS_REMEDY})`;
  return ` closed the connection: it may require ${missing}, or be a proxy without a live server`;
}
