import { AtomicError, type AtomicErrorCode } from '../../../client/errors/atomic-error.ts';

const PERMANENT: ReadonlySet<AtomicErrorCode> = new Set([
  'rejected',
  'tlsFailed',
  'unauthenticated',
  'permissionDenied',
  'lineageMismatch',
  'historyLost',
]);

/** Whether an error is a rejection that a retry cannot fix. */
export function isPermanent(error: unknown): boolean {
  return error instanceof AtomicError && PERMANENT.has(error.code);
}
