import { UsageError } from './command-line.ts';
import type { ServerOptions } from './server-options.ts';
import { RaftError, systemClock, type Logger } from '../raft/index.ts';
import { SecretFile } from '../../proto/security/secret-file.ts';
import type { SharedSecret } from '../raft/transport/shared-secret.ts';

/** What callers must show, as the flags say; undefined: nothing. @throws UsageError. */
export function openSecret(
  { authSecretFile }: Pick<ServerOptions, 'authSecretFile'>,
  logger: Logger,
): SharedSecret | undefined {
  if (authSecretFile === '') return undefined;
  const onProblem = (reason: string) => {
    logger.error('the secrets read before stay in force', { reason });
  };
  try {
    return new SecretFile(authSecretFile, { now: () => systemClock.now(), onProblem });
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw new UsageError(`--auth_secret_file: ${error.message}`);
  }
}
