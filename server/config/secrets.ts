import { SecretFile, type SecretFormat } from '../../proto/security/secret-file.ts';
import { systemClock, type Logger } from '../raft/index.ts';
import type { SharedSecret } from '../raft/transport/shared-secret.ts';
import { forFlag } from './command-line.ts';
import { loadSecret } from './credentials.ts';
import type { ServerOptions } from './server-options.ts';

/** Well below the size of a request that an unauthenticated client may send. */
const PASSWORD_BYTES_MAX = 4_096;

/** As in Redis, a password is any sequence of bytes, so spaces are part of it. */
const PASSWORD: SecretFormat = {
  noun: 'password',
  encoding: 'latin1',
  parse: (line) => (line.length <= PASSWORD_BYTES_MAX ? line : undefined),
  rule: `must have at most ${PASSWORD_BYTES_MAX} bytes`,
};

/**
 * Loads the password of the RESP port and reloads it when the file changes. Returns a function that
 * checks a byte string, or undefined if no password is configured.
 *
 * @throws UsageError if the file is unreadable or invalid.
 */
export function openRespPassword(
  { respPasswordFile }: Pick<ServerOptions, 'respPasswordFile'>,
  logger: Logger,
): ((password: string) => boolean) | undefined {
  if (respPasswordFile === '') return undefined;
  const onProblem = (reason: string): void => {
    logger.error('cannot reload the password file; the previous passwords remain active', {
      reason,
    });
  };
  const options = { now: () => systemClock.now(), onProblem };
  const file = forFlag(
    '--resp_password_file',
    () => new SecretFile(respPasswordFile, options, PASSWORD),
  );
  return (password) => file.accepts(password);
}

/**
 * Loads the shared secret that callers must present, or returns undefined if none is configured.
 *
 * @throws UsageError if the file is unreadable or invalid.
 */
export function openSecret(
  { authSecretFile }: Pick<ServerOptions, 'authSecretFile'>,
  logger: Logger,
): SharedSecret | undefined {
  if (authSecretFile === '') return undefined;
  return forFlag('--auth_secret_file', () => loadSecret(authSecretFile, logger));
}
