import { randomBytes } from 'node:crypto';

/** Returns an unguessable ID for an offered snapshot: 128 random bits in hex. */
export function newCopyId(): string {
  return randomBytes(16).toString('hex');
}
