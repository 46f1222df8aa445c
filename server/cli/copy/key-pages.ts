import { compactKey } from '../../ports/resp/commands/arguments.ts';
import { listOf, textOf, type Connection } from './connection.ts';

const PAGE_KEYS = 500;
/**
 * When a table shrinks, SCAN repeats keys from just before its cursor. A repetition from further back
 * than this would fail the run as a change of the source.
 */
const REMEMBERED_KEYS = 10_000;

/** Generates the matching keys of one database of one server. */
export async function* keyPages(
  node: Pick<Connection, 'send'>,
  database: number,
  pattern: string,
): AsyncGenerator<string[]> {
  let older = new Set<string>();
  let recent = new Set<string>();
  const isNew = (key: string): boolean => {
    const name = compactKey(key);
    if (older.has(name) || recent.has(name)) return false;
    if (recent.add(name).size === REMEMBERED_KEYS) [older, recent] = [recent, new Set()];
    return true;
  };
  let cursor = '0';
  do {
    const request = ['SCAN', cursor, 'MATCH', pattern, 'COUNT', PAGE_KEYS] as const;
    const [next, keys] = listOf((await node.send(database, [request]))[0]);
    cursor = textOf(next);
    yield listOf(keys).map(textOf).filter(isNew);
  } while (cursor !== '0');
}

/** Returns a prefix of all keys that match a pattern, and of their aliases. */
export function literalPrefixOf(pattern: string): string {
  return /^[^*?[\\\x80-\xff]{0,128}/.exec(pattern)?.[0] ?? '';
}
