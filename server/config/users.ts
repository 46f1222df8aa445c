import { RaftError, messageOf } from '../../proto/model/error.ts';
import { FileValue, textOf } from '../../proto/security/file-value.ts';
import {
  checkLimitSum,
  keyspaceLimitsOf,
  parseUsersFile,
  usersRevisionOf,
  type UsersFile,
} from '../../proto/security/users-file.ts';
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
  #active: LoadedUsers | undefined;
  #keyspaceLimits: ReadonlyMap<string, number> = new Map();

  /** @throws UsageError if the file is unreadable or invalid. */
  constructor(options: ServerOptions, logger: Logger) {
    const server = { memoryBytes: memoryLimitBytes(), groups: options.groups.length };
    const { memoryBudgetBytes } = desiredSettings(options, server);
    const { usersFile } = options;
    this.#source = usersFile === '' ? undefined : openFile(usersFile, memoryBudgetBytes, logger);
    this.reload();
  }

  /** Identifies the active file. */
  get revision(): string | undefined {
    return this.#active?.revision;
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
    this.users.replace(loaded.file);
  }
}

function openFile(path: string, budgetBytes: number, logger: Logger): FileValue<LoadedUsers> {
  const read = (): LoadedUsers => {
    const loaded = readUsers(path, budgetBytes);
    const { file, revision } = loaded;
    const { users, allowAnonymous } = file;
    logger.info('loaded the users file', { revision, users: users.length, allowAnonymous });
    return loaded;
  };
  const onProblem = (reason: string): void => {
    logger.error('cannot reload the users file; the previous users remain active', { reason });
  };
  const options = { now: () => systemClock.now(), onProblem };
  return forFlag('--users_file', () => new FileValue([path], read, options));
}

function readUsers(path: string, budgetBytes: number): LoadedUsers {
  try {
    const text = textOf(path);
    const file = parseUsersFile(text);
    const fault = checkLimitSum(file.users, budgetBytes);
    if (fault !== undefined) throw new Error(fault);
    return { file, revision: usersRevisionOf(text) };
  } catch (cause) {
    throw new RaftError('EINVAL', `cannot use ${path}: ${messageOf(cause)}`, { cause });
  }
}
