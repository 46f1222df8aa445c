import { isIP } from 'node:net';
import { performance } from 'node:perf_hooks';
import { chainFault } from '../../common/security/certificate-faults.ts';
import { NameRule } from '../../common/security/name-rule.ts';
import type { DialingTls } from '../../common/security/tls-dialing.ts';
import {
  validateCertificate,
  identityOf,
  tlsFromFolder,
  trustFrom,
  type TlsIdentity,
  type TlsParts,
  type TlsSource,
} from '../../common/security/tls-identity.ts';

export type { TlsIdentity } from '../../common/security/tls-identity.ts';

/** TLS settings of a client. Without `folder` and `caFile`, it trusts the CAs that Node trusts. */
export type ClientTls = {
  /**
   * Directory with `tls.crt`, `tls.key` and `ca.crt` in PEM format, for a client with a certificate.
   * Changed files are reloaded.
   */
  readonly folder?: string | undefined;
  /** PEM file with the CAs to trust, for a client without a certificate. It is reloaded too. */
  readonly caFile?: string | undefined;
  /**
   * Comma-separated names to accept in server certificates, such as `*.atomic.example.net`.
   * Default: the host name or address that is dialed.
   */
  readonly serverNames?: string | undefined;
  /** `prefer` also accepts plaintext servers, for a migration to TLS. Default: `require`. */
  readonly mode?: 'prefer' | 'require';
};

/** `caPem` has the CAs of a URL, over which `folder` and `caFile` take precedence. */
export type TlsSettings = ClientTls & { readonly caPem?: string | undefined };

/** TLS settings for a caller that has the certificates in memory. */
export type ReplicaTls = Pick<ClientTls, 'mode'> & {
  readonly identity: TlsSource;
  readonly serverNames: string;
};

/**
 * Builds a TLS identity from PEM texts and checks the certificate's names, dates, chain and usages.
 *
 * @param names - comma-separated names, of which the certificate must match at least one.
 * @throws Error that names the invalid part and the cause.
 */
export function identityFrom(parts: TlsParts, names: string): TlsIdentity {
  const identity = identityOf(parts);
  validateCertificate(identity, new NameRule(names));
  const fault = chainFault(identity, 'member');
  if (fault !== undefined) throw new Error(fault);
  return identity;
}

/**
 * Loads the TLS files.
 *
 * @param givenHosts - the hosts that the client was given, as opposed to those that members advertise.
 * @throws Error that names the invalid file and the cause.
 */
export function dialingFrom(tls: TlsSettings, givenHosts: readonly string[] = []): DialingTls {
  const { folder, caFile, caPem, serverNames = '', mode = 'require' } = tls;
  if (folder !== undefined && caFile !== undefined) {
    throw new Error('give either a folder, which has its own ca.crt, or a CA file');
  }
  const options = { now: () => performance.now() };
  const identity =
    folder === undefined ? trustFrom({ caFile, caPem }, options) : tlsFromFolder(folder, options);
  const hostNames = givenHosts.filter((host) => isIP(host) === 0);
  const usesSystemCas = (folder ?? caFile ?? caPem) === undefined;
  return { identity, mode, serverNames: new NameRule(serverNames), hostNames, usesSystemCas };
}

export function dialingWith(tls: ReplicaTls): DialingTls {
  const { identity, serverNames, mode = 'require' } = tls;
  return { identity, mode, serverNames: new NameRule(serverNames) };
}
