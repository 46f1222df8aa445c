import { decodeText } from '../../common/files/decode-text.ts';
import { RaftError, messageOf } from '../../common/model/error.ts';
import { bytesOf, FileValue } from '../../common/security/file-value.ts';
import {
  checkLimitSum,
  keyspaceLimitsOf,
  parseUsersFile,
  usersRevisionOf,
  type UsersFile,
} from '../../common/security/users-file.ts';
import { desiredSettings, memoryLimitBytes } from '../atomic/service/desired-settings.ts';
import { Users } from '../ports/access/users.ts';
import { systemClock, type Logger } from '../raft/index.ts';
import { forFlag } from './command-line.ts';
import type { ServerOptions } from './server-options.ts';

type LoadedUsers = { readonly file: UsersFile; readonly revision: string };

/** The users of a server, and the file from which they come, if it has one. */
export class ServerUsers {
  readonly users = new Users(systemClock);
  readonly #source: FileValue<LoadedUsers> | undefined;
  readonly #budgetBytes: number;
  #active: LoadedUsers | undefined;
  /** That of the last file whose retired passwords have all stopped working. */
  #revision: string | undefined;
  #keyspaceLimits: ReadonlyMap<string, number> = new Map();

  /** @throws UsageError if the file is unreadable or invalid. */
  constructor(options: ServerOptions, logger: Logger) {
    const server = { memoryBytes: memoryLimitBytes(), groups: options.groups.length };
    this.#budgetBytes = desiredSettings(options, server).memoryBudgetBytes;
    const { usersFile } = options;
    this.#source = usersFile === '' ? undefined : openFile(usersFile, this.#budgetBytes, logger);
    this.reload();
  }

  /** Identifies the active file, and gives the budget that the limits of the next must fit. */
  get status(): { readonly usersRevision: string | undefined; readonly memoryBudgetBytes: number } {
    return { usersRevision: this.#revision, memoryBudgetBytes: this.#budgetBytes };
  }

  /** The memory limits in bytes, by keyspace. */
  get keyspaceLimits(): ReadonlyMap<string, number> {
    return this.#keyspaceLimits;
  }

  /** Activates the file if it has changed and is valid. Call it periodically. */
  reload(): void {
    const loaded = this.#source?.current();
    if (loaded === undefined || loaded === this.#active) return;
    this.#active = loaded;
    this.#keyspaceLimits = keyspaceLimitsOf(loaded.file.users);
    this.users.replace(loaded.file, () => {
      this.#revision = loaded.revision;
    });
  }
}

function openFile(path: string, budgetBytes: number, logger: Logger): FileValue<LoadedUsers> {
  let hasStarted = false;
  const read = (): LoadedUsers => {
    const loaded = readUsers(path);
    const { file, revision } = loaded;
    const { users, allowAnonymous } = file;
    const reason = checkLimitSum(users, budgetBytes);
    if (reason !== undefined && hasStarted) throw new Error(`cannot use ${path}: ${reason}`);
    // Otherwise one wrong limit would stop each member at its next restart.
    if (reason !== undefined) logger.error('starting with reduced memory limits', { reason });
    hasStarted = true;
    logger.info('loaded the users file', { revision, users: users.length, allowAnonymous });
    return loaded;
  };
  const onProblem = (reason: string): void => {
    logger.error('cannot reload the users file; the previous users remain active', { reason });
  };
  const options = { now: () => systemClock.now(), onProblem };
  return forFlag('--users-file', () => new FileValue([path], read, options));
}

function readUsers(path: string): LoadedUsers {
  try {
    const text = decodeText(bytesOf(path));
    return { file: parseUsersFile(text), revision: usersRevisionOf(text) };
  } catch (cause) {
    throw new RaftError('EINVAL', `cannot use ${path}: ${messageOf(cause)}`, { cause });
  }
}
