import { UsageError } from './command-line.ts';
import { isLoopback } from './loopback.ts';
import type { RawServerFlags } from './server-flags.ts';
import { RaftError, systemClock, type Logger } from '../raft/index.ts';
import { NameRule } from '../../proto/security/name-rule.ts';
import type { DialingTls } from '../../proto/security/tls-dialing.ts';
import type { ServerTls } from '../grpc/tls-acceptor.ts';
import { checkFits, tlsFromFolder } from '../../proto/security/tls-identity.ts';

/** TLS as the flags want it. */
export type TlsOptions = {
  readonly mode: ServerTls['mode'];
  readonly folder: string;
  readonly rules: ServerTls['rules'];
};

/**
 * What the flags say about TLS; undefined: none.
 *
 * @param hosts where this server listens and is reached
 * @throws UsageError for half of what TLS needs, and for none on a network that nobody called trusted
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
    const advice = 'say which names the servers of this cluster have in their certificates';
    throw new UsageError(`--tls_peer_names: ${advice}, for example *.atomic.example.net`);
  }
  const rules = {
    peers,
    admins: new NameRule(tlsAdminNames),
    clients: new NameRule(tlsClientNames),
  };
  return { mode, folder, rules };
}

function checkPlaintext(flags: RawServerFlags, hosts: readonly string[]): void {
  const { tlsMode: mode, tlsPath, tlsPeerNames, tlsAdminNames, tlsClientNames } = flags;
  const isWanted = `${tlsPath}${tlsPeerNames}${tlsAdminNames}${tlsClientNames}` !== '';
  if (mode === 'off') {
    if (!isWanted) return;
    throw new UsageError('--tls_mode=off: other flags want TLS; leave them out, or this one');
  }
  if (isWanted || mode === 'prefer') {
    throw new UsageError('--tls_path: other flags want TLS; give the folder with the certificates');
  }
  const open = hosts.find((host) => !isLoopback(host));
  if (open === undefined) return;
  throw new UsageError(
    `--tls_path: there are no certificates, and ${open} is no loopback address, so others could read and change everything; give the folder with the certificates, or --tls_mode=off where the network is trusted`,
  );
}

/**
 * Reads the certificates, and does so again when they change.
 *
 * @throws UsageError when other servers could not believe them.
 */
export function serverTls(options: TlsOptions | undefined, logger: Logger): ServerTls | undefined {
  if (options === undefined) return undefined;
  const { mode, folder, rules } = options;
  try {
    const identity = tlsFromFolder(folder, {
      now: () => systemClock.now(),
      accept: (certificate) => {
        checkFits(certificate, rules.peers, { isPast, source: '--tls_peer_names=' });
        const { subjectAltName: names, validTo: until } = certificate;
        logger.info('a certificate is in force', { names, until });
      },
      onProblem: (reason) => {
        logger.error('the certificate read before stays in force', { reason });
      },
    });
    return { mode, rules, identity };
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw new UsageError(`--tls_path: ${error.message}`);
  }
}

/** For connections to other servers. */
export function dialingTls(tls: ServerTls | undefined): DialingTls | undefined {
  return tls && { identity: tls.identity, mode: tls.mode, serverNames: tls.rules.peers };
}

function isPast(date: string): boolean {
  return Date.parse(date) < Date.now();
}
