// Credentials are replaced only on request: by a fresh value of an annotation. The Secret with the
// credentials stores the value that it answers, and the status repeats it in case that Secret is lost.
import { createHash } from 'node:crypto';
import { RENEWAL_REQUESTS, type Credentials } from '../cluster/objects/secret-lost.ts';
import type { AtomicClusterObject } from '../observation/kubernetes-objects.ts';

/** The key of the answered request in a Secret. */
export const RENEWAL_KEY = 'renewal';

const HASH_LENGTH = 16;

/** Hashes of the annotation's value, and of the one that the status reports as answered. */
export type Renewal = {
  readonly requested?: string | undefined;
  readonly reported?: string | undefined;
};

export function renewalOf({ metadata, status }: AtomicClusterObject, of: Credentials): Renewal {
  const value = metadata.annotations?.[RENEWAL_REQUESTS[of]];
  const hash = value ? createHash('sha256').update(value).digest('hex') : undefined;
  return { requested: hash?.slice(0, HASH_LENGTH), reported: status?.renewals?.[of] };
}

/** Returns whether to replace the credentials, and the values to store beside them. */
export function renewalStep({ requested, reported }: Renewal, stored: string) {
  const answered = stored || reported;
  const next = requested ?? answered;
  return { isDue: next !== answered, values: next === undefined ? {} : { [RENEWAL_KEY]: next } };
}
