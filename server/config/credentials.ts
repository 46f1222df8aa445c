import { SecretFile } from '../../common/security/secret-file.ts';
import type { DialingTls } from '../../common/security/tls-dialing.ts';
import type { ServerTls } from '../ports/tls/tls-acceptor.ts';
import { systemClock, type Logger } from '../raft/index.ts';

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
  return (
    tls && { identity: tls.identity, mode: tls.mode, serverNames: tls.rules.peers, isPeer: true }
  );
}
