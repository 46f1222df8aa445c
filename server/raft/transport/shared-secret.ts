import { Metadata } from '@grpc/grpc-js';
import { SECRET_METADATA } from '../../../common/security/secret-file.ts';

/** The secret with which a cluster's servers and administrators authenticate. */
export type SharedSecret = {
  /** Returns the secret to send. */
  current(): string;
  /** Whether `given` is one of the active secrets. */
  accepts(given: string): boolean;
};

/** Returns gRPC metadata that carries the secret, if there is one. */
export function metadataWith(secret: SharedSecret | undefined): Metadata {
  const metadata = new Metadata();
  if (secret !== undefined) metadata.set(SECRET_METADATA, secret.current());
  return metadata;
}
