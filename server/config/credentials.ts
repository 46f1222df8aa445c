import type { NameRule } from '../../proto/security/name-rule.ts';
import { SecretFile } from '../../proto/security/secret-file.ts';
import type { DialingTls } from '../../proto/security/tls-dialing.ts';
import { tlsFromFolder, validateCertificate } from '../../proto/security/tls-identity.ts';
import type { ServerTls } from '../ports/tls/tls-acceptor.ts';
import { systemClock, type Logger } from '../raft/index.ts';

/**
 * Loads the certificates in `folder` and reloads them when they change.
 *
 * @param peers - the names that other servers trust, and how error messages refer to that setting.
 * @throws RaftError if the files cannot be read or other servers would not trust the certificate.
 */
export function loadCertificates(
  folder: string,
  peers: { readonly rule: NameRule; readonly setting: string },
  logger: Logger,
): ServerTls['identity'] {
  return tlsFromFolder(folder, {
    now: () => systemClock.now(),
    accept: (chain) => {
      validateCertificate(chain, peers.rule, peers.setting);
      const { subjectAltName: names, validTo: until } = chain.certificate;
      logger.info('loaded a TLS certificate', { names, until });
    },
    onProblem: (reason) => {
      logger.error('cannot reload the TLS certificate; the previous one remains active', {
        reason,
      });
    },
  });
}

/**
 * Loads the shared secret and reloads it when the file changes.
 *
 * @throws RaftError if the file is unreadable or invalid.
 */
export function loadSecret(file: string, logger: Logger): SecretFile {
  return new SecretFile(file, {
    now: () => systemClock.now(),
    onProblem: (reason) => {
      logger.error('cannot reload the secret file; the previous secrets remain active', { reason });
    },
  });
}

/** Returns the TLS settings for outgoing connections to other servers. */
export function dialingTls(tls: ServerTls | undefined): DialingTls | undefined {
  return tls && { identity: tls.identity, mode: tls.mode, serverNames: tls.rules.peers };
}
