import { UsageError } from './command-line.ts';
import { loadSecret } from './credentials.ts';
import type { ServerOptions } from './server-options.ts';
import { RaftError, type Logger } from '../raft/index.ts';
import type { SharedSecret } from '../raft/transport/shared-secret.ts';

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
  try {
    return loadSecret(authSecretFile, logger);
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw new UsageError(`--auth_secret_file: ${error.message}`);
  }
}
