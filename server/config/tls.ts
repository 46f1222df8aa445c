import { UsageError, forFlag } from './command-line.ts';
import { loadCertificates } from './credentials.ts';
import { isLoopback } from './loopback.ts';
import type { RawServerFlags } from './server-flags.ts';
import type { Logger } from '../raft/index.ts';
import { NameRule } from '../../proto/security/name-rule.ts';
import type { ServerTls } from '../ports/tls/tls-acceptor.ts';

/** The TLS configuration from the flags. */
export type TlsOptions = Omit<ServerTls, 'identity'> & { readonly folder: string };

/**
 * Returns the TLS configuration from the flags, or undefined if TLS is off.
 *
 * @param hosts - the listen address and the host of this server's peer ID.
 * @throws UsageError if the configuration is incomplete, or if a non-loopback host would use
 * plaintext without --tls_mode=off.
 */
export function tlsOptionsOf(
  flags: RawServerFlags,
  hosts: readonly string[],
): TlsOptions | undefined {
  const { tlsMode: mode, tlsPath: folder, tlsPeerNames, tlsAdminNames, tlsClientNames } = flags;
  if (mode === 'off' || folder === '') {
    checkPlaintext(flags, hosts);
    return undefined;
  }
  const peers = new NameRule(tlsPeerNames);
  if (peers.isEmpty) {
    const advice = 'list the certificate names of the servers of this cluster';
    throw new UsageError(`--tls_peer_names: ${advice}, for example *.atomic.example.net`);
  }
  const rules = {
    peers,
    admins: new NameRule(tlsAdminNames),
    clients: new NameRule(tlsClientNames),
  };
  const isCertificateOptional = flags.usersFile !== '' && rules.clients.isEmpty;
  return { mode, folder, rules, isCertificateOptional };
}

function checkPlaintext(flags: RawServerFlags, hosts: readonly string[]): void {
  const { tlsMode: mode, tlsPath, tlsPeerNames, tlsAdminNames, tlsClientNames } = flags;
  const hasTlsFlags = `${tlsPath}${tlsPeerNames}${tlsAdminNames}${tlsClientNames}` !== '';
  if (mode === 'off') {
    if (!hasTlsFlags) return;
    throw new UsageError(
      '--tls_mode=off: conflicts with the other --tls_* flags; remove either them or this flag',
    );
  }
  if (hasTlsFlags || mode === 'prefer') {
    throw new UsageError(
      '--tls_path: required by the other --tls_* flags; give the folder with the certificates',
    );
  }
  const open = hosts.find((host) => !isLoopback(host));
  if (open === undefined) return;
  throw new UsageError(
    `--tls_path: no certificates are configured and ${open} is not a loopback address, so ` +
      'other machines could read and change all data; give the folder with the certificates, ' +
      'or --tls_mode=off on a trusted network',
  );
}

/**
 * Loads the certificates and reloads them when they change.
 *
 * @throws UsageError if they cannot be read or other servers would not trust them.
 */
export function serverTls(options: TlsOptions | undefined, logger: Logger): ServerTls | undefined {
  if (options === undefined) return undefined;
  const { folder, ...settings } = options;
  const peers = { rule: settings.rules.peers, setting: '--tls_peer_names=' };
  const identity = forFlag('--tls_path', () => loadCertificates(folder, peers, logger));
  return { ...settings, identity };
}
