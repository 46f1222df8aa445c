import { changeCommand } from '../../api/field-manager.ts';
import { ANNOTATIONS, type ClusterName } from '../../api/names.ts';

/** The annotation that requests new credentials of each kind. */
export const RENEWAL_REQUESTS = {
  ca: ANNOTATIONS.renewCa,
  passwords: ANNOTATIONS.renewPasswords,
} as const;

export type Credentials = keyof typeof RENEWAL_REQUESTS;

/** The credentials of running members are in no Secret, and the operator does not remember them. */
export class SecretLost extends Error {
  override readonly name = 'SecretLost';

  constructor(cluster: ClusterName, secret: string, of: Credentials) {
    super(
      `the Secret ${secret} was deleted, and the operator cannot restore it. Running members keep ` +
        'their credentials, but restarts, backups and ranges of sequences will fail if they need a ' +
        `deleted Secret, so evictions are blocked. Restore the Secret from a copy. To get ${of === 'ca' ? 'a new CA' : 'new passwords'} ` +
        `instead, which applications must read, run ${changeCommand('annotate', cluster)} ` +
        `${RENEWAL_REQUESTS[of]}=$(date +%s)`,
    );
  }
}
