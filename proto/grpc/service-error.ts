import type { ServiceError } from '@grpc/grpc-js';

/** Returns whether an error is the status of a failed gRPC call. */
export function isServiceError(error: unknown): error is ServiceError {
  return typeof error === 'object' && error !== null && 'details' in error && 'metadata' in error;
}
