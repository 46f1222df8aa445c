import { Buffer } from 'node:buffer';
import { performance } from 'node:perf_hooks';
import { DATABASES } from '../../../common/counters/rows.ts';
import { logicalBytes } from '../../atomic/state/table/key-chunk.ts';
import { INT64_WORDS, KEY_AT, keyWords, textWords } from '../../atomic/state/table/record.ts';
import type { Kind } from '../../atomic/state/values/kind.ts';
import { compactKey, isAlias, keyOf } from '../../ports/resp/commands/arguments.ts';
import { globMatcher } from '../../ports/resp/commands/glob.ts';
import { listOf, numberOf, textOf, type Connection, type Request } from './connection.ts';
import { keyPages, literalPrefixOf } from './key-pages.ts';
import {
  entryOf,
  expiryOf,
  int64Of,
  unsupported,
  type Entry,
  type Store,
  type Survey,
  type Unsupported,
  type Value,
} from './store.ts';

const HELD: Unsupported = { ...unsupported('a lock or a reservation holds it'), isHeld: true };

const OBSTACLES = new Map<string, Unsupported | undefined>(
  Object.entries({
    none: undefined,
    counter: undefined,
    text: undefined,
    hash: undefined,
    bucket: unsupported("it is a rate's bucket"),
    held: HELD,
    heldBucket: HELD,
  } satisfies Record<Kind | 'none', Unsupported | undefined>),
);
const NEWER_KIND = unsupported('its kind needs a newer version of this command');

/** One keyspace, through the Redis port of any member. */
export class AtomicraftStore implements Store {
  readonly nodes: readonly [Connection];

  constructor(node: Connection) {
    this.nodes = [node];
  }

  nodeOf(): Connection {
    return this.nodes[0];
  }

  async survey(): Promise<Survey> {
    const reply = await this.nodeOf().call('ATOMIC.KEYSPACE');
    const [name, leaderId, timeMs, freeBytes, listed] = listOf(reply);
    const rules = listOf(listed)
      .map(listOf)
      .map(([prefix, token]) => ({ prefix: textOf(prefix), token: textOf(token) }));
    return {
      topology: JSON.stringify([textOf(name), rules]),
      times: [numberOf(timeMs)],
      freeBytes: numberOf(freeBytes),
      warnings: [],
      keyspace: { name: textOf(name), leaderId: textOf(leaderId), rules },
    };
  }

  /** Unlike DBSIZE, a member's INFO may be stale. */
  async databases(node: Connection): Promise<number[]> {
    const used: number[] = [];
    for (let database = 0; database < DATABASES; database++) {
      const [size] = await node.send(database, [['DBSIZE']]);
      if (numberOf(size) > 0) used.push(database);
    }
    return used;
  }

  /** Includes every alias whose original name may match. */
  async *scan(node: Connection, database: number, pattern: string): AsyncGenerator<string[]> {
    const matches = globMatcher(pattern);
    for await (const keys of keyPages(node, database, `${literalPrefixOf(pattern)}*`))
      yield keys.filter((key) => matches(key) || isAlias(key));
  }

  async read(
    node: Connection,
    database: number,
    keys: readonly string[],
  ): Promise<Map<string, Entry>> {
    const requests = keys.map((key): Request => ['ATOMIC.DESCRIBE', compactKey(key)]);
    const sentAt = performance.now();
    const descriptions = await node.send(database, requests);
    const receivedAt = performance.now();
    const entries = new Map<string, Entry>();
    for (const [at, key] of keys.entries()) {
      const [kind, ttl, timeMs, value] = listOf(descriptions[at]);
      const obstacle = OBSTACLES.has(textOf(kind)) ? OBSTACLES.get(textOf(kind)) : NEWER_KIND;
      const expiry = expiryOf(numberOf(ttl), numberOf(timeMs), sentAt, receivedAt);
      const entry = obstacle ?? entryOf(value, expiry);
      if (entry !== undefined) entries.set(key, entry);
    }
    return entries;
  }

  nameOf(key: string): string {
    return compactKey(key);
  }

  sizeOf(key: string, { bytes }: Value): number {
    const isId = (int64Of(key) ?? -1n) >= 0n;
    const nameWords = keyWords(isId ? 0 : Buffer.byteLength(keyOf(key)));
    const valueWords = int64Of(bytes) === undefined ? textWords(bytes.length) : INT64_WORDS;
    return logicalBytes(1, KEY_AT + nameWords + valueWords);
  }
}
