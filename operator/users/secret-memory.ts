import type { AtomicClusterStatus } from '../api/cluster/cluster-status.ts';
import { ANNOTATIONS, issuedAuthoritySecretName, usersStateSecretName } from '../api/names.ts';
import { recordEvent, type ClusterScope } from '../observation/reconciliation.ts';
import { RENEWAL_KEY } from './renewal.ts';

/** The last content of the Secrets that the operator writes for one cluster. It is never logged. */
export class SecretMemory {
  /** By the name of the Secret. */
  readonly values = new Map<string, Readonly<Record<string, string>>>();
  /** The Secrets that have been restored since the last `report`. */
  readonly restored = new Set<string>();

  /** Records an event for each restored Secret. */
  report(scope: ClusterScope): void {
    for (const name of this.restored) {
      const note =
        `the Secret ${name} was missing and has been restored, so the old credentials still work. ` +
        `After a leak, set the annotation ${ANNOTATIONS.renewCa} or ${ANNOTATIONS.renewPasswords} ` +
        'to a fresh value; see docs/guides/kubernetes-security.md';
      recordEvent(scope, {
        type: 'Warning',
        reason: 'SecretRestored',
        action: 'CreateSecret',
        note,
      });
    }
    this.restored.clear();
  }

  /** Returns the status with the requests for new credentials that the Secrets have answered. */
  withRenewals(cluster: string, status: AtomicClusterStatus): AtomicClusterStatus {
    const answered = (name: string): string | undefined => this.values.get(name)?.[RENEWAL_KEY];
    const ca = answered(issuedAuthoritySecretName(cluster)) ?? status.renewals?.ca;
    const passwords = answered(usersStateSecretName(cluster)) ?? status.renewals?.passwords;
    if (ca === undefined && passwords === undefined) return status;
    return { ...status, renewals: { ...(ca && { ca }), ...(passwords && { passwords }) } };
  }
}
