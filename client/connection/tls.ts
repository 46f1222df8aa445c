import { performance } from 'node:perf_hooks';
import { NameRule } from '../../proto/security/name-rule.ts';
import type { DialingTls } from '../../proto/security/tls-dialing.ts';
import {
  checkFits,
  identityOf,
  tlsFromFolder,
  type TlsIdentity,
  type TlsParts,
  type TlsSource,
} from '../../proto/security/tls-identity.ts';

export type { TlsIdentity } from '../../proto/security/tls-identity.ts';

/** How to speak with servers that want certificates. */
export type ClientTls = {
  /** With `tls.crt`, `tls.key` and `ca.crt` in PEM form; they are read again when they change. */
  readonly folder: string;
  /**
   * Names that the certificates of the servers have, comma separated, such as `*.atomic.example.net`.
   * Default: each server has the name or address by which it is called.
   */
  readonly serverNames?: string;
  /** `prefer` also accepts servers without TLS, for as long as a cluster changes over. */
  readonly mode?: 'prefer' | 'require';
};

/** The same for whoever has the certificates in memory. */
export type ReplicaTls = Pick<ClientTls, 'mode'> & {
  readonly identity: TlsSource;
  readonly serverNames: string;
};

/**
 * What a server of a cluster shows and believes, checked as the others do it.
 *
 * @param names - that the certificates of the cluster have; one is enough.
 * @throws Error that says which part is wrong, and how.
 */
export function identityFrom(parts: TlsParts, names: string): TlsIdentity {
  const identity = identityOf(parts);
  const isPast = (date: string): boolean => Date.parse(date) < Date.now();
  checkFits(identity.certificate, new NameRule(names), { isPast });
  return identity;
}

/** @throws Error that says which file is wrong, and how. */
export function dialingFrom(tls: ClientTls): DialingTls {
  const { folder, serverNames = '', mode } = tls;
  const identity = tlsFromFolder(folder, { now: () => performance.now() });
  return dialingWith({ identity, serverNames, ...(mode && { mode }) });
}

export function dialingWith(tls: ReplicaTls): DialingTls {
  const { identity, serverNames, mode = 'require' } = tls;
  return { identity, mode, serverNames: new NameRule(serverNames) };
}
