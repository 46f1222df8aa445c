import { performance } from 'node:perf_hooks';
import { NameRule } from '../../proto/security/name-rule.ts';
import type { DialingTls } from '../../proto/security/tls-dialing.ts';
import {
  validateCertificate,
  identityOf,
  tlsFromFolder,
  type TlsIdentity,
  type TlsParts,
  type TlsSource,
} from '../../proto/security/tls-identity.ts';

export type { TlsIdentity } from '../../proto/security/tls-identity.ts';

/** Mutual TLS settings of a client. */
export type ClientTls = {
  /** Directory with `tls.crt`, `tls.key` and `ca.crt` in PEM format. Changed files are reloaded. */
  readonly folder: string;
  /**
   * Comma-separated names to accept in server certificates, such as `*.atomic.example.net`.
   * Default: the host name or address that is dialed.
   */
  readonly serverNames?: string;
  /** `prefer` also accepts plaintext servers, for a migration to TLS. Default: `require`. */
  readonly mode?: 'prefer' | 'require';
};

/** TLS settings for a caller that has the certificates in memory. */
export type ReplicaTls = Pick<ClientTls, 'mode'> & {
  readonly identity: TlsSource;
  readonly serverNames: string;
};

/**
 * Builds a TLS identity from PEM texts and checks the certificate's expiry and names.
 *
 * @param names - comma-separated names, of which the certificate must match at least one.
 * @throws Error that names the invalid part and the cause.
 */
export function identityFrom(parts: TlsParts, names: string): TlsIdentity {
  const identity = identityOf(parts);
  validateCertificate(identity.certificate, new NameRule(names));
  return identity;
}

/** Loads the TLS files. @throws Error that names the invalid file and the cause. */
export function dialingFrom(tls: ClientTls): DialingTls {
  const { folder, serverNames = '', mode } = tls;
  const identity = tlsFromFolder(folder, { now: () => performance.now() });
  return dialingWith({ identity, serverNames, ...(mode && { mode }) });
}

export function dialingWith(tls: ReplicaTls): DialingTls {
  const { identity, serverNames, mode = 'require' } = tls;
  return { identity, mode, serverNames: new NameRule(serverNames) };
}
