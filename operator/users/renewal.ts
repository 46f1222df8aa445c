// Credentials are replaced only on request: by a fresh value of an annotation. The Secret with the
// credentials stores the value that it answers, and the status repeats it in case that Secret is lost.
import { createHash } from 'node:crypto';
import { changeCommand } from '../api/field-manager.ts';
import { ANNOTATIONS, type ClusterName } from '../api/names.ts';
import type { AtomicClusterObject } from '../observation/kubernetes-objects.ts';

/** The key of the answered request in a Secret. */
export const RENEWAL_KEY = 'renewal';

const REQUESTS = { ca: ANNOTATIONS.renewCa, passwords: ANNOTATIONS.renewPasswords } as const;
const HASH_LENGTH = 16;

type Credentials = keyof typeof REQUESTS;

/** Hashes of the annotation's value, and of the one that the status reports as answered. */
export type Renewal = {
  readonly requested?: string | undefined;
  readonly reported?: string | undefined;
};

export function renewalOf({ metadata, status }: AtomicClusterObject, of: Credentials): Renewal {
  const value = metadata.annotations?.[REQUESTS[of]];
  const hash = value ? createHash('sha256').update(value).digest('hex') : undefined;
  return { requested: hash?.slice(0, HASH_LENGTH), reported: status?.renewals?.[of] };
}

/** Returns whether to replace the credentials, and the values to store beside them. */
export function renewalStep({ requested, reported }: Renewal, stored: string) {
  const answered = stored || reported;
  const next = requested ?? answered;
  return { isDue: next !== answered, values: next === undefined ? {} : { [RENEWAL_KEY]: next } };
}

/** The credentials of running members are in no Secret, and the operator does not remember them. */
export class SecretLost extends Error {
  override readonly name = 'SecretLost';

  constructor(cluster: ClusterName, secret: string, of: Credentials) {
    super(
      `the Secret ${secret} was deleted, and the operator cannot restore it. Running members keep ` +
        'their credentials, but restarts, backups and ranges of sequences will fail if they need a ' +
        `deleted Secret, so evictions are blocked. Restore the Secret from a copy. To get ${of === 'ca' ? 'a new CA' : 'new passwords'} ` +
        `instead, which applications must read, run ${changeCommand('annotate', cluster)} ` +
        `${REQUESTS[of]}=$(date +%s)`,
    );
  }
}
