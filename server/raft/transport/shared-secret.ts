import { Metadata } from '@grpc/grpc-js';
import { SECRET_METADATA } from '../../../proto/security/secret-file.ts';

/** The secret with which a cluster's servers and administrators authenticate. */
export type SharedSecret = {
  /** Returns the secret to send. */
  current(): string;
  /** Whether `given` is one of the active secrets. */
  accepts(given: string): boolean;
};

/** The error message for a caller whose secret is missing or wrong. */
export const MISSING_SECRET =
  'authentication failed: pass --auth_secret_file with the secret that the servers of this cluster use';

/** Returns gRPC metadata that carries the secret, if there is one. */
export function metadataWith(secret: SharedSecret | undefined): Metadata {
  const metadata = new Metadata();
  if (secret !== undefined) metadata.set(SECRET_METADATA, secret.current());
  return metadata;
}
