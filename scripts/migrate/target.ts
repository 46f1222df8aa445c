import type { AtomicClient, LookupResult } from '../../client/index.ts';
import { messageOf } from '../../common/model/error.ts';
import type { OldCounter, OldState } from './old-code.ts';

/** The counters of a page are written or read at once. */
const PAGE_SIZE = 1_000;
/** For the difference between this machine's clock and the leader's. */
const TTL_TOLERANCE_MS = 1_000;

/** @throws Error if the client's keyspace has a key in any database, or AtomicError. */
export async function checkEmpty(target: AtomicClient): Promise<void> {
  for await (const { name } of target.list({ withUsage: true })) {
    throw new Error(`the target has the key ${JSON.stringify(name)}; give an empty group`);
  }
}

/**
 * Creates the counters, reads them back, and returns their number. It overwrites nothing.
 *
 * @throws Error if a call fails or a counter differs. The target keeps what was written.
 */
export async function copyCounters(source: OldState, target: AtomicClient): Promise<number> {
  const startedAt = performance.now();
  await forEachCounter(source, async ({ name, value, ttlMs }) => {
    const { created } = await target.create(name, value, { ttlMs });
    if (!created) throw new Error('another client has created it');
  });
  return forEachCounter(source, async (counter) => {
    const copy = await target.lookup(counter.name);
    if (!isCopy(copy, counter, performance.now() - startedAt))
      throw new Error('it has another value or TTL at the target');
  });
}

function isCopy(copy: LookupResult, { value, ttlMs }: OldCounter, elapsedMs: number): boolean {
  if (ttlMs === undefined) return copy.exists && copy.value === value && copy.ttlMs === undefined;
  const leastMs = ttlMs - elapsedMs - TTL_TOLERANCE_MS;
  if (!copy.exists) return leastMs <= 0;
  const copyMs = copy.ttlMs ?? Infinity;
  return copy.value === value && copyMs >= leastMs && copyMs <= ttlMs + TTL_TOLERANCE_MS;
}

/** Returns the number of counters. */
async function forEachCounter(
  source: OldState,
  visit: (counter: OldCounter) => Promise<void>,
): Promise<number> {
  let count = 0;
  for (let position: number | undefined = 0; position !== undefined;) {
    const page = source.list({ prefix: '', position, pageSize: PAGE_SIZE });
    const visits = page.counters.map((counter) =>
      visit(counter).catch((cause: unknown) => {
        const text = `cannot copy ${JSON.stringify(counter.name)}: ${messageOf(cause)}`;
        const remedy = 'The target is incomplete. Repeat the command with an empty, unused group.';
        throw new Error(`${text}\n${remedy}`, { cause });
      }),
    );
    await Promise.all(visits);
    count += visits.length;
    position = page.nextPosition;
  }
  return count;
}
