import { globMatcher } from '../../ports/resp/commands/glob.ts';
import { printableName } from '../terminal.ts';
import { listOf, textOf, unlessRejected, type Connection } from './connection.ts';
import { RedisStore } from './redis-store.ts';
import type { Entry, Survey } from './store.ts';

/** A server that accepts this number ignores SELECT. */
const ABSENT_DATABASE = 1_000_000;
const DEFAULT_NAMESPACE = '__namespace';

/** One namespace of Apache Kvrocks, which the password selects. */
export class KvrocksStore extends RedisStore {
  override async survey(): Promise<Survey> {
    const survey = await super.survey();
    // Kvrocks never evicts keys, so the warnings about Redis do not apply.
    const warnings = this.endpoint.role === 'source' ? await this.#sourceWarnings() : [];
    return { ...survey, warnings };
  }

  /** Includes empty databases, because INFO and DBSIZE only show the result of the last DBSIZE SCAN. */
  override async databases(node: Connection): Promise<number[]> {
    const databases = [0];
    if (await ignoresSelect(node)) return databases;
    while (await canSelect(node, databases.length)) databases.push(databases.length);
    return databases;
  }

  override async *scan(
    node: Connection,
    database: number,
    pattern: string,
  ): AsyncIterable<readonly string[]> {
    if (this.cluster === undefined) {
      yield* super.scan(node, database, pattern);
      return;
    }
    // In a cluster, MATCH skips keys in some versions: https://github.com/apache/kvrocks/issues/3023
    const matches = globMatcher(pattern);
    for await (const keys of super.scan(node, database, '*')) yield keys.filter(matches);
  }

  /** @throws Error if a copy to this server would merge several databases. */
  override async read(
    node: Connection,
    database: number,
    keys: readonly string[],
  ): Promise<Map<string, Entry>> {
    if (database !== 0 && this.endpoint.database === undefined && (await ignoresSelect(node)))
      throw new Error(`${node.name} has only one database; name one in --from, such as /0`);
    return super.read(node, database, keys);
  }

  async #sourceWarnings(): Promise<string[]> {
    const node = this.nodeOf('');
    const warnings = (await otherNamespaces(node)).map(
      (name) =>
        `the namespace ${printableName(name)} is not copied; to copy it, repeat the command with that namespace's token as the password in --from`,
    );
    if (this.endpoint.database === undefined && (await ignoresSelect(node))) {
      warnings.push(
        `${node.name} ignores database numbers, so all keys go to database 0; if your applications use another number, name it in --from`,
      );
    }
    return warnings;
  }
}

/** Version 2.14.0 always does. Later versions have the setting `redis-databases`. */
function ignoresSelect(node: Connection): Promise<boolean> {
  return canSelect(node, ABSENT_DATABASE);
}

async function canSelect(node: Connection, database: number): Promise<boolean> {
  return (await unlessRejected(/out of range/, node.send(database, [['PING']]))) !== undefined;
}

/** Only the administrator, who is in the default namespace, may list them. */
async function otherNamespaces(node: Connection): Promise<string[]> {
  const listing = node.call('NAMESPACE', 'GET', '*');
  const namesAndTokens = listOf((await unlessRejected(/rejected NAMESPACE/, listing)) ?? []);
  const names = namesAndTokens.filter((_, at) => at % 2 === 0).map(textOf);
  return names.filter((name) => name !== DEFAULT_NAMESPACE);
}
